import { type BrokerCondition, ipAddressOf, isEveryAddress, isLoopback } from '../base/index.ts'
import type { ParsedConfig } from '../config/index.ts'
import type { MetadataImage } from '../metadata/index.ts'
import type { LookUp, Platform, Timer } from '../platform/index.ts'

const intervalMs = 5000
const slowMs = 1000

interface LookupWatchOptions {
  readonly platform: Pick<Platform, 'network' | 'timers'>
  readonly config: Pick<ParsedConfig, 'nodeId' | 'interBrokerListenerName' | 'isAlone'>
  readonly image: () => MetadataImage
}

/**
 * Looks up the other brokers' names now and then. Open connections hide a bad name server until a node restarts, so the operator
 * has to be told before. It also keeps the resolver's addresses fresh for the time when no name server answers.
 */
export class LookupWatch {
  readonly #options: LookupWatchOptions
  #timer: Timer | undefined
  #isStopped = false
  #wasBad = false
  #condition: BrokerCondition | undefined

  constructor(options: LookupWatchOptions) {
    this.#options = options
    if (options.platform.network.resolver !== undefined && !options.config.isAlone) this.#schedule()
  }

  conditions(): BrokerCondition[] {
    return this.#condition === undefined ? [] : [this.#condition]
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedule(): void {
    if (!this.#isStopped) this.#timer = this.#options.platform.timers.set(intervalMs, () => void this.#look())
  }

  async #look(): Promise<void> {
    const bad = await this.#firstBadLookUp()
    // One slow look-up may come from a pause of this process.
    this.#condition = bad !== undefined && this.#wasBad ? conditionOf(bad) : undefined
    this.#wasBad = bad !== undefined
    this.#schedule()
  }

  /** One name at a time, since each look-up holds a thread of the pool. */
  async #firstBadLookUp(): Promise<(LookUp & { readonly host: string }) | undefined> {
    const { platform, config, image } = this.#options
    const hosts = [...image().cluster.brokers()]
      .filter(({ brokerId, fenced }) => brokerId !== config.nodeId && !fenced)
      .flatMap(({ endpoints }) => endpoints.find(({ name }) => name === config.interBrokerListenerName)?.host ?? [])
    for (const host of new Set(hosts)) {
      if (ipAddressOf(host) !== undefined || isLoopback(host) || isEveryAddress(host) || this.#isStopped) continue
      const found = await platform.network.resolver!.lookUp(host)
      if (found.durationMs > slowMs || found.addresses.length === 0) return { ...found, host }
    }
    return undefined
  }
}

function conditionOf({ host, durationMs, systemCode }: LookUp & { readonly host: string }): BrokerCondition {
  const outcome = systemCode === undefined ? `take ${(durationMs / 1000).toFixed(1)} s` : `fail (${systemCode})`
  const message = `DNS look-ups of other brokers' names ${outcome}`
  return { kind: 'slow-lookup', message, detail: `One such name is ${host}`, isCritical: false }
}
