import type { ChargedAccount, Clock } from '../../../foundation/platform/index.ts'

/** A result from another thread, with the time that it has cost there. */
export interface Charged<Result> {
  readonly result: Result
  readonly loopMs: number
  readonly workerMs: number
}

/** Sums the time that this thread spends on a call for another thread's client. */
export class ThreadAccount implements ChargedAccount {
  readonly #clock: Clock
  #loopMs = 0
  #workerMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  charge(usedMs: number): void {
    this.#loopMs += usedMs
  }

  chargeWorker(usedMs: number): void {
    this.#workerMs += usedMs
  }

  /** Charges the time until `work` returns. */
  time<Result>(work: () => Result): Result {
    const startMs = this.#clock.monotonic()
    const result = work()
    this.charge(this.#clock.monotonic() - startMs)
    return result
  }

  attachTo<Result>(result: Result): Charged<Result> {
    return { result, loopMs: this.#loopMs, workerMs: this.#workerMs }
  }
}

/** Charges the time to `account`, and returns the result. */
export function pay<Result>(
  { result, loopMs, workerMs }: Charged<Result>,
  account: ChargedAccount | undefined,
): Result {
  if (loopMs > 0) account?.charge(loopMs)
  if (workerMs > 0) account?.chargeWorker(workerMs)
  return result
}
