/**
 * Bounds the heap that requests take, whatever their API. `queued.max.request.bytes` bounds only their bytes.
 *
 * A request of 4 MB can name 250,000 partitions. Decoded, and with its answer, each takes some 500 bytes of heap, so two such
 * requests at once would end a node with 256 MB. And 96 MB of names can take twice their size as strings. So:
 *
 * - One request has at most `maxElements` elements (see `Reader`), and strings of at most `maxTextBytesOf`.
 * - Large requests share a part of the heap, and wait for their turn as bytes. `LargeRequests` keeps that account.
 * - A response has at most `maxResponseBytesOf`.
 *
 * A lower limit of elements would be simpler, but would refuse honest requests that a large heap serves well.
 */
import type { MemoryLimits } from '../../platform/index.ts'
import type { Reader } from '../../protocol/index.ts'
import type { DataServices } from '../services.ts'

/** A smaller `queued.max.request.bytes` does not lower the limit of a response, or a listing that has worked could fail. */
export const minResponseLimitBytes = 128 * 1024 * 1024
/** Estimates of the heap for an element and for a byte of a string, from the request to the response. */
const bytesPerElement = 500
const bytesPerTextByte = 8
/** A request below this estimate is not counted. */
const smallRequestBytes = 1024 * 1024

export function maxTextBytesOf({ threadBytes }: MemoryLimits): number {
  return Math.floor(threadBytes / 16)
}

/** Records don't count. They are not copied, and the memory for responses limits them when they are read. */
export function maxResponseBytesOf({ config }: DataServices): number {
  return Math.max(minResponseLimitBytes, config.values.queuedMaxRequestBytes, config.values.socketRequestMaxBytes)
}

/** The heap for the request that `reader` has read, or 0 if the request is small. */
export function heapBytesOf({ elementCount, textBytes }: Reader): number {
  const bytes = elementCount * bytesPerElement + textBytes * bytesPerTextByte
  return bytes < smallRequestBytes ? 0 : bytes
}

/**
 * The heap of the large requests that a thread is working on. Those that take over an eighth of the heap have an account of
 * their own, so that a huge long poll does not hold up requests for a few thousand partitions.
 */
export class LargeRequests {
  readonly #shareBytes: number
  readonly #large = new Account()
  readonly #huge = new Account()

  constructor({ threadBytes }: MemoryLimits) {
    this.#shareBytes = threadBytes / 8
  }

  /** Undefined if the request may begin now. In both cases, call `release` when it has its response. */
  take(bytes: number): Promise<void> | undefined {
    return this.#accountOf(bytes).take(bytes, 2 * this.#shareBytes)
  }

  release(bytes: number): void {
    this.#accountOf(bytes).release(bytes, 2 * this.#shareBytes)
  }

  #accountOf(bytes: number): Account {
    return bytes > this.#shareBytes ? this.#huge : this.#large
  }
}

/** First come, first served. A request above the limit runs alone. */
class Account {
  #usedBytes = 0
  readonly #waiting: { readonly bytes: number; readonly begin: () => void }[] = []

  take(bytes: number, limitBytes: number): Promise<void> | undefined {
    if (this.#waiting.length === 0 && this.#tryAdd(bytes, limitBytes)) return undefined
    return new Promise((begin) => this.#waiting.push({ bytes, begin }))
  }

  release(bytes: number, limitBytes: number): void {
    this.#usedBytes -= bytes
    while (this.#waiting.length > 0 && this.#tryAdd(this.#waiting[0]!.bytes, limitBytes)) this.#waiting.shift()!.begin()
  }

  #tryAdd(bytes: number, limitBytes: number): boolean {
    const fits = this.#usedBytes === 0 || this.#usedBytes + bytes <= limitBytes
    if (fits) this.#usedBytes += bytes
    return fits
  }
}
