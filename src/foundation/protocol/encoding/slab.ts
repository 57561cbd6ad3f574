/**
 * Memory that messages are written into, one behind the other. Node's own pool needs the size in advance, so a message would
 * take a buffer for each guess and one more for the result.
 *
 * A slab belongs to one writer from `takeSlab` to `giveBackSlab`. Its first `usedBytes` bytes belong to finished messages and
 * never change. A writer that throws gives nothing back, so the rest of its slab stays unused.
 */
export class Slab {
  readonly bytes: Buffer<ArrayBuffer>
  readonly view: DataView
  usedBytes = 0

  constructor(sizeBytes: number) {
    this.bytes = Buffer.allocUnsafeSlow(sizeBytes)
    this.view = new DataView(this.bytes.buffer)
  }
}

/** The slab that was given back last, until a writer takes it. */
let spare: Slab | undefined

/** Returns a slab that has at least `freeBytes` behind its used bytes. */
export function takeSlab(freeBytes: number): Slab {
  const slab = spare
  if (slab === undefined || slab.bytes.length - slab.usedBytes < freeBytes) {
    return new Slab(Math.max(freeBytes, Buffer.poolSize))
  }
  spare = undefined
  return slab
}

/** Lets the next writer use the rest of `slab`. A large one is not shared, because one small message would keep all of it alive. */
export function giveBackSlab(slab: Slab): void {
  if (slab.bytes.length <= Buffer.poolSize) spare = slab
}
