import {
  decodeMessage,
  type Message,
  type MessageInput,
  type Reader,
  shareGroupMessages,
} from '../../../../foundation/protocol/index.ts'
import { bytesOf, readValue } from '../record-bytes.ts'

type Messages = typeof shareGroupMessages
type ValueOf<Part extends keyof Messages> = Readonly<MessageInput<Messages[Part]['value']>>

interface PartRecord<Part extends keyof Messages> {
  readonly kind: 'share'
  readonly part: Part
  readonly groupId: string
  readonly value: ValueOf<Part> | null
}

/**
 * A record of a share group in `__consumer_offsets`, in Kafka's layout. `value` null is a tombstone.
 *
 *     10  member       a member's client and subscription
 *     11  group        the group epoch
 *     12  targetEpoch  the group epoch for which the targets were computed
 *     13  target       the partitions that the assignor chose for a member
 *     14  current      a member's epoch, and the partitions that it was told
 *     15  partitions   the partitions that have state in `__share_group_state`
 */
export type ShareGroupRecord =
  | PartRecord<'group'>
  | PartRecord<'targetEpoch'>
  | PartRecord<'partitions'>
  | ((PartRecord<'member'> | PartRecord<'target'> | PartRecord<'current'>) & { readonly memberId: string })

const partsByKind = new Map(
  Object.entries(shareGroupMessages).map(([part, { key }]) => [key.recordType, part as keyof Messages]),
)

export function encodeShareGroupRecord(record: ShareGroupRecord): { key: Buffer; value: Buffer | null } {
  const { key, value } = shareGroupMessages[record.part]
  return {
    key: bytesOf<Message>(key.recordType, key, 0, { ...record }),
    value: record.value === null ? null : bytesOf<Message>(0, value, 0, record.value),
  }
}

/** Undefined if `kind` is not that of a share group's record. `key` is positioned after the kind. */
export function decodeShareGroupRecord(kind: number, key: Reader, value: Buffer | null): ShareGroupRecord | undefined {
  const part = partsByKind.get(kind)
  if (part === undefined) return undefined
  const messages: Record<'key' | 'value', Message> = shareGroupMessages[part]
  const ids = decodeMessage(messages.key, 0, key)
  return { kind: 'share', part, ...ids, value: value && readValue(messages.value, value) } as ShareGroupRecord
}
