import { addressText } from '../base/index.ts'
import { HandshakeError, type Socket, type Timer, type Timers } from '../platform/index.ts'
import { FrameError } from './errors.ts'
import type { FramePool } from './frame-pool.ts'
import { FrameReader } from './frame-reader.ts'
import { frameRefusal } from './frame-refusal.ts'
import type { HandshakeQueue } from './handshake-queue.ts'
import { apiKeyOf, type Entry, refusedEntry, releaseOf, sizeOf } from './in-flight.ts'
import type { ListenerProbe, NetworkProbe, RequestTimes } from './probe.ts'
import type {
  Answer,
  CloseAnswer,
  ConnectionFacts,
  Conversation,
  RequestHandler,
  ResponseLoan,
} from './request-handler.ts'
import { RequestAccount, type RequestMemory, type Reservation } from './request-memory.ts'
import type { ResponseAccount, ResponseMemory } from './response-memory.ts'
import type { LoopClient } from './scheduling/loop-client.ts'
import type { LoopScheduler } from './scheduling/loop-scheduler.ts'
import { loginKind, requestKindOf, type WorkKind } from './scheduling/work-kind.ts'

/** The parts of the server that its connections share. */
export interface ConnectionHost {
  readonly handler: RequestHandler
  readonly maxRequestBytes: number
  readonly maxInFlight: number
  readonly framePool: FramePool
  readonly requests: RequestMemory
  readonly responses: ResponseMemory
  readonly scheduler: LoopScheduler
  readonly timers: Timers
  readonly probe: NetworkProbe
  monotonic(): number
  /** Says in one line why this connection is closed. */
  refused(connection: Connection, answer: CloseAnswer): void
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
/** A connection that waits for its turn is read until it holds this many bytes of requests. */
const maxStandingBytes = 64 * 1024
/** While response memory is short, a connection that holds more than this cannot begin even brief requests. */
const maxBriefBytes = 8 * 1024
/** The abort reason. Without one, each close would create an error with a stack, at four times the cost. */
const isOver = 'The connection accepts no more requests'

/**
 * One accepted connection.
 *
 * Open: bytes are cut into frames; each begins as soon as it may and its answer leaves in its turn.
 * Draining (`drain`): no further request begins; what has begun is answered, then it ends.
 * Ending (a refusal or a finished drain): what still arrives is dropped until the socket closes.
 */
export class Connection implements ConnectionFacts {
  readonly peer: string
  readonly remoteAddress: string
  readonly localAddress: string
  readonly localPort: number
  readonly listenerName: string
  readonly loop: LoopClient
  readonly #host: ConnectionHost
  readonly #socket: Socket
  readonly #entrance: Entrance
  readonly #probe: ListenerProbe
  /** Undefined during the TLS handshake, when no data arrives. */
  #conversation: Conversation | undefined
  /** The handshake's time limit, or its place in the queue. */
  #handshakeWait: Timer | undefined
  readonly #reader: FrameReader
  readonly #abort = new AbortController()
  /** Begun and not yet handed to the socket, oldest first. */
  readonly #inFlight: Entry[] = []
  /** Requests in flight without an answer, and the number of those that block other requests. */
  #unanswered = 0
  #unansweredExclusive = 0
  /** A whole frame that may not begin yet. */
  #waiting: Buffer | undefined
  #waitingReservation: Reservation | undefined
  /** Set while the waiting frame is in the scheduler's queue. */
  #leaveQueue: (() => void) | undefined
  /** The scheduler has just taken the waiting frame from its queue. */
  #hasTurn: boolean = false
  /** The waiting frame has just been given its turn and response memory. */
  #isAdmitted: boolean = false
  #state: 'open' | 'draining' | 'ending' | 'closed' = 'open'
  #isReadingPaused: boolean = false
  /** The socket has more queued than its mark. */
  #isSocketFull: boolean = false
  #hasHadFrame: boolean = false
  #isFollower: boolean = false
  readonly #requests = new RequestAccount(() => {
    this.#lastActiveMs = this.#host.monotonic()
    this.#updateReading()
  })
  readonly #responses: ResponseAccount
  /** Answers that the socket has not written yet. */
  #unwritten = 0
  /** The waiting frame is held up by unwritten answers. */
  #awaitsWrite: boolean = false
  /** Set while the client is throttled. The time is monotonic. */
  #mute: { readonly untilMs: number; readonly timer: Timer } | undefined
  #readBytes = 0
  /** Bytes received, plus bytes handed to the socket. */
  #totalBytes = 0
  /** The socket's queue at the last idle check since a write finished; -1 if there was none. */
  #checkedQueuedBytes = -1
  /** Time (monotonic) of the last byte in or out. */
  #lastActiveMs: number
  /** Times (monotonic) of the last read, and of the last read before the waiting frame was cut. */
  #lastReadMs = 0
  #waitingSinceMs = 0

  constructor(host: ConnectionHost, socket: Socket, entrance: Entrance) {
    this.#host = host
    this.#socket = socket
    this.#entrance = entrance
    this.#probe = host.probe.listener(entrance.name)
    this.listenerName = entrance.name
    this.remoteAddress = socket.remoteAddress
    this.localAddress = socket.localAddress
    this.localPort = socket.localPort
    this.peer = addressText({ host: socket.remoteAddress, port: socket.remotePort })
    this.#reader = new FrameReader(host.maxRequestBytes, host.framePool)
    this.#lastActiveMs = host.monotonic()
    this.#responses = host.responses.open()
    this.loop = host.scheduler.open(socket.remoteAddress)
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
    const times = this.#inFlight.at(-1)?.times
    if (times !== undefined) times.kind = kind
  }

  noteFollowerRequest(): void {
    this.#isFollower = true
    if (this.#state !== 'open') return
    // A handler may run late, so its request need not be the last one.
    for (const entry of this.#inFlight) if (entry.heldBytes > 0) this.#releaseRequest(entry)
    this.#updateReading()
  }

  #releaseRequest(entry: Entry): void {
    this.#host.requests.release(this.#requests, entry.heldBytes, entry.reservation)
    entry.heldBytes = 0
    entry.reservation = undefined
  }

  /** A whole request has arrived and may not begin yet. */
  get hasWaitingRequest(): boolean {
    return this.#waiting !== undefined
  }

  /** Answers that are ready and not written yet. */
  get queuedAnswers(): number {
    return this.#unwritten + Math.max(0, this.#inFlight.length - this.#unanswered)
  }

  /** Requests of one API that have begun and have no answer yet. */
  unansweredOf(apiKey: number): number {
    let count = 0
    for (const { times, answer } of this.#inFlight) if (answer === undefined && times?.apiKey === apiKey) count++
    return count
  }

  lendResponseBytes(maxBytes: number): ResponseLoan {
    return this.#host.responses.lend(this.#responses, maxBytes)
  }

  waitForResponseMemory(): Promise<void> | undefined {
    const turn = this.loop.wake()
    return turn === undefined ? this.#waitForRoom() : turn.then(() => this.#waitForRoom())
  }

  #waitForRoom(): Promise<void> | undefined {
    const { responses, scheduler } = this.#host
    if (this.signal.aborted || responses.admit(this.#responses, this.#waiting !== undefined)) return undefined
    return new Promise((resolve) =>
      responses.wait(this.#responses, () => {
        scheduler.beginTurn(this.loop, this.loop.kind)
        resolve()
      }),
    )
  }

  /** True if the peer has neither sent nor read since `sinceMs` (monotonic), and does not wait for the broker. */
  isIdleSince(sinceMs: number): boolean {
    if (this.#lastActiveMs > sinceMs || this.#mute !== undefined) return false
    if (!this.isWriting) return this.#inFlight.length === 0 && this.#waiting === undefined && !this.#requests.isWaiting
    // No event reports progress inside a write, so it takes two checks to see that there is none.
    const { queuedBytes } = this.#socket
    if (queuedBytes === this.#checkedQueuedBytes) return true
    this.#checkedQueuedBytes = queuedBytes
    this.#lastActiveMs = this.#host.monotonic()
    return false
  }

  /** Time (monotonic, ms) of the last byte in or out. */
  get lastActiveMs(): number {
    return this.#lastActiveMs
  }

  /** Bytes in and out so far, parts of writes included. */
  get transferredBytes(): number {
    return this.#totalBytes - this.#socket.queuedBytes
  }

  /** Request memory that it holds or has reserved. */
  get requestBytes(): number {
    return Math.max(this.#requests.heldBytes, this.#requests.reservedBytes)
  }

  /** The broker waits for the peer to send the rest of a frame. */
  get isReceiving(): boolean {
    return this.#state === 'open' && !this.#isReadingPaused && this.#waiting === undefined && this.#reader.isInsideFrame
  }

  /** The broker waits for the peer to read. */
  get isWriting(): boolean {
    return this.#unwritten > 0
  }

  start(): void {
    if (this.#entrance.hasTls) this.#limitHandshake()
    else this.#open()
    this.#socket.start({
      onClientHello: (respond) => this.#queueHandshake(respond),
      onSecure: () => this.#open(),
      onData: (chunk) => this.#onData(chunk),
      nextReadBytes: () => this.#readBytes,
      onDrain: () => {
        this.#isSocketFull = false
        this.advance()
      },
      onClose: (error) => this.#onClose(error),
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
      if (this.loop.isClosed) return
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

  /** Begins requests, writes answers and reads on, as far as the limits allow. */
  advance(): void {
    this.#work()
    this.#updateReading()
  }

  #work(): void {
    do {
      this.#beginAll()
      this.#flush()
    } while (this.#waiting !== undefined && this.#mayBegin(this.#waiting))
  }

  #updateReading(): void {
    if (this.#state === 'ending' || this.#state === 'closed') return
    const hasMemory = this.#host.requests.mayRead(this.#requests, this.#reader.missingBytes > 0)
    const paused = this.#state !== 'open' || this.#isHeldUp || !hasMemory || this.#mute !== undefined
    if (paused === this.#isReadingPaused) return
    this.#isReadingPaused = paused
    if (paused) this.#socket.pause()
    else this.#socket.resume()
  }

  /** True if a blocked frame should pause reading. A short wait for a turn is not worth pausing the socket. */
  get #isHeldUp(): boolean {
    if (this.#waiting === undefined) return false
    // A wait for memory can be long. Reading until anything else arrives shows whether the peer gives up.
    if (this.#host.responses.isWaiting(this.#responses)) return this.#hasMoreThan(this.#waiting)
    if (this.#requests.heldBytes > maxStandingBytes || this.#leaveQueue === undefined) return true
    // Reading on might show a close, which would drop the requests that have to wait for this one's response.
    return this.#hasMoreThan(this.#waiting) && this.#mayChangeState(this.#waiting)
  }

  /** True for an admin write, and for a brief request other than an append or a login, such as OffsetCommit or EndTxn. */
  #mayChangeState(frame: Buffer): boolean {
    const { handler } = this.#host
    const apiKey = apiKeyOf(frame)
    if (handler.mayOverlap(apiKey) || this.awaitsLogin) return false
    return handler.isBrief(apiKey) || handler.isAdminWrite?.(apiKey) === true
  }

  #hasMoreThan(frame: Buffer): boolean {
    return this.#requests.heldBytes > frame.length + 4
  }

  /** Takes no further request; ends when those that began are answered. Waiting fetches are told to answer. */
  drain(): void {
    if (this.#state !== 'open') return
    this.#state = 'draining'
    this.#updateReading()
    this.#abortWaits()
    this.#maybeEnd()
  }

  destroy(): void {
    // The socket reports its dropped writes before its close. They must not let further requests begin.
    if (this.#state === 'open') this.#state = 'draining'
    this.#socket.destroy()
  }

  #onData(chunk: Buffer): void {
    if (this.#state !== 'open') return
    this.#lastActiveMs = this.#host.monotonic()
    this.#lastReadMs = this.#lastActiveMs
    const { requests } = this.#host
    const reader = this.#reader
    this.#totalBytes += chunk.length
    this.#probe.bytesIn.value += chunk.length
    requests.add(this.#requests, chunk.length)
    reader.push(chunk)
    this.#work()
    reader.keep()
    this.loop.count(this.#lastReadMs, 0, chunk.length, 0)
    if (this.#state === 'open' && reader.expectedBytes >= 0) {
      const apiKey = reader.leadingInt16
      const mayBeAppend = !this.#isFollower && (apiKey === undefined || this.#host.handler.mayOverlap(apiKey))
      requests.continueFrame(this.#requests, reader.expectedBytes + 4, reader.spareBytes, mayBeAppend)
    }
    this.#updateReading()
    const filledBytes = chunk.length === this.#readBytes && !this.#isReadingPaused ? chunk.length : 0
    this.#readBytes = requests.nextReadBytes(this.#requests, reader.missingBytes, filledBytes)
  }

  #beginAll(): void {
    while (this.#state === 'open') {
      if (this.#waiting === undefined) {
        this.#waiting = this.#nextFrame()
        if (this.#waiting === undefined) return
        this.#waitingSinceMs = this.#lastReadMs
        this.#waitingReservation = this.#host.requests.finishFrame(this.#requests, this.#waiting.length + 4)
      }
      if (!this.#mayBegin(this.#waiting)) return
      const frame = this.#waiting
      this.#waiting = undefined
      this.#begin(frame)
    }
  }

  #nextFrame(): Buffer | undefined {
    const { maxRequestBytes } = this.#host
    this.#reader.maxFrameBytes = Math.min(maxRequestBytes, this.#conversation?.maxRequestBytes?.() ?? maxRequestBytes)
    try {
      const frame = this.#reader.next()
      if (frame !== undefined) this.#hasHadFrame = true
      return frame
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      const maxLoginBytes = this.#reader.maxFrameBytes < maxRequestBytes ? this.#reader.maxFrameBytes : undefined
      const context = { isFirst: !this.#hasHadFrame, protocolAdvice: this.#protocolAdvice, maxLoginBytes }
      // Queue the refusal like any answer, so that earlier requests are served. Nothing after it can be read.
      this.#inFlight.push(refusedEntry(frameRefusal(error, context)))
      this.#state = 'draining'
      return undefined
    }
  }

  #mayBegin(frame: Buffer): boolean {
    const { maxInFlight, handler, responses } = this.#host
    if (this.#state !== 'open' || this.#isSocketFull || this.#inFlight.length >= maxInFlight) return false
    if (this.#mute !== undefined) return false
    if (this.#isAdmitted) return true
    const apiKey = apiKeyOf(frame)
    const isNext = this.#unanswered === 0 || (this.#unansweredExclusive === 0 && handler.mayOverlap(apiKey))
    if (!isNext) return false
    // Brief requests never wait for other connections' memory: slow readers must not hold up acknowledgements and
    // heartbeats.
    const isBrief = handler.isBrief(apiKey)
    const holdsTooMuch = responses.isShort && this.#responses.heldBytes > (isBrief ? maxBriefBytes : 0)
    // The count is limited too: a tiny answer costs many times its bytes in the socket's queue.
    this.#awaitsWrite = holdsTooMuch || this.#unwritten >= maxInFlight
    if (this.#awaitsWrite) return false
    if ((!isBrief && responses.isWaiting(this.#responses)) || !this.#takeTurn(frame, isBrief)) return false
    this.#isAdmitted = isBrief || responses.admit(this.#responses, this.#hasMoreThan(frame))
    if (!this.#isAdmitted) responses.wait(this.#responses, () => this.#onAdmitted())
    return this.#isAdmitted
  }

  /** Returns false if the frame has to wait in the scheduler's queue. */
  #takeTurn(frame: Buffer, isBrief: boolean): boolean {
    if (this.#leaveQueue !== undefined) return false
    const { scheduler } = this.#host
    const { loop } = this
    if (this.#hasTurn) {
      this.#hasTurn = false
      return true
    }
    loop.kind = this.#kindOf(frame, isBrief)
    if (scheduler.tryTurn(loop, loop.kind)) return true
    this.#leaveQueue = scheduler.enqueue(loop, loop.kind, this.#onTurn)
    return false
  }

  #kindOf(frame: Buffer, isBrief: boolean): WorkKind {
    if (this.awaitsLogin) return loginKind
    return requestKindOf(apiKeyOf(frame), frame.length, isBrief || this.#host.responses.isTrusted(this.#responses))
  }

  readonly #onTurn = (): void => {
    this.#leaveQueue = undefined
    this.#hasTurn = true
    this.advance()
    this.#hasTurn = false
  }

  #onAdmitted(): void {
    if (this.#state !== 'open') return
    this.#isAdmitted = true
    this.advance()
  }

  #begin(frame: Buffer): void {
    const { handler, responses, scheduler } = this.#host
    const { loop } = this
    const apiKey = apiKeyOf(frame)
    const begunMs = this.#host.monotonic()
    // A request that waited for memory, or whose connection has closed, has no turn yet.
    scheduler.beginTurn(loop, loop.kind, begunMs)
    const receivedMs = this.#waitingSinceMs
    const times = { apiKey, kind: undefined, receivedMs, begunMs, handledMs: begunMs, answeredMs: begunMs }
    const entry: Entry = {
      times,
      overlaps: handler.mayOverlap(apiKey),
      isBrief: handler.isBrief(apiKey),
      frame,
      heldBytes: frame.length + 4,
      reservation: this.#waitingReservation,
      answer: undefined,
      endAppend: undefined,
    }
    this.#waitingReservation = undefined
    this.#isAdmitted = false
    if (!entry.isBrief && !this.#hasMoreThan(frame)) responses.noteExchange(this.#responses)
    this.#inFlight.push(entry)
    this.#unanswered++
    if (!entry.overlaps) this.#unansweredExclusive++
    try {
      const answer = this.#conversation!.handle(frame)
      times.handledMs = this.#host.monotonic()
      times.answeredMs = times.handledMs
      loop.count(times.handledMs, 1, 0, 0)
      if (!(answer instanceof Promise)) this.#settle(entry, answer)
      else {
        if (entry.overlaps) entry.endAppend = scheduler.noteAppend(loop, loop.kind, times.handledMs - begunMs, begunMs)
        answer.then(
          (given) => this.#settleLater(entry, given),
          (fault) => this.#settleLater(entry, { close: 'The request failed', fault }),
        )
      }
    } catch (fault) {
      this.#settle(entry, { close: 'The request failed', fault })
    }
  }

  #settleLater(entry: Entry, answer: Answer): void {
    const { scheduler } = this.#host
    const { loop } = this
    const nowMs = this.#host.monotonic()
    entry.times!.answeredMs = nowMs
    entry.endAppend?.()
    this.#settle(entry, answer)
    if (entry.isBrief || scheduler.mayWrite(loop, loop.kind, nowMs)) this.advance()
    else scheduler.enqueue(loop, loop.kind, () => this.advance())
  }

  #settle(entry: Entry, answer: Answer): void {
    const frame = entry.frame!
    entry.frame = undefined
    this.#host.framePool.giveBack(frame)
    if (this.#state === 'ending' || this.#state === 'closed') {
      releaseOf(answer)?.()
      return
    }
    entry.answer = answer
    this.#unanswered--
    if (!entry.overlaps) this.#unansweredExclusive--
    this.#releaseRequest(entry)
    this.#host.responses.add(this.#responses, sizeOf(answer))
    if (answer !== 'none' && 'muteMs' in answer) this.#muteFor(answer.muteMs)
  }

  /** Overlapping requests may each ask for it; the latest end counts. */
  #muteFor(muteMs: number): void {
    const untilMs = this.#host.monotonic() + muteMs
    if (this.#mute !== undefined && untilMs <= this.#mute.untilMs) return
    this.#mute?.timer.cancel()
    const timer = this.#host.timers.set(muteMs, () => {
      this.#mute = undefined
      this.#lastActiveMs = this.#host.monotonic()
      this.advance()
    })
    this.#mute = { untilMs, timer }
  }

  /** Hands the socket, as one write, every answer whose turn has come. */
  #flush(): void {
    const inFlight = this.#inFlight
    if (inFlight[0]?.answer === undefined) return
    const chunks: Uint8Array[] = []
    const releases: (() => void)[] = []
    const timed: RequestTimes[] = []
    let bytes = 0
    let sent = 0
    let refusal: CloseAnswer | undefined
    while (refusal === undefined && sent < inFlight.length) {
      const { answer, times } = inFlight[sent]!
      if (answer === undefined) break
      sent++
      if (answer === 'none') {
        this.#host.probe.recordRequest(times!, times!.answeredMs, times!.answeredMs)
        continue
      }
      if ('close' in answer) {
        refusal = answer
        continue
      }
      bytes += sizeOf(answer)
      timed.push(times!)
      for (const chunk of answer.chunks) chunks.push(chunk)
      if (answer.release !== undefined) releases.push(answer.release)
    }
    inFlight.splice(0, sent)
    if (bytes > 0) this.#write(chunks, bytes, sent, releases, timed)
    if (refusal !== undefined) this.#refuse(refusal)
    else this.#maybeEnd()
  }

  #write(
    chunks: readonly Uint8Array[],
    bytes: number,
    count: number,
    releases: readonly (() => void)[],
    timed: readonly RequestTimes[],
  ): void {
    const { responses, probe, scheduler } = this.#host
    const beganMs = this.#host.monotonic()
    this.#unwritten += count
    this.#totalBytes += bytes
    this.#awaitsWrite = false // `#work` looks at the waiting frame next
    const hasRoom = this.#socket.write(chunks, () => {
      for (const release of releases) release()
      this.#unwritten -= count
      this.#checkedQueuedBytes = -1
      this.#lastActiveMs = this.#host.monotonic()
      this.#probe.bytesOut.value += bytes
      for (const times of timed) probe.recordRequest(times, beganMs, this.#lastActiveMs)
      responses.noteWrite(this.#responses, this.#lastActiveMs - beganMs)
      responses.remove(this.#responses, bytes)
      if (this.#awaitsWrite) this.advance()
    })
    if (!hasRoom) this.#isSocketFull = true
    scheduler.noteWritten(bytes)
    this.loop.count(beganMs, 0, 0, bytes)
  }

  #maybeEnd(): void {
    if (this.#state === 'draining' && this.#inFlight.length === 0) this.#end()
  }

  #refuse(answer: CloseAnswer): void {
    if (answer.farewell !== undefined) this.#socket.write([answer.farewell])
    this.#host.refused(this, answer)
    this.#forgetAnswers()
    this.#end()
  }

  #end(): void {
    this.#state = 'ending'
    this.#forgetUnread()
    this.#abortWaits()
    this.#socket.end()
  }

  #abortWaits(): void {
    this.#abort.abort(isOver)
    this.#host.responses.stopWaiting(this.#responses)
  }

  #forgetUnread(): void {
    const { framePool, requests } = this.#host
    if (this.#waiting !== undefined) framePool.giveBack(this.#waiting)
    requests.release(this.#requests, 0, this.#waitingReservation)
    requests.release(this.#requests, this.#requests.heldBytes, requests.leaveFrame(this.#requests))
    this.#waiting = undefined
    this.#waitingReservation = undefined
    this.#leaveQueue?.()
    this.#leaveQueue = undefined
    this.#reader.stop()
  }

  #onClose(error: Error | undefined): void {
    this.#beginLastWrites()
    this.#state = 'closed'
    this.loop.close()
    this.#mute?.timer.cancel()
    this.#forgetUnread()
    this.#forgetAnswers()
    this.#abortWaits()
    this.#handshakeWait?.cancel()
    if (error instanceof HandshakeError) {
      this.#host.handshakeFailed(this, error.isPlainText ? `${error.message}: ${this.#protocolAdvice}` : error.message)
    }
    this.#conversation?.close?.()
    this.#host.closed(this, error)
  }

  /** A client may close right after an append with acks=0 or a commit, while that waits for its turn, or behind a read. */
  #beginLastWrites(): void {
    const { handler, framePool } = this.#host
    // An append may depend on a brief request before it, such as a login or the end of a transaction.
    if (this.#inFlight.some(({ answer, isBrief, overlaps }) => answer === undefined && isBrief && !overlaps)) return
    const waitsOnlyForTurn = (): boolean =>
      this.#state === 'open' && this.#leaveQueue !== undefined && this.#unanswered === 0
    while (this.#state === 'open' && this.#waiting !== undefined) {
      const frame = this.#waiting
      if (handler.mayOverlap(apiKeyOf(frame))) this.#begin(frame)
      else if (handler.isBrief(apiKeyOf(frame))) break
      else if (waitsOnlyForTurn() && this.#mayChangeState(frame)) this.#begin(frame)
      else framePool.giveBack(frame)
      this.#waiting = this.#nextFrame()
    }
    const last = this.#waiting
    if (last === undefined || !waitsOnlyForTurn() || !this.#mayChangeState(last)) return
    this.#waiting = undefined
    this.#begin(last)
  }

  /** Releases answers that were not handed to the socket. The socket's callback releases the others. */
  #forgetAnswers(): void {
    for (const { answer, reservation } of this.#inFlight) {
      this.#host.requests.release(this.#requests, 0, reservation)
      if (answer === undefined) continue
      this.#host.responses.remove(this.#responses, sizeOf(answer))
      releaseOf(answer)?.()
    }
    this.#inFlight.length = 0
  }
}
