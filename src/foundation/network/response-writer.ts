import type { Socket } from '../platform/index.ts'
import type { ConnectionHost } from './connection-host.ts'
import { isRefusal, type Request, releaseOf } from './in-flight.ts'
import type { ListenerMetrics } from './metrics.ts'
import type { ResponseAccount } from './response-memory.ts'
import type { LoopClient } from './scheduling/loop-client.ts'

/** While response memory is short, a connection that holds more than this cannot begin even brief requests. */
const maxBriefBytes = 8 * 1024
/** Up to this size, a copy into one chunk costs less than the socket's work for many. */
const maxJoinedBytes = 8 * 1024

interface ResponseWriterParts {
  readonly host: ConnectionHost
  readonly socket: Socket
  readonly metrics: ListenerMetrics
  readonly loop: LoopClient
  readonly memory: ResponseAccount
  readonly onWritten: (nowMs: number) => void
}

/** Hands a connection's responses to its socket, and frees their memory when they are written. */
export class ResponseWriter {
  readonly #parts: ResponseWriterParts
  /** 'full': the socket has more queued than its mark. */
  #socketState: 'ready' | 'full' | 'closed' = 'ready'
  #unwritten = 0
  #handedBytes = 0
  /** The socket's queue at the last `checkProgress` since a write finished; -1 if there was none. */
  #checkedQueuedBytes = -1

  constructor(parts: ResponseWriterParts) {
    this.#parts = parts
  }

  /** Responses that the socket has not written yet. */
  get unwritten(): number {
    return this.#unwritten
  }

  /** Parts of writes are included. */
  get writtenBytes(): number {
    return this.#handedBytes - this.#parts.socket.queuedBytes
  }

  /** True if `next` has to wait until the peer has read earlier responses. */
  blocks(next: Request): boolean {
    const { host, memory } = this.#parts
    // The count is limited too: a tiny response costs many times its bytes in the socket's queue.
    if (this.#socketState === 'full' || this.#unwritten >= host.maxInFlight) return true
    return memory.heldBytes > (next.isBrief ? maxBriefBytes : 0) && host.responses.isShort
  }

  /** No event reports progress inside a write, so it takes two checks to see that there is none. */
  checkProgress(): boolean {
    const before = this.#checkedQueuedBytes
    this.#checkedQueuedBytes = this.#parts.socket.queuedBytes
    return this.#checkedQueuedBytes !== before
  }

  onDrain(): void {
    if (this.#socketState === 'full') this.#socketState = 'ready'
  }

  onClose(): void {
    this.#socketState = 'closed'
  }

  /** Sends the responses of `requests` in one write. */
  write(requests: readonly Request[]): void {
    const { host, socket, loop } = this.#parts
    const bytes = requests.reduce(addResponseBytes, 0)
    const beganMs = host.monotonic()
    if (bytes === 0 || this.#socketState === 'closed') {
      this.#finish(requests, bytes, beganMs, beganMs)
      return
    }
    this.#unwritten += requests.length
    this.#handedBytes += bytes
    const onSent = () => this.#onSent(requests, bytes, beganMs)
    // One response is the usual case, and `flatMap` is slow.
    const chunks = requests.length === 1 ? chunksOf(requests[0]!) : requests.flatMap(chunksOf)
    const joined = chunks.length > 1 && bytes <= maxJoinedBytes ? [Buffer.concat(chunks, bytes)] : chunks
    if (!socket.write(joined, onSent, true)) this.#socketState = 'full'
    host.scheduler.noteWritten(bytes)
    loop.count(beganMs, 0, 0, bytes)
  }

  #onSent(requests: readonly Request[], bytes: number, beganMs: number): void {
    const { host, metrics, memory, onWritten } = this.#parts
    const nowMs = host.monotonic()
    this.#unwritten -= requests.length
    this.#checkedQueuedBytes = -1
    metrics.bytesOut.value += bytes
    host.responses.noteWrite(memory, nowMs - beganMs)
    this.#finish(requests, bytes, beganMs, nowMs)
    onWritten(nowMs)
  }

  #finish(requests: readonly Request[], bytes: number, beganMs: number, endedMs: number): void {
    const { host, memory } = this.#parts
    // An index loop for speed: `for…of` may allocate an iterator for each write.
    for (let i = 0; i < requests.length; i++) {
      const request = requests[i]!
      const { response = 'none', respondedMs } = request
      releaseOf(response)?.()
      if (response === 'none') host.metrics.recordRequest(request, respondedMs, respondedMs)
      else if (!isRefusal(response)) {
        host.metrics.recordRequest(request, beganMs, endedMs)
        // A request that has waited is in the old generation, and would keep its response alive until a full collection.
        request.response = 'none'
      }
    }
    host.responses.remove(memory, bytes)
  }
}

/** Declared here for speed, so that a write allocates no closure for its sum. */
function addResponseBytes(sum: number, { responseBytes }: Request): number {
  return sum + responseBytes
}

function chunksOf({ response = 'none' }: Request): readonly Uint8Array[] {
  return response === 'none' || isRefusal(response) ? [] : response.chunks
}
