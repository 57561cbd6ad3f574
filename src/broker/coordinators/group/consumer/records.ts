import { ownCopy } from '../../../../foundation/base/index.ts'
import {
  decodeMessage,
  consumerGroupRecords as formats,
  type Message,
  type MessageType,
  type Reader,
} from '../../../../foundation/protocol/index.ts'
import { bytesOf, readValue } from '../record-bytes.ts'

type Part = keyof typeof formats
type ValueOf<P extends Part> = MessageType<(typeof formats)[P]['value']>

/** The facts that a member has told about itself. Its topic names are sorted. */
export type MemberProfile = ValueOf<'member'>
/** The partitions that a member holds, and its epoch. */
export type MemberAssignment = ValueOf<'assignment'>

/**
 * A record of a consumer group; `value` null is a tombstone. A group is the latest value of each key, and nothing else, so
 * its records may be replayed in any order that compaction leaves.
 *
 *     part          name        value
 *     epoch         ''          the group epoch, and a hash of the subscribed topics
 *     targetEpoch   ''          the group epoch for which the targets were computed
 *     member        member id   its subscription and settings
 *     target        member id   the partitions that it should hold
 *     assignment    member id   the partitions that it holds, and those that it must release
 *     pattern       pattern     the topics that it matches
 */
export type ConsumerRecord = {
  [P in Part]: {
    readonly kind: 'consumer'
    readonly groupId: string
    readonly part: P
    readonly name: string
    readonly value: ValueOf<P> | null
  }
}[Part]

const partByRecordType = new Map((Object.keys(formats) as Part[]).map((part) => [formats[part].key.recordType, part]))

export function encodeConsumerRecord({ groupId, part, name, value }: ConsumerRecord) {
  const format = formats[part]
  // Each key encodes only the fields that it has.
  const key = { groupId, memberId: name, regularExpression: name }
  return {
    key: bytesOf(format.key.recordType, format.key, 0, key),
    value: value === null ? null : bytesOf(0, format.value, 0, value as never),
  }
}

/** `key` stands behind the record type. Returns undefined for a record of another type of group. */
export function decodeConsumerRecord(
  recordType: number,
  key: Reader,
  bytes: Buffer | null,
): ConsumerRecord | undefined {
  const part = partByRecordType.get(recordType)
  if (part === undefined) return undefined
  const format: { readonly key: Message; readonly value: Message } = formats[part]
  const { groupId, memberId, regularExpression } = decodeMessage(format.key, 0, key)
  const name = memberId ?? regularExpression ?? ''
  // A classic member's metadata is a slice, which would pin the whole batch.
  const value = bytes === null ? null : readValue(format.value, part === 'member' ? ownCopy(bytes) : bytes)
  return { kind: 'consumer', groupId, part, name, value } as ConsumerRecord
}
