/**
 * Bounds the heap that requests take, whatever their API. `queued.max.request.bytes` bounds only their bytes.
 *
 * A request of 4 MB can name 250,000 partitions. Decoded, and with its response, each takes some 500 bytes of heap, so two such
 * requests at once would end a node with 256 MB. And 96 MB of names can take twice their size as strings. So:
 *
 * - One request has at most `maxElements` elements (see `Reader`), and strings of at most `maxTextBytesOf`.
 * - Large requests share a part of the heap, and wait for their turn as bytes. `LargeRequests` keeps that account.
 * - A response has at most `maxResponseBytesOf`. `ResponseHeap` bounds its objects until it is encoded.
 *
 * A lower limit of elements would be simpler, but would refuse honest requests that a large heap serves well.
 */
import type { LoopClient } from '../../../foundation/network/index.ts'
import { heapShares, type MemoryLimits, type Timer, type Timers } from '../../../foundation/platform/index.ts'
import type { Reader } from '../../../foundation/protocol/index.ts'
import type { DataServices } from '../services.ts'

/** A smaller `queued.max.request.bytes` does not lower the limit of a response, or a listing that has worked could fail. */
export const minResponseLimitBytes = 128 * 1024 * 1024
/** Estimates of the heap for an element and for a byte of a string, from the request to the response. */
const bytesPerElement = 500
const bytesPerTextByte = 4
/** A request below this estimate is not counted. */
const smallRequestBytes = 1024 * 1024

export function maxTextBytesOf({ threadBytes }: MemoryLimits): number {
  return Math.floor(threadBytes * heapShares.requestText)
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

/** A long poll that would hold up other large requests waits for records no longer than this. */
const maxCrowdedPollMs = 500
/** If no request of a full account ends for this long, those that are waiting for something else stop counting. */
const maxStuckMs = 10_000
/** On a busy node, the slices of one request can take longer than `maxStuckMs`. With a slice this recent, it still counts. */
const maxSliceGapMs = 5000

/** The connection of a request. */
type Sender = Pick<LoopClient, 'msSinceSlice'>

/** One request's part of the heap. */
export interface HeapShare {
  /** Resolves when the request may begin. Undefined if it may now. */
  readonly room: Promise<void> | undefined
  /** The longest that it may wait for records. Known once it may begin. */
  readonly maxPollMs: number
  /** Call it once, when the request has its response. */
  release(): void
}

/**
 * The heap of the large requests that a thread is working on. Those that take over an eighth of the heap have an account of
 * their own, so that they do not hold up requests for a few thousand partitions.
 *
 * Requests that only wait must not keep others out. Twelve idle fetches of 10,000 partitions would fill an account for as long as
 * their clients like. So only the first half of an account may poll for long, which leaves room for any other request. Other
 * waits, such as a join's, cannot be cut short. `maxStuckMs` ends their hold on the account.
 */
export class LargeRequests {
  readonly #limitBytes: number
  readonly #large: Account
  readonly #huge: Account

  constructor({ threadBytes }: MemoryLimits, timers: Pick<Timers, 'set'>, onStuck: (waitingCount: number) => void) {
    this.#limitBytes = threadBytes * heapShares.largeRequests
    this.#large = new Account(this.#limitBytes, timers, onStuck)
    this.#huge = new Account(this.#limitBytes, timers, onStuck)
  }

  take(bytes: number, sender: Sender): HeapShare {
    return (bytes > this.#limitBytes / 2 ? this.#huge : this.#large).take(bytes, sender)
  }
}

interface Share extends HeapShare {
  readonly bytes: number
  readonly sender: Sender
  room: Promise<void> | undefined
  maxPollMs: number
  begin?: () => void
}

/** First come, first served. A request above the limit runs alone. */
class Account {
  readonly #limitBytes: number
  readonly #timers: Pick<Timers, 'set'>
  readonly #onStuck: (waitingCount: number) => void
  readonly #running = new Set<Share>()
  readonly #waiting: Share[] = []
  #usedBytes = 0
  /** Set while requests wait. */
  #stuckTimer: Timer | undefined

  constructor(limitBytes: number, timers: Pick<Timers, 'set'>, onStuck: (waitingCount: number) => void) {
    this.#limitBytes = limitBytes
    this.#timers = timers
    this.#onStuck = onStuck
  }

  take(bytes: number, sender: Sender): HeapShare {
    const share: Share = { bytes, sender, room: undefined, maxPollMs: 0, release: () => this.#release(share) }
    if (this.#waiting.length === 0 && this.#tryAdd(share)) return share
    share.room = new Promise((resolve) => {
      share.begin = resolve
    })
    this.#waiting.push(share)
    this.#stuckTimer ??= this.#timers.set(maxStuckMs, this.#forgetStuck)
    return share
  }

  #release(share: Share): void {
    if (!this.#running.delete(share)) return
    this.#usedBytes -= share.bytes
    this.#admit()
  }

  readonly #forgetStuck = (): void => {
    const stuck = [...this.#running].filter(({ sender }) => sender.msSinceSlice > maxSliceGapMs)
    if (stuck.length > 0) this.#onStuck(this.#waiting.length)
    for (const share of stuck) {
      this.#running.delete(share)
      this.#usedBytes -= share.bytes
    }
    this.#admit()
  }

  #admit(): void {
    while (this.#waiting.length > 0 && this.#tryAdd(this.#waiting[0]!)) this.#waiting.shift()!.begin!()
    this.#stuckTimer?.cancel()
    this.#stuckTimer = this.#waiting.length === 0 ? undefined : this.#timers.set(maxStuckMs, this.#forgetStuck)
  }

  #tryAdd(share: Share): boolean {
    const fits = this.#usedBytes === 0 || this.#usedBytes + share.bytes <= this.#limitBytes
    if (!fits) return false
    this.#running.add(share)
    this.#usedBytes += share.bytes
    share.maxPollMs = this.#usedBytes <= this.#limitBytes / 2 ? Number.POSITIVE_INFINITY : maxCrowdedPollMs
    return true
  }
}
