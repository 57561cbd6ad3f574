import { Prng } from './prng.ts'
import type { Process } from './process.ts'

const kinds = ['open', 'read', 'write', 'stat', 'sync', 'directory', 'offload'] as const
export type CallKind = (typeof kinds)[number]

const slowness = 1000
/** A disk that is silent for longer counts as stalled, which is another fault. */
const maxDelayUs = 600_000
/** Some faults wait for a moment without an uncommitted record, which a busy cluster on slow disks may never have. */
const endUs = 90_000_000

/** A few kinds of asynchronous call are sometimes a thousand times slower, so that any `await` can be overtaken. */
export class SlowCalls {
  readonly kinds: readonly CallKind[]
  count = 0
  readonly #random: Prng
  readonly #share: number

  constructor(seed: number) {
    this.#random = new Prng(seed, 'slow-calls')
    // A look at a file is the usual check before an action.
    this.kinds = kinds.filter((kind) => this.#random.chance(kind === 'stat' || kind === 'read' ? 0.7 : 0.35))
    this.#share = this.#random.pick([0.2, 0.4, 0.7])
  }

  /** Runs `call` with a latency. A slow call either takes effect late, or returns a result that is old by then. */
  run<T>(process: Process, kind: CallKind, latencyUs: number, call: (latencyUs: number) => Promise<T>): Promise<T> {
    // Every acknowledgement waits for writes and syncs, and those must stay fast enough to overtake something.
    const share = kind === 'sync' || kind === 'write' ? this.#share / 60 : this.#share
    if (process.nowUs > endUs || !this.kinds.includes(kind) || !this.#random.chance(share)) return call(latencyUs)
    this.count++
    const delayUs = Math.min(latencyUs * slowness, maxDelayUs)
    if (this.#random.chance(0.5)) return call(delayUs)
    return call(latencyUs).finally(() => process.perform(delayUs, () => undefined))
  }
}
