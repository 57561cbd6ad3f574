import type { ProducerId } from '../../../foundation/base/index.ts'
import {
  decodeRecordKey,
  decodeVersioned,
  encodeRecordKey,
  encodeVersioned,
  MalformedRequestError,
  readRecordType,
  TransactionLogKey,
  TransactionLogValue,
} from '../../../foundation/protocol/index.ts'
import type { ProducerRef, RecordCodec } from '../runtime/index.ts'
import { lastClientEpoch, producerOf, type Transaction, transactionStates } from './transaction.ts'

/** A record of `__transaction_state`. A null value is a tombstone. */
export interface TransactionRecord {
  readonly transactionalId: string
  readonly value: Transaction | null
}

const valueVersion = 1

/** Kafka's layout, which its tools read. Reads value versions 0 and 1. */
export const transactionRecordCodec: RecordCodec<TransactionRecord> = {
  encode: ({ transactionalId, value }) => ({
    key: encodeRecordKey(TransactionLogKey, { transactionalId }),
    value: value === null ? null : encodeValue(value),
  }),
  isReplacedByKey: () => true,
  decode(key, value) {
    if (readRecordType(key) !== TransactionLogKey.recordType) return undefined
    const { transactionalId } = decodeRecordKey(TransactionLogKey, key)
    return { transactionalId, value: value === null ? null : decodeValue(transactionalId, value) }
  },
}

function encodeValue(transaction: Transaction): Buffer {
  const { state, partitions } = transaction
  return encodeVersioned(TransactionLogValue, valueVersion, {
    producerId: transaction.producer.producerId,
    producerEpoch: transaction.producer.producerEpoch,
    previousProducerId: transaction.previous?.producerId,
    nextProducerId: transaction.nextProducerId,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStatus: transactionStates.indexOf(state),
    transactionPartitions:
      state === 'Empty' ? null : [...partitions].map(([topic, indexes]) => ({ topic, partitionIds: [...indexes] })),
    transactionLastUpdateTimestampMs: transaction.updatedMs,
    transactionStartTimestampMs: transaction.startMs,
    clientTransactionVersion: transaction.version,
  })
}

function decodeValue(transactionalId: string, bytes: Buffer): Transaction {
  const value = decodeVersioned(TransactionLogValue, bytes)
  const state = transactionStates[value.transactionStatus]
  if (state === undefined)
    throw new MalformedRequestError(`TransactionLogValue has no state ${value.transactionStatus}`)
  const producer = producerOf(value)
  return {
    transactionalId,
    state,
    producer,
    previous: previousOf(producer, value.previousProducerId),
    nextProducerId: value.nextProducerId < 0 ? undefined : (value.nextProducerId as ProducerId),
    timeoutMs: value.transactionTimeoutMs,
    partitions: new Map(value.transactionPartitions?.map(({ topic, partitionIds }) => [topic, new Set(partitionIds)])),
    startMs: value.transactionStartTimestampMs,
    updatedMs: value.transactionLastUpdateTimestampMs,
    version: value.clientTransactionVersion,
  }
}

/** The format has no previous epoch, but an epoch only rises by one, and an id only changes after its last epoch. */
function previousOf(current: ProducerRef, producerId: number): ProducerRef | undefined {
  if (producerId < 0) return undefined
  return producerOf({
    producerId,
    producerEpoch: producerId === current.producerId ? current.producerEpoch - 1 : lastClientEpoch,
  })
}
