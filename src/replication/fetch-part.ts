import { DelayedFetch } from './delayed-fetch.ts'
import { FetchAttempt, type ReadSources } from './fetch-attempt.ts'
import type { FetchRequest } from './service.ts'

export type PartRead = Pick<
  FetchAttempt,
  'partitions' | 'sizeBytes' | 'throttledIndexes' | 'throttledMs' | 'mustAnswer'
>

/**
 * The partitions of one fetch that are on one thread. The caller runs the long poll, and so the request's times and sizes
 * are not used. Each call releases the last read and ends the last wait.
 */
export interface FetchPart {
  /** No other call may be made until it has settled. */
  read(limitBytes: number): Promise<PartRead>
  /** Resolves when `missingBytes` have become readable since the last read, or as a `DelayedFetch` ends otherwise. */
  wait(missingBytes: number, maxWaitMs: number): Promise<void>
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

  async read(limitBytes: number): Promise<PartRead> {
    this.close()
    const attempt = new FetchAttempt(this.#sources, this.#request, limitBytes)
    this.#attempt = attempt
    await attempt.readAll()
    return attempt
  }

  wait(missingBytes: number, maxWaitMs: number): Promise<void> {
    this.close()
    const { timers } = this.#sources.platform
    return new Promise((resolve) => {
      this.#wait = new DelayedFetch(timers, this.#attempt!.watched, missingBytes, maxWaitMs, undefined, resolve)
    })
  }

  close(): void {
    this.#attempt?.release()
    this.#wait?.end()
    this.#wait = undefined
  }
}
