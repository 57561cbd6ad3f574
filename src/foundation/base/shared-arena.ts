import { assert } from './assert.ts'

const minBlockBytes = 4096

/**
 * A fixed block of shared memory that one thread hands out in pieces. Other threads learn of it once, and then get only
 * positions. Pieces are powers of two that merge again when they are free (a buddy allocator). Pages that were never
 * touched cost nothing.
 */
export class SharedArena {
  readonly memory: SharedArrayBuffer
  /** Positions of the free blocks, by order. A block of order n has `minBlockBytes << n` bytes. */
  readonly #free: Set<number>[] = []
  /** Order by position. */
  readonly #taken = new Map<number, number>()

  /** The size of `memory` is a power of two. */
  constructor(memory: SharedArrayBuffer) {
    this.memory = memory
    const maxOrder = orderOf(memory.byteLength)
    assert(minBlockBytes << maxOrder === memory.byteLength, 'the size of an arena is a power of two')
    for (let order = 0; order <= maxOrder; order++) this.#free.push(new Set(order === maxOrder ? [0] : []))
  }

  /** Pieces that were not given back. */
  get takenCount(): number {
    return this.#taken.size
  }

  /** Returns uninitialized memory of at least `sizeBytes`; undefined if there is no room. */
  take(sizeBytes: number): Buffer | undefined {
    const wanted = orderOf(sizeBytes)
    let order = wanted
    while (this.#free[order]?.size === 0) order++
    const free = this.#free[order]
    if (free === undefined) return undefined
    const position = free.values().next().value!
    free.delete(position)
    while (order-- > wanted) this.#free[order]!.add(position + (minBlockBytes << order))
    this.#taken.set(position, wanted)
    return Buffer.from(this.memory, position, minBlockBytes << wanted)
  }

  /** Takes back a piece, or a slice from its start. Returns false for other memory. */
  giveBack(piece: Buffer): boolean {
    if (piece.buffer !== this.memory) return false
    let position = piece.byteOffset
    let order = this.#taken.get(position)
    assert(order !== undefined, 'a piece of an arena is given back once')
    this.#taken.delete(position)
    while (this.#free[order]!.delete(position ^ (minBlockBytes << order))) position &= ~(minBlockBytes << order++)
    this.#free[order]!.add(position)
    return true
  }
}

function orderOf(sizeBytes: number): number {
  return sizeBytes <= minBlockBytes ? 0 : 32 - Math.clz32(Math.ceil(sizeBytes / minBlockBytes) - 1)
}
