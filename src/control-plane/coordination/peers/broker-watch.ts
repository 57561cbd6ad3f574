import { addressText, type Uuid } from '../../../foundation/base/index.ts'
import {
  type Clock,
  type Network,
  NetworkError,
  type Random,
  type Timer,
  type Timers,
} from '../../../foundation/platform/index.ts'
import type { RpcTarget } from '../../rpc/index.ts'
import { attemptWaitMs, crashWindowMs } from './peer-link.ts'

export interface BrokerWatchOptions {
  readonly platform: {
    readonly clock: Clock
    readonly timers: Timers
    readonly random: Random
    readonly network: Network
  }
  /** The inter-broker address of that run. Undefined if it is not registered or has no address. */
  readonly addressOf: (nodeId: number, incarnationId: Uuid) => RpcTarget | undefined
  /** The node opened a stream to this one. */
  readonly onConnected: (nodeId: number) => void
  /** The node's stream closed and its address refused two connections in quick succession. */
  readonly onCrashed: (nodeId: number) => void
}

/** Timeout of a probe connection. */
const connectTimeoutMs = 500
/** Probes after a stream closes, spanning about 1.5 s. After that, the session timeout decides. */
const maxLooks = 6

interface Watched {
  readonly incarnationId: Uuid
  isOpen: boolean
  /** The address reached while the stream was open. Refusals at other addresses prove nothing. */
  reached: string | undefined
  looks: number
  refusedAtMs: number | undefined
  timer: Timer | undefined
}

/**
 * Detects crashes of non-voting brokers, which connect to the voters but have no `PeerLink` from them. When such a
 * broker's stream closes, each voter probes its inter-broker address. Two refusals in quick succession mean a crash. A
 * successful probe resets the count, and a new stream ends the probing.
 *
 * An advertised address, such as `localhost`, may work only for clients. Refusals therefore count only at an address
 * that was reachable while the stream was open.
 */
export class BrokerWatch {
  readonly #options: BrokerWatchOptions
  readonly #watched = new Map<number, Watched>()
  #isStopped = false

  constructor(options: BrokerWatchOptions) {
    this.#options = options
  }

  opened(nodeId: number, incarnationId: Uuid): void {
    if (this.#isStopped) return
    const before = this.#watched.get(nodeId)
    before?.timer?.cancel()
    const reached = before?.incarnationId === incarnationId ? before.reached : undefined
    const fresh = { looks: 0, refusedAtMs: undefined, timer: undefined }
    this.#watched.set(nodeId, { incarnationId, isOpen: true, reached, ...fresh })
    this.#options.onConnected(nodeId)
    void this.#reach(nodeId)
  }

  /** Call when the node's last stream has closed. */
  closed(nodeId: number): void {
    const watched = this.#watched.get(nodeId)
    if (watched === undefined || !watched.isOpen || this.#isStopped) return
    watched.isOpen = false
    if (watched.reached === undefined) this.#watched.delete(nodeId)
    else this.#schedule(nodeId, watched)
  }

  /** Call when broker registrations change. */
  look(): void {
    for (const [nodeId, { isOpen }] of this.#watched) if (isOpen) void this.#reach(nodeId)
  }

  stop(): void {
    this.#isStopped = true
    for (const { timer } of this.#watched.values()) timer?.cancel()
    this.#watched.clear()
  }

  /** Checks once per address that the broker is reachable there. */
  async #reach(nodeId: number): Promise<void> {
    const watched = this.#watched.get(nodeId)!
    const voterAddress = this.#options.addressOf(nodeId, watched.incarnationId)
    if (voterAddress === undefined || watched.reached === addressText(voterAddress)) return
    watched.reached = undefined
    if ((await this.#visit(voterAddress)) === 'connected' && watched.isOpen) watched.reached = addressText(voterAddress)
  }

  #schedule(nodeId: number, watched: Watched): void {
    if (watched.looks === maxLooks) {
      this.#watched.delete(nodeId)
      return
    }
    const { timers, random } = this.#options.platform
    watched.timer = timers.set(attemptWaitMs(watched.looks++, random), () => void this.#lookFor(nodeId, watched))
  }

  async #lookFor(nodeId: number, watched: Watched): Promise<void> {
    const voterAddress = this.#options.addressOf(nodeId, watched.incarnationId)
    const found =
      voterAddress !== undefined && watched.reached === addressText(voterAddress)
        ? await this.#visit(voterAddress)
        : 'unknown'
    if (this.#watched.get(nodeId) !== watched) return // it is back, or this node stops
    const nowMs = this.#options.platform.clock.monotonic()
    const { refusedAtMs } = watched
    watched.refusedAtMs = found === 'refused' ? nowMs : undefined
    if (found === 'refused' && refusedAtMs !== undefined && nowMs - refusedAtMs <= crashWindowMs) {
      this.#watched.delete(nodeId)
      this.#options.onCrashed(nodeId)
    } else {
      this.#schedule(nodeId, watched)
    }
  }

  async #visit({ host, port }: RpcTarget): Promise<'connected' | 'refused' | 'unknown'> {
    try {
      const socket = await this.#options.platform.network.connect({ host, port, timeoutMs: connectTimeoutMs })
      socket.start({ onData() {}, onClose() {} })
      socket.destroy()
      return 'connected'
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      return error.systemCode === 'ECONNREFUSED' ? 'refused' : 'unknown'
    }
  }
}
