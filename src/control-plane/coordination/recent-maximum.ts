/** The largest of the values that have not expired yet. Times are monotonic, and expiry times must not decrease. */
export class RecentMaximum {
  /** By expiry, and so by falling value: a value that a later one exceeds can never be the maximum again. */
  readonly #entries: { readonly value: number; readonly untilMs: number }[] = []

  add(value: number, untilMs: number): void {
    const entries = this.#entries
    while (entries.length > 0 && entries.at(-1)!.value <= value) entries.pop()
    entries.push({ value, untilMs })
  }

  /** 0 if all values have expired. */
  at(nowMs: number): number {
    const entries = this.#entries
    while (entries.length > 0 && entries[0]!.untilMs <= nowMs) entries.shift()
    return entries[0]?.value ?? 0
  }
}
