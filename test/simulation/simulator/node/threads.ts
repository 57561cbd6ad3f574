import type { InlineParts, NodeOptions } from '../../../../src/broker/node/index.ts'
import type { Platform } from '../../../../src/foundation/platform/index.ts'
import { inlineThreads } from '../../../support/in-process/inline-threads.ts'
import { Prng } from '../platform/prng.ts'

const threadCounts = [1, 2, 3, 3, 4]
/** Shares of the messages that are late, and their longest delay in microseconds. Later messages wait behind them. */
const lateness = [
  { share: 0, maxUs: 0 },
  { share: 1, maxUs: 200 },
  { share: 0.3, maxUs: 3000 },
  { share: 0.02, maxUs: 40_000 },
]

/** The suites give data threads to every second seed. */
export function hasThreads(seed: number): boolean {
  return seed % 2 === 0
}

/** The data threads of one simulated machine. Their draws move no other draw of the seed. */
export class ThreadDraws {
  readonly #random: Prng

  constructor(seed: number, host: string) {
    this.#random = new Prng(seed, `threads/${host}`)
  }

  /** Draws the number of threads and the speed of their messages for one start. */
  next(platform: Platform, shared: InlineParts): NodeOptions['dataThreads'] {
    const random = this.#random
    const { share, maxUs } = random.pick(lateness)
    const delayMs = () => (random.chance(share) ? random.between(0, maxUs) / 1000 : 0)
    return { count: random.pick(threadCounts), threads: inlineThreads(platform, { delayMs, shared }) }
  }
}
