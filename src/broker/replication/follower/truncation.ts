import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import type { Divergence, PartitionLog, StartOver } from '../../../storage/log/index.ts'
import type { Partition } from '../partition.ts'

/** The change that makes a follower's log fit its leader's. */
export interface Truncation {
  /** The follower's records from here on are missing from the leader's log, or differ. Infinite if none are. */
  readonly divergesAt: Offset
  /** Set if the whole log goes. The next append gets this offset. */
  readonly restartOffset?: Offset
}

export interface DivergingEpoch {
  readonly epoch: LeaderEpoch
  readonly endOffset: Offset
}

/**
 * The response that tells a follower to copy the log again, although its records are the leader's. A real divergence
 * never names an epoch above the follower's last one.
 */
export function startOverEpoch(lastFetchedEpoch: LeaderEpoch | -1): DivergingEpoch {
  return { epoch: (lastFetchedEpoch + 1) as LeaderEpoch, endOffset: 0 }
}

/** The logs agree up to the lower of their two ends of `diverging.epoch`. `leaderStartOffset` is -1 if it is unknown. */
export function divergenceOf(log: PartitionLog, diverging: DivergingEpoch, leaderStartOffset: Offset): Truncation {
  const { logStartOffset, latestEpoch } = log
  if (diverging.endOffset === 0) {
    const divergesAt = diverging.epoch > latestEpoch ? Number.POSITIVE_INFINITY : logStartOffset
    if (divergesAt === Number.POSITIVE_INFINITY && leaderStartOffset >= log.logEndOffset)
      return { divergesAt, restartOffset: leaderStartOffset }
    // Batches and open transactions below the log start have to go too.
    return {
      divergesAt,
      restartOffset: leaderStartOffset < 0 ? logStartOffset : Math.min(logStartOffset, leaderStartOffset),
    }
  }
  const own = log.endOffsetForEpoch(diverging.epoch)
  const ownEndOffset = own.leaderEpoch < 0 ? logStartOffset : own.endOffset
  return { divergesAt: Math.max(Math.min(ownEndOffset, diverging.endOffset), logStartOffset) }
}

/** For a follower whose end is outside the leader's log, which begins after it or ends before it. */
export function outOfRangeOf(log: PartitionLog, leaderStartOffset: Offset, leaderEndOffset: Offset): Truncation {
  const { logStartOffset, logEndOffset } = log
  if (leaderStartOffset > logEndOffset)
    return { divergesAt: Number.POSITIVE_INFINITY, restartOffset: leaderStartOffset }
  if (leaderEndOffset < logStartOffset) return { divergesAt: logStartOffset, restartOffset: leaderStartOffset }
  return { divergesAt: Math.min(logEndOffset, leaderEndOffset) }
}

export function removalOf(
  { divergesAt, restartOffset }: Truncation,
  { isEligible, keepsCutPrefix, keepsCutSuffix }: Pick<Partition, 'isEligible' | 'keepsCutPrefix' | 'keepsCutSuffix'>,
): Divergence | StartOver {
  return restartOffset !== undefined && divergesAt === Number.POSITIVE_INFINITY
    ? { cause: 'start-over', offset: restartOffset, isEligible, keepsCopy: keepsCutPrefix }
    : { cause: 'divergence', offset: divergesAt, restartOffset, keepsCopy: keepsCutSuffix }
}
