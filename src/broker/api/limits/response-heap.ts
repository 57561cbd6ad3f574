/**
 * Bounds the heap that responses take while they are built, whatever their API.
 *
 * The limits of a request allow some 500 bytes for the response to each element. But the settings of one group take 10 kB, and a
 * group need not exist. So a request of 3 MB could ask for 2 GB, long before its encoding would meet the limit of a response.
 * A handler that builds its response in several turns therefore reports each part here. `inTurns` does that for most of them.
 */
import { heapShares } from '../../../foundation/platform/index.ts'
import { MessageTooLargeError } from '../../../foundation/protocol/index.ts'
import type { DataServices } from '../services.ts'

type Services = Pick<DataServices, 'platform'>

/** The responses that each thread is building. */
const totals = new WeakMap<Services, { bytes: number; count: number }>()

/** One response's part of the heap. All responses of a thread share half of it. */
export class ResponseHeap {
  readonly #maxBytes: number
  readonly #total: { bytes: number; count: number }
  #bytes = 0

  constructor(services: Services) {
    this.#maxBytes = Math.floor(services.platform.memory.threadBytes * heapShares.responses)
    this.#total = totals.get(services) ?? { bytes: 0, count: 0 }
    totals.set(services, this.#total)
    this.#total.count++
  }

  /** True if the responses exceed their half together. */
  get isCrowded(): boolean {
    return this.#total.bytes > this.#maxBytes
  }

  /** Throws `MessageTooLargeError` if this response exceeds the limit alone. */
  add(bytes: number): void {
    this.#bytes += bytes
    this.#total.bytes += bytes
    if (this.#bytes > this.#maxBytes) throw new MessageTooLargeError(this.#maxBytes, 'half of the heap')
  }

  /** Throws `MessageTooLargeError` if this is among the larger responses of a crowd. The smaller ones go on. */
  expectRoom(): void {
    if (this.isCrowded && this.#bytes * this.#total.count >= this.#total.bytes)
      throw new MessageTooLargeError(this.#maxBytes, 'half of the heap, together with those to other requests')
  }

  /** Call it once. */
  release(): void {
    this.#total.bytes -= this.#bytes
    this.#total.count--
  }
}

const [slotBytes, objectBytes, arrayBytes] = [8, 24, 48]

/**
 * Estimates the heap of a part of a response. Strings and encoded elements count only as references, because they are stored
 * state, constants or a part of the request.
 */
export function responseBytesOf(value: unknown): number {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array || 'encoded' in value) return slotBytes
  let bytes = slotBytes
  if (Array.isArray(value)) {
    bytes += arrayBytes
    for (const each of value) bytes += responseBytesOf(each)
  } else {
    bytes += objectBytes
    for (const name in value) bytes += responseBytesOf((value as Record<string, unknown>)[name])
  }
  return bytes
}
