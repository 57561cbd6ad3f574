import { addressText, Deque, unlessAborted } from '../../../../foundation/base/index.ts'
import { NetworkError, nextTurn, type Platform, type Timer } from '../../../../foundation/platform/index.ts'
import type { Logger } from '../../../../foundation/telemetry/index.ts'
import {
  type Handshake,
  handshakeFrame,
  JuteReader,
  JuteWriter,
  maxRequestBytes,
  OpCode,
  ResultCode,
  readHandshakeResponse,
  readMultiResponse,
  readStat,
  watchEvents,
  writeMulti,
  writeOperation,
  Xid,
} from './jute.ts'
import { ServerConnection, type ZooKeeperServer } from './server-connection.ts'
import { ServerList } from './server-list.ts'
import {
  type CreateMode,
  type Operation,
  type SessionState,
  type Stat,
  type Watcher,
  ZooKeeperError,
  type ZooKeeperFailure,
  type ZooKeeperSession,
} from './session.ts'
import { Watches, watchKinds } from './watches.ts'

export interface ZooKeeperSessionOptions {
  readonly platform: Pick<Platform, 'network' | 'timers' | 'clock' | 'random'>
  /** Tried in turn, from a random one on. At least one. */
  readonly servers: readonly ZooKeeperServer[]
  /** The server may grant another timeout. */
  readonly sessionTimeoutMs: number
  readonly logger: Logger
  /** Called for each change after the session has opened, so not for the first 'connected'. Must not throw. */
  readonly onState: (state: SessionState) => void
  /** Gives up opening. It has no effect on an open session. */
  readonly signal?: AbortSignal | undefined
}

/** Tries the servers until one grants a session. If aborted, rejects with a `ZooKeeperError` that names each server's error. */
export async function openZooKeeperSession(options: ZooKeeperSessionOptions): Promise<ZooKeeperSession> {
  const client = new ZooKeeperClient(options)
  await client.open()
  return client
}

/**
 * Requests beyond these limits wait in the client. A server stops reading from all its clients at 1,000 outstanding
 * requests, and a response proves the session alive only for the time at which its request was sent.
 */
const maxInFlightCount = 256
const maxInFlightBytes = 1024 * 1024
const maxPingIntervalMs = 10_000
const maxRetryDelayMs = 500
const closeTimeoutMs = 1000
const maxXid = 0x7fff_ffff

interface Request {
  readonly xid: number
  readonly frame: Buffer
  /** Settles the caller's promise. Throws for a malformed body. */
  readonly respond: (code: number, body: JuteReader) => void
  readonly reject: (error: ZooKeeperError) => void
  sentMs: number
}

/**
 * | from | to | when |
 * |---|---|---|
 * | disconnected | connected | a server accepts the handshake |
 * | connected | disconnected | the connection breaks, or is silent for two thirds of the timeout |
 * | disconnected | expired | a server says so, or the lease runs out |
 * | either | closed | `close` |
 *
 * `#run` makes all connections and reads all frames. `#tick` pings and enforces the deadlines.
 */
class ZooKeeperClient implements ZooKeeperSession {
  readonly #options: ZooKeeperSessionOptions
  readonly #platform: ZooKeeperSessionOptions['platform']
  readonly #opened = Promise.withResolvers<void>()
  readonly #watches = new Watches<Watcher>()
  readonly #unsent = new Deque<Request>()
  readonly #inFlight = new Deque<Request>()
  /** Send times of unanswered pings. */
  readonly #pings = new Deque<number>()
  /** The last error of each server since the session was last connected. */
  readonly #problems = new Map<string, string>()
  #session: Handshake
  #state: SessionState = 'disconnected'
  #connection: ServerConnection | undefined
  #running: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #tickTimer: Timer | undefined
  #retryTimer: Timer | undefined
  #inFlightBytes = 0
  #lastXid = 0
  #lastZxid = 0n
  #lastSentMs = 0
  #lastHeardMs = 0
  /**
   * One timeout after the newest answered request was sent. Counting from the response's arrival would let a process
   * that was paused take old responses in its socket as a sign of life.
   */
  #leaseEndMs = Number.POSITIVE_INFINITY

  constructor(options: ZooKeeperSessionOptions) {
    this.#options = options
    this.#platform = options.platform
    this.#session = { id: 0n, password: Buffer.alloc(16), timeoutMs: options.sessionTimeoutMs }
  }

  get id(): bigint {
    return this.#session.id
  }

  get timeoutMs(): number {
    return this.#session.timeoutMs
  }

  /** Reads the clock, because after a pause the caller may run before `#tick` does. */
  get state(): SessionState {
    return this.#state !== 'closed' && this.#nowMs() >= this.#leaseEndMs ? 'expired' : this.#state
  }

  async open(): Promise<void> {
    const { signal = new AbortController().signal } = this.#options
    if (!signal.aborted) this.#running = this.#run()
    await unlessAborted(this.#opened.promise, signal).catch(async () => {
      const problems = [...this.#problems.values()].join('; ') || 'no server has responded'
      await this.close()
      throw new ZooKeeperError('connection-loss', `Cannot open a ZooKeeper session: ${problems}`)
    })
  }

  create(
    path: string,
    data: Uint8Array | null,
    mode: CreateMode = 'persistent',
  ): Promise<{ path: string; stat: Stat }> {
    const request = writeOperation(this.#header(OpCode.create2), { type: 'create', path, data, mode })
    return this.#call(
      request,
      (code, body) => failureOf(code, 'create', path) ?? { path: body.string(), stat: readStat(body) },
    )
  }

  delete(path: string, version = -1): Promise<void> {
    const request = writeOperation(this.#header(OpCode.delete), { type: 'delete', path, version })
    return this.#call<void>(request, (code) => failureOf(code, 'delete', path))
  }

  setData(path: string, data: Uint8Array | null, version = -1): Promise<Stat> {
    const request = writeOperation(this.#header(OpCode.setData), { type: 'setData', path, data, version })
    return this.#call(request, (code, body) => failureOf(code, 'setData', path) ?? readStat(body))
  }

  exists(path: string, watch?: Watcher): Promise<Stat | undefined> {
    return this.#read('exists', path, watch, readStat)
  }

  getData(path: string, watch?: Watcher): Promise<{ data: Buffer | null; stat: Stat } | undefined> {
    return this.#read('getData', path, watch, (body) => ({ data: body.bytes(), stat: readStat(body) }))
  }

  getChildren(path: string, watch?: Watcher): Promise<string[] | undefined> {
    return this.#read('getChildren', path, watch, (body) => body.strings())
  }

  multi(operations: readonly Operation[]): Promise<(Stat | undefined)[]> {
    return this.#call(writeMulti(this.#header(OpCode.multi), operations), (code, body) => {
      if (code !== ResultCode.ok) return refusal(code, 'multi')
      const result = readMultiResponse(body)
      if (Array.isArray(result)) return result
      const operation = operations[result.index]
      return refusal(result.code, `${operation?.type} ${operation?.path}`, result.index)
    })
  }

  sync(path: string): Promise<void> {
    return this.#call<void>(this.#header(OpCode.sync).string(path), (code) => failureOf(code, 'sync', path))
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    if (this.state === 'expired') this.#expire()
    if (this.#hasEnded()) return
    const connection = this.#connection
    const wasConnected = this.#state === 'connected'
    this.#end('closed')
    if (connection === undefined || !wasConnected) return connection?.close()
    // The server closes the connection when it has removed the session, and that ends `#run`.
    connection.send(this.#header(OpCode.closeSession).frame())
    const timer = this.#platform.timers.set(closeTimeoutMs, () => connection.close())
    await this.#running
    timer.cancel()
  }

  #read<T>(
    type: 'exists' | 'getData' | 'getChildren',
    path: string,
    watch: Watcher | undefined,
    decode: (body: JuteReader) => T,
  ): Promise<T | undefined> {
    const isWatched = watch !== undefined
    return this.#call<T | undefined>(this.#header(OpCode[type]).string(path).bool(isWatched), (code, body) => {
      if (code === ResultCode.noNode) {
        if (isWatched && type === 'exists') this.#watches.add('missing', path, watch)
        return undefined
      }
      if (isWatched && code === ResultCode.ok)
        this.#watches.add(type === 'getChildren' ? 'children' : 'data', path, watch)
      return failureOf(code, type, path) ?? decode(body)
    })
  }

  #header(opCode: number): JuteWriter {
    this.#lastXid = (this.#lastXid % maxXid) + 1
    return new JuteWriter().int(this.#lastXid).int(opCode)
  }

  #call<T>(request: JuteWriter, decode: (code: number, body: JuteReader) => T | ZooKeeperError): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#hasEnded()) throw sessionEnded(this.state)
      const frame = request.frame()
      const size = frame.length - 4
      // The server would only close the connection, and the caller would retry for ever.
      if (size > maxRequestBytes) {
        throw new ZooKeeperError('other', `The request has ${size} bytes; ZooKeeper accepts at most ${maxRequestBytes}`)
      }
      const respond = (code: number, body: JuteReader): void => {
        const result = decode(code, body)
        if (result instanceof ZooKeeperError) reject(result)
        else resolve(result)
      }
      this.#unsent.pushBack({ xid: frame.readInt32BE(4), frame, respond, reject, sentMs: 0 })
      this.#sendWaiting()
    })
  }

  #sendWaiting(): void {
    if (this.#state !== 'connected') return
    while (this.#inFlight.length < maxInFlightCount && this.#inFlightBytes < maxInFlightBytes) {
      const request = this.#unsent.popFront()
      if (request === undefined) return
      this.#inFlight.pushBack(request)
      this.#inFlightBytes += request.frame.length
      request.sentMs = this.#send(request.frame)
    }
  }

  /** Returns the time of sending. */
  #send(frame: Buffer): number {
    this.#lastSentMs = this.#nowMs()
    this.#connection?.send(frame)
    return this.#lastSentMs
  }

  /** Uses one server after the other until the session ends. */
  async #run(): Promise<void> {
    const list = new ServerList(this.#platform, this.#options.servers)
    let servers = await list.resolve(this.timeoutMs / 20)
    const first = this.#platform.random.int(servers.length)
    let failureCount = 0
    for (let turn = first; !this.#hasEnded(); turn++) {
      const server = servers[turn % servers.length]!
      try {
        await this.#use(server, servers.length)
      } catch (error) {
        if (!(error instanceof ZooKeeperError || error instanceof NetworkError)) throw error
        if (this.#state === 'connected') failureCount = 0
        this.#onError(server, error.message)
      }
      this.#connection?.close()
      if (this.#hasEnded()) return
      // Addresses may have changed during a long connection, or since the last round.
      if (failureCount % servers.length === 0) servers = await list.resolve(this.timeoutMs / 20)
      if (++failureCount % servers.length === 0 && !this.#hasEnded()) await this.#backOff(failureCount / servers.length)
    }
  }

  /** Never resolves if the session ends meanwhile. */
  #backOff(round: number): Promise<void> {
    const { timers, random } = this.#platform
    const delayMs = Math.min(10 * 2 ** round, this.timeoutMs / 20, maxRetryDelayMs) * (0.5 + random.float() / 2)
    return new Promise((resolve) => {
      // Without a socket, this timer may be all that keeps the process waiting for ZooKeeper.
      this.#retryTimer = timers.set(delayMs, resolve, { keepsAlive: true })
    })
  }

  /** Connects, and reads until the connection is lost. Returns only if the session has ended. */
  async #use(server: ZooKeeperServer, serverCount: number): Promise<void> {
    // A silent server must leave time for the others.
    const leftMs = Math.min(this.timeoutMs, this.#leaseEndMs - this.#nowMs())
    const timeoutMs = Math.ceil(Math.max(leftMs / serverCount, this.timeoutMs / 10))
    const connection = await ServerConnection.open(this.#platform, server, timeoutMs)
    this.#connection = connection
    if (this.#hasEnded()) return
    const sentMs = this.#send(handshakeFrame(this.#session, this.#lastZxid))
    const timer = this.#platform.timers.set(timeoutMs, () => connection.close(`did not respond in ${timeoutMs} ms`))
    const granted = readHandshakeResponse(new JuteReader(await connection.receive().finally(() => timer.cancel())))
    if (this.#hasEnded()) return
    if (granted.timeoutMs <= 0 && this.id !== 0n) return this.#expire()
    if (this.#nowMs() >= sentMs + granted.timeoutMs) {
      throw new ZooKeeperError('other', `${connection.address} granted no session in time`)
    }
    this.#becomeConnected(granted, sentMs, connection.address)
    await this.#readFrames(connection)
  }

  #becomeConnected(granted: Handshake, sentMs: number, server: string): void {
    const isFirst = this.id === 0n
    this.#session = granted
    this.#state = 'connected'
    this.#leaseEndMs = sentMs + granted.timeoutMs
    this.#lastHeardMs = this.#nowMs()
    this.#problems.clear()
    // The server fires each watch whose znode changed after `#lastZxid`.
    for (const batch of this.#watches.batches()) {
      const request = new JuteWriter().int(Xid.setWatches).int(OpCode.setWatches).long(this.#lastZxid)
      for (const kind of watchKinds) request.strings(batch[kind])
      this.#send(request.frame())
    }
    this.#sendWaiting()
    this.#scheduleTick()
    this.#options.logger.info({ server, session: this.#name(), timeoutMs: this.timeoutMs }, 'connected to zookeeper')
    if (isFirst) this.#opened.resolve()
    else this.#options.onState('connected')
  }

  async #readFrames(connection: ServerConnection): Promise<never> {
    for (let previousXid = 0; ;) {
      const body = new JuteReader(await connection.receive())
      const [xid, zxid, code] = [body.int(), body.long(), body.int()]
      // A caller must get the result of its read before the watch of that read fires.
      if (xid === Xid.notification && previousXid !== Xid.notification) await nextTurn(this.#platform.timers)
      previousXid = xid
      if (this.#hasEnded()) continue
      this.#lastHeardMs = this.#nowMs()
      if (code === ResultCode.sessionMoved || code === ResultCode.connectionLoss) {
        throw new ZooKeeperError('connection-loss', `${connection.address} no longer serves this session`)
      }
      if (code === ResultCode.sessionExpired) this.#expire()
      else if (xid === Xid.notification) this.#onNotification(body)
      else if (xid === Xid.ping) this.#renewLease(this.#pings.popFront())
      else if (xid !== Xid.setWatches) this.#onResponse(xid, zxid, code, body)
      else if (code !== ResultCode.ok) throw refusal(code, 'setWatches')
    }
  }

  #onNotification(body: JuteReader): void {
    const event = watchEvents[body.int()]
    body.skip(4) // session state
    const path = body.string()
    if (event === undefined) return
    for (const watcher of this.#watches.take(event, path)) if (!this.#hasEnded()) watcher(event, path)
  }

  #onResponse(xid: number, zxid: bigint, code: number, body: JuteReader): void {
    const request = this.#inFlight.front()
    if (request?.xid !== xid) throw new ZooKeeperError('other', `ZooKeeper responded to request ${xid} out of order`)
    request.respond(code, body)
    this.#inFlight.popFront()
    this.#inFlightBytes -= request.frame.length
    if (zxid > this.#lastZxid) this.#lastZxid = zxid
    this.#renewLease(request.sentMs)
    this.#sendWaiting()
  }

  #renewLease(sentMs: number | undefined): void {
    if (sentMs !== undefined) this.#leaseEndMs = Math.max(this.#leaseEndMs, sentMs + this.timeoutMs)
  }

  #scheduleTick(): void {
    const connectionDueMs = this.#state === 'connected' ? [this.#pingDueMs(), this.#responseDueMs()] : []
    const delayMs = Math.max(1, Math.ceil(Math.min(this.#leaseEndMs, ...connectionDueMs) - this.#nowMs()))
    this.#tickTimer?.cancel()
    this.#tickTimer = this.#platform.timers.set(delayMs, () => this.#tick(), { keepsAlive: true })
  }

  #tick(): void {
    const nowMs = this.#nowMs()
    if (nowMs >= this.#leaseEndMs) {
      this.#expire()
      return
    }
    if (this.#state === 'connected' && nowMs >= this.#responseDueMs()) {
      this.#connection?.close(`was silent for ${Math.round(nowMs - this.#lastHeardMs)} ms`)
    } else if (this.#state === 'connected' && nowMs >= this.#pingDueMs()) {
      this.#pings.pushBack(this.#send(new JuteWriter().int(Xid.ping).int(OpCode.ping).frame()))
    }
    this.#scheduleTick()
  }

  #pingDueMs(): number {
    return this.#lastSentMs + Math.min(this.timeoutMs / 3, maxPingIntervalMs)
  }

  #responseDueMs(): number {
    return this.#lastHeardMs + (2 * this.timeoutMs) / 3
  }

  #onError(server: ZooKeeperServer, reason: string): void {
    if (this.#hasEnded()) return
    const level = this.#problems.has(addressText(server)) ? 'debug' : 'warn'
    this.#options.logger[level]({ reason }, 'zookeeper server unavailable')
    this.#problems.set(addressText(server), reason)
    if (this.#state === 'connected') this.#becomeDisconnected(reason)
  }

  #becomeDisconnected(reason: string): void {
    this.#state = 'disconnected'
    // Unsent requests fail too. Sending them later would execute the end of a pipeline without its middle.
    this.#rejectAll(new ZooKeeperError('connection-loss', `The connection to ZooKeeper was lost: ${reason}`))
    this.#options.onState('disconnected')
  }

  #expire(): void {
    this.#connection?.close()
    if (this.#state === 'connected') this.#becomeDisconnected('the session has expired')
    if (this.#state !== 'disconnected') return
    this.#options.logger.warn({ session: this.#name() }, 'zookeeper session expired')
    this.#end('expired')
  }

  #end(state: 'expired' | 'closed'): void {
    this.#state = state
    this.#tickTimer?.cancel()
    this.#retryTimer?.cancel()
    this.#rejectAll(sessionEnded(state))
    if (this.id !== 0n) this.#options.onState(state)
  }

  #rejectAll(error: ZooKeeperError): void {
    for (const queue of [this.#inFlight, this.#unsent]) while (queue.length > 0) queue.popFront()!.reject(error)
    this.#inFlightBytes = 0
    this.#pings.clear()
  }

  #hasEnded(): boolean {
    const { state } = this
    return state === 'expired' || state === 'closed'
  }

  #nowMs(): number {
    return this.#platform.clock.monotonic()
  }

  /** The session id as ZooKeeper's own log prints it. */
  #name(): string {
    return `0x${BigInt.asUintN(64, this.id).toString(16)}`
  }
}

const refusals = new Map<number, readonly [ZooKeeperFailure, string]>([
  [ResultCode.noNode, ['no-node', 'the znode or its parent does not exist']],
  [ResultCode.nodeExists, ['node-exists', 'the znode exists']],
  [ResultCode.badVersion, ['bad-version', 'the znode has another version']],
  [ResultCode.notEmpty, ['not-empty', 'the znode has children']],
  [ResultCode.noChildrenForEphemerals, ['other', 'an ephemeral znode cannot have children']],
  [ResultCode.badArguments, ['other', 'the path is invalid']],
  [ResultCode.noAuth, ['other', 'an ACL forbids it, and Rookery cannot log in to ZooKeeper']],
  [ResultCode.authRequired, ['other', 'the server requires a login, and Rookery cannot log in to ZooKeeper']],
  [ResultCode.unimplemented, ['other', 'this needs ZooKeeper 3.5 or newer']],
])

function failureOf(code: number, type: string, path: string): ZooKeeperError | undefined {
  return code === ResultCode.ok ? undefined : refusal(code, `${type} ${path}`)
}

function refusal(code: number, request: string, operationIndex?: number): ZooKeeperError {
  const [reason, text] = refusals.get(code) ?? ['other', `error code ${code}`]
  return new ZooKeeperError(reason, `ZooKeeper rejected ${request}: ${text}`, operationIndex)
}

function sessionEnded(state: SessionState): ZooKeeperError {
  return new ZooKeeperError(
    'session-ended',
    `The ZooKeeper session ${state === 'closed' ? 'is closed' : 'has expired'}`,
  )
}
