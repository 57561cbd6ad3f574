import { assert } from '../base/index.ts'

/** Counts bytes against a limit. The caller decides whether to go above it. */
export class MemoryBudget {
  readonly limitBytes: number
  #usedBytes = 0

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  /** Negative above the limit. */
  get freeBytes(): number {
    return this.limitBytes - this.#usedBytes
  }

  get isAbove(): boolean {
    return this.#usedBytes > this.limitBytes
  }

  add(bytes: number): void {
    this.#usedBytes += bytes
  }

  remove(bytes: number): void {
    this.#usedBytes -= bytes
    assert(this.#usedBytes >= 0, 'no more is given back than was taken')
  }
}
