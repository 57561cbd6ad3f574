import type { LeaderEpoch, Offset } from '../base/index.ts'
import { DelayedFetch } from './delayed-fetch.ts'
import { FetchAttempt, type ReadSources, readLimitOf } from './fetch-attempt.ts'
import { type FetchPart, LocalFetchPart } from './fetch-part.ts'
import { Partition } from './partition.ts'
import type { FetchAnswer, FetchRequest, ListOffsetOutcome, ListOffsetRequest, ReplicaRefused } from './service.ts'

/** Serves fetches and offset lookups from the replicas on this broker. */
export class ReplicaReads {
  readonly #options: ReadSources

  constructor(options: ReadSources) {
    this.#options = options
  }

  async fetch(request: FetchRequest): Promise<FetchAnswer> {
    const startedMs = this.#options.platform.clock.monotonic()
    for (;;) {
      const attempt = await this.#readWithin(request)
      const waitedMs = this.#options.platform.clock.monotonic() - startedMs
      const leftMs = Math.min(request.maxWaitMs - waitedMs, attempt.throttledMs || Number.POSITIVE_INFINITY)
      const isEnough = attempt.mustAnswer || attempt.sizeBytes >= Math.min(request.minBytes, attempt.limitBytes)
      if (isEnough || waitedMs >= request.maxWaitMs || request.signal?.aborted) {
        this.#options.quotas.leader.record(attempt.throttledBytes)
        return attempt
      }
      attempt.release()
      await new Promise<void>((resolve) => {
        const missingBytes = Math.min(request.minBytes, attempt.limitBytes) - attempt.sizeBytes
        new DelayedFetch(this.#options.platform.timers, attempt.watched, missingBytes, leftMs, request.signal, resolve)
      })
      // Without a wait the read has to borrow in this same microtask.
      const memory = request.waitForMemory?.()
      if (memory !== undefined) await memory
    }
  }

  openPart(request: FetchRequest): FetchPart {
    return new LocalFetchPart(this.#options, request)
  }

  async #readWithin(request: FetchRequest): Promise<FetchAttempt> {
    const loan = request.lend?.(request.maxBytes)
    try {
      const attempt = new FetchAttempt(this.#options, request, loan?.bytes ?? request.maxBytes)
      await attempt.readAll()
      return attempt
    } finally {
      loan?.giveBack()
    }
  }

  async listOffset(request: ListOffsetRequest): Promise<ListOffsetOutcome> {
    const partition = await this.#options.find(request)
    if (!(partition instanceof Partition)) return partition
    const refused = partition.checkLeader(request.currentLeaderEpoch)
    if (refused !== undefined) return refused
    const { log } = partition
    const endOffset = request.byFollower === true ? log.logEndOffset : partition.endOffsetFor(readLimitOf(request))
    // A lower end than the previous leader gave would make a client miss records.
    const mayBeTooLow = request.byFollower !== true && !partition.isEndKnown
    try {
      switch (request.target) {
        case 'latest':
          if (mayBeTooLow) return offsetNotAvailable
          return { ok: true, offset: endOffset, timestampMs: -1, leaderEpoch: partition.leaderEpoch }
        case 'earliest':
          return {
            ok: true,
            offset: log.logStartOffset,
            timestampMs: -1,
            leaderEpoch: log.epochForOffset(log.logStartOffset),
          }
        case 'max-timestamp':
          if (mayBeTooLow) return offsetNotAvailable
          return foundOffset(await log.offsetOfMaxTimestamp(endOffset))
        default: {
          const found = await log.offsetForTimestamp(request.target.timestampMs, endOffset)
          return found === undefined && mayBeTooLow ? offsetNotAvailable : foundOffset(found)
        }
      }
    } catch (error) {
      return partition.refusalOf(error)
    }
  }
}

const offsetNotAvailable: ReplicaRefused = { ok: false, reason: 'offset-not-available' }

function foundOffset(
  found: { timestamp: number; offset: Offset; leaderEpoch: LeaderEpoch } | undefined,
): ListOffsetOutcome {
  if (found === undefined) return { ok: true, offset: -1, timestampMs: -1, leaderEpoch: -1 as LeaderEpoch }
  return { ok: true, offset: found.offset, timestampMs: found.timestamp, leaderEpoch: found.leaderEpoch }
}
