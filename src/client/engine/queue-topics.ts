import { scheduleSuffix } from '../../foundation/jobs/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { describeConfigs } from './admin/configs.ts'
import { createTopics } from './admin/topics.ts'
import type { Cluster } from './cluster.ts'
import { RequestRefusedError, UnknownTopicError } from './errors.ts'

export const deadLetterTopicKey = 'errors.deadletterqueue.topic.name'
/** The prefix of the headers that describe a dead letter (KIP-1191). */
export const deadLetterPrefix = '__dlq.errors.'

/** The settings of a share group by key. */
export async function groupSettingsOf(cluster: Cluster, groupId: string): Promise<ReadonlyMap<string, string | null>> {
  const entries = await describeConfigs(cluster, { kind: 'group', name: groupId })
  return new Map(entries.map(({ key, value }) => [key, value]))
}

/**
 * Creates `TOPIC.scheduled` if it is missing, and returns its name. Throws `RequestRefusedError` if it is no schedule
 * topic of `target`: an ordinary topic would take the records and never deliver them.
 */
export async function ensureScheduleTopic(cluster: Cluster, target: string): Promise<string> {
  const name = target + scheduleSuffix
  const settings = await ensureTopic(cluster, name, { 'schedule.target': target }).catch((error: unknown) => {
    const isUnknownKey = error instanceof RequestRefusedError && /Unknown topic config/.test(error.message)
    const reason = 'This cluster has no schedule topics, which only Rookery has'
    throw isUnknownKey ? new RequestRefusedError(`Topic ${name}`, ErrorCode.INVALID_CONFIG, reason) : error
  })
  const problem = scheduleTargetProblem(target, settings)
  if (problem !== undefined) throw problem
  return name
}

/** The error for a `TOPIC.scheduled` whose `settings` do not deliver to `target`. */
export function scheduleTargetProblem(
  target: string,
  settings: ReadonlyMap<string, string | null>,
): RequestRefusedError | undefined {
  const actual = settings.get('schedule.target') || undefined
  if (actual === target) return undefined
  const found = actual === undefined ? 'It is no schedule topic' : `It has schedule.target=${actual}`
  const reason = `${found}, so its records would never reach ${target}. Set schedule.target=${target} and cleanup.policy=compact, or delete it if its records are not needed`
  return new RequestRefusedError(`Topic ${target}${scheduleSuffix}`, ErrorCode.INVALID_CONFIG, reason)
}

/** Creates a topic with `configs` if it is missing. Returns its settings, which are others if it was there. */
export async function ensureTopic(
  cluster: Cluster,
  name: string,
  configs: Readonly<Record<string, string>>,
): Promise<ReadonlyMap<string, string | null>> {
  const read = async () => {
    const entries = await describeConfigs(cluster, { kind: 'topic', name })
    return new Map(entries.map(({ key, value }) => [key, value]))
  }
  try {
    return await read()
  } catch (error) {
    if (!(error instanceof UnknownTopicError)) throw error
  }
  const [created] = await createTopics(cluster, [{ name, partitions: -1, replicationFactor: -1, configs }])
  if (created?.error !== undefined && created.error.errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) throw created.error
  // The broker that is asked may learn of the topic a moment later, or never if it is cut off.
  return await cluster.retrying(read, { topicExists: true })
}
