/** Reads what the former cluster's coordinators knew, from the directories of its internal topics. */
import { partitionName, type TopicPartition, type Uuid, zeroUuid } from '../../base/index.ts'
import { offsetsTopic, shareStateTopic, transactionsTopic } from '../../config/index.ts'
import {
  BatchView,
  decodeRecordKey,
  decodeVersioned,
  type KafkaRecord,
  maxConsumedBatchBytes,
  OffsetCommitKey,
  OffsetCommitValue,
  openRecordBytes,
  readMarker,
  readRecords,
  readRecordType,
  ShareSnapshotKey,
  ShareSnapshotValue,
  TransactionLogKey,
  TransactionLogValue,
} from '../../protocol/index.ts'
import type { SavedGroups } from '../copy/index.ts'
import { bestReplicasOf } from './best-replica.ts'
import type { FoundLog } from './found-logs.ts'

type OnLeftOut = (text: string) => void

/** Kafka's number of the state in which a commit is decided, and its markers are being written. */
const prepareCommit = 2

/** The partitions that the groups have offsets in. */
export function placesReadBy({ groups, shareGroups }: SavedGroups): TopicPartition[] {
  return [...groups.flatMap(({ commits }) => commits), ...shareGroups.flatMap(({ positions }) => positions)]
}

export function groupIdsOf({ groups, shareGroups }: SavedGroups): string[] {
  return [...groups, ...shareGroups].map(({ groupId }) => groupId).sort()
}

/** Transactions whose producers may have been told that they are committed, although partitions still lack the marker. */
export class DecidedCommits {
  /** Partition names by producer id. */
  readonly #partitions = new Map<number, ReadonlySet<string>>()

  static async read(logs: readonly FoundLog[], onLeftOut: OnLeftOut): Promise<DecidedCommits> {
    const decided = new DecidedCommits()
    const values = await lastValues(logs, transactionsTopic, [TransactionLogKey.recordType], onLeftOut, () => false)
    for (const { value } of values) {
      const transaction = decodeVersioned(TransactionLogValue, value)
      if (transaction.transactionStatus !== prepareCommit) continue
      const names = (transaction.transactionPartitions ?? []).flatMap(({ topic, partitionIds }) =>
        partitionIds.map((partition) => partitionName(topic, partition)),
      )
      decided.#partitions.set(transaction.producerId, new Set(names))
    }
    return decided
  }

  has(producerId: number, place: TopicPartition): boolean {
    return this.#partitions.get(producerId)?.has(partitionName(place)) === true
  }
}

/** The groups that have read one of `topics`, with the topics' new names. */
export async function readFormerGroups(
  logs: readonly FoundLog[],
  topics: readonly { readonly topicId: string; readonly formerName: string; readonly name: string }[],
  decided: DecidedCommits,
  onLeftOut: OnLeftOut,
): Promise<SavedGroups> {
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))
  const byName = new Map(topics.map((topic) => [topic.formerName, topic]))
  const nameOf = (topicId: Uuid, formerName = '') =>
    (topicId === zeroUuid ? byName.get(formerName) : byId.get(topicId))?.name
  const isCommitted = decided.has.bind(decided)

  const offsets = await lastValues(logs, offsetsTopic, [0, OffsetCommitKey.recordType], onLeftOut, isCommitted)
  const commits = offsets.flatMap(({ key, value }) => {
    const { group: groupId, topic: formerName, partition } = decodeRecordKey(OffsetCommitKey, key)
    const { offset, metadata, topicId } = decodeVersioned(OffsetCommitValue, value)
    const topic = nameOf(topicId, formerName)
    return topic === undefined ? [] : { groupId, commit: { topic, partition, offset, metadata } }
  })
  const snapshots = await lastValues(logs, shareStateTopic, [ShareSnapshotKey.recordType], onLeftOut, isCommitted)
  const positions = snapshots.flatMap(({ key, value }) => {
    const { groupId, topicId, partition } = decodeRecordKey(ShareSnapshotKey, key)
    const { startOffset, stateBatches } = decodeVersioned(ShareSnapshotValue, value)
    const states = stateBatches.map(({ retry, ...batch }) => ({ ...batch, ...(retry && { retry }) }))
    const topic = nameOf(topicId)
    return topic === undefined ? [] : { groupId, position: { topic, partition, startOffset, states } }
  })
  return {
    groups: [...Map.groupBy(commits, ({ groupId }) => groupId)].map(([groupId, own]) => ({
      groupId,
      commits: own.map(({ commit }) => commit),
    })),
    shareGroups: [...Map.groupBy(positions, ({ groupId }) => groupId)].map(([groupId, own]) => ({
      groupId,
      positions: own.map(({ position }) => position),
    })),
  }
}

type Entry = Pick<KafkaRecord, 'timestamp'> & { readonly key: Buffer; readonly value: Buffer | null }

/** The last value of each key of these record types. Among several former clusters, the newest record wins. */
async function lastValues(
  logs: readonly FoundLog[],
  topic: string,
  recordTypes: readonly number[],
  onLeftOut: OnLeftOut,
  isCommitted: (producerId: number, place: TopicPartition) => boolean,
): Promise<{ key: Buffer; value: Buffer }[]> {
  const newest = new Map<string, Entry>()
  const ofTopic = logs.filter((log) => log.topic === topic)
  for (const own of Map.groupBy(ofTopic, ({ topicId }) => topicId).values()) {
    for (const [partition, replica] of await bestReplicasOf(own)) {
      const last = new Map<string, Entry & { readonly offset: number }>()
      const open = new Map<number, (Entry & { readonly offset: number })[]>()
      const apply = (entries: readonly (Entry & { readonly offset: number })[] = []) => {
        for (const entry of entries) {
          // A commit in a transaction does not replace a later one that was made outside of it.
          const name = entry.key.toString('latin1', 2)
          if (entry.offset > (last.get(name)?.offset ?? -1)) last.set(name, entry)
        }
      }
      for await (const batch of replica.read(0)) {
        if (!('bytes' in batch)) {
          const offsets = `offsets ${batch.firstOffset} to ${batch.endOffset - 1}`
          onLeftOut(
            `No copy of ${topic}-${partition} has the ${offsets}, so what it says of groups or transactions may be old`,
          )
          continue
        }
        const view = new BatchView(batch.bytes)
        const { producerId } = view
        if (view.isControl) {
          if (readMarker(view)?.result === 'commit') apply(open.get(producerId))
          open.delete(producerId)
          continue
        }
        const entries = [...readRecords(view, openRecordBytes(view, maxConsumedBatchBytes))].flatMap(
          ({ key, value, offset, timestamp }) =>
            key !== null && recordTypes.includes(readRecordType(key))
              ? { key: Buffer.from(key), value: value && Buffer.from(value), offset, timestamp }
              : [],
        )
        if (view.isTransactional) open.set(producerId, [...(open.get(producerId) ?? []), ...entries])
        else apply(entries)
      }
      for (const [producerId, entries] of open) if (isCommitted(producerId, { topic, partition })) apply(entries)
      for (const [name, entry] of last)
        if (entry.timestamp >= (newest.get(name)?.timestamp ?? -1)) newest.set(name, entry)
    }
  }
  return [...newest.values()].flatMap(({ key, value }) => (value === null ? [] : { key, value }))
}
