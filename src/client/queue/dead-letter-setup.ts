/**
 * Prepares a group for dead letters. The worker writes the letter of a job whose handler has failed. The broker writes that of a
 * job which keeps killing its workers, and needs settings of the group and of the topic for that.
 *
 * A worker does this by default, so it must respect what an operator has set. With an explicit `deadLetters: true` it changes
 * whatever is in the way.
 */
import { suggested } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import {
  alterConfigs,
  type Cluster,
  type ConfigEntry,
  type ConfigResource,
  deadLetterTopicKey,
  deadLetterTopicOf,
  describeConfigs,
  describeTopicSettings,
  ensureTopic,
  isPermissionError,
  RequestRefusedError,
  readBrokerSettings,
  requireOperation,
} from '../engine/index.ts'
import { DeadLetterWriter } from './dead-letter-writer.ts'
import { QueueError } from './errors.ts'
import type { WorkerOptions } from './options.ts'
import { withGrants } from './permissions.ts'

const copyKey = 'errors.deadletterqueue.copy.record.enable'
const enableKey = 'errors.deadletterqueue.group.enable'
const sizeKey = 'max.message.bytes'
/** Enough for the longest error and stack in UTF-8. */
const letterHeaderBytes = 32 * 1024
/** A failed job waits for a person, who may need longer than the week that a topic has by default. */
const letterRetentionMs = 180 * 86_400_000
const doWithout = 'Or pass deadLetters: false, and failed jobs are not kept'

/** Undefined if the worker writes no letters. Writes only the settings that differ. */
export async function setUpDeadLetters(
  cluster: Cluster,
  options: WorkerOptions,
): Promise<DeadLetterWriter | undefined> {
  const { group, deadLetters } = options
  if (deadLetters === false) return undefined
  const resource = { kind: 'group', name: group } as const
  let topic = deadLetterTopicOf(group)
  try {
    const settings = await cluster.retrying(() => describeConfigs(cluster, resource))
    const named = settings.find(({ key }) => key === deadLetterTopicKey)
    const isForced = deadLetters === true
    if (named?.source === 'group' && !named.value && !isForced) return undefined
    const broker = named?.value ? undefined : await readBrokerSettings(cluster)
    // The broker writes only to topics whose names have its prefix.
    topic = named?.value || deadLetterTopicOf(group, broker?.get(`${deadLetterTopicKey}.prefix`))
    if ([options.topic].flat().includes(topic)) {
      throw new QueueError(
        'CONFIG_INVALID',
        `Group ${group} would read its own dead letters in ${topic}. Choose another group. ${doWithout}`,
      )
    }
    // Kafka 4.2 has none of these settings.
    const hasBrokerLetters = named !== undefined
    const size = named?.value ? {} : await letterSizeOf(cluster, [options.topic].flat())
    const configs = {
      ...size,
      'retention.ms': `${retentionMsOf(broker)}`,
      ...(hasBrokerLetters && { [enableKey]: 'true' }),
    }
    const prepare = async () => {
      const actual = await ensureTopic(cluster, topic, configs)
      if (hasBrokerLetters && actual.get(enableKey) !== 'true') await enable(cluster, topic, isForced)
    }
    const findTopic = () => cluster.retrying(prepare).then(() => cluster.topic(topic))
    const copies = isForced || !isTurnedOff(settings, copyKey)
    const isOwn = topic.endsWith(deadLetterTopicOf(group, '')) || topic === deadLetterTopicOf(group)
    const makeRoom = async () => isOwn && (await raiseSize(cluster, topic, [options.topic].flat()))
    const letters = { topic, groupId: group, copies, hasBrokerLetters, findTopic, makeRoom }
    const writer = await DeadLetterWriter.open(cluster, letters)
    // The broker's letters need the room too.
    if (named?.value) await makeRoom()
    // Otherwise a missing permission would show only when the first job has failed.
    await requireOperation(cluster, [topic], 'write')
    const wanted = hasBrokerLetters ? Object.entries({ [deadLetterTopicKey]: topic, [copyKey]: `${copies}` }) : []
    const missing = wanted.filter(([name, text]) => !settings.some(({ key, value }) => key === name && value === text))
    if (missing.length > 0) await cluster.retrying(() => set(cluster, resource, missing))
    return writer
  } catch (error) {
    throw withGrants(error, options, {
      purpose: 'keep its failed jobs',
      grants: [
        ['group', group, ['read', 'describeConfigs', 'alterConfigs']],
        ['topic', topic, ['create', 'write', 'describeConfigs']],
      ],
      otherwise: doWithout,
    })
  }
}

/** A cluster that keeps its records for longer keeps its letters for as long. -1 is for ever. */
function retentionMsOf(broker: ReadonlyMap<string, string> | undefined): number {
  const [defaultMs = 0] = Object.entries({ ms: 1, minutes: 60_000, hours: 3_600_000 }).flatMap(([unit, unitMs]) => {
    const text = broker?.get(`log.retention.${unit}`)
    return text === undefined ? [] : Number(text) * unitMs
  })
  return defaultMs < 0 ? -1 : Math.min(Math.max(defaultMs, letterRetentionMs), Number.MAX_SAFE_INTEGER)
}

/** The setting with which a letter has room for the largest job and its error. Empty if this user may not read the topics' settings. */
async function letterSizeOf(cluster: Cluster, topics: readonly string[]): Promise<Record<string, string>> {
  const settings = await cluster.retrying(() => describeTopicSettings(cluster, topics, [sizeKey]))
  const maxBytes = Math.max(...settings.map(({ effective }) => Number(effective.get(sizeKey))))
  return Number.isNaN(maxBytes) ? {} : { [sizeKey]: `${Math.min(maxBytes + letterHeaderBytes, 2 ** 31 - 1)}` }
}

/**
 * Follows a queue whose size limit was raised after the dead-letter topic had got its own. A worker gives that topic a limit
 * of its own when it creates it, so one without is the operator's. Resolves with false if nothing has changed.
 */
async function raiseSize(cluster: Cluster, topic: string, queues: readonly string[]): Promise<boolean> {
  const wanted = (await letterSizeOf(cluster, queues))[sizeKey]
  const [present] = await cluster.retrying(() => describeTopicSettings(cluster, [topic], [sizeKey]))
  if (!(Number(wanted) > Number(present?.own.get(sizeKey)))) return false
  try {
    await cluster.retrying(() => set(cluster, { kind: 'topic', name: topic }, [[sizeKey, wanted!]]))
    return true
  } catch (error) {
    // The worker reports each letter that does not fit.
    if (isPermissionError(error)) return false
    throw error
  }
}

function isTurnedOff(settings: readonly ConfigEntry[], name: string): boolean {
  return settings.some(
    ({ key, value, source }) => key === name && source !== 'default' && value?.toLowerCase() === 'false',
  )
}

/** Lets the broker write to a topic that somebody else has created. */
async function enable(cluster: Cluster, topic: string, isForced: boolean): Promise<void> {
  const resource = { kind: 'topic', name: topic } as const
  const command = suggested`rookery configs alter topic ${topic} --set errors.deadletterqueue.group.enable=true`
  const advice = `Run \`${command}\`. ${doWithout}`
  if (!isForced && isTurnedOff(await describeConfigs(cluster, resource), enableKey)) {
    throw new QueueError(
      'CONFIG_INVALID',
      `Topic ${topic} has ${enableKey}=false, so it takes no failed jobs. ${advice}`,
    )
  }
  await set(cluster, resource, [[enableKey, 'true']]).catch((cause: unknown) => {
    if (!(cause instanceof RequestRefusedError) || cause.errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) throw cause
    const message = `Topic ${topic} lacks ${enableKey}=true, and this worker may not set that. ${advice}`
    throw new QueueError('TOPIC_AUTHORIZATION_FAILED', message, { cause })
  })
}

async function set(cluster: Cluster, resource: ConfigResource, values: readonly [string, string][]): Promise<void> {
  const changes = values.map(([key, value]) => ({ operation: 'set' as const, key, value }))
  const error = await alterConfigs(cluster, resource, changes, false)
  if (error !== undefined) throw error
}
