import type { Offset } from '../../../foundation/base/index.ts'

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

/** Keys sort as their offsets do. */
export const padded = (offset: Offset): string => String(offset).padStart(20, '0')
/** A minus sign would look like a separator. */
const signless = (value: number): string => (value < 0 ? 'none' : String(value))
const signed = (text: string): number => (text === 'none' ? -1 : Number(text))
const slicePattern = /^([\w-]{22})\/(\d{1,10})\/(\d{1,10})\/(\d{20})-(\d{20})-(\d{1,10}|none)-(\d{1,20}|none)\.slice$/

export function sliceKey(root: string, name: SliceName): string {
  const { topicId, partition, generation, firstOffset, endOffset, leaderEpoch, maxTimestamp } = name
  const file = [padded(firstOffset), padded(endOffset), signless(leaderEpoch), signless(maxTimestamp)].join('-')
  return `${root}/${topicId}/${partition}/${generation}/${file}.slice`
}

/** `path` is a key without its root. Undefined for any other object. */
export function sliceNameOf(path: string): SliceName | undefined {
  const [, topicId, ...numbers] = slicePattern.exec(path) ?? []
  if (topicId === undefined) return undefined
  const [partition = 0, generation = 0, firstOffset = 0, endOffset = 0, leaderEpoch = 0, maxTimestamp = 0] =
    numbers.map(signed)
  return { topicId, partition, generation, firstOffset, endOffset, leaderEpoch, maxTimestamp }
}
