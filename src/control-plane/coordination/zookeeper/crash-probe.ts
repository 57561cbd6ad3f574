import type { BrokerId } from '../../../foundation/base/index.ts'
import { type Network, NetworkError, type Timer, type Timers } from '../../../foundation/platform/index.ts'
import type { RpcTarget } from '../../rpc/index.ts'

const connectTimeoutMs = 500

/**
 * Tells a dead broker from a silent one, which ZooKeeper does not: both lose their session. When a heartbeat is overdue, it
 * connects to the broker once. Only the cause in the log depends on the result. The session alone decides on a fence.
 */
export class CrashProbe {
  readonly #platform: { readonly timers: Timers; readonly network: Network }
  readonly #timers = new Map<BrokerId, Timer>()
  readonly #crashed = new Set<BrokerId>()

  constructor(platform: { readonly timers: Timers; readonly network: Network }) {
    this.#platform = platform
  }

  /** True if the broker's host has refused a connection since the broker was last heard. */
  hasCrashed(brokerId: BrokerId): boolean {
    return this.#crashed.has(brokerId)
  }

  /** Probes `address` unless the broker is heard again within `overdueMs`. */
  heard(brokerId: BrokerId, address: RpcTarget | undefined, overdueMs: number): void {
    this.#crashed.delete(brokerId)
    this.#timers.get(brokerId)?.cancel()
    if (address === undefined) return
    const timer = this.#platform.timers.set(overdueMs, async () => {
      const isRefused = await this.#isRefused(address)
      if (isRefused && this.#timers.get(brokerId) === timer) this.refused(brokerId)
    })
    this.#timers.set(brokerId, timer)
  }

  refused(brokerId: BrokerId): void {
    this.#crashed.add(brokerId)
  }

  stop(): void {
    for (const timer of this.#timers.values()) timer.cancel()
  }

  async #isRefused({ host, port }: RpcTarget): Promise<boolean> {
    try {
      const socket = await this.#platform.network.connect({ host, port, timeoutMs: connectTimeoutMs })
      socket.start({ onData() {}, onClose() {} })
      socket.destroy()
      return false
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      return error.systemCode === 'ECONNREFUSED'
    }
  }
}
