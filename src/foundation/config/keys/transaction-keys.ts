import { int, short } from './keys.ts'

/** The broker keys of the transaction coordinator. */
export const transactionKeys = {
  transactionMaxTimeoutMs: int('transaction.max.timeout.ms', {
    default: 900_000,
    min: 1,
    doc: 'The maximum transaction timeout that a producer may request',
  }),
  transactionalIdExpirationMs: int('transactional.id.expiration.ms', {
    default: 604_800_000,
    min: 1,
    doc: 'A transactional id expires after this long without use',
  }),
  transactionRemoveExpiredTransactionCleanupIntervalMs: int(
    'transaction.remove.expired.transaction.cleanup.interval.ms',
    {
      default: 3_600_000,
      min: 1,
      doc: 'Time between two checks for expired transactional ids',
    },
  ),
  transactionStateLogNumPartitions: int('transaction.state.log.num.partitions', {
    default: 50,
    min: 1,
    doc: 'Partitions of __transaction_state when it is created',
  }),
  transactionStateLogReplicationFactor: short('transaction.state.log.replication.factor', {
    default: 3,
    singleNodeDefault: 1,
    min: 1,
    doc: 'Replicas of each partition of __transaction_state',
  }),
  transactionStateLogMinIsr: int('transaction.state.log.min.isr', {
    default: 2,
    singleNodeDefault: 1,
    min: 1,
    doc: 'The min.insync.replicas of __transaction_state; the default applies once the topic has three replicas',
  }),
  transactionStateLogSegmentBytes: int('transaction.state.log.segment.bytes', {
    default: 104_857_600,
    min: 1,
    doc: 'The segment size of __transaction_state',
  }),
  addPartitionsToTxnRetryBackoffMaxMs: int('add.partitions.to.txn.retry.backoff.max.ms', {
    default: 100,
    min: 0,
    doc: 'The maximum time that a request waits for the markers of a completing transaction',
  }),
}
