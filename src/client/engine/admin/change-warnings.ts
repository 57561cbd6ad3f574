/** Finds the partitions in which a change would stop writes or lose records, so that a command or the console can ask first. */
import { chunksOf, isTrue, partitionName, RookeryError, someOf } from '../../../foundation/base/index.ts'
import type { Cluster } from '../cluster.ts'
import { type ConfigChange, type ConfigEntry, type ConfigResource, describeConfigs } from './configs.ts'
import { findIncompletePartitions, minIsrKey, takesWrites } from './diagnosis.ts'
import type { ReassignmentChange } from './reassignments.ts'

export interface ChangeWarning {
  readonly text: string
  /** Stored records would or may be lost, which no later change undoes. */
  readonly isLoss: boolean
}

function warningsOf(stopped: readonly string[]): ChangeWarning[] {
  if (stopped.length === 0) return []
  const text = `Writes with acks=all would stop, because fewer replicas than ${minIsrKey} would be in sync: ${someOf(stopped)}`
  return [{ text, isLoss: false }]
}

const asLoss = (text: string): ChangeWarning => ({ text, isLoss: true })

/** Warns of the settings that act on partitions at once. If records may be deleted, a failed check is a warning and no error. */
export async function settingsWarnings(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<ChangeWarning[]> {
  // Loaded late, so that the other commands on topics start sooner.
  const { retentionWarnings } = await import('./retention-warnings.ts')
  const deletions = await retentionWarnings(cluster, resources, changes).catch((error: unknown) => [
    failedCheck('records this would delete', error),
  ])
  const elections = await uncleanWarnings(cluster, resources, changes).catch((error: unknown) => [
    failedCheck('partitions would get a leader that is out of sync', error),
  ])
  const losses = [...elections, ...deletions].map(asLoss)
  try {
    return [...(await minIsrWarnings(cluster, resources, changes)), ...losses]
  } catch (error) {
    if (losses.length === 0) throw error
    return [{ text: failedCheck('partitions this would stop', error), isLoss: false }, ...losses]
  }
}

function failedCheck(subject: string, error: unknown): string {
  if (!(error instanceof RookeryError)) throw error
  return `Could not check which ${subject}: ${error.message}`
}

async function uncleanWarnings(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<string[]> {
  const enables = changes.some(({ key, value }) => key === 'unclean.leader.election.enable' && isTrue(value))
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
): Promise<ChangeWarning[]> {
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
): Promise<ChangeWarning[]> {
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
