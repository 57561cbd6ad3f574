import { Deque } from '../../../foundation/base/index.ts'
import { type Clock, LoopClock, type Random, type Timer, type Timers } from '../../../foundation/platform/index.ts'
import {
  type RpcChannel,
  RpcError,
  type RpcNetwork,
  type RpcStream,
  type RpcTarget,
  type StreamMethod,
} from '../../rpc/index.ts'
import { GrowingTimeout } from './growing-timeout.ts'

/** Events of a link. Called in the turn that detects them, never from within a call to the link. */
interface PeerLinkListener {
  /** The peer answered the hello with its own: what is sent now arrives, unless something breaks. */
  onOpen(hello: Buffer): void
  onMessage(message: Buffer): void
  /** Recent messages may be lost. Called once per disconnect and once per failed attempt. */
  onDown(error: RpcError): void
  /** The peer refused two connections in quick succession, so its process has ended. Called once per outage. */
  onCrashed(): void
}

export interface PeerLinkOptions {
  readonly network: RpcNetwork
  readonly target: RpcTarget
  readonly method: StreamMethod
  readonly platform: { readonly clock: Clock; readonly timers: Timers; readonly random: Random }
  /** First message of every stream. */
  readonly hello: () => Uint8Array
  /** A message that the peer answers with one of its own, sent when nothing came for a while. */
  readonly ping: () => Uint8Array
  readonly listener: PeerLinkListener
}

/** Idle time before a ping. */
const pingAfterMs = 500
/** Idle time after which the link counts as dead and reconnects. */
const silenceMs = 1500
/** Reconnect delays, each with up to 50% jitter added. The last one repeats. */
const backoffMs = [0, 50, 100, 200, 400, 500]
/**
 * Two consecutive refusals within this time mean a crash; one alone may be a listener being replaced. It covers the
 * longest backoff on a busy machine. At 150 ms, a loaded node missed crashes and waited for its election timeout.
 */
export const crashWindowMs = 1000
/** Delay before a connection attempt. `attempt` counts from 0. */
export function attemptWaitMs(attempt: number, random: Random): number {
  return backoffMs[Math.min(attempt, backoffMs.length - 1)]! * (1 + random.float() / 2)
}

/** Size limit of the send queue. Beyond it, the oldest messages are dropped. */
const maxQueuedBytes = 16 * 1024 * 1024

type State =
  | { readonly is: 'waiting'; readonly timer: Timer }
  | { readonly is: 'greeting'; readonly stream: RpcStream; readonly timer: Timer }
  | { readonly is: 'open'; readonly stream: RpcStream; timer: Timer }
  | { readonly is: 'stopped' }

/**
 * One stream to one peer, kept open: connects, greets, notices silence, and begins again after every failure.
 *
 *     waiting --time is up--> greeting --hello came--> open
 *        ^-------- failed, or no hello in time --|       |
 *        ^-------- closed, or silent --------------------|        any --stop--> stopped
 *
 * Best effort: what is sent while it isn't open is dropped, and so are the oldest of too many that wait. Each attempt
 * has a channel of its own: one that hangs while it connects is thrown away with it.
 */
export class PeerLink {
  readonly #options: PeerLinkOptions
  #state: State = { is: 'stopped' }
  #channel: RpcChannel | undefined
  #attempts = 0
  readonly #helloTimeout = new GrowingTimeout()
  readonly #loop: LoopClock
  #heardAtMs: number | undefined
  #refusedAtMs: number | undefined
  #hasCrashed = false
  readonly #queue = new Deque<Uint8Array>()
  #queuedBytes = 0
  #isFull = false

  constructor(options: PeerLinkOptions) {
    this.#options = options
    this.#loop = new LoopClock(options.platform)
  }

  get isOpen(): boolean {
    return this.#state.is === 'open'
  }

  /** Monotonic time of the last message, moved forward by any stall of this process. Undefined if there was none. */
  get lastHeardMs(): number | undefined {
    if (this.#heardAtMs === undefined) return undefined
    return this.#options.platform.clock.monotonic() - (this.#loop.now() - this.#heardAtMs)
  }

  start(): void {
    this.#wait()
  }

  /** No listener is called any more. */
  stop(): void {
    this.#leave()
    this.#state = { is: 'stopped' }
  }

  /** Drops `message` if the link is not open. */
  send(message: Uint8Array): void {
    if (this.#state.is !== 'open') return
    if (!this.#isFull) {
      this.#isFull = !this.#state.stream.send(message)
      return
    }
    this.#queue.pushBack(message)
    this.#queuedBytes += message.length
    while (this.#queuedBytes > maxQueuedBytes && this.#queue.length > 1)
      this.#queuedBytes -= this.#queue.popFront()!.length
  }

  #wait(): void {
    const { timers, random } = this.#options.platform
    const timer = timers.set(attemptWaitMs(this.#attempts++, random), () => this.#connect())
    this.#state = { is: 'waiting', timer }
  }

  #connect(): void {
    const { network, target, method, platform, hello } = this.#options
    const channel = network.connect(target)
    this.#channel = channel
    const stream = channel.openStream(method, {
      onMessage: (message) => this.#ifCurrent(channel, () => this.#onMessage(message)),
      onDrain: () => this.#ifCurrent(channel, () => this.#onDrain()),
      onClose: (error) => {
        this.#ifCurrent(channel, () => this.#fail(error ?? new RpcError('unavailable', 'The peer closed the stream')))
      },
    })
    const helloTimeoutMs = this.#helloTimeout.ms
    const timer = platform.timers.set(helloTimeoutMs, () => {
      this.#helloTimeout.grow()
      this.#fail(new RpcError('deadline-exceeded', `No handshake within ${helloTimeoutMs} ms`))
    })
    this.#state = { is: 'greeting', stream, timer }
    stream.send(hello())
  }

  #ifCurrent(channel: RpcChannel, work: () => void): void {
    if (this.#channel === channel) work()
  }

  #onMessage(message: Buffer): void {
    this.#heardAtMs = this.#loop.now()
    if (this.#state.is === 'open') {
      this.#options.listener.onMessage(message)
    } else if (this.#state.is === 'greeting') {
      this.#state.timer.cancel()
      this.#state = { is: 'open', stream: this.#state.stream, timer: this.#watch() }
      this.#attempts = 0
      this.#helloTimeout.reset()
      this.#refusedAtMs = undefined
      this.#hasCrashed = false
      this.#options.listener.onOpen(message)
    }
  }

  /** Schedules the next idle check. A stall of this process does not count as silence. */
  #watch(): Timer {
    return this.#loop.set(pingAfterMs, () => {
      if (this.#state.is !== 'open') return
      const silentMs = this.#loop.now() - this.#heardAtMs!
      if (silentMs >= silenceMs) {
        this.#fail(new RpcError('unavailable', `No message from the peer for ${Math.round(silentMs)} ms`))
        return
      }
      if (silentMs >= pingAfterMs) this.#state.stream.send(this.#options.ping())
      this.#state.timer = this.#watch()
    })
  }

  #onDrain(): void {
    this.#isFull = false
    while (this.#state.is === 'open' && !this.#isFull && this.#queue.length > 0) {
      const message = this.#queue.popFront()!
      this.#queuedBytes -= message.length
      this.#isFull = !this.#state.stream.send(message)
    }
  }

  #fail(error: RpcError): void {
    this.#leave()
    this.#wait()
    this.#options.listener.onDown(error)
    if (error.reason === 'connection-refused') this.#onRefused()
    else this.#refusedAtMs = undefined
  }

  #onRefused(): void {
    const nowMs = this.#options.platform.clock.monotonic()
    const before = this.#refusedAtMs
    this.#refusedAtMs = nowMs
    if (this.#hasCrashed || before === undefined || nowMs - before > crashWindowMs) return
    this.#hasCrashed = true
    this.#options.listener.onCrashed()
  }

  /** Abandons the current attempt and ignores its further events. */
  #leave(): void {
    if (this.#state.is !== 'stopped') this.#state.timer.cancel()
    const channel = this.#channel
    this.#channel = undefined // first: `close` may report synchronously, which must not fail the next attempt
    channel?.close()
    this.#queue.clear()
    this.#queuedBytes = 0
    this.#isFull = false
  }
}
