/**
 * `rookery/client`: a Kafka client whose defaults keep the broker's guarantees, also through a failover.
 *
 *     await using kafka = await connect({ bootstrapServers: 'localhost:9092' })
 *     await kafka.send('orders', { key: 'anna', value: { item: 'latte' } })
 *
 * It speaks only Kafka's protocol, so it works with Apache Kafka too. It loads no broker code.
 */
export type {
  Client,
  ClientOptions,
  ConsumeBatchesOptions,
  ConsumedRecord,
  ConsumeOptions,
  Consumer,
  ConsumerStatus,
  ExactlyOnceContext,
  GroupListing,
  GroupOffset,
  HandlerContext,
  NewRecord,
  PartitionOffset,
  PartitionStatus,
  ReadOptions,
  ResetOptions,
  SentRecord,
  TopicListing,
  TopicOptions,
  Transaction,
  TransactionOptions,
} from './client/api/index.ts'
export { ClientError, connect } from './client/api/index.ts'
