import { isPromise } from 'node:util/types'
import type {
  Files,
  Listener,
  Network,
  Offload,
  Platform,
  Socket,
  SocketHandlers,
  Timer,
  Timers,
} from '../foundation/platform/index.ts'
import { Turnstile } from './turnstile.ts'

/** A platform that can suspend or kill the node running on it, as an operating system does a process. */
export interface HaltingPlatform {
  readonly platform: Platform
  /** Calls passed through it halt with the platform. */
  readonly turnstile: Turnstile
  /** Makes the calls of `resource` halt with the platform. `end` closes it. */
  wrap<T extends { close(): unknown }>(resource: T): T
  /** Suspends the node: call results, timers and messages are held back. Its connections stay open but silent. */
  pause(): void
  resume(): void
  /**
   * Kills the node: closes its sockets and ports, and keeps the data it wrote. Resolves when pending file calls have
   * finished and its locks are released.
   */
  end(): Promise<void>
}

export function createHaltingPlatform(real: Platform): HaltingPlatform {
  const turnstile = new Turnstile()
  const timers = new HaltingTimers(real.timers, turnstile)
  const files = new HaltingCalls(turnstile)
  const network = new HaltingNetwork(real.network, turnstile)
  return {
    platform: {
      ...real,
      timers,
      files: files.wrap<Files>(real.files),
      offload: files.wrap<Offload>(real.offload),
      network,
    },
    turnstile,
    wrap: (resource) => files.adopt(resource),
    pause: () => {
      turnstile.hold()
      network.pause()
    },
    resume: () => {
      turnstile.letGo()
      network.resume()
    },
    end: async () => {
      turnstile.end()
      timers.end()
      await network.end()
      await files.end()
    },
  }
}

class HaltingTimers implements Timers {
  readonly #real: Timers
  readonly #turnstile: Turnstile
  readonly #pending = new Set<Timer>()

  constructor(real: Timers, turnstile: Turnstile) {
    this.#real = real
    this.#turnstile = turnstile
  }

  set(delayMs: number, callback: () => void, options?: { readonly keepsAlive: boolean }): Timer {
    let isDone = false
    const timer = this.#real.set(
      delayMs,
      () => {
        this.#pending.delete(timer)
        this.#turnstile.pass(() => {
          if (isDone) return // cancelled while it was kept
          isDone = true
          callback()
        })
      },
      options,
    )
    this.#pending.add(timer)
    return {
      cancel: () => {
        isDone = true
        this.#pending.delete(timer)
        timer.cancel()
      },
    }
  }

  afterPromises(callback: () => void): void {
    if (this.#real.afterPromises === undefined) this.defer(callback)
    else this.#real.afterPromises(() => this.#turnstile.pass(callback))
  }

  defer(callback: () => void): void {
    this.#real.defer(() => this.#turnstile.pass(callback))
  }

  end(): void {
    for (const timer of this.#pending) timer.cancel()
    this.#pending.clear()
  }
}

/** Holds back the results of asynchronous calls while the node is halted, and awaits them at the end. */
class HaltingCalls {
  readonly #turnstile: Turnstile
  readonly #underWay = new Set<Promise<unknown>>()
  /** Cleanup functions for locks and handles that are still open. */
  readonly #open = new Map<object, () => Promise<unknown>>()

  constructor(turnstile: Turnstile) {
    this.#turnstile = turnstile
  }

  /** Wraps `target`, and the handles and locks it returns, so that their promises pass the turnstile. */
  wrap<T extends object>(target: T): T {
    return new Proxy(target, {
      get: (_target, property) => {
        const member: unknown = Reflect.get(target, property, target)
        if (typeof member !== 'function') return member
        return (...args: unknown[]): unknown => {
          if (property === 'close' || property === 'closeSync' || property === 'release') this.#open.delete(target)
          return this.#result(Reflect.apply(member, target, args))
        }
      },
    })
  }

  adopt<T extends { close(): unknown }>(resource: T): T {
    this.#open.set(resource, async () => resource.close())
    return this.wrap(resource)
  }

  async end(): Promise<void> {
    await Promise.allSettled(this.#underWay)
    for (const close of this.#open.values()) await close().catch(() => undefined)
    this.#open.clear()
  }

  #result(result: unknown): unknown {
    if (!isPromise(result)) return this.#wrapped(result)
    const done = result.then((value: unknown) => this.#wrapped(value))
    this.#underWay.add(done)
    const forget = () => this.#underWay.delete(done)
    done.then(forget, forget)
    return this.#turnstile.settled(done)
  }

  #wrapped(value: unknown): unknown {
    if (typeof value !== 'object' || value === null) return value
    const close = 'release' in value ? value.release : 'sizeSync' in value && 'close' in value ? value.close : undefined
    if (typeof close !== 'function') return value
    this.#open.set(value, () => Reflect.apply(close, value, []) as Promise<unknown>)
    return this.wrap(value)
  }
}

class HaltingNetwork implements Network {
  readonly #real: Network
  readonly #turnstile: Turnstile
  readonly #sockets = new Set<HaltingSocket>()
  /** Also those that are still opening, since they would keep the port from the next run. */
  readonly #listeners = new Set<Promise<Listener>>()

  constructor(real: Network, turnstile: Turnstile) {
    this.#real = real
    this.#turnstile = turnstile
  }

  async addressesOf(host: string): Promise<readonly string[]> {
    return await this.#turnstile.settled(this.#real.addressesOf?.(host) ?? Promise.resolve([]))
  }

  async listen(options: Parameters<Network['listen']>[0], onConnection: (socket: Socket) => void): Promise<Listener> {
    const opened = this.#real.listen(options, (socket) => {
      const halting = this.#adopt(socket)
      if (this.#turnstile.hasEnded) halting.destroy()
      else this.#turnstile.pass(() => onConnection(halting))
    })
    this.#listeners.add(opened)
    const listener = await this.#turnstile.settled(opened)
    const { host, port } = listener
    const close = async () => {
      this.#listeners.delete(opened)
      await this.#turnstile.settled(listener.close())
    }
    return { host, port, close }
  }

  async connect(options: Parameters<Network['connect']>[0]): Promise<Socket> {
    const connected = this.#real.connect(options).then((socket) => this.#adopt(socket))
    return await this.#turnstile.settled(connected)
  }

  pause(): void {
    for (const socket of this.#sockets) socket.halt()
  }

  resume(): void {
    for (const socket of this.#sockets) socket.goOn()
  }

  async end(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await Promise.all([...this.#listeners].map(async (opened) => (await opened.catch(() => undefined))?.close()))
  }

  #adopt(socket: Socket): HaltingSocket {
    const halting = new HaltingSocket(socket, this.#turnstile, () => this.#sockets.delete(halting))
    if (this.#turnstile.hasEnded) socket.destroy()
    else this.#sockets.add(halting)
    return halting
  }
}

class HaltingSocket implements Socket {
  readonly #real: Socket
  readonly #turnstile: Turnstile
  readonly #onClosed: () => void
  /** The node itself paused this socket. */
  #isPaused = false
  #isStarted = false

  constructor(real: Socket, turnstile: Turnstile, onClosed: () => void) {
    this.#real = real
    this.#turnstile = turnstile
    this.#onClosed = onClosed
  }

  get remoteAddress(): string {
    return this.#real.remoteAddress
  }

  get remotePort(): number {
    return this.#real.remotePort
  }

  get localAddress(): string {
    return this.#real.localAddress
  }

  get localPort(): number {
    return this.#real.localPort
  }

  get peerCertificate(): Socket['peerCertificate'] {
    return this.#real.peerCertificate
  }

  get queuedBytes(): number {
    return this.#real.queuedBytes
  }

  start({ onSecure, onData, nextReadBytes, onDrain, onEnd, onClose }: SocketHandlers): void {
    this.#isStarted = true
    this.#real.start({
      onSecure: () => this.#turnstile.pass(() => onSecure?.()),
      // Copy a held chunk, because the socket reuses its memory.
      onData: (chunk) => {
        const kept = this.#turnstile.isHeld ? Buffer.from(chunk) : chunk
        this.#turnstile.pass(() => onData(kept))
      },
      nextReadBytes: () => nextReadBytes?.() ?? 0,
      onDrain: () => this.#turnstile.pass(() => onDrain?.()),
      ...(onEnd && { onEnd: () => this.#turnstile.pass(onEnd) }),
      onClose: (error) => {
        this.#onClosed()
        this.#turnstile.pass(() => onClose(error))
      },
    })
  }

  write(chunks: readonly Uint8Array[], onWritten?: () => void): boolean {
    if (onWritten === undefined) return this.#real.write(chunks)
    return this.#real.write(chunks, () => this.#turnstile.pass(onWritten))
  }

  pause(): void {
    this.#isPaused = true
    this.#real.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (!this.#turnstile.isHeld) this.#real.resume()
  }

  end(): void {
    this.#real.end()
  }

  destroy(): void {
    this.#real.destroy()
  }

  halt(): void {
    if (this.#isStarted) this.#real.pause()
  }

  goOn(): void {
    if (this.#isStarted && !this.#isPaused) this.#real.resume()
  }
}
