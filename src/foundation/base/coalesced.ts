/** Repeatable work that runs once at a time. All calls made during a run share the next run. */
export class Coalesced<T = void> {
  readonly #work: () => Promise<T>
  #running: Promise<unknown> = Promise.resolve()
  #next: Promise<T> | undefined

  constructor(work: () => Promise<T>) {
    this.#work = work
  }

  /** Resolves with the result of a run that began after this call. */
  run(): Promise<T> {
    if (this.#next === undefined) {
      const next = this.#running.then(() => {
        this.#next = undefined
        return this.#work()
      })
      this.#next = next
      this.#running = next.catch(() => {})
    }
    return this.#next
  }
}
