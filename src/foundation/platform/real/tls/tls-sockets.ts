/** Sockets with TLS. Loaded only when TLS is used. */
import type * as net from 'node:net'
import type { TLSSocket } from 'node:tls'
import { assert, Deque } from '../../../base/index.ts'
import { NetworkError, systemCodeOf } from '../../errors.ts'
import type { Socket, SocketHandlers } from '../../ports.ts'
import type { TlsIdentity } from '../../tls.ts'
import { nativeTimers } from '../native-timers.ts'
import { endAndLinger, firstReadBytes, maybeReset, plainAddress, queueMarkBytes, tcpSocket } from '../network/tcp.ts'
import { ReadBursts } from './tls-bursts.ts'
import { acceptTls } from './tls-handshakes.ts'
import { maybeReadInto } from './tls-internals.ts'

export { connectTls } from './tls-handshakes.ts'

/** The most plain text in one TLS record. */
const recordBytes = 16 * 1024
/** Shared by all sockets: Node fills it with one record and reports that at once. */
const readMemory = Buffer.allocUnsafeSlow(recordBytes)
const bursts = new ReadBursts()

/**
 * Writes are encrypted in slices, because Node encrypts a whole write into a buffer that the connection then keeps.
 * Large slices save system calls, so a limited number of sockets may use them: the first that have so much to send.
 */
const smallSliceBytes = 4 * recordBytes
const largeSliceBytes = 16 * recordBytes
const maxLargeWriters = 64
const largeWriters = new Set<SecureSocket>()

/** Bytes to send, or the callback of the write that ends here. */
type Outgoing = Uint8Array | (() => void)

export class SecureSocket implements Socket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  peerCertificate: Socket['peerCertificate']
  queuedBytes = 0
  /** The TCP socket until the handshake is done, then the TLS socket. */
  #stream: net.Socket
  /** The TCP socket under a client's TLS socket. */
  #tcp: net.Socket | undefined
  /** Set until the handshake of an accepted socket is done. */
  #identity: (() => TlsIdentity) | undefined
  #handlers: SocketHandlers | undefined
  #error: Error | undefined
  #isClosed: boolean = false
  #isEnded: boolean = false
  #isPaused: boolean = false
  #readBytes = firstReadBytes
  /** Decrypted while paused: the rest of one read from TCP. */
  #unread: Buffer | undefined
  readonly #outgoing = new Deque<Outgoing>()
  /** Bytes of the first outgoing chunk that are sent already. */
  #sentBytes = 0
  /** Callbacks of the writes that end in the slice under way. */
  readonly #finishing: (() => void)[] = []
  #isWriting: boolean = false
  #needsDrain: boolean = false

  /** The handshake begins with `start`. */
  static accepted(tcp: net.Socket, identity: () => TlsIdentity): SecureSocket {
    const socket = new SecureSocket(tcp)
    socket.#identity = identity
    return socket
  }

  static connected(stream: TLSSocket, tcp: net.Socket): SecureSocket {
    const socket = new SecureSocket(stream)
    socket.#tcp = tcp
    socket.#readFrom(stream)
    return socket
  }

  private constructor(stream: net.Socket) {
    this.#stream = stream
    this.remoteAddress = plainAddress(stream.remoteAddress)
    this.remotePort = stream.remotePort ?? 0
    this.localAddress = plainAddress(stream.localAddress)
    this.localPort = stream.localPort ?? 0
    stream.on('error', (error) => this.#onError(error))
    stream.on('close', () => this.#onClose())
  }

  get [tcpSocket](): net.Socket {
    return this.#stream
  }

  start(handlers: SocketHandlers): void {
    assert(this.#handlers === undefined, 'the handlers of a socket are set once')
    this.#handlers = handlers
    if (this.#isClosed) nativeTimers.nextTick(() => handlers.onClose(this.#error))
    else if (this.#identity === undefined) this.resume()
    else {
      acceptTls(this.#stream, this.#identity(), {
        onClientHello: handlers.onClientHello,
        onSecure: (stream) => this.#onSecure(stream),
        onFailure: (error) => this.#fail(error),
      })
    }
  }

  #onSecure(stream: TLSSocket): void {
    this.#stream = stream
    this.#identity = undefined
    stream.on('error', (error) => this.#onError(error))
    this.#readFrom(stream)
    if (!this.#isEnded) this.#handlers?.onSecure?.()
  }

  // ---- reading ----

  #readFrom(stream: TLSSocket): void {
    this.peerCertificate = stream.getPeerX509Certificate()
    // Node would otherwise close at the peer's end, while bytes still wait in either direction.
    stream.allowHalfOpen = true
    stream.on('end', () => this.#deliverUnread())
    stream.on('data', (chunk: Buffer) => this.#onRecord(chunk))
    maybeReadInto(stream, readMemory, (bytes) =>
      this.#onRecord(bytes === recordBytes ? readMemory : readMemory.subarray(0, bytes)),
    )
  }

  #onRecord(chunk: Buffer): void {
    bursts.noteRecord(this, chunk.length)
    const rest = this.#unread === undefined ? this.#deliver(chunk) : chunk
    if (rest === undefined || this.#isEnded) return
    this.#unread = appended(this.#unread, rest)
    this.#stream.pause()
  }

  /** Delivers in the sizes that the handlers ask for. Returns the rest if they pause. */
  #deliver(chunk: Buffer): Buffer | undefined {
    const handlers = this.#handlers
    for (let position = 0; position < chunk.length && !this.#isEnded;) {
      if (handlers === undefined || this.#isPaused) return chunk.subarray(position)
      const isWhole = position === 0 && chunk.length <= this.#readBytes
      const part = isWhole ? chunk : chunk.subarray(position, position + this.#readBytes)
      position += part.length
      handlers.onData(part)
      this.#readBytes = handlers.nextReadBytes?.() || queueMarkBytes
    }
    return undefined
  }

  #deliverUnread(): void {
    this.#unread &&= this.#deliver(this.#unread)
    if (this.#isPaused || this.#unread !== undefined) return
    if (!this.#stream.readableEnded) this.#stream.resume()
    else if (this.#isEnded || this.#handlers?.onEnd === undefined) this.end()
    else this.#handlers.onEnd()
  }

  pause(): void {
    if (this.#isEnded) return
    this.#isPaused = true
    if (this.#identity === undefined) this.#stream.pause()
  }

  resume(): void {
    this.#isPaused = false
    // Deferred, because the caller may be inside `onData`.
    if (this.#identity === undefined) nativeTimers.nextTick(() => this.#deliverUnread())
  }

  // ---- writing ----

  write(chunks: readonly Uint8Array[], onWritten?: () => void): boolean {
    if (this.#isEnded) {
      if (onWritten !== undefined) nativeTimers.nextTick(onWritten)
      return true
    }
    assert(this.#identity === undefined, 'nothing is written before the handshake')
    for (const chunk of chunks) {
      this.#outgoing.pushBack(chunk)
      this.queuedBytes += chunk.length
    }
    if (onWritten !== undefined) this.#outgoing.pushBack(onWritten)
    if (!this.#isWriting) {
      this.#isWriting = true
      bursts.schedule(this, () => this.#writeSlice())
    }
    if (this.queuedBytes < queueMarkBytes) return true
    this.#needsDrain = true
    return false
  }

  #writeSlice(): void {
    const stream = this.#stream
    if (stream.destroyed) return
    if (this.queuedBytes > smallSliceBytes && largeWriters.size < maxLargeWriters) largeWriters.add(this)
    const sliceBytes = largeWriters.has(this) ? largeSliceBytes : smallSliceBytes
    const parts: Uint8Array[] = []
    let bytes = 0
    for (let next = this.#outgoing.front(); next !== undefined; next = this.#outgoing.front()) {
      if (typeof next === 'function') this.#finishing.push(next)
      else {
        const part = next.subarray(this.#sentBytes, this.#sentBytes + sliceBytes - bytes)
        if (part.length > 0) parts.push(part)
        bytes += part.length
        this.#sentBytes += part.length
        if (this.#sentBytes < next.length) break
        this.#sentBytes = 0
      }
      this.#outgoing.popFront()
    }
    const last = parts.pop() ?? ''
    stream.cork()
    for (const part of parts) stream.write(part)
    stream.write(last, () => this.#onSliceWritten(bytes))
    stream.uncork()
  }

  #onSliceWritten(bytes: number): void {
    if (this.#isClosed) return
    this.queuedBytes -= bytes
    for (const onWritten of this.#finishing.splice(0)) onWritten()
    this.#isWriting = this.#outgoing.length > 0
    if (this.#isWriting) this.#writeSlice()
    else if (this.#isEnded) endAndLinger(this.#stream)
    else if (this.#needsDrain) {
      this.#needsDrain = false
      this.#handlers?.onDrain?.()
    }
  }

  // ---- closing ----

  end(): void {
    if (this.#identity !== undefined) this.destroy()
    if (this.#isEnded) return
    this.#isEnded = true
    if (!this.#isWriting) endAndLinger(this.#stream)
    // Keep reading and discard the data, or the peer's end would never be seen.
    this.#stream.resume()
  }

  discard(): void {
    if (this.#tcp !== undefined && !this.#isEnded && this.#stream.writable) maybeReset(this.#tcp)
    this.destroy()
  }

  destroy(): void {
    this.#isEnded = true
    this.#stream.destroy()
  }

  #onError(cause: Error): void {
    this.#fail(new NetworkError('transfer', this.remoteAddress, this.remotePort, systemCodeOf(cause), { cause }))
  }

  /** An ended socket reports no error: the peer may be gone before the closing alert reaches it. */
  #fail(error: Error | undefined): void {
    if (!this.#isEnded) this.#error = error
    this.destroy()
  }

  #onClose(): void {
    this.#isClosed = true
    this.#isEnded = true
    this.queuedBytes = 0
    largeWriters.delete(this)
    for (const onWritten of this.#finishing.splice(0)) onWritten()
    for (let next = this.#outgoing.popFront(); next !== undefined; next = this.#outgoing.popFront()) {
      if (typeof next === 'function') next()
    }
    this.#handlers?.onClose(this.#error)
  }
}

/** Copies `chunk` behind `held`, the end of an earlier result. A buffer for each tiny record would cost far more. */
function appended(held: Buffer | undefined, chunk: Buffer): Buffer {
  const heldBytes = held?.length ?? 0
  const bytes = heldBytes + chunk.length
  const fits = held !== undefined && held.byteOffset + bytes <= held.buffer.byteLength
  const all = fits
    ? Buffer.from(held.buffer, held.byteOffset, bytes)
    : Buffer.allocUnsafeSlow(2 * bytes).subarray(0, bytes)
  if (!fits) held?.copy(all)
  chunk.copy(all, heldBytes)
  return all
}
