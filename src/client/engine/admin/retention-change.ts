/** Works out the retention of each partition before and after a change of a topic's or a broker's settings. */
import { isTrue, RookeryError, type TopicPartition } from '../../../foundation/base/index.ts'
import type { Cluster } from '../cluster.ts'
import {
  type ConfigChange,
  type ConfigEntry,
  type ConfigResource,
  describeConfigs,
  summarizeTopicSettings,
} from './configs.ts'

/** The keys that keep records and tombstones from compaction for a time. */
export const compactionDelayKeys = ['min.compaction.lag.ms', 'delete.retention.ms'] as const
const keys = ['cleanup.policy', 'retention.ms', 'retention.bytes', ...compactionDelayKeys] as const
const tieringKey = 'remote.storage.enable'
type Key = (typeof keys)[number]

const brokerKeyOf = (key: Key) =>
  compactionDelayKeys.some((each) => each === key) ? `log.cleaner.${key}` : `log.${key}`

/** A limit that does not apply is infinite. */
interface Retention {
  readonly ms: number
  readonly bytes: number
  readonly compacts: boolean
  /** In the order of `compactionDelayKeys`. */
  readonly delaysMs: readonly number[]
}

export interface RetentionChange extends TopicPartition {
  /** -1 if it has none. */
  readonly leaderId: number
  readonly isTiered: boolean
  readonly before: Retention
  readonly after: Retention
}

interface RetentionChanges {
  /** The partitions that the resources may concern. */
  readonly partitions: RetentionChange[]
  /** The topics whose own or inherited settings could not be read. */
  readonly uncheckedTopics: Set<string>
}

/** A partition follows the settings of its leader, or of a named broker that may become its leader. */
export async function retentionChanges(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<RetentionChanges> {
  const has = (kind: string, name: string) => resources.some((each) => each.kind === kind && each.name === name)
  const isOfBrokers = resources.some(({ kind }) => kind === 'broker')
  const changeOf = (key: Key) => changes.find((change) => change.key === (isOfBrokers ? brokerKeyOf(key) : key))
  const found: RetentionChanges = { partitions: [], uncheckedTopics: new Set() }
  const mayDelete = (key: Key) => changeOf(key) !== undefined && changeOf(key)!.value?.trim() !== '-1'
  if (!keys.some(mayDelete)) return found
  await cluster.tryConfirmView([])
  const topics = (await cluster.allTopics()).filter(({ name }) => isOfBrokers || has('topic', name))
  const partitionsByTopic = new Map(topics.map(({ name, partitions }) => [name, partitions]))
  const ids = [...cluster.addresses.keys()]
  const asked = isOfBrokers || keys.some((key) => changeOf(key)?.operation === 'delete') ? ids : []
  const brokers = new Map(await Promise.all(asked.map(async (id) => [id, await brokerDefaults(cluster, id)] as const)))
  const names = isOfBrokers
    ? [...partitionsByTopic.keys()]
    : resources.filter(({ kind }) => kind === 'topic').map(({ name }) => name)
  for (const settings of await summarizeTopicSettings(cluster, names, [...keys, tieringKey])) {
    const { topic, own, effective } = settings
    const [isListed, hasSettings] = [partitionsByTopic.has(topic), settings.errorCode === 0]
    if (!isListed || !hasSettings) {
      // AlterConfigs does not imply Describe, so a user may change a topic that the metadata leaves out.
      if (isListed || hasSettings) found.uncheckedTopics.add(topic)
      continue
    }
    const needsBroker = isOfBrokers || keys.some((key) => own.has(key) && changeOf(key)?.operation === 'delete')
    const isTiered = isTrue(effective.get(tieringKey))
    const retentionOn = (id: number, applied?: typeof changeOf) =>
      retentionOf((key) => {
        const broker = brokers.get(id)
        const changeOn = (kind: string, name: string) => (has(kind, name) ? applied?.(key) : undefined)
        const inherited = broker && defaultOf(broker, key, changeOn('broker', String(id)), changeOn('broker', ''))
        return changed(own.get(key), changeOn('topic', topic)) ?? inherited ?? effective.get(key)
      })
    // A broker whose file has a shorter retention than the majority's uses the majority's.
    const before = longestOf(ids.map((id) => retentionOn(id)))
    for (const { partition, leaderId, replicas } of partitionsByTopic.get(topic)!) {
      const id =
        [leaderId, ...replicas].find((each) => has('broker', String(each))) ?? (leaderId >= 0 ? leaderId : ids[0]!)
      if (!has('topic', topic) && !has('broker', '') && !has('broker', String(id))) continue
      if (needsBroker && brokers.get(id) === undefined) found.uncheckedTopics.add(topic)
      found.partitions.push({ topic, partition, leaderId, isTiered, before, after: retentionOn(id, changeOf) })
    }
  }
  return found
}

function longestOf(all: readonly Retention[]): Retention {
  return {
    ms: Math.max(...all.map(({ ms }) => ms)),
    bytes: Math.max(...all.map(({ bytes }) => bytes)),
    compacts: all.every(({ compacts }) => compacts),
    delaysMs: compactionDelayKeys.map((_, index) => Math.max(...all.map(({ delaysMs }) => delaysMs[index]!))),
  }
}

/** Undefined if the broker does not tell. The owner of a topic may lack the permission to describe brokers. */
async function brokerDefaults(cluster: Cluster, id: number): Promise<ConfigEntry[] | undefined> {
  try {
    const entries = await cluster.unlessReplaced(
      id,
      'listed',
      describeConfigs(cluster, { kind: 'broker', name: String(id) }),
    )
    return entries.filter(({ key }) => /^log\.(retention|cleanup|cleaner)\./.test(key))
  } catch (error) {
    if (error instanceof RookeryError) return undefined
    throw error
  }
}

function retentionOf(textOf: (key: Key) => string | undefined): Retention {
  const policy = listOf(textOf('cleanup.policy'))
  const compacts = policy.includes('compact')
  const limitOf = (key: Key, applies = policy.includes('delete')) => {
    const text = textOf(key)?.trim() ?? ''
    return applies && /^\+?\d+$/.test(text) ? Number(text) : Number.POSITIVE_INFINITY
  }
  const delaysMs = compactionDelayKeys.map((key) => limitOf(key, compacts))
  return { ms: limitOf('retention.ms'), bytes: limitOf('retention.bytes'), compacts, delaysMs }
}

/** The broker's default for a topic's key, after a change of its own setting or of that for all brokers. */
function defaultOf(
  broker: readonly ConfigEntry[],
  key: Key,
  ofOne?: ConfigChange,
  ofAll?: ConfigChange,
): string | undefined {
  const entryOf = (name: string) => broker.find((entry) => entry.key === name)
  const synonyms = entryOf(brokerKeyOf(key))?.synonyms.filter((each) => each.key === brokerKeyOf(key))
  const from = (source: ConfigEntry['source']) => synonyms?.find((each) => each.source === source)?.value ?? undefined
  const text = changed(from('broker'), ofOne) ?? changed(from('all brokers'), ofAll) ?? from('start') ?? from('default')
  if (text !== undefined || key !== 'retention.ms') return text
  const minutes = entryOf('log.retention.minutes')?.value ?? Number(entryOf('log.retention.hours')?.value) * 60
  return String(Number(minutes) * 60_000)
}

/** The value that a resource itself has after the change. */
function changed(text: string | undefined, change: ConfigChange | undefined): string | undefined {
  if (change === undefined) return text
  if (change.operation === 'set' || change.value === null) return change.value ?? undefined
  const named = listOf(change.value)
  const others = listOf(text).filter((each) => !named.includes(each))
  return (change.operation === 'append' ? [...others, ...named] : others).join()
}

/** As in Kafka, appending to a policy that is not set starts from the built-in default. */
function listOf(policy = 'delete'): string[] {
  return policy.split(',').map((each) => each.trim())
}
