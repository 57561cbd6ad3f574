/** The groups of one topic. Rookery's coordinators find them. On Kafka and on 0.15 it takes the offsets of all groups. */
import { chunksOf } from '../../../foundation/base/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'
import { listAtCoordinators } from './coordinator-listing.ts'
import { type GroupLag, groupLags } from './group-lags.ts'
import { type GroupFilter, type GroupListing, listAllGroups, listGroups } from './groups.ts'
import { askShareOffsets } from './share-offsets.ts'

const groupsPerRequest = 500
/** `foundation/config/` has it too, but a client does not load the broker's settings. */
const shareStateTopic = '__share_group_state'

/** The groups of any type with offsets in a topic. It misses none, so one that could not be read is included, with its `problem`. */
export function groupsOfTopic(
  cluster: Cluster,
  topic: string,
  onUnfiltered?: GroupFilter['onUnfiltered'],
): Promise<(GroupListing & Pick<GroupLag, 'problem'>)[]> {
  return cluster.retrying(async () => {
    const listed = await listAllGroups(cluster, undefined, { topic, onUnfiltered })
    const unfiltered = listed.filter(({ isOfTopic }) => !isOfTopic)
    const lags = await groupLags(cluster, unfiltered, undefined, topic)
    return [
      ...listed.filter(({ isOfTopic }) => isOfTopic),
      ...lags.filter(({ topics, problem }) => topics.includes(topic) || problem !== undefined),
    ]
  })
}

/** The share groups that have begun to read a topic. */
export async function shareGroupsOf(cluster: Cluster, topic: string): Promise<string[]> {
  const filter = { topic, type: 'share' }
  const readers = await readersAmong(cluster, topic, () => listGroups(cluster, filter))
  // Without a group, all records of the topic count as jobs that wait. So that answer needs the listing that misses none.
  return readers.length > 0
    ? readers
    : await readersAmong(cluster, topic, () => listAllGroups(cluster, undefined, filter))
}

/**
 * For advice, which may miss a group whose coordinator is moving. It asks nothing that a user may be denied, and so leaves no
 * line in the broker's log. With `withRemembered` it includes the groups of `rememberedGroupsOf`.
 */
export async function listedShareGroupsOf(cluster: Cluster, topic: string, { withRemembered = false } = {}) {
  const filter = { topic, type: 'share' }
  const readers = await readersAmong(cluster, topic, () => listGroups(cluster, filter))
  const others = withRemembered ? await cluster.retrying(() => listGroups(cluster, { ...filter, state: 'Dead' })) : []
  return new Set([...readers, ...others.map(({ groupId }) => groupId)])
}

/** The share groups that a topic remembers: those whose state there was deleted, and those that were given limits for it. */
export async function rememberedGroupsOf(cluster: Cluster, topic: string): Promise<string[]> {
  const idOf = ({ groupId }: GroupListing) => groupId
  const list = () => listGroups(cluster, { topic, type: 'share', state: 'Dead' })
  return (await listAtCoordinators(cluster, shareStateTopic, list, idOf)).entries.map(idOf)
}

function readersAmong(cluster: Cluster, topicName: string, list: () => Promise<readonly GroupListing[]>) {
  return cluster.retrying(async () => {
    const partitions = (await cluster.topic(topicName)).partitions.map(({ partition }) => partition)
    const readers: string[] = []
    for (const [coordinatorId, own] of Map.groupBy(await list(), (group) => group.coordinatorId)) {
      for (const groupIds of chunksOf(
        own.map(({ groupId }) => groupId),
        groupsPerRequest,
      )) {
        const responses = await askShareOffsets(await cluster.broker(coordinatorId), groupIds, [
          { topicName, partitions },
        ])
        for (const { groupId, errorCode, errorMessage, offsets } of responses) {
          if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND) continue
          expectNoError(`Offsets of group ${groupId}`, errorCode, errorMessage)
          if (offsets.some((each) => each.startOffset !== null || each.errorCode !== ErrorCode.NONE))
            readers.push(groupId)
        }
      }
    }
    return readers.sort()
  })
}
