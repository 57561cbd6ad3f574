/** Finds the partitions in which a change would stop writes or lose records, so that a command or the console can ask first. */
import { chunksOf, counted, partitionName, someOf, type TopicPartition } from '../../base/index.ts'
import type { Cluster } from '../cluster.ts'
import { earliest, latest, probeOffsets } from '../offsets.ts'
import { type ConfigChange, type ConfigEntry, type ConfigResource, describeConfigs } from './configs.ts'
import { findIncompletePartitions, minIsrKey, takesWrites } from './diagnosis.ts'
import type { ReassignmentChange } from './reassignments.ts'

const policyKey = 'cleanup.policy'

function warningsOf(stopped: readonly string[]): string[] {
  if (stopped.length === 0) return []
  return [
    `Writes with acks=all would stop, because fewer replicas than ${minIsrKey} would be in sync: ${someOf(stopped)}`,
  ]
}

/** Warns of the settings that act on partitions at once. */
export async function settingsWarnings(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<string[]> {
  return [
    ...(await minIsrWarnings(cluster, resources, changes)),
    ...(await uncleanWarnings(cluster, resources, changes)),
    ...(await retentionWarnings(cluster, resources, changes)),
  ]
}

/** Warns if a topic's `retention.ms` gets shorter, and the topic has older records. */
async function retentionWarnings(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<string[]> {
  const change = changes.find(({ key }) => key === 'retention.ms')
  if (change === undefined) return []
  const warnings: string[] = []
  for (const { name, partitions } of await cluster.allTopics()) {
    const resource = resources.find((each) => each.kind === 'topic' && each.name === name)
    if (resource === undefined) continue
    const led = partitions.filter(({ leaderId }) => leaderId >= 0)
    const entries = new Map((await describeConfigs(cluster, resource)).map((entry) => [entry.key, entry]))
    const before = entries.get(change.key)
    if (before === undefined || !mayDelete(entries.get(policyKey), changes)) continue
    const brokerId = led[0]?.leaderId ?? [...cluster.addresses.keys()][0]
    const ms = Number(change.value ?? (await retentionMsOfBroker(cluster, brokerId)))
    if (!Number.isInteger(ms) || ms < 0 || (before.value !== '-1' && ms >= Number(before.value))) continue
    const places = led.map(({ partition }) => ({ topic: name, partition }))
    const counts = await countsBefore(cluster, places, Math.max(0, cluster.platform.clock.now() - ms))
    const count = counts.reduce((sum, each) => sum + each, 0)
    const where = entries.get('remote.storage.enable')?.value === 'true' ? ', also in tiered storage' : ''
    if (count > 0) warnings.push(`retention.ms=${ms} would delete up to ${counted(count, 'record')} of ${name}${where}`)
    if (counts.length < partitions.length) {
      const unchecked = counted(partitions.length - counts.length, 'unavailable partition')
      warnings.push(`retention.ms=${ms} may delete records in ${unchecked} of ${name}${where}`)
    }
  }
  return warnings
}

/** False if the topic's policy lacks `delete` after the changes. */
function mayDelete(policy: ConfigEntry | undefined, changes: readonly ConfigChange[]): boolean {
  const deletes = policy?.value?.includes('delete') ?? true
  const change = changes.find(({ key }) => key === policyKey)
  if (change === undefined) return deletes
  const namesDelete = change.value?.includes('delete') ?? true
  if (change.operation === 'subtract') return deletes && !namesDelete
  return namesDelete || (deletes && change.operation === 'append')
}

/** A topic's synonyms leave out a retention in minutes or hours. */
async function retentionMsOfBroker(cluster: Cluster, brokerId: number | undefined): Promise<number> {
  const entries = await describeConfigs(cluster, { kind: 'broker', name: String(brokerId ?? '') })
  const inUnit = (unit: string) => entries.find(({ key }) => key === `log.retention.${unit}`)?.value
  return Number(inUnit('ms') ?? Number(inUnit('minutes') ?? Number(inUnit('hours')) * 60) * 60_000)
}

/** One count for each partition that answers. */
async function countsBefore(cluster: Cluster, places: readonly TopicPartition[], timeMs: number): Promise<number[]> {
  const answers = await Promise.all(
    [earliest, BigInt(timeMs), latest].map((at) => probeOffsets(cluster, places, at, 0)),
  )
  return places.flatMap((place) => {
    const [start, kept, end] = answers.map((offsets) => offsets.get(partitionName(place)))
    const until = typeof kept === 'number' && kept >= 0 ? kept : end
    return typeof start === 'number' && typeof until === 'number' ? until - start : []
  })
}

async function uncleanWarnings(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<string[]> {
  const enables = changes.some(
    ({ key, value }) => key === 'unclean.leader.election.enable' && value?.trim().toLowerCase() === 'true',
  )
  if (!enables) return []
  const offline = await offlinePartitions(cluster, (topic) =>
    resources.some(({ kind, name }) => kind === 'broker' || name === topic),
  )
  if (offline.length === 0) return []
  return [`Replicas that are out of sync may lead at once, and the records that they lack are lost: ${someOf(offline)}`]
}

/** The names of the partitions without a leader. */
export async function offlinePartitions(
  cluster: Cluster,
  isWanted: (topic: string, partition: number) => boolean,
): Promise<string[]> {
  return (await cluster.allTopics()).flatMap(({ name, partitions }) =>
    partitions
      .filter(({ leaderId, partition }) => leaderId < 0 && isWanted(name, partition))
      .map(({ partition }) => partitionName(name, partition)),
  )
}

async function minIsrWarnings(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<string[]> {
  const change = changes.find(({ key }) => key === minIsrKey)
  if (change === undefined) return []
  const stopped: string[] = []
  const byTopic = Map.groupBy(await findIncompletePartitions(cluster), ({ topic }) => topic)
  const isOfBrokers = resources.some(({ kind }) => kind === 'broker')
  const topics = [...byTopic.keys()].filter((topic) => isOfBrokers || resources.some(({ name }) => name === topic))
  for (const chunk of chunksOf(topics, 50)) {
    const described = await Promise.all(chunk.map((name) => describeConfigs(cluster, { kind: 'topic', name })))
    for (const [i, topic] of chunk.entries()) {
      const entry = described[i]!.find(({ key }) => key === minIsrKey)
      for (const partition of byTopic.get(topic)!) {
        const source = sourceOf(resources, topic, partition.leaderId)
        if (entry === undefined || source === undefined || !takesWrites(partition, partition.minIsr)) continue
        if (!takesWrites(partition, valueAfter(entry, source, change.value))) stopped.push(partition.name)
      }
    }
  }
  return warningsOf(stopped)
}

/** The strongest first. */
const sources: readonly ConfigEntry['source'][] = ['topic', 'broker', 'all brokers', 'start', 'default']

/** The source that the resources are to a partition, if they concern it. */
function sourceOf(resources: readonly ConfigResource[], topic: string, leaderId: number) {
  const has = (kind: string, name: string) => resources.some((each) => each.kind === kind && each.name === name)
  if (has('topic', topic)) return 'topic'
  if (has('broker', String(leaderId))) return 'broker'
  return has('broker', '') ? 'all brokers' : undefined
}

/** The effective value once `source` has `value`, or has none. */
function valueAfter({ synonyms }: ConfigEntry, source: ConfigEntry['source'], value: string | null): number {
  const values = sources.map((each) =>
    each === source ? value : synonyms.find((known) => known.source === each)?.value,
  )
  return Number(values.find((each) => typeof each === 'string') ?? 1)
}

/** Warns if cancelling or replacing reassignments would stop writes. Both drop added replicas at once, also those in sync. */
export async function reassignmentWarnings(
  cluster: Cluster,
  changes: readonly ReassignmentChange[],
): Promise<string[]> {
  const targets = new Map(changes.map((each) => [partitionName(each), each.replicas ?? []]))
  const moving = (await findIncompletePartitions(cluster)).filter(({ name }) => targets.has(name))
  const stopped = moving.filter((partition) => {
    const { name, replicas, isr, adding, minIsr } = partition
    const stays = (id: number) => !adding.includes(id) || targets.get(name)!.includes(id)
    const after = { replicas: replicas.filter(stays), isr: isr.filter(stays), adding }
    // The controller does not drop the last replicas in sync.
    return after.isr.length > 0 && takesWrites(partition, minIsr) && !takesWrites(after, minIsr)
  })
  return warningsOf(stopped.map(({ name }) => name))
}
