import type { Offset } from '../../../base/index.ts'
import type { StoredObject } from '../../../platform/index.ts'

export interface SliceName {
  readonly topicId: string
  readonly partition: number
  readonly generation: number
  /** The end of the slice before it. The first batch may begin later. */
  readonly firstOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
  /** Of the last batch; -1 without one. */
  readonly leaderEpoch: number
  /** -1 without one. */
  readonly maxTimestamp: number
}

export type Slice = SliceName & StoredObject

/** The objects of one cluster. */
export interface Inventory {
  /** Oldest first. */
  readonly snapshots: readonly { readonly key: string; readonly timeMs: number }[]
  readonly slices: readonly Slice[]
  /** The slices of all generations of a partition, by first offset. */
  of(topicId: string, partition: number): readonly Slice[]
}

const padded = (offset: Offset): string => String(offset).padStart(20, '0')
/** A minus sign would look like a separator. */
const signless = (value: number): string => (value < 0 ? 'none' : String(value))
const signed = (text: string): number => (text === 'none' ? -1 : Number(text))
const slicePattern = /^([\w-]{22})\/(\d{1,10})\/(\d{1,10})\/(\d{20})-(\d{20})-(\d{1,10}|none)-(\d{1,20}|none)\.slice$/
const snapshotPattern = /^cluster\/(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d\.\d{3})Z\.json$/

export function sliceKey(clusterId: string, name: SliceName): string {
  const { topicId, partition, generation, firstOffset, endOffset, leaderEpoch, maxTimestamp } = name
  const file = [padded(firstOffset), padded(endOffset), signless(leaderEpoch), signless(maxTimestamp)].join('-')
  return `${clusterId}/${topicId}/${partition}/${generation}/${file}.slice`
}

/** Without colons, which Windows doesn't allow in names. */
export function snapshotKey(clusterId: string, timeMs: number): string {
  return `${clusterId}/cluster/${new Date(timeMs).toISOString().replaceAll(':', '-')}.json`
}

/** `objects` is the sorted listing of `<clusterId>/`. Objects with other names belong to somebody else, and are left out. */
export function inventoryOf(clusterId: string, objects: readonly StoredObject[]): Inventory {
  const snapshots: { key: string; timeMs: number }[] = []
  const slices: Slice[] = []
  for (const object of objects) {
    const name = object.key.slice(clusterId.length + 1)
    const [, date, ...time] = snapshotPattern.exec(name) ?? []
    const timeMs = date === undefined ? Number.NaN : Date.parse(`${date}T${time.join(':')}Z`)
    if (!Number.isNaN(timeMs)) snapshots.push({ key: object.key, timeMs })
    const [, topicId, ...numbers] = slicePattern.exec(name) ?? []
    if (topicId === undefined) continue
    const [partition = 0, generation = 0, firstOffset = 0, endOffset = 0, leaderEpoch = 0, maxTimestamp = 0] =
      numbers.map(signed)
    slices.push({ ...object, topicId, partition, generation, firstOffset, endOffset, leaderEpoch, maxTimestamp })
  }
  const byPartition = Map.groupBy(slices, ({ topicId, partition }) => `${topicId}/${partition}`)
  return { snapshots, slices, of: (topicId, partition) => byPartition.get(`${topicId}/${partition}`) ?? [] }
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
