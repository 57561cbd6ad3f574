import {
  createModes,
  JuteReader,
  JuteWriter,
  maxRequestBytes,
  OpCode,
  ResultCode,
  watchEvents,
  Xid,
} from '../../../src/control-plane/coordination/zookeeper/client/jute.ts'
import type { ZooKeeperServer } from '../../../src/control-plane/coordination/zookeeper/client/server-connection.ts'
import { type Operation, ZooKeeperError } from '../../../src/control-plane/coordination/zookeeper/client/session.ts'
import {
  type WatchEvent,
  Watches,
  type WatchKind,
  watchKinds,
} from '../../../src/control-plane/coordination/zookeeper/client/watches.ts'
import { addressText } from '../../../src/foundation/base/index.ts'
import { FrameError, FrameReader } from '../../../src/foundation/network/index.ts'
import type { Listener, Platform, Socket, Timer } from '../../../src/foundation/platform/index.ts'
import { type Applied, type Znode, type ZnodeEvent, ZnodeTree } from './znode-tree.ts'

export interface MemoryEnsembleOptions {
  readonly platform: Pick<Platform, 'network' | 'timers' | 'clock' | 'random'>
  /** 127.0.0.1 by default. In a simulation, the name of the platform's host. */
  readonly host?: string
  /** Number of servers; 3 by default. */
  readonly size?: number
  /** One port for each server, in place of `size` free ones. */
  readonly ports?: readonly number[]
  /** The shortest session timeout is two ticks. 50 by default. */
  readonly tickMs?: number
}

interface Server {
  port: number
  listener: Listener | undefined
  readonly watches: Watches<Connection>
  /** While the server lags: the znodes that it shows, and the events that it has not seen. */
  lag: { readonly tree: ZnodeTree; readonly events: ZnodeEvent[] } | undefined
}

interface Session {
  readonly id: bigint
  readonly password: Buffer
  readonly timeoutMs: number
  lastHeardMs: number
  timer?: Timer
}

interface Connection {
  readonly server: Server
  readonly socket: Socket
  session?: Session
}

type WriteListener<Result> = (operations: readonly Operation[], sessionId: bigint) => Result

export async function startMemoryEnsemble(options: MemoryEnsembleOptions): Promise<MemoryEnsemble> {
  const ensemble = new MemoryEnsemble(options)
  for (const index of ensemble.servers.keys()) await ensemble.restart(index)
  return ensemble
}

/**
 * A ZooKeeper ensemble that speaks the wire protocol over any platform's network. Its servers are listeners that share
 * one tree, and are named by their index in `servers`. interop/zookeeper.test.ts compares it with a real ensemble.
 */
export class MemoryEnsemble implements AsyncDisposable {
  /** Watch notifications sent so far. */
  notificationCount = 0
  /** `jute.maxbuffer`, for connections from now on. */
  maxRequestBytes: number = maxRequestBytes
  readonly #platform: MemoryEnsembleOptions['platform']
  readonly #host: string
  readonly #tickMs: number
  readonly #servers: readonly Server[]
  #tree = new ZnodeTree()
  readonly #sessions = new Map<bigint, Session>()
  readonly #connections = new Set<Connection>()
  readonly #writeListeners: WriteListener<void>[] = []
  readonly #answersToLose: WriteListener<boolean>[] = []
  #lastSessionId = 1n << 56n
  #isQuorumBlocked = false
  #hasQuorum = false

  constructor({
    platform,
    host = '127.0.0.1',
    size = 3,
    ports = new Array(size).fill(0),
    tickMs = 50,
  }: MemoryEnsembleOptions) {
    this.#platform = platform
    this.#host = host
    this.#tickMs = tickMs
    this.#servers = ports.map((port) => ({ port, listener: undefined, watches: new Watches(), lag: undefined }))
  }

  get servers(): readonly ZooKeeperServer[] {
    return this.#servers.map(({ port }) => ({ host: this.#host, port }))
  }

  /** The value for `zookeeper.connect`. */
  get connectString(): string {
    return this.servers.map(addressText).join(',')
  }

  /** A snapshot of all znodes, by path. */
  znodes(): ReadonlyMap<string, Znode> {
    return new Map(this.#tree.znodes)
  }

  sessionIds(): bigint[] {
    return [...this.#sessions.keys()]
  }

  /** The server that a session is connected to. */
  serverOf(sessionId: bigint): number | undefined {
    const connection = [...this.#connections].find(({ session }) => session?.id === sessionId)
    return connection && this.#servers.indexOf(connection.server)
  }

  /** Calls `listener` after each successful write of a client. */
  onWrite(listener: WriteListener<void>): void {
    this.#writeListeners.push(listener)
  }

  /** Ends a session as its timeout would. The client finds out when it reconnects. */
  expireSession(sessionId: bigint): void {
    this.dropConnections(sessionId)
    this.#removeSession(sessionId)
  }

  /** Drops the connection of one session, or all connections. The sessions stay. */
  dropConnections(sessionId?: bigint): void {
    for (const each of this.#connections)
      if (sessionId === undefined || each.session?.id === sessionId) this.#drop(each)
  }

  /** Executes the next successful write that matches, then drops its connection instead of answering. */
  loseNextAnswer(matches: WriteListener<boolean> = () => true): void {
    this.#answersToLose.push(matches)
  }

  /** Servers close every connection and no session expires, until `regainQuorum`. Killing a majority does the same. */
  loseQuorum(): void {
    this.#isQuorumBlocked = true
    this.#updateQuorum()
  }

  /** Every session gets its whole timeout again, as under a new leader. */
  regainQuorum(): void {
    this.#isQuorumBlocked = false
    this.#updateQuorum()
  }

  /** Copies the persistent znodes. The result ends all sessions, and puts the copy back. */
  backUp(): () => void {
    const copy = this.#tree.copy()
    for (const [path, { ephemeralOwner }] of [...copy.znodes]) {
      if (ephemeralOwner) copy.transact([{ type: 'delete', path }], ephemeralOwner, 0)
    }
    return () => {
      for (const id of this.sessionIds()) this.expireSession(id)
      this.#tree = copy.copy()
    }
  }

  /** Like `backUp`, but the sessions outlast the restore, and the servers' election raises the zxid above all earlier ones. */
  backUpWithSessions(): () => void {
    const copy = this.#tree.copy()
    return () => {
      this.dropConnections()
      this.#tree = Object.assign(copy.copy(), { zxid: this.#tree.zxid + 2 ** 32 })
    }
  }

  /** Freezes the view of a server until `catchUp`. As in ZooKeeper, a write, sync or new session through it also ends the lag. */
  lag(index: number): void {
    this.#servers[index]!.lag ??= { tree: this.#tree.copy(), events: [] }
  }

  catchUp(index: number): void {
    this.#catchUp(this.#servers[index]!)
  }

  /** Stops one server. Its port refuses connections. */
  async kill(index: number): Promise<void> {
    const server = this.#servers[index]!
    const { listener } = server
    server.listener = undefined
    server.lag = undefined
    for (const each of this.#connections) if (each.server === server) this.#drop(each)
    this.#updateQuorum()
    await listener?.close()
  }

  /** Starts a stopped server on its old port. */
  async restart(index: number): Promise<void> {
    const server = this.#servers[index]!
    const address = { host: this.#host, port: server.port }
    server.listener ??= await this.#platform.network.listen(address, (socket) => this.#accept({ server, socket }))
    server.port = server.listener.port
    this.#updateQuorum()
  }

  async stop(): Promise<void> {
    await Promise.all(this.#servers.map((_, index) => this.kill(index)))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #updateQuorum(): void {
    const running = this.#servers.filter(({ listener }) => listener !== undefined)
    const hasQuorum = !this.#isQuorumBlocked && running.length > this.#servers.length / 2
    if (hasQuorum === this.#hasQuorum) return
    this.#hasQuorum = hasQuorum
    if (!hasQuorum) this.dropConnections()
    for (const session of this.#sessions.values()) this.#restartTimeout(session)
  }

  #restartTimeout(session: Session): void {
    const { clock, timers } = this.#platform
    const check = () => {
      const leftMs = session.lastHeardMs + session.timeoutMs - clock.monotonic()
      if (leftMs > 0) session.timer = timers.set(Math.ceil(leftMs), check)
      else this.expireSession(session.id)
    }
    session.timer?.cancel()
    session.lastHeardMs = clock.monotonic()
    if (this.#hasQuorum) check()
  }

  #removeSession(id: bigint): void {
    this.#sessions.get(id)?.timer?.cancel()
    if (!this.#sessions.delete(id)) return
    const owned = [...this.#tree.znodes].filter(([, znode]) => znode.ephemeralOwner === id)
    const deletions = owned.map(([path]): Operation => ({ type: 'delete', path }))
    this.#publish(this.#tree.transact(deletions, id, this.#platform.clock.now()))
  }

  #accept(connection: Connection): void {
    const frames = new FrameReader(this.maxRequestBytes)
    const onData = (chunk: Buffer) => {
      frames.push(chunk)
      try {
        for (let frame = frames.next(); frame && this.#connections.has(connection); frame = frames.next()) {
          if (connection.session === undefined) this.#onHandshake(connection, new JuteReader(frame))
          else this.#onRequest(connection, connection.session, new JuteReader(frame))
        }
      } catch (error) {
        if (!(error instanceof FrameError || error instanceof ZooKeeperError)) throw error
        this.#drop(connection)
      }
    }
    this.#connections.add(connection)
    connection.socket.start({ onData, onClose: () => this.#connections.delete(connection) })
  }

  #drop(connection: Connection): void {
    if (this.#connections.delete(connection)) connection.socket.end()
  }

  #send(connection: Connection, message: JuteWriter): void {
    if (this.#connections.has(connection)) connection.socket.write([message.frame()])
  }

  #onHandshake(connection: Connection, request: JuteReader): void {
    request.skip(4) // protocol version
    const [lastZxid, timeoutMs, id, password] = [request.long(), request.int(), request.long(), request.bytes()]
    if (!this.#hasQuorum || connection.server.listener === undefined || lastZxid > this.#viewOf(connection).zxid) {
      this.#drop(connection)
      return
    }
    const session = id === 0n ? this.#createSession(connection.server, timeoutMs) : this.#sessions.get(id)
    if (session === undefined || (id !== 0n && !password?.equals(session.password))) {
      this.#send(connection, new JuteWriter().int(0).int(0).long(0).bytes(Buffer.alloc(16)).bool(false))
      this.#drop(connection)
      return
    }
    this.dropConnections(session.id)
    connection.session = session
    this.#restartTimeout(session)
    this.#send(
      connection,
      new JuteWriter().int(0).int(session.timeoutMs).long(session.id).bytes(session.password).bool(false),
    )
  }

  #createSession(server: Server, wantedMs: number): Session {
    this.#catchUp(server)
    const timeoutMs = Math.max(wantedMs, 2 * this.#tickMs)
    const session = { id: ++this.#lastSessionId, password: this.#platform.random.bytes(16), timeoutMs, lastHeardMs: 0 }
    this.#sessions.set(session.id, session)
    return session
  }

  #onRequest(connection: Connection, session: Session, request: JuteReader): void {
    session.lastHeardMs = this.#platform.clock.monotonic()
    const [xid, opCode] = [request.int(), request.int()]
    const header: Header = (code = ResultCode.ok) =>
      new JuteWriter().int(xid).long(this.#viewOf(connection).zxid).int(code)
    this.#send(connection, this.#execute(connection, session, opCode, request, header))
    if (opCode === OpCode.closeSession) this.#drop(connection)
  }

  #execute(connection: Connection, session: Session, opCode: number, request: JuteReader, header: Header): JuteWriter {
    switch (opCode) {
      case OpCode.exists:
      case OpCode.getData:
      case OpCode.getChildren:
        return this.#read(connection, opCode, request, header)
      case OpCode.create2:
      case OpCode.setData:
      case OpCode.delete: {
        const result = this.#write(connection, session, [readOperation(opCode, request)])
        return Array.isArray(result) ? writeResult(header(), opCode, result[0]!) : header(result.code)
      }
      case OpCode.multi: {
        const operations = readMulti(request)
        const result = this.#write(connection, session, operations)
        return writeMultiResult(header(), operations, result)
      }
      case OpCode.sync:
        this.#catchUp(connection.server)
        return header().string(request.string())
      case OpCode.setWatches:
        this.#setWatches(connection, request)
        return header()
      case OpCode.closeSession:
        this.#removeSession(session.id)
        return header()
      case OpCode.ping:
        return header()
      default:
        return header(ResultCode.unimplemented)
    }
  }

  #read(connection: Connection, opCode: number, request: JuteReader, header: Header): JuteWriter {
    const [path, isWatched] = [request.string(), request.bool()]
    const view = this.#viewOf(connection)
    const znode = view.znodes.get(path)
    if (isWatched && (znode !== undefined || opCode === OpCode.exists)) {
      connection.server.watches.add(opCode === OpCode.getChildren ? 'children' : 'data', path, connection)
    }
    if (znode === undefined) return header(ResultCode.noNode)
    if (opCode === OpCode.getChildren) return header().strings(view.childrenOf(path))
    return writeStat(opCode === OpCode.getData ? header().bytes(znode.data) : header(), znode)
  }

  #write(connection: Connection, session: Session, operations: readonly Operation[]): Outcome {
    this.#catchUp(connection.server)
    const result = this.#tree.transact(operations, session.id, this.#platform.clock.now())
    if (!Array.isArray(result)) return result
    const lost = this.#answersToLose.findIndex((matches) => matches(operations, session.id))
    if (lost >= 0) {
      this.#answersToLose.splice(lost, 1)
      this.#drop(connection)
    }
    this.#publish(result)
    for (const listener of this.#writeListeners) listener(operations, session.id)
    return result
  }

  #publish(result: Outcome): void {
    if (!Array.isArray(result)) return
    for (const event of result.flatMap(({ events }) => events)) {
      for (const server of this.#servers) {
        if (server.lag === undefined) this.#fire(server, event)
        else server.lag.events.push(event)
      }
    }
  }

  #catchUp(server: Server): void {
    const events = server.lag?.events ?? []
    server.lag = undefined
    for (const event of events) this.#fire(server, event)
  }

  #fire(server: Server, [event, path]: ZnodeEvent): void {
    for (const connection of server.watches.take(event, path)) this.#notify(connection, event, path)
  }

  #notify(connection: Connection, event: WatchEvent, path: string): void {
    if (!this.#connections.has(connection)) return
    this.notificationCount++
    const connectedState = 3
    const header = new JuteWriter().int(Xid.notification).long(-1).int(ResultCode.ok)
    this.#send(connection, header.int(watchEvents.indexOf(event)).int(connectedState).string(path))
  }

  #setWatches(connection: Connection, request: JuteReader): void {
    const seenZxid = Number(request.long())
    for (const kind of watchKinds) {
      for (const path of request.strings()) {
        const event = missedEvent(kind, this.#viewOf(connection).znodes.get(path), seenZxid)
        if (event === undefined) connection.server.watches.add(kind, path, connection)
        else this.#notify(connection, event, path)
      }
    }
  }

  #viewOf({ server }: Connection): ZnodeTree {
    return server.lag?.tree ?? this.#tree
  }
}

/** Begins the answer to the current request. */
type Header = (code?: number) => JuteWriter
type Outcome = ReturnType<ZnodeTree['transact']>

function missedEvent(kind: WatchKind, znode: Znode | undefined, seenZxid: number): WatchEvent | undefined {
  if (kind === 'missing') return znode && 'created'
  if (znode === undefined) return 'deleted'
  if (kind === 'data') return znode.mzxid > seenZxid ? 'data-changed' : undefined
  return znode.pzxid > seenZxid ? 'children-changed' : undefined
}

function readOperation(opCode: number, request: JuteReader): Operation {
  const path = request.string()
  if (opCode === OpCode.check) return { type: 'check', path, version: request.int() }
  if (opCode === OpCode.delete) return { type: 'delete', path, version: request.int() }
  const data = request.bytes()
  if (opCode === OpCode.setData) return { type: 'setData', path, data, version: request.int() }
  for (let aclCount = request.int(); aclCount > 0; aclCount--) {
    request.int() // permissions
    request.string() // scheme
    request.string() // id
  }
  return { type: 'create', path, data, mode: createModes[request.int()]! }
}

function readMulti(request: JuteReader): Operation[] {
  const operations: Operation[] = []
  for (let opCode = request.int(); !request.bool(); opCode = request.int()) {
    request.skip(4) // error code
    operations.push(readOperation(opCode, request))
  }
  return operations
}

function writeMultiResult(answer: JuteWriter, operations: readonly Operation[], result: Outcome): JuteWriter {
  for (const [index, { type }] of operations.entries()) {
    if (Array.isArray(result)) {
      writeResult(answer.int(OpCode[type]).bool(false).int(ResultCode.ok), OpCode[type], result[index]!)
      continue
    }
    const otherCode = index < result.index ? ResultCode.ok : ResultCode.notAttempted
    const code = index === result.index ? result.code : otherCode
    answer.int(OpCode.error).bool(false).int(code).int(code)
  }
  return answer.int(OpCode.error).bool(true).int(-1)
}

function writeResult(answer: JuteWriter, opCode: number, { path, znode }: Applied): JuteWriter {
  if (opCode === OpCode.create || opCode === OpCode.create2) answer.string(path)
  return opCode === OpCode.create2 || opCode === OpCode.setData ? writeStat(answer, znode) : answer
}

/** ctime, cversion and aversion are 0: the client does not read them. */
function writeStat(answer: JuteWriter, znode: Znode): JuteWriter {
  answer.long(znode.czxid).long(znode.mzxid).long(0).long(znode.mtimeMs).int(znode.version).int(0).int(0)
  const dataBytes = znode.data?.length ?? 0
  return answer.long(znode.ephemeralOwner).int(dataBytes).int(znode.childCount).long(znode.pzxid)
}
