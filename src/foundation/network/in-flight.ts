import { assert, byteLengthOf } from '../base/index.ts'
import type { ConnectionHost } from './connection-host.ts'
import type { RequestTimes } from './metrics.ts'
import type { CloseResult, RequestResult } from './request-handler.ts'
import type { RequestAccount, Reservation } from './request-memory.ts'
import type { ResponseAccount } from './response-memory.ts'
import type { WindowShare } from './scheduling/append-window.ts'

/** A whole request, from its arrival to its response. */
export class Request implements RequestTimes {
  /** -1 if the frame is too short to have a key. */
  readonly apiKey: number
  readonly overlaps: boolean
  readonly isBrief: boolean
  readonly receivedMs: number
  begunMs: number
  handledMs: number
  respondedMs: number
  kind: string | undefined
  /** Held until the response is ready, then returned to the pool. */
  frame: Buffer | undefined
  /** The request memory that it holds. */
  heldBytes: number
  reservation: Reservation | undefined
  response: RequestResult | undefined
  /** The bytes that the response puts on the wire. They count as response memory until they are written. */
  responseBytes = 0
  isInWindow = false

  constructor({ handler }: ConnectionHost, frame: Buffer, receivedMs: number) {
    this.apiKey = frame.length < 2 ? -1 : ((frame[0]! << 24) | (frame[1]! << 16)) >> 16
    this.overlaps = handler.mayOverlap(this.apiKey)
    this.isBrief = handler.isBrief(this.apiKey)
    this.receivedMs = this.begunMs = this.handledMs = this.respondedMs = receivedMs
    this.frame = frame
    this.heldBytes = frame.length + 4
  }
}

/** A connection's requests that have begun, and whose responses were not handed to the socket yet. */
export class InFlight {
  readonly #host: ConnectionHost
  readonly #requestMemory: RequestAccount
  readonly #responseMemory: ResponseAccount
  readonly #window: WindowShare = { usedMs: 0 }
  /** Oldest first. */
  #requests: Request[] = []
  #pendingCount = 0

  constructor(host: ConnectionHost, requestMemory: RequestAccount, responseMemory: ResponseAccount) {
    this.#host = host
    this.#requestMemory = requestMemory
    this.#responseMemory = responseMemory
  }

  get requests(): readonly Request[] {
    return this.#requests
  }

  get pendingCount(): number {
    return this.#pendingCount
  }

  /** True while a read or a join holds up all later requests. */
  get awaitsRead(): boolean {
    const last = this.#requests.at(-1)
    return last !== undefined && this.#pendingCount > 0 && !last.overlaps && !this.#host.handler.isChange(last.apiKey)
  }

  /** True if too many requests are in flight, if `next` may not overlap with them, or if the window of appends is full. */
  blocks(next: Request): boolean {
    const { length } = this.#requests
    if (length >= this.#host.maxInFlight) return true
    if (this.#pendingCount === 0) return false
    // An unanswered request that does not overlap is always the last one.
    return !next.overlaps || !this.#requests[length - 1]!.overlaps || this.#host.appendWindow.holds(this.#window)
  }

  add(request: Request): void {
    assert(this.#pendingCount === 0 || request.overlaps, 'only a request that may overlap begins beside others')
    this.#requests.push(request)
    this.#pendingCount++
  }

  /** Counts an append against the window until it has its response. */
  enterWindow(request: Request): void {
    if (request.response !== undefined) return
    request.isInWindow = true
    this.#host.appendWindow.add(this.#window, request.handledMs - request.begunMs)
  }

  /** Takes the handler's response. Returns false if the request was abandoned. */
  settle(request: Request, response: RequestResult): boolean {
    this.#host.framePool.giveBack(request.frame!)
    request.frame = undefined
    if (request.response !== undefined) {
      releaseOf(response)?.()
      return false
    }
    this.#setResponse(request, response)
    request.responseBytes = sizeOf(response)
    this.#host.responses.add(this.#responseMemory, request.responseBytes)
    return true
  }

  #setResponse(request: Request, response: RequestResult): void {
    request.response = response
    this.#pendingCount--
    if (request.isInWindow) this.#host.appendWindow.remove(this.#window, request.handledMs - request.begunMs)
    this.releaseMemory(request)
  }

  releaseMemory(request: Request): void {
    if (request.heldBytes === 0) return
    this.#host.requests.release(this.#requestMemory, request.heldBytes, request.reservation)
    request.heldBytes = 0
    request.reservation = undefined
  }

  releaseAllMemory(): void {
    const requests = this.#requests
    // An index loop for speed: `for…of` may allocate an iterator for each request of a follower.
    for (let i = 0; i < requests.length; i++) this.releaseMemory(requests[i]!)
  }

  /** Removes the answered requests at the front, up to and including a refused one. Undefined if there is none. */
  takeCompleted(): Request[] | undefined {
    const requests = this.#requests
    let count = 0
    while (count < requests.length && requests[count]!.response !== undefined) {
      if (isRefusal(requests[count++]!.response!)) break
    }
    if (count === 0) return undefined
    if (count < requests.length) return requests.splice(0, count)
    this.#requests = []
    return requests
  }

  /** Drops requests and their responses. A handler that still runs keeps its frame, and its response is dropped later. */
  abandon(isKept: (request: Request) => boolean = () => false): void {
    const requests = this.#requests
    this.#requests = []
    for (const request of requests) {
      if (isKept(request)) this.#requests.push(request)
      else if (request.response === undefined) this.#setResponse(request, 'none')
      else {
        this.#host.responses.remove(this.#responseMemory, request.responseBytes)
        releaseOf(request.response)?.()
      }
    }
  }
}

export function isRefusal(response: RequestResult): response is CloseResult {
  return response !== 'none' && 'close' in response
}

function sizeOf(response: RequestResult): number {
  return response === 'none' || 'close' in response ? 0 : byteLengthOf(response.chunks)
}

export function releaseOf(response: RequestResult): (() => void) | undefined {
  return response === 'none' || 'close' in response ? undefined : response.release
}
