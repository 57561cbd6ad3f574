/** The limits of a network disk. Reads and writes share them. */
export interface DiskCaps {
  readonly bytesPerSecond: number
  readonly operationsPerSecond: number
  /** Added to each request. Requests overlap in it. */
  readonly latencyUs: number
  /** A disk that was idle may use this much of its unused time at once. May be 0. */
  readonly burstUs: number
}

const maxOperationBytes = 256 * 1024

/** The one queue of a capped disk. Requests complete in the order of their arrival. */
export class DiskQueue {
  /** A change applies to the requests that arrive after it. */
  caps: DiskCaps
  /** `queued` counts the requests that waited for earlier ones. */
  readonly counts = { readBytes: 0, writtenBytes: 0, operations: 0, queued: 0 }
  #bytesFreeUs = Number.NEGATIVE_INFINITY
  #operationsFreeUs = Number.NEGATIVE_INFINITY
  #lastDoneUs = 0

  constructor(caps: DiskCaps) {
    this.caps = caps
  }

  /** Queues a request for contiguous bytes. Returns the time at which it completes. */
  add(nowUs: number, kind: 'readBytes' | 'writtenBytes', sizeBytes: number): number {
    const { bytesPerSecond, operationsPerSecond, latencyUs, burstUs } = this.caps
    const operations = Math.ceil(sizeBytes / maxOperationBytes)
    this.counts[kind] += sizeBytes
    this.counts.operations += operations
    if (Math.max(this.#bytesFreeUs, this.#operationsFreeUs) > nowUs) this.counts.queued++
    const earliestUs = nowUs - burstUs
    this.#bytesFreeUs = Math.max(this.#bytesFreeUs, earliestUs) + (sizeBytes * 1e6) / bytesPerSecond
    this.#operationsFreeUs = Math.max(this.#operationsFreeUs, earliestUs) + (operations * 1e6) / operationsPerSecond
    const doneUs = Math.ceil(Math.max(nowUs, this.#bytesFreeUs, this.#operationsFreeUs) + latencyUs)
    this.#lastDoneUs = Math.max(this.#lastDoneUs, doneUs)
    return this.#lastDoneUs
  }

  /** No request that arrives from now on completes before `untilUs`. */
  stall(untilUs: number): void {
    this.#bytesFreeUs = Math.max(this.#bytesFreeUs, untilUs)
    this.#operationsFreeUs = Math.max(this.#operationsFreeUs, untilUs)
  }

  /** Forgets the queued requests, as a power loss does. */
  clear(): void {
    this.#bytesFreeUs = this.#operationsFreeUs = Number.NEGATIVE_INFINITY
    this.#lastDoneUs = 0
  }
}
