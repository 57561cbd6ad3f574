import type { Offset } from '../../foundation/base/index.ts'
import { padded, sliceKey, sliceNameOf } from './slices/index.ts'

export interface SliceObject {
  readonly kind: 'slice'
  readonly firstOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
  readonly leaderEpoch: number
  /** -1 without one. */
  readonly maxTimestamp: number
  readonly sizeBytes: number
  readonly modifiedMs: number
}

export interface StateObject {
  readonly kind: 'state'
  readonly offset: Offset
  /** The last epoch that begins below `offset`. */
  readonly leaderEpoch: number
}

/** An empty object. It says that slices below `offset` were deleted on purpose. */
interface StartObject {
  readonly kind: 'start'
  readonly offset: Offset
}

/** An empty object beside a slice. It says that the slice has the records of an abandoned history. */
interface AbandonedObject {
  readonly kind: 'abandoned'
  readonly slice: SliceObject
}

export type PartitionObject = SliceObject | StateObject | StartObject | AbandonedObject

const abandonedSuffix = '.abandoned'

/** The newest timestamp, or the upload if the records have none. */
export function writtenMsOf({ maxTimestamp, modifiedMs }: SliceObject): number {
  return maxTimestamp < 0 ? modifiedMs : maxTimestamp
}

/** The offset that an object's key begins with. */
export function firstOffsetOf(object: PartitionObject): Offset {
  if (object.kind === 'abandoned') return object.slice.firstOffset
  return object.kind === 'slice' ? object.firstOffset : object.offset
}

/** A cluster id may be any text, and must stay one part of a key. */
export function rootOf(clusterId: string): string {
  return `tiered/${clusterId.replace(/[^\w-]/g, (character) => `%${character.charCodeAt(0).toString(16)}`)}`
}

/** The keys of one generation of a partition. */
export class PartitionKeys {
  /** Ends with a slash. */
  readonly prefix: string
  readonly #root: string
  readonly #owner: { readonly topicId: string; readonly partition: number; readonly generation: number }

  constructor(root: string, topicId: string, partition: number, generation: number) {
    this.prefix = `${root}/${topicId}/${partition}/${generation}/`
    this.#root = root
    this.#owner = { topicId, partition, generation }
  }

  keyOf(object: PartitionObject): string {
    if (object.kind === 'slice') return sliceKey(this.#root, { ...this.#owner, ...object })
    if (object.kind === 'abandoned') return `${this.keyOf(object.slice)}${abandonedSuffix}`
    const suffix = object.kind === 'state' ? `-${object.leaderEpoch}.state` : '.start'
    return `${this.before(object.offset)}${suffix}`
  }

  /** Sorts before the keys of all objects from `offset` on, and after all others. */
  before(offset: Offset): string {
    return `${this.prefix}${padded(offset)}`
  }

  /** Undefined for an object that somebody else has put below the prefix. */
  objectOf(stored: { key: string; sizeBytes: number; modifiedMs: number }): PartitionObject | undefined {
    const { key, sizeBytes, modifiedMs } = stored
    if (key.endsWith(abandonedSuffix)) {
      const marked = this.objectOf({ ...stored, key: key.slice(0, -abandonedSuffix.length) })
      return marked?.kind === 'slice' ? { kind: 'abandoned', slice: marked } : undefined
    }
    const slice = sliceNameOf(key.slice(this.#root.length + 1))
    if (slice !== undefined) {
      const { firstOffset, endOffset, leaderEpoch, maxTimestamp } = slice
      return { kind: 'slice', firstOffset, endOffset, leaderEpoch, maxTimestamp, sizeBytes, modifiedMs }
    }
    const [, offset, epoch] = /^(\d{20})(?:-(\d{1,10})\.state|\.start)$/.exec(key.slice(this.prefix.length)) ?? []
    if (offset === undefined) return undefined
    if (epoch === undefined) return { kind: 'start', offset: Number(offset) }
    return { kind: 'state', offset: Number(offset), leaderEpoch: Number(epoch) }
  }
}
