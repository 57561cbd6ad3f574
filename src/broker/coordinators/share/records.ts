import {
  decodeRecordKey,
  decodeVersioned,
  encodeRecordKey,
  encodeVersioned,
  type MessageType,
  readRecordType,
  ShareSnapshotKey,
  ShareSnapshotValue,
} from '../../../foundation/protocol/index.ts'
import type { RecordCodec } from '../runtime/index.ts'
import type { SharePartitionKey } from './ports.ts'
import type { StateBatch } from './state-batches.ts'

/** The whole stored state of a share partition. */
export type ShareSnapshot = Omit<MessageType<typeof ShareSnapshotValue>, 'stateBatches'> & {
  readonly stateBatches: readonly StateBatch[]
}

/** A record of `__share_group_state`. A null value is a tombstone. */
export interface ShareRecord {
  readonly key: SharePartitionKey
  readonly value: ShareSnapshot | null
}

/** Kafka's layout, which its tools read. Only snapshots are written, so compaction keeps all that a load needs. */
export const shareRecordCodec: RecordCodec<ShareRecord> = {
  encode: ({ key, value }) => ({
    key: encodeRecordKey(ShareSnapshotKey, key),
    value: value === null ? null : encodeVersioned(ShareSnapshotValue, 0, value),
  }),
  isReplacedByKey: () => true,
  decode(key, value) {
    if (readRecordType(key) !== ShareSnapshotKey.recordType) return undefined
    return {
      key: decodeRecordKey(ShareSnapshotKey, key),
      value: value === null ? null : decodeVersioned(ShareSnapshotValue, value),
    }
  },
}

/** The key of FindCoordinator. Its hash picks the partition of `__share_group_state`. */
export function coordinatorKeyOf({ groupId, topicId, partition }: SharePartitionKey): string {
  return `${groupId}:${topicId}:${partition}`
}
