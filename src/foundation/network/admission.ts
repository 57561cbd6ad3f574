import { assert } from '../base/index.ts'
import type { Timer } from '../platform/index.ts'
import type { ConnectionHost } from './connection-host.ts'
import type { InFlight, Request } from './in-flight.ts'
import type { RequestIntake } from './request-intake.ts'
import type { ResponseAccount } from './response-memory.ts'
import type { ResponseWriter } from './response-writer.ts'
import type { LoopClient } from './scheduling/loop-client.ts'
import { loginKind, requestKindOf, type WorkKind } from './scheduling/work-kind.ts'

/** While a request waits, its connection is read until it holds at most this many bytes of requests. */
const maxReadAheadBytes = 64 * 1024

/**
 * The reason why a connection's next request has not begun. The reasons are checked in this order.
 *
 *   state              the request waits because                             until
 *   throttled          the client has exceeded a quota                       the throttle time is over
 *   behind-requests    earlier ones have no response (`InFlight.blocks`)       a response is ready
 *   behind-responses   the peer reads too slowly (`ResponseWriter.blocks`)   a write ends
 *   awaits-turn        the event loop is busy (`LoopScheduler.mayBegin`)     the scheduler calls
 *   awaits-memory      its response may be large, and memory is short        `ResponseMemory` calls
 *
 * Before all that, a frame that is not whole yet may wait for `RequestMemory`.
 */
type Wait = 'throttled' | 'behind-requests' | 'behind-responses' | QueuedWait
/** In these states the request has a place in a queue that all connections share. */
export type QueuedWait = 'awaits-turn' | 'awaits-memory'

interface AdmissionParts {
  readonly host: ConnectionHost
  readonly loop: LoopClient
  readonly intake: RequestIntake
  readonly inFlight: InFlight
  readonly writer: ResponseWriter
  readonly memory: ResponseAccount
  /** Must call `retry` at once, with this argument. */
  readonly onWaitOver: (grant?: QueuedWait) => void
}

/** Decides when a connection's next request begins, and holds it until then. Later requests stay in the intake. */
export class Admission {
  readonly #parts: AdmissionParts
  #waiting:
    | { readonly request: Request; readonly state: Wait; readonly leaveQueue: (() => void) | undefined }
    | undefined
  /** Set while the client is throttled. The time is monotonic. */
  #throttle: { readonly untilMs: number; readonly timer: Timer } | undefined

  constructor(parts: AdmissionParts) {
    this.#parts = parts
  }

  get request(): Request | undefined {
    return this.#waiting?.request
  }

  get state(): Wait | undefined {
    return this.#waiting?.state
  }

  get isThrottled(): boolean {
    return this.#throttle !== undefined
  }

  /** False if the socket should pause. A close is not seen during a pause. */
  get wantsBytes(): boolean {
    if (this.isThrottled) return false
    if (this.#waiting === undefined) return true
    const { intake, inFlight } = this.#parts
    const { state } = this.#waiting
    // A wait for a turn is mostly too short to be worth a pause. A long poll or a join must end if the peer closes.
    if (state === 'awaits-turn' || (state === 'behind-requests' && inFlight.awaitsRead))
      return intake.memory.heldBytes <= maxReadAheadBytes
    // A wait for memory can be long. Reading until anything else arrives shows whether the peer gives up.
    return state === 'awaits-memory' && !intake.hasMore
  }

  /** Returns true if `request` must begin now. Otherwise it waits here. `grant` is the queue that it has just left. */
  offer(request: Request, awaitsLogin: boolean, grant?: QueuedWait): boolean {
    assert(this.#waiting === undefined, 'a request does not pass the one that waits')
    const { host, loop, intake, memory } = this.#parts
    let state = this.#ownObstacle(request)
    if (state === undefined) {
      request.begunMs = host.monotonic()
      if (grant === undefined) loop.kind = awaitsLogin ? loginKind : this.#kindOf(request)
      state = this.#sharedObstacle(request, grant)
    }
    if (state !== undefined) this.#waiting = { request, state, leaveQueue: this.#joinQueue(state) }
    else if (!request.isBrief && grant !== 'awaits-memory') host.responses.admit(memory, intake.hasMore)
    return state === undefined
  }

  /** Like `offer`, for the request that waits. It keeps its place in a queue until that queue has served it. */
  retry(awaitsLogin: boolean, grant?: QueuedWait): boolean {
    const { request, state, leaveQueue } = this.#waiting!
    assert(grant === undefined || grant === state, 'a request is in the queue of its state, and in no other')
    if (leaveQueue !== undefined && grant === undefined) return false
    this.#waiting = undefined
    return this.offer(request, awaitsLogin, grant)
  }

  /** A reason to wait that lies in this connection. Asking has no effect. */
  #ownObstacle(request: Request): Wait | undefined {
    if (this.isThrottled) return 'throttled'
    if (this.#parts.inFlight.blocks(request)) return 'behind-requests'
    return this.#parts.writer.blocks(request) ? 'behind-responses' : undefined
  }

  /** A reason to wait that lies in other connections. Asking has no effect. */
  #sharedObstacle({ isBrief, begunMs }: Request, grant: QueuedWait | undefined): QueuedWait | undefined {
    const { host, loop, intake, memory } = this.#parts
    if (grant === undefined && !host.scheduler.mayBegin(loop, loop.kind, begunMs)) return 'awaits-turn'
    // Brief requests never wait for memory: slow readers must not hold up acknowledgements and heartbeats.
    const hasMemory = isBrief || grant === 'awaits-memory' || host.responses.hasRoom(memory, intake.hasMore)
    return hasMemory ? undefined : 'awaits-memory'
  }

  #kindOf({ apiKey, isBrief }: Request): WorkKind {
    const { host, intake, memory } = this.#parts
    return requestKindOf(apiKey, intake.memory.heldBytes, isBrief || host.responses.isTrusted(memory))
  }

  /** Returns the function that leaves the queue, or undefined for a state without a queue. */
  #joinQueue(state: Wait): (() => void) | undefined {
    const { host, loop, memory, onWaitOver } = this.#parts
    if (state === 'awaits-turn') return host.scheduler.enqueue(loop, loop.kind, () => onWaitOver(state))
    return state === 'awaits-memory' ? host.responses.wait(memory, () => onWaitOver(state)) : undefined
  }

  /** Overlapping requests may each ask for a throttle time. The latest end counts. */
  throttle(durationMs: number): void {
    const { host, onWaitOver } = this.#parts
    const untilMs = host.monotonic() + durationMs
    if (this.#throttle !== undefined && untilMs <= this.#throttle.untilMs) return
    this.#throttle?.timer.cancel()
    const timer = host.timers.set(durationMs, () => {
      this.#throttle = undefined
      onWaitOver()
    })
    this.#throttle = { untilMs, timer }
  }

  /** Takes the waiting request out, if there is one. */
  withdraw(): Request | undefined {
    const { request } = this
    this.#waiting?.leaveQueue?.()
    this.#waiting = undefined
    return request
  }

  close(): void {
    this.#throttle?.timer.cancel()
  }
}
