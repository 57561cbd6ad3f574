import type { BrokerCondition } from '../../../foundation/base/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import type { DiskTally, DiskTotals } from './disk-tally.ts'
import { diskUses } from './disk-types.ts'

/** A disk is reported after this many checks in a row, 5 s apart, so that a burst is not. */
const minBusyChecks = 3
/** The part of the time between two checks for which the disk must have been the limit. */
const minBusyPart = 0.6
const bytesPerMegabyte = 1_000_000

/** Tells when the disk of a log directory is the limit, and which work uses it. It sees the work of all threads. */
export class DiskWatch {
  readonly #path: string
  readonly #clock: Clock
  readonly #takeGrowth: () => DiskTotals
  #checkedMs: number
  #busyChecks = 0
  #condition: BrokerCondition | undefined

  constructor(path: string, tally: DiskTally, clock: Clock) {
    this.#path = path
    this.#clock = clock
    this.#takeGrowth = tally.follow()
    this.#checkedMs = clock.monotonic()
  }

  /** As of the last check. */
  get condition(): BrokerCondition | undefined {
    return this.#condition
  }

  check(): void {
    const elapsedMs = this.#clock.monotonic() - this.#checkedMs
    this.#checkedMs += elapsedMs
    const grown = this.#takeGrowth()
    const limitsProducers = grown.limitMs >= minBusyPart * elapsedMs
    this.#busyChecks = limitsProducers || grown.heldMs >= minBusyPart * elapsedMs ? this.#busyChecks + 1 : 0
    this.#condition = undefined
    if (this.#busyChecks < minBusyChecks) return
    const users = [['commit', grown.commitBytes] as const, ...diskUses.map((use) => [use, grown[use]] as const)]
      .filter(([, bytes]) => bytes > 0)
      .sort(([, a], [, b]) => b - a)
      .map(([use, bytes]) => `${use} ${((1000 * bytes) / elapsedMs / bytesPerMegabyte).toFixed(1)} MB/s`)
    const effect = limitsProducers ? 'limits the producers' : 'limits background work, which yields to the producers'
    const message = `A disk ${effect}. It is used by ${users.join(', ')}`
    this.#condition = { kind: 'busy-disk', message, detail: `Its log directory is ${this.#path}`, isCritical: false }
  }
}
