/**
 * public-client: `rookery/client`. It checks a program's arguments, and passes them to the engines in `client/engine/`.
 *
 *   types.ts         the public types, with record-types.ts, consume-types.ts and admin-types.ts
 *   connect.ts       `connect`, on the real platform
 *   client.ts        the `Client`, on any platform
 *   options.ts       checks the options of `connect`
 *   sending.ts       `send` and `transaction`
 *   new-record.ts    checks a record, and encodes its value
 *   consume.ts       `consume` and `consumeBatches`; consume-*.ts have their options and handler calls
 *   read.ts          `read`
 *   topics.ts        `createTopic`, `listTopics` and `deleteTopic`
 *   groups.ts        `listGroups`, `groupOffsets` and `resetOffsets`
 *
 * Every error that leaves this directory is a `ClientError`. An exception of the application's code leaves it unchanged.
 * It imports no broker code, not even `config`.
 */
export { ClientError, type ConsumerStatus, type PartitionStatus } from '../../foundation/base/index.ts'
export type {
  GroupListing,
  GroupOffset,
  PartitionOffset,
  ResetOptions,
  TopicListing,
  TopicOptions,
} from './admin-types.ts'
export { connect } from './connect.ts'
export type {
  ConsumeBatchesOptions,
  ConsumeOptions,
  Consumer,
  ExactlyOnceContext,
  HandlerContext,
  ReadOptions,
} from './consume-types.ts'
export type { ConsumedRecord, NewRecord } from './record-types.ts'
export type {
  Client,
  ClientOptions,
  SentRecord,
  Transaction,
  TransactionOptions,
} from './types.ts'
