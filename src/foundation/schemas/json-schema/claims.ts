/**
 * Remembers claims about recursive schemas. A claim that is being proved counts as true, which is sound because every
 * cycle passes a property or an item, and values are finite. If it fails after it was relied on, all that was proved
 * meanwhile is forgotten.
 */
export class Claims<Result> {
  readonly #assumed: Result
  readonly #holds: (result: Result) => boolean
  readonly #results = new Map<string, Result>()
  readonly #held: string[] = []
  readonly #reliedOn = new Set<string>()

  constructor(assumed: Result, holds: (result: Result) => boolean) {
    this.#assumed = assumed
    this.#holds = holds
  }

  prove(key: string, proof: () => Result): Result {
    const known = this.#results.get(key)
    if (known !== undefined) {
      this.#reliedOn.add(key)
      return known
    }
    this.#reliedOn.delete(key)
    const heldBefore = this.#held.length
    this.#held.push(key)
    this.#results.set(key, this.#assumed)
    const result = proof()
    if (!this.#holds(result) && this.#reliedOn.has(key)) {
      // Failures stay, so that the repeated work ends.
      for (const each of this.#held.splice(heldBefore))
        if (this.#holds(this.#results.get(each)!)) this.#results.delete(each)
    }
    this.#results.set(key, result)
    return result
  }
}
