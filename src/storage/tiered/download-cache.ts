import type { Time, Timer } from '../../foundation/platform/index.ts'
import type { PendingRead } from '../log/index.ts'

/** A value that nobody has read yet stays for this long, also while other downloads wait for room. */
const unreadMs = 5000
/** Readers get the error of a download for this long. Then it is tried again. */
const failedMs = 1000
/** A waiting download that nobody has asked for in this time is dropped. */
const abandonedMs = 30_000
/** The rest of the cache is for readers that wait. */
const readAheadShare = 0.75
/** An entry counts as at least this part of the cache, which bounds the entries and the downloads. */
const minShare = 1 / 1024

interface Sized {
  readonly byteLength: number
}

export interface Download<T> {
  readonly key: string
  /** The partition. */
  readonly owner: object
  /** An estimate. */
  readonly sizeBytes: number
  load(): Promise<T>
}

interface Entry<T> {
  readonly download: Download<T>
  readonly done: PromiseWithResolvers<void>
  value?: T
  failure?: { readonly error: unknown }
  /** 0 until the download starts. */
  chargedBytes: number
  /** It cannot be evicted before this time. */
  keptUntilMs: number
  askedAtMs: number
}

/**
 * Downloaded values within a memory bound, which includes the downloads under way. Readers that wait get room in the order in
 * which they asked, so no partition starves. Values are never changed or reused, so a reader may keep views of them.
 */
export class DownloadCache<T extends Sized> {
  readonly #time: Time
  readonly #capacityBytes: number
  /** The least recently used first. */
  readonly #entries = new Map<string, Entry<T>>()
  readonly #waiting = new Set<Entry<T>>()
  #usedBytes = 0
  #timer: Timer | undefined

  constructor(time: Time, capacityBytes: number) {
    this.#time = time
    this.#capacityBytes = capacityBytes
  }

  /** The value, or else its download is started. Throws the error of a recent download. */
  demand(download: Download<T>): T | PendingRead {
    let entry = this.#entries.get(download.key)
    if (entry === undefined) {
      entry = this.#add(download)
      this.#waiting.add(entry)
      this.#startWaiting()
    }
    if (entry.failure !== undefined) throw entry.failure.error
    entry.askedAtMs = this.#time.clock.monotonic()
    return entry.value ?? { pending: entry.done.promise }
  }

  /** For a reader that can wait. */
  async fetch(download: Download<T>): Promise<T> {
    for (;;) {
      const found = this.demand(download)
      if ('pending' in found) await found.pending
      else {
        this.noteRead(download.key, 0)
        return found
      }
    }
  }

  peek(key: string): T | undefined {
    return this.#entries.get(key)?.value
  }

  /** Starts a download unless readers wait, or its partition has its share of the cache. False if it has not. */
  prefetch(download: Download<T>): boolean {
    if (this.#entries.has(download.key)) return true
    if (this.#waiting.size > 0) return false
    const nowMs = this.#time.clock.monotonic()
    const owners = new Set([download.owner])
    const sizeBytes = this.#chargeOf(download.sizeBytes)
    let [keptBytes, ownBytes] = [sizeBytes, sizeBytes]
    for (const entry of this.#entries.values()) {
      if (entry.keptUntilMs <= nowMs) continue
      owners.add(entry.download.owner)
      keptBytes += entry.chargedBytes
      if (entry.download.owner === download.owner) ownBytes += entry.chargedBytes
    }
    const limitBytes = this.#capacityBytes * readAheadShare
    if (keptBytes > limitBytes || ownBytes > limitBytes / owners.size || !this.#makeRoom(sizeBytes)) return false
    this.#start(this.#add(download))
    return true
  }

  /** A value was used. It may be evicted after `keepMs`. */
  noteRead(key: string, keepMs: number): void {
    const entry = this.#entries.get(key)
    if (entry?.value === undefined) return
    entry.keptUntilMs = this.#time.clock.monotonic() + keepMs
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    if (this.#waiting.size > 0) this.#retryIn(0)
  }

  forget(key: string): void {
    const entry = this.#entries.get(key)
    if (entry?.value !== undefined) this.#remove(entry)
  }

  #add(download: Download<T>): Entry<T> {
    const entry = {
      download,
      done: Promise.withResolvers<void>(),
      chargedBytes: 0,
      keptUntilMs: Number.POSITIVE_INFINITY,
      askedAtMs: this.#time.clock.monotonic(),
    }
    this.#entries.set(download.key, entry)
    return entry
  }

  #remove(entry: Entry<T>): void {
    this.#charge(entry, 0)
    this.#entries.delete(entry.download.key)
    entry.done.resolve()
  }

  #startWaiting(): void {
    const nowMs = this.#time.clock.monotonic()
    for (const entry of this.#waiting) {
      if (nowMs - entry.askedAtMs > abandonedMs) this.#remove(entry)
      else if (this.#makeRoom(this.#chargeOf(entry.download.sizeBytes))) this.#start(entry)
      else break
      this.#waiting.delete(entry)
    }
    if (this.#waiting.size === 0) return
    let freeAtMs = Number.POSITIVE_INFINITY
    for (const { keptUntilMs } of this.#entries.values()) {
      if (keptUntilMs > nowMs) freeAtMs = Math.min(freeAtMs, keptUntilMs)
    }
    // Otherwise all room is taken by downloads, and the end of one calls this again.
    if (freeAtMs < Number.POSITIVE_INFINITY) this.#retryIn(Math.max(1, Math.ceil(freeAtMs - nowMs)))
  }

  #retryIn(delayMs: number): void {
    this.#timer?.cancel()
    this.#timer = this.#time.timers.set(delayMs, () => this.#startWaiting())
  }

  /** Evicts nothing unless that makes enough room. */
  #makeRoom(sizeBytes: number): boolean {
    const nowMs = this.#time.clock.monotonic()
    const evicted: Entry<T>[] = []
    let missingBytes = this.#usedBytes + sizeBytes - this.#capacityBytes
    for (const entry of this.#entries.values()) {
      if (missingBytes <= 0) break
      if (entry.keptUntilMs > nowMs) continue
      evicted.push(entry)
      missingBytes -= entry.chargedBytes
    }
    if (missingBytes > 0) return false
    for (const entry of evicted) this.#remove(entry)
    return true
  }

  #start(entry: Entry<T>): void {
    this.#charge(entry, this.#chargeOf(entry.download.sizeBytes))
    const onValue = (value: T) => {
      entry.value = value
      entry.keptUntilMs = this.#time.clock.monotonic() + unreadMs
      this.#charge(entry, this.#chargeOf(value.byteLength))
    }
    const onError = (error: unknown) => {
      entry.failure = { error }
      this.#charge(entry, 0)
      this.#time.timers.set(failedMs, () => this.#remove(entry))
    }
    void entry.download
      .load()
      .then(onValue, onError)
      .then(() => {
        entry.done.resolve()
        this.#startWaiting()
      })
  }

  #charge(entry: Entry<T>, sizeBytes: number): void {
    this.#usedBytes += sizeBytes - entry.chargedBytes
    entry.chargedBytes = sizeBytes
  }

  /** A batch that is larger than the cache must still be read, so it has the cache to itself. */
  #chargeOf(sizeBytes: number): number {
    return Math.min(this.#capacityBytes, Math.max(sizeBytes, Math.ceil(this.#capacityBytes * minShare)))
  }
}
