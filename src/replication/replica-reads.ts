import type { LeaderEpoch, Offset } from '../base/index.ts'
import { type ReadSources, readLimitOf } from './fetch-attempt.ts'
import { type FetchPart, LocalFetchPart } from './fetch-part.ts'
import { longPoll } from './long-poll.ts'
import { Partition } from './partition.ts'
import type { FetchAnswer, FetchRequest, ListOffsetOutcome, ListOffsetRequest, ReplicaRefused } from './service.ts'

/** Serves fetches and offset lookups from the replicas on this broker. */
export class ReplicaReads {
  readonly #options: ReadSources

  constructor(options: ReadSources) {
    this.#options = options
  }

  fetch(request: FetchRequest): Promise<FetchAnswer> {
    return longPoll(request, this.openPart, this.#options.platform, this.#options.quotas.leader)
  }

  readonly openPart = (request: FetchRequest): FetchPart => new LocalFetchPart(this.#options, request)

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
