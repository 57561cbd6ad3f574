import { metadataTopic } from '../base/index.ts'
import type { ParsedConfig } from './broker-config.ts'

/** Holds groups and their committed offsets. */
export const offsetsTopic = '__consumer_offsets'
/** Holds the state of transactions. */
export const transactionsTopic = '__transaction_state'
/** Holds the state of share partitions. */
export const shareStateTopic = '__share_group_state'
/** Directory of the metadata log inside its log directory, named as in Kafka. */
export const metadataLogDirectory = `${metadataTopic}-0`

/** The broker writes these topics itself. Clients only read them. */
export function isInternalTopic(name: string): boolean {
  return name === offsetsTopic || name === transactionsTopic || name === shareStateTopic
}

/**
 * The partition of an internal topic that holds a key, as Kafka picks it: Java's `String.hashCode` without its sign (and
 * 0 for the one value whose sign cannot be taken), modulo the partitions.
 */
export function partitionFor(key: string, partitionCount: number): number {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = (Math.imul(31, hash) + key.charCodeAt(i)) | 0
  return hash === -(2 ** 31) ? 0 : Math.abs(hash) % partitionCount
}

/** A coordinator's topic, as it is created at its first use. */
export interface InternalTopic {
  readonly name: string
  readonly partitionCount: number
  readonly replicationFactor: number
  /** The operator set no replication factor. The controller then adds replicas as brokers join. */
  readonly grows: boolean
  readonly configs: ReadonlyMap<string, string>
}

/** The internal topics for a cluster that has `brokerCount` brokers. */
export function internalTopics({ values, entries }: ParsedConfig, brokerCount = 1): readonly InternalTopic[] {
  const isDefault = (key: string) => entries.get(key)?.source === 'default'
  const replication = (key: string, factor: number) => ({
    grows: isDefault(key),
    replicationFactor: isDefault(key) ? Math.max(1, Math.min(factor, brokerCount)) : factor,
  })
  const transactions = replication(
    'transaction.state.log.replication.factor',
    values.transactionStateLogReplicationFactor,
  )
  const shares = replication(
    'share.coordinator.state.topic.replication.factor',
    values.shareCoordinatorStateTopicReplicationFactor,
  )
  // The default needs three replicas. The controller sets it when the topic has grown to three.
  const minIsr = (key: string, count: number, replicationFactor: number) =>
    !isDefault(key) || replicationFactor >= 3 ? [['min.insync.replicas', String(count)] as const] : []
  return [
    {
      name: offsetsTopic,
      partitionCount: values.offsetsTopicNumPartitions,
      ...replication('offsets.topic.replication.factor', values.offsetsTopicReplicationFactor),
      configs: new Map([
        ['cleanup.policy', 'compact'],
        ['compression.type', 'producer'],
        segmentSize(values.offsetsTopicSegmentBytes),
      ]),
    },
    {
      name: transactionsTopic,
      partitionCount: values.transactionStateLogNumPartitions,
      ...transactions,
      configs: new Map<string, string>([
        ['cleanup.policy', 'compact'],
        ['compression.type', 'uncompressed'],
        ['unclean.leader.election.enable', 'false'],
        segmentSize(values.transactionStateLogSegmentBytes),
        ...minIsr('transaction.state.log.min.isr', values.transactionStateLogMinIsr, transactions.replicationFactor),
      ]),
    },
    {
      name: shareStateTopic,
      partitionCount: values.shareCoordinatorStateTopicNumPartitions,
      ...shares,
      configs: new Map<string, string>([
        ['cleanup.policy', 'compact'],
        ['compression.type', 'producer'],
        ['unclean.leader.election.enable', 'false'],
        segmentSize(values.shareCoordinatorStateTopicSegmentBytes),
        ...minIsr(
          'share.coordinator.state.topic.min.isr',
          values.shareCoordinatorStateTopicMinIsr,
          shares.replicationFactor,
        ),
      ]),
    },
  ]
}

/** `segment.bytes` must be at least 1 MiB. Tests use less to see logs roll. */
function segmentSize(bytes: number): [key: string, value: string] {
  return [bytes < 1024 * 1024 ? 'internal.segment.bytes' : 'segment.bytes', String(bytes)]
}
