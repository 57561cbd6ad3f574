import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { type BrokerCondition, ipAddressOf, isEveryAddress, isLoopback } from '../../../foundation/base/index.ts'
import type { ParsedConfig } from '../../../foundation/config/index.ts'
import type { LookUp, Platform, Timer } from '../../../foundation/platform/index.ts'

const firstDelayMs = 1000
const intervalMs = 5000
const slowMs = 1000

interface LookupWatchOptions {
  readonly platform: Pick<Platform, 'network' | 'timers'>
  readonly config: Pick<ParsedConfig, 'nodeId' | 'interBrokerListenerName' | 'isAlone'>
  readonly image: () => MetadataImage
}

/**
 * Looks up the other brokers' names now and then. Open connections hide a bad name server until a node restarts, so the operator
 * has to be told before. It also gives this thread's resolver every broker's address, for a failover while no name server answers.
 */
export class LookupWatch {
  readonly #options: LookupWatchOptions
  #timer: Timer | undefined
  #isStopped = false
  #wasBad = false
  #condition: BrokerCondition | undefined

  constructor(options: LookupWatchOptions) {
    this.#options = options
    if (options.platform.network.resolver !== undefined && !options.config.isAlone) this.#schedule(firstDelayMs)
  }

  conditions(): BrokerCondition[] {
    return this.#condition === undefined ? [] : [this.#condition]
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedule(delayMs = intervalMs): void {
    if (!this.#isStopped) this.#timer = this.#options.platform.timers.set(delayMs, () => void this.#look())
  }

  async #look(): Promise<void> {
    const bad = await this.#findBadLookUp()
    // One slow look-up may come from a pause of this process.
    this.#condition = bad !== undefined && this.#wasBad ? conditionOf(bad) : undefined
    this.#wasBad = bad !== undefined
    this.#schedule()
  }

  /** One name at a time, since each look-up holds a thread of the pool. */
  async #findBadLookUp(): Promise<(LookUp & { readonly host: string }) | undefined> {
    const { platform, config, image } = this.#options
    const hosts = [...image().cluster.brokers()]
      .filter(({ brokerId, fenced }) => brokerId !== config.nodeId && !fenced)
      .flatMap(({ endpoints }) => endpoints.find(({ name }) => name === config.interBrokerListenerName)?.host ?? [])
    let bad: (LookUp & { readonly host: string }) | undefined
    for (const host of new Set(hosts)) {
      if (ipAddressOf(host) !== undefined || isLoopback(host) || isEveryAddress(host) || this.#isStopped) continue
      const found = await platform.network.resolver!.lookUp(host)
      if (found.durationMs > slowMs || found.addresses.length === 0) bad ??= { ...found, host }
    }
    return bad
  }
}

function conditionOf({ host, durationMs, systemCode }: LookUp & { readonly host: string }): BrokerCondition {
  const outcome = systemCode === undefined ? `take ${(durationMs / 1000).toFixed(1)} s` : `fail (${systemCode})`
  const message = `DNS look-ups of other brokers' names ${outcome}`
  return { kind: 'slow-lookup', message, detail: `One such name is ${host}`, isCritical: false }
}
