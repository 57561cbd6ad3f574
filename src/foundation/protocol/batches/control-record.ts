import type { ProducerEpoch, ProducerId } from '../../base/index.ts'
import { buildBatch } from './batch-builder.ts'
import type { BatchView } from './batch-view.ts'
import { type KafkaRecord, readRecords } from './records.ts'

/**
 * The marker that ends a transaction: the only record of a control batch.
 *
 *     key    int16 version 0 | int16 type: 0 abort, 1 commit
 *     value  int16 version 0 | int32 coordinator epoch
 */
export interface ControlRecord {
  readonly type: 'abort' | 'commit'
  /** Leader epoch of the transaction coordinator that wrote it. */
  readonly coordinatorEpoch: number
}

export interface ControlBatchOptions extends ControlRecord {
  readonly producerId: number
  readonly producerEpoch: number
  readonly timestamp: number
  readonly baseOffset?: number
  readonly leaderEpoch?: number
}

export function buildControlBatch(options: ControlBatchOptions): Buffer {
  const { type, coordinatorEpoch, timestamp, ...batch } = options
  const key = Buffer.alloc(4)
  key.writeInt16BE(type === 'commit' ? 1 : 0, 2)
  const value = Buffer.alloc(6)
  value.writeInt32BE(coordinatorEpoch, 2)
  return buildBatch({ ...batch, records: [{ timestamp, key, value }], transactional: true, control: true })
}

/** Undefined for a marker of another kind, which readers pass over. */
export function parseControlRecord(record: Pick<KafkaRecord, 'key' | 'value'>): ControlRecord | undefined {
  const { key, value } = record
  if (key === null || value === null || key.length < 4 || value.length < 6) return undefined
  const type = key.readInt16BE(2)
  if (type !== 0 && type !== 1) return undefined
  return { type: type === 1 ? 'commit' : 'abort', coordinatorEpoch: value.readInt32BE(2) }
}

/** A coordinator's decision that ends a producer's transaction in a partition. */
export interface TransactionMarker {
  readonly producerId: ProducerId
  /** The transaction's epoch. From transaction version 2 on, that epoch plus one. */
  readonly producerEpoch: ProducerEpoch
  readonly coordinatorEpoch: number
  readonly result: 'commit' | 'abort'
  /** 0 to 2 (KIP-890). It decides how the leader checks the epoch, and is not stored. */
  readonly transactionVersion: number
}

/** The fields of a marker that its batch holds. */
export type StoredMarker = Omit<TransactionMarker, 'transactionVersion'>

export function buildMarkerBatch(marker: StoredMarker, timestamp: number): Buffer {
  const { producerId, producerEpoch, coordinatorEpoch, result } = marker
  return buildControlBatch({ type: result, producerId, producerEpoch, coordinatorEpoch, timestamp })
}

/**
 * The marker in a whole batch. Undefined for data, for other control batches, and for a marker that compaction emptied.
 */
export function readMarker(view: BatchView): StoredMarker | undefined {
  if (!view.isControl) return undefined
  const [record] = readRecords(view, view.recordBytes)
  const control = record === undefined ? undefined : parseControlRecord(record)
  if (control === undefined) return undefined
  return {
    producerId: view.producerId as ProducerId,
    producerEpoch: view.producerEpoch as ProducerEpoch,
    coordinatorEpoch: control.coordinatorEpoch,
    result: control.type,
  }
}
