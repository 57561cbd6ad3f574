import { Deque } from './deque.ts'

/** Runs at most `count` tasks at a time, in the order of the calls. */
export class Slots {
  readonly #waiting = new Deque<() => void>()
  #free: number

  constructor(count: number) {
    this.#free = count
  }

  /** `task` begins at once if a slot is free. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--
    else await this.enter()
    try {
      return await task()
    } finally {
      this.leave()
    }
  }

  /** Resolves when the caller has a slot, which it must `leave`. */
  async enter(): Promise<void> {
    if (this.#free > 0) this.#free--
    else await new Promise<void>((resolve) => this.#waiting.pushBack(resolve))
  }

  leave(): void {
    const next = this.#waiting.popFront()
    if (next === undefined) this.#free++
    else next()
  }
}
