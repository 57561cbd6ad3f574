/**
 * Keeps the lists of failed jobs between calls, as `rookery/queue` does. After an outage, a dead-letter topic has 100,000 letters
 * and takes seconds to read. So it is read once, apart from any call, and later calls read only its new records.
 */
import { ClusterUnreachableError } from '../../../client/engine/index.ts'
import { FailedFollower, type FailedList, type RangeReader } from '../../../client/jobs/index.ts'
import { RookeryError } from '../../../foundation/base/index.ts'
import type { Platform, Timer } from '../../../foundation/platform/index.ts'
import type { ClientPool } from './client-pool.ts'
import { readGently, recordBytes } from './gentle-reader.ts'

/** For all lists together. It is enough for about 400,000 jobs. */
const maxKeptBytes = 24 * 1024 * 1024
const maxIdleMs = 5 * 60_000
const maxReadTopics = 4
/** The lists are measured after this many bytes of records. A small record counts as `minRecordBytes`. */
const bytesPerCheck = 1024 * 1024
const minRecordBytes = 2048

interface Kept {
  /** Undefined once its list has proved too large. */
  follower: FailedFollower | undefined
  idleTimer?: Timer
}

export class FailedLists {
  readonly #pool: Pick<ClientPool, 'lend'>
  readonly #platform: Platform
  readonly #closed: AbortSignal
  /** By dead-letter topic. */
  readonly #kept = new Map<string, Kept>()
  readonly #readTopics = new Set<string>()
  #uncheckedBytes = 0

  constructor(pool: Pick<ClientPool, 'lend'>, platform: Platform, closed: AbortSignal) {
    this.#pool = pool
    this.#platform = platform
    this.#closed = closed
    closed.addEventListener('abort', () => {
      for (const { idleTimer } of this.#kept.values()) idleTimer?.cancel()
    })
  }

  /** The whole list. Undefined if it is too large, cannot be read, or takes longer than `waitMs`. In the last case the reading goes on. */
  async read(topic: string, waitMs: number): Promise<FailedList | undefined> {
    if (this.#closed.aborted) return undefined
    const { follower } = this.#keep(topic)
    const isCrowded = this.#readTopics.size >= maxReadTopics && !this.#readTopics.has(topic)
    if (follower === undefined || isCrowded) return undefined
    const late = Promise.withResolvers<undefined>()
    const timer = this.#platform.timers.set(waitMs, () => late.resolve(undefined))
    try {
      return await Promise.race([follower.read(), late.promise])
    } catch (error) {
      if (error instanceof RookeryError) return undefined
      throw error
    } finally {
      timer.cancel()
    }
  }

  #keep(topic: string): Kept {
    const kept = this.#kept.get(topic) ?? this.#begin(topic)
    kept.idleTimer?.cancel()
    kept.idleTimer = this.#platform.timers.set(maxIdleMs, () => this.#kept.delete(topic))
    this.#kept.set(topic, kept)
    return kept
  }

  #begin(topic: string): Kept {
    const read: RangeReader = async (cluster, ranges, take) => {
      const { finished, oversized } = await readGently(cluster, this.#platform, ranges, {
        take: (records) => {
          for (const record of records) {
            take(record)
            if (!this.#hasRoomAfter(recordBytes(record))) kept.follower = undefined
          }
        },
        mayGoOn: () => kept.follower !== undefined,
      })
      if (oversized !== undefined) kept.follower = undefined
      if (kept.follower === undefined || finished.size < ranges.length)
        throw new ClusterUnreachableError(`${topic} was not read to its end`, { retriable: false })
    }
    const follower = new FailedFollower(topic, (update) => {
      this.#readTopics.add(topic)
      return this.#pool
        .lend((cluster) => update(cluster, read), AbortSignal.any([this.#closed]), 'read_committed')
        .finally(() => this.#readTopics.delete(topic))
    })
    const kept: Kept = { follower }
    return kept
  }

  #hasRoomAfter(sizeBytes: number): boolean {
    this.#uncheckedBytes += Math.max(minRecordBytes, sizeBytes)
    if (this.#uncheckedBytes < bytesPerCheck) return true
    this.#uncheckedBytes = 0
    return [...this.#kept.values()].reduce((sum, { follower }) => sum + (follower?.sizeBytes ?? 0), 0) <= maxKeptBytes
  }
}
