import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import type { Cluster } from '../cluster.ts'
import { earliest, latest, listOffsets } from '../offsets.ts'
import { fetchCommitted } from './groups.ts'
import type { OffsetReset } from './offset-reset.ts'

/** An offset as an old consumer left it in ZooKeeper. Any field may be garbage. */
interface StoredOffset {
  readonly topic: string
  readonly partition: string
  readonly text: string
}

interface ImportPlan {
  readonly offsets: (OffsetReset & { readonly zookeeperOffset: number })[]
  readonly skipped: (StoredOffset & { readonly reason: string })[]
}

/**
 * Computes a group's new offsets for `applyReset`, and changes nothing. A later committed offset is kept, so a
 * repeated import never moves the group back.
 */
export async function planImport(
  cluster: Cluster,
  groupId: string,
  stored: readonly StoredOffset[],
): Promise<ImportPlan> {
  const partitionCounts = new Map((await cluster.allTopics()).map(({ name, partitions }) => [name, partitions.length]))
  const plan: ImportPlan = { offsets: [], skipped: [] }
  const valid: (TopicPartition & { readonly source: StoredOffset })[] = []
  for (const source of stored) {
    const reason = problemOf(source, partitionCounts.get(source.topic))
    if (reason === undefined) valid.push({ topic: source.topic, partition: Number(source.partition), source })
    else plan.skipped.push({ ...source, reason })
  }
  const committed = new Map(
    (await fetchCommitted(cluster, groupId)).map((each) => [partitionName(each), each.committedOffset]),
  )
  const firsts = await listOffsets(cluster, valid, earliest)
  const ends = await listOffsets(cluster, valid, latest)
  for (const { source, ...topicPartition } of valid) {
    const name = partitionName(topicPartition)
    const zookeeperOffset = Number(source.text)
    const endOffset = ends.get(name) ?? 0
    // Such an offset belongs to another log. Moving it to the end would skip records that the group never read.
    if (zookeeperOffset > endOffset) {
      plan.skipped.push({
        ...source,
        reason: `offset ${source.text.trim()} is beyond the partition's end, ${endOffset}`,
      })
      continue
    }
    const committedOffset = committed.get(name) ?? null
    const newOffset = Math.max(zookeeperOffset, committedOffset ?? 0, firsts.get(name) ?? 0)
    plan.offsets.push({
      ...topicPartition,
      zookeeperOffset,
      committedOffset,
      newOffset,
      lag: Math.max(0, endOffset - newOffset),
    })
  }
  const { compare } = new Intl.Collator('en', { numeric: true })
  for (const rows of [plan.offsets, plan.skipped])
    rows.sort((a, b) => compare(a.topic, b.topic) || compare(String(a.partition), String(b.partition)))
  return plan
}

function problemOf({ partition, text }: StoredOffset, partitionCount: number | undefined): string | undefined {
  if (partitionCount === undefined) return 'the cluster has no such topic'
  if (!/^(?:0|[1-9]\d*)$/.test(partition) || Number(partition) >= partitionCount)
    return 'the topic has no such partition'
  if (!/^\d{1,19}$/.test(text.trim())) return `${JSON.stringify(text.slice(0, 40))} is not an offset`
  return undefined
}
