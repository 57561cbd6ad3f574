/** The consumer protocol inside the byte strings of JoinGroup and SyncGroup. */
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
  decodeMessage,
  isStorable,
  MalformedRequestError,
  type Message,
  Reader,
} from '../../../../foundation/protocol/index.ts'
import type { GroupTopics } from '../context.ts'
import { bytesOf } from '../record-bytes.ts'
import { PartitionMap, type Partitions } from './partitions.ts'

/** Undefined if the bytes are no subscription, or if one of its strings would not fit into a record. */
export function readSubscription(bytes: Buffer): ConsumerProtocolSubscription | undefined {
  const subscription = readVersioned(ConsumerProtocolSubscription, bytes)
  return subscription?.topics.every(isStorable) && isStorable(subscription.rackId ?? '') ? subscription : undefined
}

/** Undefined if the bytes are no assignment. */
export function readAssignment(bytes: Buffer): ConsumerProtocolAssignment | undefined {
  return readVersioned(ConsumerProtocolAssignment, bytes)
}

/** Later versions only add fields. Some clients name a later version than they write, so version 0 is tried too. */
function readVersioned<F extends Message['fields']>(message: Message<F>, bytes: Buffer) {
  if (bytes.length < 2 || bytes.readInt16BE(0) < 0) return undefined
  for (const version of [Math.min(bytes.readInt16BE(0), message.versions.max), 0]) {
    try {
      return decodeMessage(message, version, new Reader(bytes.subarray(2)))
    } catch (error) {
      if (!(error instanceof MalformedRequestError)) throw error
    }
  }
  return undefined
}

/** Encodes an assignment in the version of the member's own `subscription`. Leaves out deleted topics. */
export function assignmentBytes(list: Partitions, subscription: Buffer, topics: GroupTopics): Buffer {
  const version = Math.min(subscription.readInt16BE(0), ConsumerProtocolAssignment.versions.max)
  const assignedPartitions = list.flatMap(({ topicId, partitions }) => {
    const topic = topics.byId(topicId)?.name
    return topic === undefined ? [] : [{ topic, partitions }]
  })
  return bytesOf(version, ConsumerProtocolAssignment, version, { assignedPartitions })
}

/** Resolves topic names, and maps each partition to `epoch`. Leaves out partitions that do not exist. */
export function partitionsByName(
  list: ConsumerProtocolAssignment['assignedPartitions'],
  topics: GroupTopics,
  epoch: number,
): PartitionMap {
  const map = new PartitionMap()
  for (const { topic: name, partitions } of list) {
    const topic = topics.byName(name)
    if (topic === undefined) continue
    for (const partition of partitions) {
      if (partition >= 0 && partition < topic.partitions.length) map.set(topic.topicId, partition, epoch)
    }
  }
  return map
}
