/** Decides whether a leader's refusal means that a position is lost. Calling it lost stops a service, so every other explanation is ruled out first. */
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import type { RawPartition } from '../fetch-request.ts'
import { type Feed, LostPositionError, type Position, positionAt } from './feed.ts'

/** `go on`: the feed's position has changed, and can be fetched at once. `ask again`: with fresh metadata. */
type Verdict = LostPositionError | 'go on' | 'ask again' | 'no matter of the position'

/** A leader that is only behind learns its new epoch within so many tries, which take about 2 s. */
const maxUnknownEpochTries = 10

/** For an answer with an error or a diverging epoch. `leaderEpoch` is the leader's, as the metadata tells it. */
export function judgePosition(
  feed: Feed,
  from: Position,
  leaderEpoch: number,
  { errorCode, divergingEpoch }: Pick<RawPartition, 'errorCode' | 'divergingEpoch'>,
): Verdict {
  const { offset } = from
  const isEpochSuspect = feed.isEpochForeign && from.leaderEpoch >= 0
  const isEpochAhead = isEpochSuspect && from.leaderEpoch > leaderEpoch

  if (errorCode === ErrorCode.NONE) {
    // A tool commits the leader's present epoch, which may have no records before the offset, or none at all.
    if (!isEpochSuspect || divergingEpoch.endOffset < offset)
      return new LostPositionError('LOG_TRUNCATED', feed, offset, Math.min(offset, divergingEpoch.endOffset))
    feed.startAt(positionAt(offset))
    return 'go on'
  }

  if (errorCode === ErrorCode.UNKNOWN_LEADER_EPOCH && isEpochAhead) {
    // Offsets that were copied from another cluster have its epochs, which this one may never reach.
    if (++feed.refusalCount < maxUnknownEpochTries) return 'ask again'
    feed.refusalCount = 0
    feed.unverifiedEpoch = from.leaderEpoch
    feed.startAt(positionAt(offset))
    return 'go on'
  }

  if (errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE) return 'no matter of the position'
  // A deposed leader that is cut off has a shorter log, and only the epoch would have shown that.
  if (feed.unverifiedEpoch > leaderEpoch) return 'ask again'
  if (++feed.refusalCount > 1) return new LostPositionError('OFFSET_OUT_OF_RANGE', feed, offset)
  // Kafka also answers so for an epoch that its log does not know.
  if (isEpochSuspect) feed.startAt(positionAt(offset))
  return 'ask again'
}
