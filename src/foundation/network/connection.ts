import { addressText, assert } from '../base/index.ts'
import { HandshakeError, type Socket, type Timer } from '../platform/index.ts'
import { Admission, type QueuedWait } from './admission.ts'
import type { ConnectionHost } from './connection-host.ts'
import type { HandshakeQueue } from './handshake-queue.ts'
import { InFlight, isRefusal, Request } from './in-flight.ts'
import type { ListenerMetrics } from './metrics.ts'
import {
  type CloseResult,
  type ConnectionFacts,
  type Conversation,
  closedByClient,
  type RequestResult,
  type ResponseLoan,
} from './request-handler.ts'
import { RequestIntake } from './request-intake.ts'
import type { ResponseAccount } from './response-memory.ts'
import { ResponseWriter } from './response-writer.ts'
import type { LoopClient } from './scheduling/loop-client.ts'

/** The server as a connection sees it. */
export interface ConnectionOwner extends ConnectionHost {
  /** Says in one line why this connection is closed. */
  refused(connection: Connection, response: CloseResult): void
  handshakesOf(listenerName: string): HandshakeQueue
  handshakeFailed(connection: Connection, reason: string): void
  closed(connection: Connection, error: Error | undefined): void
}

/** The listener that accepted a connection. */
export interface Entrance {
  readonly name: string
  /** The client setting that fits it, for messages. */
  readonly securityProtocol: string
  readonly hasTls: boolean
  readonly isInProcess?: boolean
}

const handshakeTimeoutMs = 10_000
const handshakeKind = { name: 'TLS handshake' }
const resolved = Promise.resolve()
/** The abort reason. Without one, each close would create an error with a stack, at four times the cost. */
const isOver = 'The connection accepts no more requests'

/**
 * One accepted connection. A request passes `RequestIntake`, `Admission`, `InFlight` and `ResponseWriter`, in that order.
 *
 *   open       requests begin in order, each as soon as `Admission` lets it
 *   draining   no further request begins, and those that have begun are answered; follows `drain`, `destroy` or a refusal
 *   ending     the socket is ended, and drops what still arrives
 *   closed     the server has forgotten the connection
 *
 * The peer can go in any state, and gets no responses after that. A client may close without waiting for one, as with acks=0.
 * So an open connection stays open, even without its socket, until the changes that were read whole have begun under the usual
 * rules. Reads and joins are dropped. The broker then ends its side, which tells a client that waits that all have begun.
 * The connection counts as idle from the moment when the peer went, so `connections.max.idle.ms` bounds all this.
 */
export class Connection implements ConnectionFacts {
  readonly peer: string
  readonly remoteAddress: string
  readonly localAddress: string
  readonly localPort: number
  readonly listenerName: string
  readonly openedMs: number
  readonly loop: LoopClient
  readonly #host: ConnectionOwner
  readonly #socket: Socket
  readonly #entrance: Entrance
  readonly #metrics: ListenerMetrics
  /** Undefined during the TLS handshake, when no data arrives. */
  #conversation: Conversation | undefined
  /** The handshake's time limit, or its place in the queue. */
  #handshakeWait: Timer | undefined
  readonly #abort = new AbortController()
  readonly #intake: RequestIntake
  readonly #admission: Admission
  readonly #inFlight: InFlight
  readonly #writer: ResponseWriter
  readonly #responses: ResponseAccount
  #state: 'open' | 'draining' | 'ending' | 'closed' = 'open'
  /** The time (monotonic) at which the peer ended its side, or the socket closed. */
  #peerGoneMs: number | undefined
  /** Set once the socket has closed. */
  #socketClose: { readonly error: Error | undefined } | undefined
  /** The refusal of a frame that could not be read. It follows the responses to all earlier requests. */
  #frameRefusal: CloseResult | undefined
  #isResponsePlanned = false
  #lastActiveMs: number
  #onNextRequest: (() => void) | undefined

  constructor(host: ConnectionOwner, socket: Socket, entrance: Entrance) {
    this.#host = host
    this.#socket = socket
    this.#entrance = entrance
    this.#metrics = host.metrics.listener(entrance.name)
    this.listenerName = entrance.name
    this.remoteAddress = socket.remoteAddress
    this.localAddress = socket.localAddress
    this.localPort = socket.localPort
    this.peer = addressText({ host: socket.remoteAddress, port: socket.remotePort })
    this.openedMs = host.monotonic()
    this.#lastActiveMs = this.openedMs
    const memory = host.responses.open()
    const loop = host.scheduler.open(socket.remoteAddress)
    const intake = new RequestIntake(host, socket, this.#protocolAdvice, this.#onWaitOver)
    const inFlight = new InFlight(host, intake.memory, memory)
    const writer = new ResponseWriter({
      host,
      socket,
      metrics: this.#metrics,
      loop,
      memory,
      onWritten: this.#onWritten,
    })
    this.#admission = new Admission({ host, loop, intake, inFlight, writer, memory, onWaitOver: this.#onWaitOver })
    this.#responses = memory
    this.loop = loop
    this.#intake = intake
    this.#inFlight = inFlight
    this.#writer = writer
  }

  get isInProcess(): boolean {
    return this.#entrance.isInProcess === true
  }

  get peerCertificate(): ConnectionFacts['peerCertificate'] {
    return this.#socket.peerCertificate
  }

  get signal(): AbortSignal {
    return this.#abort.signal
  }

  get awaitsLogin(): boolean {
    return this.#conversation?.maxRequestBytes?.() !== undefined
  }

  get blocksNewClients(): boolean {
    return this.isWriting && this.#host.responses.blocksNewClients(this.#responses)
  }

  classifyRequest(kind: string): void {
    const request = this.#inFlight.requests.at(-1)
    if (request !== undefined) request.kind = kind
  }

  noteFollowerRequest(): void {
    this.#intake.isFollower = true
    // A handler may run late, so its request need not be the last one.
    this.#inFlight.releaseAllMemory()
    this.#updateReading()
  }

  onNextRequest(listener: (() => void) | undefined): void {
    this.#onNextRequest = listener
    if (this.hasWaitingRequest) listener?.()
  }

  /** A whole request has arrived and may not begin yet. */
  get hasWaitingRequest(): boolean {
    return this.#admission.request !== undefined
  }

  /** Responses that are ready and not written yet. */
  get queuedResponses(): number {
    return this.#writer.unwritten + this.#inFlight.requests.length - this.#inFlight.pendingCount
  }

  /** Requests of one API that have begun and have no response yet. */
  pendingOf(apiKey: number): number {
    return this.#inFlight.requests.filter((each) => each.response === undefined && each.apiKey === apiKey).length
  }

  lendResponseBytes(maxBytes: number): ResponseLoan {
    return this.#host.responses.lend(this.#responses, maxBytes)
  }

  waitForResponseMemory(): Promise<void> | undefined {
    const turn = this.loop.wake()
    return turn === undefined ? this.#waitForRoom() : turn.then(() => this.#waitForRoom())
  }

  #waitForRoom(): Promise<void> | undefined {
    const isAdmitted = this.signal.aborted || this.#host.responses.admit(this.#responses, this.hasWaitingRequest)
    return isAdmitted ? undefined : this.#queueForRoom()
  }

  /** Apart from `#waitForRoom` for speed: the context of these closures would be allocated for every request. */
  #queueForRoom(): Promise<void> {
    const { responses, scheduler } = this.#host
    return new Promise((resolve) => {
      const resume = (): void => {
        leaveQueue()
        this.signal.removeEventListener('abort', resume)
        scheduler.beginTurn(this.loop, this.loop.kind)
        resolve()
      }
      const leaveQueue = responses.wait(this.#responses, resume)
      this.signal.addEventListener('abort', resume)
    })
  }

  /** True if the peer has neither sent nor read since `sinceMs` (monotonic), and does not wait for the broker. */
  isIdleSince(sinceMs: number): boolean {
    if (this.#peerGoneMs !== undefined) return this.#peerGoneMs <= sinceMs
    if (this.#lastActiveMs > sinceMs || this.#admission.isThrottled) return false
    if (!this.isWriting)
      return this.#inFlight.requests.length === 0 && !this.hasWaitingRequest && !this.#intake.memory.isWaiting
    if (!this.#writer.checkProgress()) return true
    this.#lastActiveMs = this.#host.monotonic()
    return false
  }

  /** Time (monotonic, ms) of the last byte in or out, or of the end of a wait for the broker. */
  get lastActiveMs(): number {
    return this.#peerGoneMs ?? this.#lastActiveMs
  }

  /** Bytes in and out so far, parts of writes included. */
  get transferredBytes(): number {
    return this.#intake.receivedBytes + this.#writer.writtenBytes
  }

  /** Request memory that it holds or has reserved. */
  get requestBytes(): number {
    return Math.max(this.#intake.memory.heldBytes, this.#intake.memory.reservedBytes)
  }

  /** The broker waits for the peer to send the rest of a frame. */
  get isReceiving(): boolean {
    return this.#state === 'open' && !this.hasWaitingRequest && this.#intake.awaitsRestOfFrame
  }

  /** The broker waits for the peer to read. */
  get isWriting(): boolean {
    return this.#writer.unwritten > 0
  }

  start(): void {
    if (this.#entrance.hasTls) this.#limitHandshake()
    else this.#open()
    this.#socket.start({
      onClientHello: (respond) => this.#queueHandshake(respond),
      onSecure: () => this.#open(),
      onData: (chunk) => this.#onData(chunk),
      nextReadBytes: () => this.#intake.nextReadBytes,
      onDrain: () => {
        this.#writer.onDrain()
        this.#advance()
      },
      onEnd: () => this.#onPeerGone(),
      onClose: (error) => this.#onSocketClose(error),
    })
  }

  #limitHandshake(): void {
    this.#handshakeWait = this.#host.timers.set(handshakeTimeoutMs, () => {
      this.#host.handshakeFailed(this, `The TLS handshake did not finish within ${handshakeTimeoutMs} ms`)
      this.destroy()
    })
  }

  /** The time in the queue doesn't count against the client. */
  #queueHandshake(respond: () => void): void {
    const queue = this.#host.handshakesOf(this.listenerName)
    const handshake = async (): Promise<void> => {
      await this.loop.turn(handshakeKind)
      if (this.#isPeerGone) return
      this.#limitHandshake()
      respond()
    }
    this.#handshakeWait?.cancel()
    this.#handshakeWait = { cancel: () => queue.remove(handshake) }
    queue.add(handshake)
  }

  #open(): void {
    this.#handshakeWait?.cancel()
    this.#conversation = this.#host.handler.open(this)
  }

  get #protocolAdvice(): string {
    return `set security.protocol=${this.#entrance.securityProtocol}`
  }

  // Requests and answers

  #onData(chunk: Buffer): void {
    if (this.#state !== 'open') return
    const nowMs = this.#host.monotonic()
    this.#lastActiveMs = nowMs
    this.#metrics.bytesIn.value += chunk.length
    this.#intake.push(chunk, nowMs)
    this.#work()
    this.#intake.keepRest()
    this.loop.count(nowMs, 0, chunk.length, 0)
    this.#updateReading()
    this.#intake.planNextRead(chunk.length)
  }

  readonly #onWaitOver = (grant?: QueuedWait): void => {
    this.#lastActiveMs = this.#host.monotonic()
    this.#advance(grant)
  }

  readonly #onWritten = (nowMs: number): void => {
    this.#lastActiveMs = nowMs
    if (this.#admission.state === 'behind-responses') this.#advance()
  }

  /** Begins requests, writes responses and reads on, as far as the limits allow. */
  #advance(grant?: QueuedWait): void {
    this.#work(grant)
    this.#updateReading()
  }

  #work(grant?: QueuedWait): void {
    this.#beginAll(grant)
    while (this.#writeResponses() && this.hasWaitingRequest) this.#beginAll()
    if (this.#state !== 'draining') return
    if (this.#inFlight.requests.length === 0) this.#end(this.#frameRefusal)
    else if (this.#isPeerGone && this.#socketClose === undefined) this.#socket.end()
  }

  #updateReading(): void {
    if (this.#state === 'ending' || this.#isPeerGone) return
    this.#intake.setReading(this.#state === 'open' && this.#admission.wantsBytes)
  }

  #beginAll(grant?: QueuedWait): void {
    const admission = this.#admission
    const waiting = admission.request
    if (waiting !== undefined && admission.retry(this.awaitsLogin, grant)) this.#begin(waiting)
    while (this.#state === 'open' && !this.hasWaitingRequest && this.#intake.hasMore) {
      const loginBytes = this.#conversation!.maxRequestBytes?.()
      const next = this.#intake.next(loginBytes)
      if (next === undefined) break
      if (!(next instanceof Request)) {
        this.#frameRefusal = next
        this.#stopBeginning()
      } else if (this.#isPeerGone && !this.#outlivesPeer(next)) this.#drop(next)
      else if (admission.offer(next, loginBytes !== undefined)) this.#begin(next)
      else this.#onNextRequest?.()
    }
    if (this.#isPeerGone && !this.hasWaitingRequest) this.#stopBeginning()
  }

  #begin(request: Request): void {
    assert(this.#state === 'open', 'no request begins after a refusal or a drain')
    const { responses, scheduler } = this.#host
    const { loop } = this
    const { kind } = loop
    const frame = request.frame!
    if (!request.isBrief && !this.#intake.hasMore) responses.noteExchange(this.#responses)
    this.#inFlight.add(request)
    scheduler.beforeRequest(loop, kind, frame.length, request.begunMs)
    const response = this.#handle(frame)
    request.respondedMs = request.handledMs = this.#host.monotonic()
    scheduler.afterRequest(loop, kind, request.handledMs - request.begunMs, request.handledMs)
    if (!(response instanceof Promise)) {
      this.#settle(request, response)
      return
    }
    if (kind.isAppend) this.#inFlight.enterWindow(request)
    response.then(
      (given) => this.#settleLater(request, given),
      (error) => this.#settleLater(request, { close: 'The request failed', error }),
    )
  }

  #handle(frame: Buffer): RequestResult | Promise<RequestResult> {
    try {
      return this.#conversation!.handle(frame)
    } catch (error) {
      return { close: 'The request failed', error }
    }
  }

  #settle(request: Request, response: RequestResult): void {
    if (!this.#inFlight.settle(request, response) || response === 'none') return
    if (isRefusal(response)) this.#stopBeginning()
    else if (response.muteMs !== undefined) this.#admission.throttle(response.muteMs)
  }

  #settleLater(request: Request, response: RequestResult): void {
    const { scheduler } = this.#host
    const { loop } = this
    request.respondedMs = this.#host.monotonic()
    this.#settle(request, response)
    if (this.#isResponsePlanned) return
    this.#isResponsePlanned = true
    scheduler.noteResponse(loop, request.respondedMs)
    if (!request.isBrief && !scheduler.mayWrite(loop, loop.kind, request.respondedMs)) {
      scheduler.enqueue(loop, loop.kind, this.#respond)
    } else if (this.#inFlight.pendingCount > 0) {
      // One commit answers many appends. Their promises run before this one, so they share a write.
      void resolved.then(this.#respond)
    } else this.#respond()
  }

  readonly #respond = (): void => {
    this.#isResponsePlanned = false
    this.#advance()
  }

  /** Writes the responses that no unanswered request precedes. Returns false if there is none. */
  #writeResponses(): boolean {
    const completed = this.#inFlight.takeCompleted()
    if (completed === undefined) return false
    this.#writer.write(completed)
    const last = completed[completed.length - 1]!.response!
    if (isRefusal(last)) this.#end(last)
    return true
  }

  // Closing

  get #isPeerGone(): boolean {
    return this.#peerGoneMs !== undefined
  }

  /** Takes no further request; ends when those that began are answered. Waiting fetches are told to answer. */
  drain(): void {
    this.#stopBeginning()
    this.#abort.abort(isOver)
    if (this.#isPeerGone) this.#inFlight.abandon()
    this.#advance()
  }

  destroy(): void {
    this.#stopBeginning()
    this.#inFlight.abandon()
    if (this.#socketClose === undefined) this.#socket.destroy()
    else this.#close()
  }

  #onSocketClose(error: Error | undefined): void {
    this.#socketClose = { error }
    if (this.#state === 'ending') this.#close()
    else if (this.#isPeerGone) this.#advance()
    else this.#onPeerGone()
  }

  #onPeerGone(): void {
    if (this.#isPeerGone) return
    this.#peerGoneMs ??= this.#host.monotonic()
    this.#writer.onClose()
    this.loop.endReads()
    this.#abort.abort(this.#state === 'open' ? closedByClient : isOver)
    const waiting = this.#admission.request
    // A login matters only to the requests behind it.
    const hasSeveralRequests = this.#intake.hasMore || (waiting !== undefined && this.#inFlight.pendingCount > 0)
    if (this.awaitsLogin && !hasSeveralRequests) this.#stopBeginning()
    else if (waiting !== undefined && !this.#outlivesPeer(waiting)) this.#drop(this.#admission.withdraw())
    this.#inFlight.abandon((each) => this.#state === 'open' && each.response === undefined && this.#outlivesPeer(each))
    this.#advance()
  }

  /** Before the login every frame counts: it is a step of the login, or it is refused. */
  #outlivesPeer({ apiKey }: Request): boolean {
    return this.awaitsLogin || this.#host.handler.isChange(apiKey)
  }

  /** Frees a request that will never begin. */
  #drop(request: Request | undefined): void {
    if (request === undefined) return
    this.#host.framePool.giveBack(request.frame!)
    this.#inFlight.releaseMemory(request)
  }

  #stopBeginning(): void {
    if (this.#state !== 'open') return
    this.#state = 'draining'
    this.#drop(this.#admission.withdraw())
    this.#intake.stop()
  }

  #end(refusal: CloseResult | undefined): void {
    if (refusal !== undefined) this.#host.refused(this, refusal)
    if (this.#socketClose !== undefined) {
      this.#close()
      return
    }
    this.#state = 'ending'
    this.#inFlight.abandon()
    this.#abort.abort(isOver)
    if (refusal?.farewell !== undefined) this.#socket.write([refusal.farewell])
    this.#socket.end()
  }

  #close(): void {
    if (this.#state === 'closed') return
    this.#stopBeginning()
    this.#state = 'closed'
    this.#peerGoneMs ??= this.#host.monotonic()
    this.#inFlight.abandon()
    assert(this.requestBytes === 0, 'a closed connection holds no request memory')
    this.#admission.close()
    this.loop.close()
    this.#handshakeWait?.cancel()
    const { error } = this.#socketClose!
    if (error instanceof HandshakeError) {
      this.#host.handshakeFailed(this, error.isPlainText ? `${error.message}: ${this.#protocolAdvice}` : error.message)
    }
    this.#conversation?.close?.()
    this.#host.closed(this, error)
  }
}
