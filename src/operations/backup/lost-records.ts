/**
 * Keeps the records that a partition has lost in the cluster.
 *
 * Say that the only disk of `orders-0` is replaced, and the partition starts empty. The backup must copy it anew, as the next
 * generation. If that were all, a restore would bring back the empty partition, and after `--keep` the only copy of the records
 * would expire. So each snapshot notes the earlier generation as a loss, and its slices stay. While the partition is empty, the
 * snapshot also keeps that generation as the partition's state. The note goes when the cluster has the records again, or with
 * `--accept-loss`.
 *
 * Each new generation is compared with the cluster, whatever began it. An emptied partition may also begin one for being much
 * smaller than its slices, and the process that saw the cause may have died. A compacted partition can also lose its first
 * or middle segments, which `lost-keys.ts` finds.
 */
import type { Cluster } from '../../client/engine/index.ts'
import { partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { type FollowedTopic, findResumePoints, policiesOf } from '../copy/index.ts'
import { type Archive, isoTime } from './archive.ts'
import type { Inventory, Loss, SnapshotTopic } from './format/index.ts'
import { lacksKeys } from './lost-keys.ts'
import { SliceSink } from './slice-sink.ts'

interface Comparison {
  readonly source: Cluster
  readonly archive: Archive
  readonly inventory: Inventory
  readonly followed: FollowedTopic
  /** True if this process has seen the partition's records differ from their copy. */
  readonly hasDiverged: (topicPartition: TopicPartition) => boolean
}

/** `topic` with its losses. `before` is its state in the last snapshot. Throws if the cluster or the store cannot be asked. */
export async function withLosses(
  topic: SnapshotTopic,
  before: SnapshotTopic,
  comparison: Comparison,
): Promise<SnapshotTopic> {
  const known = before.losses?.filter(({ isOfKeys }) => isOfKeys !== true) ?? []
  const replaced = before.partitions.flatMap((range, partition) => {
    const isReplaced = range.generation < (topic.partitions[partition]?.generation ?? 0)
    return isReplaced && range.startOffset < range.endOffset ? { ...range, partition, untilMs: topic.timeMs - 1 } : []
  })
  const losses: Loss[] = []
  for (const loss of [...known.filter((each) => !replaced.some(isOf(each))), ...replaced]) {
    const isSuspected =
      known.some(isOf(loss)) || comparison.hasDiverged({ topic: topic.name, partition: loss.partition })
    if ((await isLost(loss, comparison)) ?? isSuspected) losses.push(loss)
  }
  const ofKeys = before.losses?.filter(({ isOfKeys }) => isOfKeys === true) ?? []
  for (const loss of await keyLossesOf(topic, before, [...losses, ...ofKeys], comparison)) ofKeys.push(loss)
  if (losses.length + ofKeys.length === 0) return topic
  const partitions = topic.partitions.map((range, partition) => {
    const isJustLost = replaced.some((each) => each.partition === partition && losses.includes(each))
    return isJustLost && range.endOffset === 0 ? before.partitions[partition]! : range
  })
  return { ...topic, partitions, losses: [...losses, ...ofKeys].sort((left, right) => left.untilMs - right.untilMs) }
}

/** The partitions of a topic without retention that are about to drop slices, and some keys with them. */
async function keyLossesOf(
  topic: SnapshotTopic,
  before: SnapshotTopic,
  known: readonly Loss[],
  { source, archive, inventory, followed }: Comparison,
): Promise<Loss[]> {
  const hasRetention = [topic, before].some(
    ({ settings }) => policiesOf(new Map(Object.entries(settings))).canDeleteRecords,
  )
  // After such a pause, a key may have gone with a tombstone that the backup never saw.
  const wasAway = source.platform.clock.now() - followed.caughtUpMs > followed.tombstoneLifeMs
  const losses: Loss[] = []
  for (const [partition, range] of hasRetention || wasAway ? [] : before.partitions.entries()) {
    const next = topic.partitions[partition] ?? range
    const loss = { ...range, partition, untilMs: topic.timeMs - 1, isOfKeys: true }
    if (known.some(isOf(loss)) || (next.generation === range.generation && next.startOffset <= range.startOffset))
      continue
    if (await lacksKeys(archive, inventory.of(topic.topicId, partition), range, next)) losses.push(loss)
  }
  return losses
}

function isOf({ partition, generation }: Pick<Loss, 'partition' | 'generation'>): (loss: Loss) => boolean {
  return (loss) => loss.partition === partition && loss.generation === generation
}

/** Compares the generation's last batch with the cluster's. Undefined if retention or compaction has removed that one. */
async function isLost(loss: Loss, { source, archive, inventory, followed }: Comparison): Promise<boolean | undefined> {
  const topicPartition = { topic: followed.name, partition: loss.partition, of: followed }
  const sink = new SliceSink(archive, () => undefined)
  const own = inventory.of(followed.topicId, loss.partition).filter(({ generation }) => generation === loss.generation)
  sink.open(topicPartition, followed.topicId, { of: () => own }, loss)
  const point = await source.retrying(async () => {
    const found = (await findResumePoints(source, sink, [topicPartition])).get(partitionName(topicPartition))!
    if (found instanceof Error) throw found
    return found
  })
  if ('cause' in point) return point.cause === 'diverged' ? true : undefined
  if (point.sourceEndOffset < loss.endOffset) return true
  return point.lastEpoch >= 0 ? false : undefined
}

/** The topic with the generations that it had at `untilMs`, as far as it has lost them since. */
export function beforeLosses(topic: SnapshotTopic, untilMs: number): SnapshotTopic {
  const later = topic.losses?.filter((loss) => loss.untilMs >= untilMs) ?? []
  if (later.length === 0) return topic
  const partitions = topic.partitions.map((range, partition) => {
    const { generation, startOffset, endOffset } = later.find((loss) => loss.partition === partition) ?? range
    return { generation, startOffset, endOffset }
  })
  return { ...topic, partitions }
}

/** One sentence for each loss, for a reader of the backup. */
export function lossRemarks({ name, partitions, losses = [] }: SnapshotTopic): string[] {
  return losses.flatMap((loss) => {
    const { partition, generation } = loss
    const [subject, used] = [partitionName(name, partition), partitions[partition]!.generation]
    if (generation > used) return []
    return generation === used && partitions[partition]!.startOffset <= loss.startOffset
      ? `${subject} has lost records in the cluster. A restore has it as it was before that`
      : lacksLossText(name, loss)
  })
}

export function lacksLossText(topic: string, { partition, untilMs }: Loss): string {
  return `${partitionName(topic, partition)} lacks records that the cluster has lost. A restore with --until ${isoTime(untilMs)} has them`
}

export interface LostPartition {
  readonly name: string
  readonly reason: string
  /** A compacted partition lacks keys. An operator who purges them, with a passing `cleanup.policy` for example, causes that too. */
  readonly mayBePurged: boolean
}

/** One entry for each loss, for the job that takes the backup. */
export function lossReasons({ name, losses = [] }: SnapshotTopic): LostPartition[] {
  return losses.map(({ partition, untilMs, isOfKeys }) => ({
    name: partitionName(name, partition),
    reason: `A restore with --until ${isoTime(untilMs)} has them. They stay in the backup until ${isOfKeys ? '' : 'the partition has them again, or '}a run has --accept-loss`,
    mayBePurged: isOfKeys === true,
  }))
}
