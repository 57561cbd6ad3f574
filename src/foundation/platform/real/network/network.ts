import * as net from 'node:net'
import { assert } from '../../../base/index.ts'
import { NetworkError, systemCodeOf } from '../../errors.ts'
import type { ConnectOptions, Listener, ListenOptions, Network, Socket, SocketHandlers } from '../../ports.ts'
import type { Resolver } from '../../resolver.ts'
import { nativeTimers } from '../native-timers.ts'
import { isNode } from '../runtime.ts'
import { lookUpInSystem } from './look-up.ts'
import { endAndLinger, firstReadBytes, maybeReset, plainAddress, queueMarkBytes, tcpSocket } from './tcp.ts'

/** Tries to find one port that is free on both addresses of localhost. */
const portAttempts = 20

/**
 * The largest read. All sockets read into the same memory, since libuv reads and reports in one go: a fresh chunk for
 * each read costs an allocation, and makes V8 collect garbage for each few dozen of them. On Windows reads are under
 * way before there is data, so each socket has memory of its own.
 */
const readBytes = 256 * 1024
const windowsReadBytes = 64 * 1024
let sharedReadBuffer: Buffer | undefined

function readBuffer(): Buffer {
  if (process.platform === 'win32') return Buffer.allocUnsafeSlow(windowsReadBytes)
  sharedReadBuffer ??= Buffer.allocUnsafeSlow(readBytes)
  return sharedReadBuffer
}

/** Idle time before TCP keep-alive probes begin. A vanished peer is closed about ten seconds later. */
const keepAliveInitialDelay = 60_000

const socketOptions = { noDelay: true, keepAlive: true, keepAliveInitialDelay, highWaterMark: queueMarkBytes }

/** TCP over node:net, with or without TLS. */
export class RealNetwork implements Network {
  readonly resolver: Resolver | undefined
  readonly #options: Partial<net.TcpNetConnectOpts>

  constructor(resolver?: Resolver) {
    this.resolver = resolver
    this.#options = resolver !== undefined && isNode ? { ...socketOptions, lookup: lookupOf(resolver) } : socketOptions
  }

  async listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<Listener> {
    const { host, tls } = options
    if (tls === undefined) {
      return new RealListener(host, await listenAll(options, (socket) => onConnection(acceptedSocket(socket))))
    }
    const { SecureSocket } = await import('../tls/tls-sockets.ts')
    return new RealListener(host, await listenAll(options, (tcp) => onConnection(SecureSocket.accepted(tcp, tls))))
  }

  async connect(options: ConnectOptions): Promise<Socket> {
    const { host, ipAddress = host, port, tls } = options
    if (tls === undefined) {
      const reading = new Reading()
      const socket = net.connect({ ...this.#options, host: ipAddress, port, onread: reading })
      socket.pause() // until there is a handler
      return await whenConnected(socket, 'connect', options, () => new RealSocket(socket, reading))
    }
    const { connectTls, SecureSocket } = await import('../tls/tls-sockets.ts')
    const tcp = net.connect({ ...this.#options, host: ipAddress, port })
    const socket = connectTls(tcp, host, tls)
    return await whenConnected(socket, 'secureConnect', options, () => SecureSocket.connected(socket, tcp))
  }

  async addressesOf(host: string): Promise<readonly string[]> {
    return (await (this.resolver?.resolve(host) ?? lookUpInSystem(host))).addresses
  }
}

function lookupOf(resolver: Resolver): net.LookupFunction {
  return (host, { all }, done) => {
    void resolver.resolve(host).then(({ addresses, systemCode: code = 'ENOTFOUND' }) => {
      const found = addresses.map((address) => ({ address, family: net.isIP(address) }))
      const [first] = found
      if (first === undefined) done(Object.assign(new Error(`getaddrinfo ${code} ${host}`), { code }), [])
      else if (all) done(null, found)
      else done(null, first.address, first.family)
    })
  }
}

function whenConnected(
  socket: net.Socket,
  event: string,
  options: ConnectOptions,
  wrap: () => Socket,
): Promise<Socket> {
  const { host, port, timeoutMs, signal } = options
  return new Promise((resolve, reject) => {
    const stopWaiting = (): void => {
      nativeTimers.clearTimeout(timeout)
      signal?.removeEventListener('abort', onAbort)
    }
    const fail = (systemCode: string, cause?: unknown): void => {
      stopWaiting()
      socket.destroy()
      reject(new NetworkError('connect', host, port, systemCode, { cause }))
    }
    const timeout = nativeTimers.setTimeout(() => fail('ETIMEDOUT'), timeoutMs)
    const onError = (error: Error): void => fail(systemCodeOf(error), error)
    const onAbort = (): void => fail('ECANCELED')
    socket.on('error', onError)
    socket.once(event, () => {
      stopWaiting()
      socket.off('error', onError)
      resolve(wrap())
    })
    if (signal?.aborted) onAbort()
    else signal?.addEventListener('abort', onAbort)
  })
}

/** Listens on each address that `host` stands for. */
async function listenAll(options: ListenOptions, onAccepted: (socket: net.Socket) => void): Promise<net.Server[]> {
  const { host, port } = options
  const open = (address: string, atPort: number): Promise<net.Server> => listenOn(options, address, atPort, onAccepted)
  if (host === 'localhost') return await listenLocal(port, open)
  try {
    return [await open(host, port)]
  } catch (error) {
    if (host !== '::' || !isAddressMissing(error)) throw error
    return [await open('0.0.0.0', port)] // a machine without IPv6
  }
}

/** 127.0.0.1 and, where there is one, ::1, both on one port. */
async function listenLocal(
  port: number,
  open: (address: string, port: number) => Promise<net.Server>,
): Promise<net.Server[]> {
  for (let attempt = 1; ; attempt++) {
    const first = await open('127.0.0.1', port)
    try {
      return [first, await open('::1', portOf(first))]
    } catch (error) {
      if (isAddressMissing(error)) return [first]
      first.close()
      const isTaken = error instanceof NetworkError && error.systemCode === 'EADDRINUSE'
      if (!isTaken || port !== 0 || attempt === portAttempts) throw error
    }
  }
}

function listenOn(
  { host, backlog }: ListenOptions,
  address: string,
  port: number,
  onAccepted: (socket: net.Socket) => void,
): Promise<net.Server> {
  return new Promise((resolve, reject) => {
    const server = net.createServer({ ...socketOptions, pauseOnConnect: true }, onAccepted)
    const onError = (error: Error): void =>
      reject(new NetworkError('listen', host, port, systemCodeOf(error), { cause: error }))
    server.once('error', onError)
    server.listen({ host: address, port, backlog }, () => {
      server.off('error', onError)
      // A later error affects only one accept, whose connection is closed. On EMFILE libuv closes it silently.
      server.on('error', () => {})
      resolve(server)
    })
  })
}

/**
 * Node supports `onread` only for outgoing sockets, so the accepted handle is wrapped in a new socket. Nothing has been
 * read from it yet. The option `handle` is undocumented, and other runtimes lack it. Then the socket delivers 'data' events.
 */
function acceptedSocket(accepted: net.Socket): RealSocket {
  const reading = new Reading()
  const socket = (isNode ? rewrapped(accepted, reading) : undefined) ?? accepted
  socket.pause() // until there is a handler
  socket.on('data', (chunk: Buffer) => reading.handlers?.onData(chunk))
  return new RealSocket(socket, reading)
}

/** A new socket with the handle of `accepted`. Undefined if Node does not take the handle. */
function rewrapped(accepted: net.Socket, onread: Reading): net.Socket | undefined {
  const owner = accepted as { _handle?: unknown }
  const handle: unknown = owner._handle
  const options = { ...socketOptions, handle, onread }
  if (!handle) return undefined
  try {
    const socket = new net.Socket(options as net.SocketConstructorOpts)
    if ((socket as typeof owner)._handle !== handle) return undefined
    owner._handle = null
    return socket
  } catch {
    // Node checks its options before it takes the handle, so `accepted` still has it.
    return undefined
  }
}

/** Wraps a TCP socket that another thread accepted. */
export async function adoptSocket(tcp: net.Socket, tls: ListenOptions['tls']): Promise<Socket> {
  if (tls === undefined) return acceptedSocket(tcp)
  // Without a listener, an error while the module loads would end the thread.
  tcp.on('error', () => {})
  const { SecureSocket } = await import('../tls/tls-sockets.ts')
  return SecureSocket.accepted(tcp, tls)
}

/** The memory that a socket reads into, and the receiver of the bytes. */
class Reading implements net.OnReadOpts {
  readonly #memory = readBuffer()
  #window = this.#memory.subarray(0, firstReadBytes)
  /** Undefined before the socket is started and after it is ended. */
  handlers: SocketHandlers | undefined
  /** Node calls this when it makes the socket, and after each read. */
  readonly buffer = (): Buffer => this.#window
  readonly callback = (bytes: number): boolean => {
    const memory = this.#memory
    this.handlers?.onData(memory.subarray(0, bytes))
    const nextBytes = Math.min(this.handlers?.nextReadBytes?.() || memory.length, memory.length)
    if (nextBytes !== this.#window.length) this.#window = memory.subarray(0, nextBytes)
    return true
  }
}

function isAddressMissing(error: unknown): boolean {
  return error instanceof NetworkError && ['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EINVAL'].includes(error.systemCode)
}

function portOf(server: net.Server): number {
  const address = server.address()
  assert(address !== null && typeof address === 'object', 'a listening TCP server has an address')
  return address.port
}

class RealListener implements Listener {
  readonly host: string
  readonly port: number
  readonly #servers: readonly net.Server[]

  constructor(host: string, servers: readonly net.Server[]) {
    this.host = host
    this.port = portOf(servers[0]!)
    this.#servers = servers
  }

  close(): Promise<void> {
    // The callback of `close` would wait for the accepted connections; the port is free in the next turn of the loop.
    for (const server of this.#servers) server.close()
    return new Promise((resolve) => nativeTimers.setImmediate(resolve))
  }
}

/**
 * Writes of one turn are corked and leave as one writev when the callbacks and promises of that turn have run. A system
 * call for each reply costs 4 to 5 us; with 16 replies in a turn the server does four times as many, with 64 six times.
 */
class RealSocket implements Socket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly #socket: net.Socket
  readonly #reading: Reading
  #handlers: SocketHandlers | undefined
  #error: Error | undefined
  #isClosed: boolean = false
  #isEnded: boolean = false
  #isCorked: boolean = false
  /** Runs as a microtask and schedules a tick, so the uncork follows all writes of this turn's promises. */
  readonly #uncorkSoon = (): void => nativeTimers.nextTick(this.#uncork)
  readonly #uncork = (): void => {
    this.#isCorked = false
    this.#socket.uncork()
  }

  constructor(socket: net.Socket, reading: Reading) {
    this.#socket = socket
    this.#reading = reading
    // Cached, because the addresses are unavailable after the close.
    this.remoteAddress = plainAddress(socket.remoteAddress)
    this.remotePort = socket.remotePort ?? 0
    this.localAddress = plainAddress(socket.localAddress)
    this.localPort = socket.localPort ?? 0
    socket.on('error', (error) => {
      this.#error = new NetworkError('transfer', this.remoteAddress, this.remotePort, systemCodeOf(error), {
        cause: error,
      })
    })
    socket.on('close', () => {
      this.#isClosed = true
      this.#handlers?.onClose(this.#error)
    })
  }

  get [tcpSocket](): net.Socket {
    return this.#socket
  }

  get queuedBytes(): number {
    // `writableLength` counts a write in full until it ends. Only the handle knows how much of it the system has taken.
    const { _handle: handle } = this.#socket as { _handle?: { bytesWritten: number; writeQueueSize?: number } | null }
    if (handle?.writeQueueSize === undefined) return this.#socket.writableLength
    return this.#socket.bytesWritten - handle.bytesWritten + handle.writeQueueSize
  }

  start(handlers: SocketHandlers): void {
    assert(this.#handlers === undefined, 'the handlers of a socket are set once')
    this.#handlers = handlers
    if (this.#isClosed) {
      nativeTimers.nextTick(() => handlers.onClose(this.#error))
      return
    }
    this.#socket.on('drain', () => handlers.onDrain?.())
    if (handlers.onEnd !== undefined && !this.#socket.readableEnded) {
      this.#socket.allowHalfOpen = true
      this.#socket.once('end', () => this.#reading.handlers?.onEnd?.())
    }
    if (!this.#isEnded) this.#reading.handlers = handlers
    this.#socket.resume()
  }

  write(chunks: readonly Uint8Array[], onWritten?: () => void, isLastOfTurn = false): boolean {
    const socket = this.#socket
    if (this.#isEnded || socket.destroyed || !socket.writable) {
      if (onWritten !== undefined) nativeTimers.nextTick(onWritten)
      return true
    }
    if (isLastOfTurn && chunks.length === 1) return socket.write(chunks[0]!, onWritten)
    if (!this.#isCorked) {
      this.#isCorked = true
      socket.cork()
      nativeTimers.queueMicrotask(this.#uncorkSoon)
    }
    const last = chunks.length - 1
    if (last < 0) return socket.write('', onWritten)
    for (let i = 0; i < last; i++) socket.write(chunks[i]!)
    return socket.write(chunks[last]!, onWritten)
  }

  pause(): void {
    if (!this.#isEnded) this.#socket.pause()
  }

  resume(): void {
    // Before `start` there is nobody to take the data: it would be lost.
    if (this.#handlers !== undefined) this.#socket.resume()
  }

  end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#reading.handlers = undefined
    const socket = this.#socket
    endAndLinger(socket)
    // Keep reading and discard the data, or the peer's end would never be seen.
    socket.resume()
  }

  discard(): void {
    maybeReset(this.#socket)
    this.destroy()
  }

  destroy(): void {
    this.#isEnded = true
    this.#reading.handlers = undefined
    this.#socket.destroy()
  }
}
