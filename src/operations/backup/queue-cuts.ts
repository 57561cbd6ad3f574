/**
 * Moves the ends of a restore so that a queue loses no job. It looks only at the headers of batches, and at transaction markers.
 *
 * A delivery is one transaction: it removes a job from a schedule topic, and adds it to the target. If the restored schedule topic
 * has that commit and the target doesn't, the job is in neither. The other way round it only runs twice. So there are two rules:
 *
 * - A queue goes on until it has every transaction that its schedule topics have committed, and every batch that is dated by
 *   `--until`. Otherwise one record from a clock that is ahead would end it early. The later batches between those are left
 *   out, since they are what the operator wants to undo.
 * - A snapshot has the deliveries of its schedule topics, because it reads their targets last. The slices after the last snapshot
 *   may be those of a run that died between the two topics. So there a schedule topic ends before its first commit.
 */
import { type Offset, partitionName } from '../../foundation/base/index.ts'
import { scheduleTargetOf } from '../../foundation/config/index.ts'
import { BatchView, checkedMaxTimestamp, readMarker } from '../../foundation/protocol/index.ts'
import { type Archive, isoTime, unlessDamaged } from './archive.ts'
import { type CutOf, type Generation, generationKeyOf } from './cuts.ts'
import {
  type Cut,
  coverOf,
  DamagedObjectError,
  type Inventory,
  noCut,
  type PartitionRange,
  type Snapshot,
  type SnapshotTopic,
} from './format/index.ts'

interface Planned {
  readonly archive: Archive
  readonly inventory: Inventory
  readonly snapshot: Snapshot
  /** The snapshots that follow `--until`. */
  readonly later: readonly Snapshot[]
  readonly cutOf: CutOf
}

type StoredRange = Generation & PartitionRange

/** The epoch of each producer's last commit marker, by producer id. */
type Commits = Map<number, number>

/** `caveats` are sentences. */
export async function withQueueCuts(
  planned: Planned,
  selected: readonly SnapshotTopic[],
): Promise<{ readonly cutOf: CutOf; readonly caveats: readonly string[] }> {
  const { topics, shareGroups } = planned.snapshot
  const cuts = new Map<string, Cut>()
  const caveats: string[] = []
  const read = shareGroups.flatMap(({ positions }) => positions.map(({ topic }) => topic))
  const queues = new Map<string, Commits>(read.map((name) => [name, new Map()]))
  for (const topic of selected) {
    const target = scheduleTargetOf(new Map(Object.entries(topic.settings)))
    const saved = topics.find(({ name }) => name === target)
    if (target === undefined || saved === undefined) continue
    if (saved.timeMs < topic.timeMs) {
      caveats.push(
        `${target} was last saved at ${isoTime(saved.timeMs)}, before its schedule topic ${topic.name}. The jobs that were delivered since then may be in neither. To get them, restore with --until ${isoTime(saved.timeMs)}`,
      )
    }
    if (!queues.has(target)) queues.set(target, new Map())
    for (const range of storedRangesOf(topic)) {
      const marker = await readSchedule(planned, range, queues.get(target)!)
      if (marker === undefined) continue
      cuts.set(generationKeyOf(range), { ...planned.cutOf(range), maxEndOffset: marker.offset })
      caveats.push(
        `${partitionName(topic.name, range.partition)} lacks its records from offset ${marker.offset} on, because the backup stopped before its next snapshot. Jobs that were scheduled since ${isoTime(marker.timeMs)} are missing. Those that were delivered or cancelled since then are pending again`,
      )
    }
  }
  for (const topic of selected.filter(({ name }) => queues.has(name))) {
    for (const range of storedRangesOf(topic)) {
      const cut = planned.cutOf(range)
      if (cut.untilMs === noCut.untilMs || cuts.has(generationKeyOf(range))) continue
      const { minEndOffset, leftOut } = await readQueue(planned, range, queues.get(topic.name)!)
      cuts.set(generationKeyOf(range), { ...cut, minEndOffset, leftOut: new Set(leftOut) })
      if (leftOut.length === 0) continue
      caveats.push(
        `${partitionName(topic.name, range.partition)} has gaps between offsets ${leftOut[0]} and ${minEndOffset}, where records are dated after ${isoTime(cut.untilMs)}. If a producer's clock was ahead, they are older, and need a later --until`,
      )
    }
  }
  return { cutOf: (generation) => cuts.get(generationKeyOf(generation)) ?? planned.cutOf(generation), caveats }
}

function storedRangesOf({ topicId, partitions }: SnapshotTopic): StoredRange[] {
  return partitions.map((range, partition) => ({ topicId, partition, ...range }))
}

/** Adds the commits that a restore has since its snapshot to `commits`. Returns the first commit that no snapshot has. */
async function readSchedule(
  planned: Planned,
  range: StoredRange,
  commits: Commits,
): Promise<{ readonly offset: Offset; readonly timeMs: number } | undefined> {
  const cut = planned.cutOf(range)
  const savedEndOffset = planned.later
    .flatMap(({ topics }) => topics.filter(({ topicId }) => topicId === range.topicId).flatMap(storedRangesOf))
    .filter((each) => generationKeyOf(each) === generationKeyOf(range))
    .reduce((end, each) => Math.max(end, each.endOffset), Math.max(range.endOffset, cut.minEndOffset))
  const fromOffset = cut.untilMs === noCut.untilMs ? savedEndOffset : cut.minEndOffset
  const dataEpochs = new Map<number, number>()
  for await (const view of batchesFrom(planned, range, fromOffset, cut)) {
    const { baseOffset: offset, maxTimestamp: timeMs, producerId, producerEpoch } = view
    if (timeMs > cut.untilMs) break
    if (view.isTransactional && !view.isControl) dataEpochs.set(producerId, producerEpoch)
    if (readMarker(view)?.result !== 'commit') continue
    if (offset >= savedEndOffset) return { offset, timeMs }
    // Only a marker with a new epoch identifies its transaction (KIP-890). Older clients keep their epoch, and deliver nothing.
    if (dataEpochs.get(producerId) !== producerEpoch)
      commits.set(producerId, Math.max(producerEpoch, commits.get(producerId) ?? 0))
  }
  return undefined
}

/**
 * Finds the end of a queue's last needed batch, and the base offsets of the batches before it that are not needed. A batch is needed
 * if it is dated by `--until`, or is a marker of one of `commits`. The batches of a transaction go with their marker.
 */
async function readQueue(planned: Planned, range: StoredRange, commits: Commits) {
  const { untilMs, minEndOffset, maxEndOffset } = planned.cutOf(range)
  let endOffset = minEndOffset
  /** The batches that may be left out. `producerId` is -1 outside a transaction. */
  const doubtful: { readonly baseOffset: Offset; readonly producerId: number }[] = []
  const lastNeededMarkers = new Map<number, Offset>()
  for await (const view of batchesFrom(planned, range, minEndOffset, { ...noCut, maxEndOffset })) {
    const { baseOffset, producerId, isTransactional, isControl } = view
    const timeMs = await checkedMaxTimestamp(view)
    const isCommitted = isControl && view.producerEpoch <= (commits.get(producerId) ?? -1)
    const isNeeded = isCommitted || (timeMs >= 0 && timeMs <= untilMs)
    if (isNeeded && isControl) lastNeededMarkers.set(producerId, baseOffset)
    if (isNeeded && (isControl || !isTransactional)) endOffset = view.lastOffset + 1
    else if (timeMs > untilMs || doubtful.length > 0)
      doubtful.push({ baseOffset, producerId: isTransactional ? producerId : -1 })
  }
  const leftOut = doubtful
    .filter(
      ({ baseOffset, producerId }) => baseOffset < endOffset && baseOffset > (lastNeededMarkers.get(producerId) ?? -1),
    )
    .map(({ baseOffset }) => baseOffset)
  return { minEndOffset: endOffset, leftOut }
}

/** Passes over damaged slices. The restore reports those that it needs. */
async function* batchesFrom(
  { archive, inventory }: Planned,
  range: StoredRange,
  fromOffset: Offset,
  cut: Cut,
): AsyncGenerator<BatchView> {
  if (fromOffset >= cut.maxEndOffset) return
  const own = inventory.of(range.topicId, range.partition).filter(({ generation }) => generation === range.generation)
  const endOffset = own.reduce((end, slice) => Math.max(end, slice.endOffset), range.endOffset)
  let nextOffset = fromOffset
  for (const slice of coverOf(own, { ...range, endOffset }, cut).slices.filter((each) => each.endOffset > fromOffset)) {
    const batches = await unlessDamaged(archive.readSlice(slice))
    if (batches instanceof DamagedObjectError) continue
    const view = new BatchView(batches)
    for (let at = 0; at < batches.length; at += view.sizeBytes) {
      if (view.moveTo(batches, at).baseOffset >= cut.maxEndOffset) return
      if (view.baseOffset < nextOffset) continue
      nextOffset = view.lastOffset + 1
      yield view
    }
  }
}
