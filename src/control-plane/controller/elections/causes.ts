import type { BrokerImage, MetadataRecord } from '../../metadata/index.ts'

/**
 * The reasons for a change of a partition's leader. They are the values of `cause` in the log and in the metrics, and
 * docs/runbooks/leader-changed.md explains each. They are not stored, so only the controller that decides knows them.
 */
export const leaderChangeCauses = [
  'broker-crashed',
  'broker-silent',
  'broker-stopped',
  'broker-unreachable',
  'hung-thread',
  'wrong-clock',
  'stalled-disk',
  'full-disk',
  'failed-disk',
  'damaged-replica',
  'offline-replica',
  'broker-returned',
  'logs-compared',
  'preferred-election',
  'reassignment',
  'operator',
  'config-changed',
  'restored-metadata',
  'previous-controller',
  // A decision has changed a leader without naming a cause, which is a bug.
  'unknown',
] as const

export type LeaderChangeCause = (typeof leaderChangeCauses)[number]

/** One cause for all records of a decision, or one for each record. */
export type DecisionCause = LeaderChangeCause | ReadonlyMap<MetadataRecord, LeaderChangeCause>

/** A stopping broker keeps the partitions that nobody else can lead, and may exit before it is fenced. That is no failure. */
export function causeOfFence(
  run: BrokerImage | undefined,
  seen: 'broker-crashed' | 'broker-silent',
): LeaderChangeCause {
  return run?.inControlledShutdown ? 'broker-stopped' : seen
}
