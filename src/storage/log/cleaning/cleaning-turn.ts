/**
 * Allows one cleaning of a log at a time. An operation that changes or closes segments aborts the cleaning and waits
 * for its end.
 */
export class CleaningTurn {
  #current: { readonly controller: AbortController; readonly done: Promise<unknown> } | undefined
  #pauses = 0

  get isTaken(): boolean {
    return this.#current !== undefined
  }

  /** Returns undefined if cleaning is not possible now, or was aborted. `work` must reject soon after an abort. */
  async take<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T | undefined> {
    if (this.#pauses > 0 || this.#current !== undefined) return undefined
    const controller = new AbortController()
    const { signal } = controller
    const result = work(signal)
    this.#current = { controller, done: result.catch(() => {}) }
    try {
      return await result
    } catch (error) {
      if (signal.aborted) return undefined
      throw error
    } finally {
      this.#current = undefined
    }
  }

  abort(): void {
    this.#current?.controller.abort()
  }

  /** Resolves when no cleaning is under way. */
  async ended(): Promise<void> {
    await this.#current?.done
  }

  /** Runs `work` while there is no cleaning. */
  async without<T>(work: () => Promise<T>): Promise<T> {
    this.#pauses++
    try {
      this.abort()
      await this.ended()
      return await work()
    } finally {
      this.#pauses--
    }
  }
}
