import type { Offset } from '../../../foundation/base/index.ts'
import { crc32c } from '../../../foundation/protocol/index.ts'
import type { Slice } from './slice-table.ts'
import type { PartitionRange } from './snapshot.ts'

export interface SnapshotName {
  readonly key: string
  readonly timeMs: number
  /** Empty for a job that takes all topics. */
  readonly selectionId: string
}

const snapshotPattern = /^cluster\/(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d\.\d{3})Z(?:-([\da-f]{8}))?\.json$/
const endOfTimeMs = Date.parse('9999-12-31T23:59:59.999Z')

/** Without colons, which Windows doesn't allow in names. */
export function snapshotKey(clusterId: string, timeMs: number, selectionId: string): string {
  const time = new Date(timeMs).toISOString().replaceAll(':', '-')
  return `${clusterId}/cluster/${time}${selectionId && `-${selectionId}`}.json`
}

export function selectionIdOf(patterns: readonly string[]): string {
  if (patterns.length === 0) return ''
  return crc32c(Buffer.from(patterns.toSorted().join())).toString(16).padStart(8, '0')
}

/**
 * Releases that read format 1 don't see a snapshot with a selection id, and would restore or expire without it. They take
 * this object for the newest snapshot, and refuse its format.
 */
export function formatMarkerKey(clusterId: string): string {
  return snapshotKey(clusterId, endOfTimeMs, '')
}

/** Undefined for the key of any other object. */
export function snapshotNameOf(clusterId: string, key: string): SnapshotName | undefined {
  const [, date, hours, minutes, seconds, selectionId = ''] =
    snapshotPattern.exec(key.slice(clusterId.length + 1)) ?? []
  const timeMs = date === undefined ? Number.NaN : Date.parse(`${date}T${hours}:${minutes}:${seconds}Z`)
  return timeMs < endOfTimeMs ? { key, timeMs, selectionId } : undefined
}

/**
 * The fewest slices of a generation that cover the offsets from `startOffset` on, up to the first hole. `slices` are
 * sorted by their first offsets.
 */
export function slicesFrom(slices: readonly Slice[], generation: number, startOffset: Offset): Slice[] {
  const chosen: Slice[] = []
  let covered = startOffset
  let best: Slice | undefined
  for (const slice of slices) {
    if (slice.generation !== generation) continue
    if (slice.firstOffset > covered && best !== undefined) {
      chosen.push(best)
      covered = best.endOffset
      best = undefined
    }
    if (slice.firstOffset > covered) break
    if (slice.endOffset > (best?.endOffset ?? covered)) best = slice
  }
  return best === undefined ? chosen : [...chosen, best]
}

/** Offsets that no slice has. `endOffset` is exclusive. */
export interface Gap {
  readonly firstOffset: Offset
  readonly endOffset: Offset
}

/**
 * Where a restore to a time ends a partition: before its first batch with a timestamp after `untilMs`, but within two offsets
 * that snapshots vouch for. Both are exclusive ends. `cuts.ts` finds them.
 */
export interface Cut {
  readonly untilMs: number
  readonly minEndOffset: Offset
  readonly maxEndOffset: Offset
  /** The batches of a queue that are left out below `minEndOffset`, by base offset. `queue-cuts.ts` finds them. */
  readonly leftOut?: ReadonlySet<Offset>
}

export const noCut: Cut = { untilMs: Infinity, minEndOffset: 0, maxEndOffset: Infinity }

/** Like `slicesFrom` for the slices of one generation, but it goes on after holes. It ends with the slice that has the cut. */
export function coverOf(
  own: readonly Slice[],
  range: PartitionRange,
  { untilMs, minEndOffset, maxEndOffset }: Cut = noCut,
): { slices: Slice[]; gaps: Gap[] } {
  const { generation, startOffset } = range
  const endOffset = Math.min(range.endOffset, maxEndOffset)
  const cover = { slices: [] as Slice[], gaps: [] as Gap[] }
  for (let covered = startOffset; ;) {
    for (const slice of slicesFrom(own, generation, covered)) {
      if (covered >= maxEndOffset) return cover
      cover.slices.push(slice)
      covered = slice.endOffset
      if (slice.maxTimestamp > untilMs && slice.firstOffset >= minEndOffset) return cover
    }
    if (covered >= endOffset) return cover
    const next = own.find(({ firstOffset }) => firstOffset > covered)?.firstOffset ?? endOffset
    cover.gaps.push({ firstOffset: covered, endOffset: Math.min(next, maxEndOffset) })
    covered = next
  }
}
