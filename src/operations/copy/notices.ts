/** A job that runs for months forgets the oldest, and may then repeat them. */
const maxRemembered = 10_000

/** The sentences of a job for its operator. */
export class Notices {
  readonly always: (text: string) => void
  readonly #told = new Set<string>()

  constructor(onNotice: (text: string) => void) {
    this.always = onNotice
  }

  once(text: string): void {
    if (this.#told.has(text)) return
    if (this.#told.add(text).size > maxRemembered) this.#told.delete(this.#told.values().next().value!)
    this.always(text)
  }
}
