/** Recognizes the topics in which Kafka Connect and schema registries keep their state. Users choose those topics' names. */

import { type Cluster, isPermissionError } from '../../client/engine/index.ts'
import { forEachBounded } from '../../foundation/base/index.ts'
import { CorruptBatchError } from '../../foundation/protocol/index.ts'
import { type DescribedTopic, policiesOf, topicPartitionsOf } from '../copy/index.ts'
import { firstRecordIn, maxConcurrentPartitions, rangesIn, recordsIn } from './record-ranges.ts'

/** The start of a record's key in each kind of topic. */
const keyPatterns = {
  status: /^status-(?:connector|task|topic)-/,
  connect: /^(?:connector-|tasks?-|commit-|target-state-|session-key|\["|\{"schema":null,"payload":\[)/,
  schemas: /^\{.*"keytype"/,
} as const

/** A compacted topic may be any tool's if it is empty, or has a format from before Kafka 0.11. */
type ToolTopicKind = keyof typeof keyPatterns | 'unknown'

/** The kinds by topic. Other topics are left out, as are those that this user may not read. */
export async function toolTopicsOf(
  cluster: Cluster,
  topics: readonly DescribedTopic[],
): Promise<Map<string, ToolTopicKind>> {
  const compacted = topics.filter(({ effective }) => policiesOf(effective).isCompacted)
  const rangeOf = await rangesIn(cluster, topicPartitionsOf(compacted))
  const kinds = new Map<string, ToolTopicKind>()
  await forEachBounded(compacted, maxConcurrentPartitions, async (topic) => {
    try {
      for (const topicPartition of topicPartitionsOf([topic])) {
        const record = await firstRecordIn(topicPartition, rangeOf(topicPartition))
        if (record === undefined) continue
        const [kind] = Object.entries(keyPatterns).find(([, pattern]) => pattern.test(String(record.key))) ?? []
        if (kind !== undefined) kinds.set(topic.name, kind as ToolTopicKind)
        return
      }
      kinds.set(topic.name, 'unknown')
    } catch (error) {
      if (error instanceof CorruptBatchError) kinds.set(topic.name, 'unknown')
      else if (!isPermissionError(error)) throw error
    }
  })
  return kinds
}

export interface ConnectStatus {
  /** Each as `host:port`. */
  readonly workerIds: readonly string[]
  /** The topics that its connectors have used (KIP-558). Undefined if a connector has reported none. */
  readonly topics: readonly string[] | undefined
}

export async function readConnectStatus(cluster: Cluster, topic: DescribedTopic): Promise<ConnectStatus> {
  const topicPartitions = topicPartitionsOf([topic])
  const rangeOf = await rangesIn(cluster, topicPartitions)
  const values = new Map<string, string>()
  for (const topicPartition of topicPartitions) {
    for await (const { key, value } of recordsIn(topicPartition, rangeOf(topicPartition), 0)) {
      if (value === null) values.delete(String(key))
      else values.set(String(key), String(value))
    }
  }
  const matches = (texts: Iterable<string>, pattern: RegExp) =>
    [...texts].map((text) => pattern.exec(text)).filter((match) => match !== null)
  const uses = matches(values.keys(), /^status-topic-([^:]+):connector-(.*)/)
  const isKnown = matches(values.keys(), /^status-connector-(.*)/).every(([, name]) =>
    uses.some(([, , connector]) => connector === name),
  )
  return {
    workerIds: matches(values.values(), /"worker_id":"([^"]+)"/).map(([, id]) => id!),
    topics: isKnown ? uses.map(([, name]) => name!) : undefined,
  }
}
