/** Tells a deleted topic from one that is only out of sight, and from a cluster that has lost everything. */

import { type Cluster, expectNoError } from '../../client/engine/index.ts'
import { RookeryError } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import type { DescribedTopic, ListedTopic } from '../copy/index.ts'
import { MirrorError, mirrorSettingsOf, sourceIdOf } from '../copy/index.ts'
import { logsAtBrokers } from '../refill/index.ts'
import { isoTime } from './archive.ts'
import type { Snapshot } from './format/index.ts'

/** A backup must not go on, since the topics in the store would expire. */
export class ClusterLostError extends MirrorError {}

export interface NamedTopic {
  readonly name: string
  readonly topicId: string
}

const maxKnownTopicIds = 32

export function knownTopicIdsOf(listed: readonly ListedTopic[]): string[] {
  const internalFirst = listed.toSorted((left, right) => Number(right.isInternal) - Number(left.isInternal))
  return internalFirst.slice(0, maxKnownTopicIds).map(({ topicId }) => topicId)
}

/**
 * The topics that no broker has any more. A list of all topics is no proof: it lacks those that the user may not see, and
 * one broker's metadata may be old.
 */
export async function confirmDeleted(source: Cluster, topics: readonly NamedTopic[]): Promise<NamedTopic[]> {
  if (topics.length === 0) return []
  const request = { topics: [...new Set(topics.map(({ name }) => name))].map((name) => ({ name })) }
  const responses = await source.retrying(async () => {
    await source.refresh([])
    const ask = async (brokerId: number) =>
      (await source.broker(brokerId)).call(apis.Metadata, { ...request, allowAutoTopicCreation: false })
    // A broker that has just started may know neither topics nor brokers.
    if (source.addresses.size === 0) expectNoError('Brokers', ErrorCode.LEADER_NOT_AVAILABLE)
    return await Promise.all([...source.addresses.keys()].map(ask))
  })
  const views = responses.map((response) => new Map(response.topics.map((topic) => [topic.name, topic])))
  return topics.filter(({ name, topicId }) =>
    views.every((view) => {
      const found = view.get(name)
      if (found?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return true
      return found?.errorCode === ErrorCode.NONE && found.topicId !== topicId
    }),
  )
}

/**
 * The topics of which a broker has set a log aside: the metadata has lost them. `knownIds` were set aside at the last
 * snapshot. They still count unless every broker has answered for all its directories.
 */
export async function setAsideAmong<Topic extends NamedTopic>(
  source: Cluster,
  topics: readonly Topic[],
  knownIds: readonly string[],
): Promise<Topic[]> {
  if (topics.length === 0) return []
  try {
    const { logs, seesAll } = await logsAtBrokers(source)
    const ids = new Set<string | null>([...logs.map(({ topicId }) => topicId), ...(seesAll ? [] : knownIds)])
    return topics.filter(({ topicId }) => ids.has(topicId))
  } catch (error) {
    if (error instanceof RookeryError) return topics.filter(({ topicId }) => knownIds.includes(topicId))
    throw error
  }
}

/** Throws `ClusterLostError` if nothing is left of the cluster that `base` describes, unless it was restored. */
export async function checkSameCluster(
  source: Cluster,
  base: Snapshot,
  listed: readonly ListedTopic[],
  described: readonly DescribedTopic[],
): Promise<void> {
  const known = new Set([...base.witnessIds, ...base.topics.map(({ topicId }) => topicId)])
  if (base.topics.length === 0 || listed.some(({ topicId }) => known.has(topicId))) return
  // A restore keeps the names. Under another name, any topic's owner could claim to have the copy.
  const copies = new Map(described.map((topic) => [topic.name, mirrorSettingsOf(topic)]))
  const isRestored = (topic: Snapshot['topics'][number]) => {
    const copy = copies.get(topic.name)
    return copy?.state === 'promoted' && copy.source === sourceIdOf(base.clusterId, topic)
  }
  if (base.topics.every(isRestored)) return
  // A job with another user may see other topics.
  if ((await confirmDeleted(source, base.topics)).length === 0) return
  const names = base.topics.map(({ name }) => name)
  const shown = `${names.slice(0, 5).join(', ')}${names.length > 5 ? ', ...' : ''}`
  throw new ClusterLostError(
    `Cluster ${base.clusterId} has none of the topics that it had at ${isoTime(base.timeMs)} (${shown}), so it may have ` +
      'lost its data. The backup has stopped, and nothing expires. Run `rookery restore`, or back up to another location. ' +
      'If the topics were deleted on purpose, run the backup once with --accept-loss',
  )
}
