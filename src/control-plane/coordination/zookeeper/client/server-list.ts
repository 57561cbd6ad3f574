import { machinesOf, type Platform, within } from '../../../../foundation/platform/index.ts'
import type { ZooKeeperServer } from './server-connection.ts'

/**
 * The servers behind the configured names. One name may stand for the whole ensemble. A server that hangs still accepts
 * connections, so connecting by that name would never reach the others.
 */
export class ServerList {
  readonly #platform: Pick<Platform, 'network' | 'timers'>
  readonly #configured: readonly ZooKeeperServer[]
  readonly #addresses = new Map<string, readonly string[]>()

  constructor(platform: Pick<Platform, 'network' | 'timers'>, configured: readonly ZooKeeperServer[]) {
    this.#platform = platform
    this.#configured = configured
  }

  /** Looks the names up. A look-up that takes longer than `timeoutMs` counts from the next call on. */
  async resolve(timeoutMs: number): Promise<readonly ZooKeeperServer[]> {
    const { network, timers } = this.#platform
    const lookUps = this.#configured.map(async ({ host }) => {
      const found = await machinesOf(network, host)
      if (found !== undefined) this.#addresses.set(host, found)
    })
    await within(timers, timeoutMs, Promise.all(lookUps))
    return this.#configured.flatMap(({ host, port }) => {
      const addresses = this.#addresses.get(host) ?? []
      return (addresses.length > 0 ? addresses : [host]).map((each) => ({ host: each, port }))
    })
  }
}
