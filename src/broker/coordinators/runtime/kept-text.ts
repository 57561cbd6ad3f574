/**
 * Ids and offset metadata in a coordinator's memory. Long texts lie outside the heap. In the heap, a cluster would have to
 * choose between refusing them early, and failing to load them when a broker takes over from a dead one.
 */
import { hash } from 'node:crypto'
import { stringBytes } from '../../../foundation/base/index.ts'

/** A buffer's first byte is its index into `encodings`. */
export type KeptText = string | ArrayBuffer
/** Stands for an id in a `Map`. */
export type IdKey = string | bigint

const minOutsideLength = 128
/** Both keep every string exactly, and take as much room as V8 does. */
const encodings = ['latin1', 'utf16le'] as const
/** An `ArrayBuffer`: its object in the heap, and the records of V8 and the allocator outside. */
const objectBytes = 96
const allocationBytes = 130
/** The budget of the heap also bounds long texts. With a cluster's room for a takeover, they then count at their length. */
const countedShare = 2 / 3
/** The `bigint` of a long id. */
const digestBytes = 48

export function keepText(text: string): KeptText {
  if (text.length < minOutsideLength) return text
  const index = Number(/[\u0100-\uffff]/.test(text))
  const bytes = Buffer.from(new ArrayBuffer(1 + (1 + index) * text.length))
  bytes[0] = index
  bytes.write(text, 1, encodings[index])
  return bytes.buffer
}

export function textOf(kept: KeptText): string {
  if (typeof kept === 'string') return kept
  const bytes = Buffer.from(kept)
  return bytes.toString(encodings[bytes[0]!], 1)
}

/** A long id gets a digest, so that the map doesn't hold it in the heap. */
export function keyOfId(id: string): IdKey {
  return id.length < minOutsideLength ? id : BigInt(`0x${hash('sha256', id)}`)
}

/** The estimated memory of a text. */
export function textBytes(kept: KeptText): number {
  return typeof kept === 'string' ? stringBytes(kept) : objectBytes + allocationBytes + kept.byteLength
}

/** The estimated memory of an id with its key. */
export function idBytes(kept: KeptText): number {
  return textBytes(kept) + (typeof kept === 'string' ? 0 : digestBytes)
}

/** The part of `textBytes` or `idBytes` that counts only towards the memory of the container. */
export function outsideTextBytes(kept: KeptText): number {
  if (typeof kept === 'string') return 0
  return textBytes(kept) - Math.max(objectBytes, Math.ceil(countedShare * kept.byteLength))
}
