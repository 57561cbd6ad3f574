import { unlessAborted } from '../../foundation/base/index.ts'

/** Runs asynchronous work one after the other, in the order of the calls. */
export class Mutex {
  #last: Promise<unknown> = Promise.resolve()

  /** If `signal` is aborted before it is the turn of `work`, this rejects at once and `work` never runs. */
  run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const before = this.#last
    const turn = signal === undefined ? before : unlessAborted(before, signal)
    const result = turn.then(work)
    this.#last = result.catch(() => before)
    return result
  }
}
