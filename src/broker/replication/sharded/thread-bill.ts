import type { Clock, Payer } from '../../../foundation/platform/index.ts'

/** A result from another thread, with the time that it has cost there. */
export interface Billed<Result> {
  readonly result: Result
  readonly loopMs: number
  readonly workerMs: number
}

/** Sums the time that this thread spends on a call for another thread's client. */
export class ThreadBill implements Payer {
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

  attachTo<Result>(result: Result): Billed<Result> {
    return { result, loopMs: this.#loopMs, workerMs: this.#workerMs }
  }
}

/** Charges the bill to `payer`, and returns the result. */
export function pay<Result>({ result, loopMs, workerMs }: Billed<Result>, payer: Payer | undefined): Result {
  if (loopMs > 0) payer?.charge(loopMs)
  if (workerMs > 0) payer?.chargeWorker(workerMs)
  return result
}
