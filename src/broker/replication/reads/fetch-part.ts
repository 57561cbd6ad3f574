import type { FetchRequest } from '../service.ts'
import { DelayedFetch } from './delayed-fetch.ts'
import { FetchAttempt, type ReadSources } from './fetch-attempt.ts'

export type PartRead = Pick<FetchAttempt, 'partitions' | 'sizeBytes' | 'unreadBytes' | 'mustRespond'> & {
  /** A partition waits for a download from tiered storage. */
  readonly isDownloading?: boolean | undefined
}

/**
 * The partitions of one fetch, or those of them that are on one thread. `longPoll` drives it, so the request's wait and
 * `minBytes` only tell a read when it may stop early. Each call releases the last read and ends the last wait.
 */
export interface FetchPart {
  /** No other call may be made until it has settled. */
  read(limitBytes: number): Promise<PartRead>
  /** Calls `onEnd` when `missingBytes` have become readable since the last read, or as a `DelayedFetch` ends otherwise. */
  wait(missingBytes: number, maxWaitMs: number, onEnd: () => void): void
  close(): void
}

export class LocalFetchPart implements FetchPart {
  readonly #sources: ReadSources
  readonly #request: FetchRequest
  #attempt: FetchAttempt | undefined
  #wait: DelayedFetch | undefined

  constructor(sources: ReadSources, request: FetchRequest) {
    this.#sources = sources
    this.#request = request
  }

  read(limitBytes: number): Promise<PartRead> {
    this.close()
    const attempt = new FetchAttempt(this.#sources, this.#request, limitBytes)
    this.#attempt = attempt
    return attempt.readAll()
  }

  wait(missingBytes: number, maxWaitMs: number, onEnd: () => void): void {
    this.close()
    const { timers } = this.#sources.platform
    const { watched, downloads } = this.#attempt!
    const wait = new DelayedFetch(timers, watched, missingBytes, maxWaitMs, onEnd)
    this.#wait = wait
    if (downloads !== undefined) void Promise.race(downloads).then(() => wait.end())
  }

  close(): void {
    this.#attempt?.release()
    this.#wait?.end()
    this.#wait = undefined
  }
}
