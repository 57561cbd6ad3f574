/**
 * The outputs that wait for a transaction, and the size and timeout of the next one. Pure.
 *
 * A transaction that times out is repeated from its inputs, so one of the same size would fail for ever behind a quota or a slow
 * link. Each is therefore sized by what the last ones have achieved.
 */

/** After a crash, the group's offsets and the readers of the outputs wait this long. Kafka Streams has the same default. */
const shortTimeoutMs = 10_000
/** The default of Java's producer. Only work that cannot be made smaller gets more than the short timeout. */
const longTimeoutMs = 60_000
/** The timeout is short again after this time without a transaction that has needed half of it. */
const calmMs = 60_000
const targetMs = shortTimeoutMs / 4
/** Below the least size, a transaction's time is that of its round trips. */
const sizeLimits = { least: 16 * 1024, first: 1024 * 1024, most: 8 * 1024 * 1024 }
const maxCount = 20_000

export class Backlog {
  count = 0
  sizeBytes = 0
  /** A transaction takes the outputs of further inputs while it has less than this. */
  maxBytes = sizeLimits.first
  timeoutMs = shortTimeoutMs
  #maxTimeoutMs = longTimeoutMs
  #hasTimedOut = false
  #slowAtMs = 0

  /** No more records are admitted then. */
  get isFull(): boolean {
    return this.count >= maxCount || this.sizeBytes >= this.maxBytes
  }

  onCommitted(sizeBytes: number, durationMs: number, nowMs: number): void {
    if (durationMs > shortTimeoutMs / 2) this.#slowAtMs = nowMs
    else if (nowMs - this.#slowAtMs >= calmMs && !this.#hasTimedOut) this.timeoutMs = shortTimeoutMs
    // Offsets alone prove nothing about outputs.
    if (sizeBytes === 0) return
    this.#hasTimedOut = false
    const fitBytes = (sizeBytes * targetMs) / Math.max(1, durationMs)
    // A quota lets a first burst pass, so the size grows in steps.
    this.#resize(durationMs > targetMs ? fitBytes : Math.max(this.maxBytes, Math.min(fitBytes, 2 * this.maxBytes)))
  }

  onTimedOut(sizeBytes: number, nowMs: number): void {
    if (this.#hasTimedOut) this.timeoutMs = Math.min(this.#maxTimeoutMs, 2 * this.timeoutMs)
    this.#hasTimedOut = true
    this.#slowAtMs = nowMs
    this.#resize(Math.min(sizeBytes, this.maxBytes) / 4)
  }

  /** The broker's `transaction.max.timeout.ms` is lower. Returns false if the timeout is short already. */
  onTimeoutRefused(): boolean {
    if (this.timeoutMs === shortTimeoutMs) return false
    this.#maxTimeoutMs = Math.max(shortTimeoutMs, this.timeoutMs / 2)
    this.timeoutMs = this.#maxTimeoutMs
    return true
  }

  #resize(sizeBytes: number): void {
    this.maxBytes = Math.max(sizeLimits.least, Math.min(sizeLimits.most, sizeBytes))
  }
}
