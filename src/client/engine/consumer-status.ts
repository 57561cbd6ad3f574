import type { ConsumerStatus, PartitionStatus } from '../../foundation/base/index.ts'
import { byTopicAndPartition } from './offsets.ts'

export function statusOf(state: ConsumerStatus['state'], partitions: readonly PartitionStatus[]): ConsumerStatus {
  const lags = partitions.flatMap(({ lag }) => lag ?? [])
  const known = lags.reduce((sum, each) => sum + each, 0)
  const lag = known === 0 && (lags.length < partitions.length || state === 'disconnected') ? null : known
  return { state, lag, partitions: partitions.toSorted(byTopicAndPartition) }
}
