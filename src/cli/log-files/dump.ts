import { type GroupRecord, groupRecordCodec } from '../../broker/coordinators/group/index.ts'
import { type TransactionRecord, transactionRecordCodec } from '../../broker/coordinators/transaction/index.ts'
import { messageOf } from '../../foundation/base/index.ts'
import { offsetsTopic, transactionsTopic } from '../../foundation/config/index.ts'
import {
  type BatchView,
  codecById,
  type KafkaRecord,
  maxConsumedBatchBytes,
  openRecordBytes,
  parseControlRecord,
  readRecords,
} from '../../foundation/protocol/index.ts'
import type { SegmentFile } from './partition-directory.ts'
import { type ScanFault, scanSegment } from './scan.ts'

export interface DumpOptions {
  readonly topic: string
  /** Sorted. */
  readonly segments: readonly SegmentFile[]
  /** Batches that hold one of these offsets, both inclusive. */
  readonly fromOffset: number
  readonly toOffset: number
  /** Unpacks batches. */
  readonly records: boolean
}

/** A batch's header, and its records where they were asked for. */
export interface DumpedBatch {
  readonly kind: 'batch'
  readonly file: string
  readonly position: number
  readonly sizeBytes: number
  readonly baseOffset: number
  /** Inclusive. */
  readonly lastOffset: number
  readonly recordCount: number
  readonly leaderEpoch: number
  readonly codec: string
  /** Milliseconds since 1970. */
  readonly maxTimestamp: number
  /** Tells whether the producer or the broker set the timestamps. */
  readonly timestampType: 'create' | 'append'
  /** -1: not idempotent. */
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly isTransactional: boolean
  readonly isControl: boolean
  readonly crc: 'ok' | 'wrong'
  /** Decoded as they are taken, because a batch can have millions. */
  readonly records: Iterable<DumpedRecord>
  /** Why there are no records, or not all. */
  readonly recordsFault?: string
}

export interface DumpedRecord {
  readonly record: KafkaRecord
  /** Decoded content of a coordinator's record or a transaction marker. */
  readonly meaning?: Readonly<Record<string, unknown>>
}

/** Trailing bytes of a segment that are not a batch. */
export interface DumpedRest {
  readonly kind: 'rest'
  readonly file: string
  readonly position: number
  readonly bytes: number
  readonly fault: ScanFault
}

/** Segments that can hold none of the offsets aren't read. */
export async function* dumpSegments(options: DumpOptions): AsyncGenerator<DumpedBatch | DumpedRest> {
  const { segments, fromOffset, toOffset } = options
  for (const [i, segment] of segments.entries()) {
    const next = segments[i + 1]
    if (segment.baseOffset > toOffset) return
    if (next !== undefined && next.baseOffset <= fromOffset) continue
    const scan = scanSegment(segment.path)
    for (let step = await scan.next(); ; step = await scan.next()) {
      if (step.done === true) {
        const { endPosition: position, fileBytes, fault } = step.value
        if (fault !== undefined) {
          yield { kind: 'rest', file: segment.name, position, bytes: fileBytes - position, fault }
        }
        break
      }
      for (const { view, position, crc, isWhole } of step.value) {
        if (view.lastOffset < fromOffset) continue
        if (view.baseOffset > toOffset) {
          await scan.return({ endPosition: position, fileBytes: position, fault: undefined })
          return
        }
        yield { ...headerOf(view, position, segment.name, crc), ...recordsOf(view, isWhole, options) }
      }
    }
  }
}

function headerOf(view: BatchView, position: number, file: string, crc: 'ok' | 'wrong') {
  return {
    kind: 'batch',
    file,
    position,
    sizeBytes: view.sizeBytes,
    baseOffset: view.baseOffset,
    lastOffset: view.lastOffset,
    recordCount: view.recordCount,
    leaderEpoch: view.leaderEpoch,
    codec: codecById(view.codecId) ?? `codec ${view.codecId}`,
    maxTimestamp: view.maxTimestamp,
    timestampType: view.hasLogAppendTime ? 'append' : 'create',
    producerId: view.producerId,
    producerEpoch: view.producerEpoch,
    baseSequence: view.baseSequence,
    isTransactional: view.isTransactional,
    isControl: view.isControl,
    crc,
  } as const
}

function recordsOf(
  view: BatchView,
  isWhole: boolean,
  options: DumpOptions,
): Pick<DumpedBatch, 'records' | 'recordsFault'> {
  if (!options.records) return { records: [] }
  if (!isWhole) return { records: [], recordsFault: 'The batch is too large to decompress here' }
  // The batch's own line names a fault, so a first pass looks for one. The records before a fault are shown.
  let soundCount = 0
  let again: Iterable<DumpedRecord> = []
  try {
    const recordBytes = openRecordBytes(view, maxConsumedBatchBytes)
    const decode = () => dumpedRecords(readRecords(view, recordBytes), view.isControl, options)
    again = decode()
    for (const _ of decode()) soundCount++
    return { records: again }
  } catch (error) {
    return { records: take(again, soundCount), recordsFault: messageOf(error) }
  }
}

/** Doesn't ask `items` for more than `count`. */
function* take<Item>(items: Iterable<Item>, count: number): Generator<Item> {
  let left = count
  for (const item of count === 0 ? [] : items) {
    yield item
    if (--left === 0) return
  }
}

function* dumpedRecords(
  records: Iterable<KafkaRecord>,
  isControl: boolean,
  options: DumpOptions,
): Generator<DumpedRecord> {
  for (const record of records) {
    if (record.offset < options.fromOffset || record.offset > options.toOffset) continue
    const meaning = isControl ? markerMeaning(record) : coordinatorMeaning(options.topic, record)
    yield { record, ...(meaning === undefined ? {} : { meaning }) }
  }
}

function markerMeaning(record: KafkaRecord): Readonly<Record<string, unknown>> {
  const marker = parseControlRecord(record)
  if (marker !== undefined) return { marker: marker.type, coordinatorEpoch: marker.coordinatorEpoch }
  const type = record.key !== null && record.key.length >= 4 ? record.key.readInt16BE(2) : -1
  return { marker: controlNames[type] ?? `type ${type}` }
}

/** Control records of Raft logs. */
const controlNames: Readonly<Record<number, string>> = {
  2: 'leader change',
  3: 'snapshot header',
  4: 'snapshot footer',
  5: 'kraft version',
  6: 'kraft voters',
}

function coordinatorMeaning(topic: string, { key, value }: KafkaRecord): Readonly<Record<string, unknown>> | undefined {
  if (key === null) return undefined
  try {
    if (topic === transactionsTopic) {
      const record = transactionRecordCodec.decode(key, value)
      return record === undefined ? undefined : shownTransaction(record)
    }
    const record = topic === offsetsTopic ? groupRecordCodec.decode(key, value) : undefined
    return record === undefined ? undefined : shownGroupRecord(record)
  } catch {
    return undefined // an unknown record type is shown as bytes
  }
}

function shownTransaction({ transactionalId, value }: TransactionRecord): Readonly<Record<string, unknown>> {
  if (value === null) return { transactionalId, deleted: true }
  const { state, producer, timeoutMs, startMs: startTimestamp, version } = value
  const partitions = [...value.partitions].flatMap(([topic, indexes]) => [...indexes].map((each) => `${topic}-${each}`))
  return { transactionalId, state, ...producer, partitions, timeoutMs, startTimestamp, version }
}

function shownGroupRecord(record: GroupRecord): Readonly<Record<string, unknown>> {
  if (record.kind === 'offset') {
    const { groupId: group, topic, partition, value } = record
    if (value === null) return { group, topic, partition, deleted: true }
    const { offset, leaderEpoch, metadata, commitTimestampMs: commitTimestamp } = value
    return { group, topic, partition, offset, leaderEpoch, metadata, commitTimestamp }
  }
  if (record.kind === 'share') {
    const { kind: type, groupId: group, value, ...key } = record
    return { group, type, ...key, ...(value ?? { deleted: true }) }
  }
  if (record.kind === 'consumer') {
    const { groupId: group, part, name, value } = record
    const key = {
      group,
      type: 'consumer',
      part,
      ...(name === '' ? {} : { [part === 'pattern' ? part : 'memberId']: name }),
    }
    if (value === null) return { ...key, deleted: true }
    if (part !== 'member') return { ...key, ...value }
    const { classicMemberMetadata, ...profile } = value
    return { ...key, ...profile, protocol: classicMemberMetadata === null ? 'consumer' : 'classic' }
  }
  const { groupId: group, value } = record
  if (value === null) return { group, deleted: true }
  const { generation, protocolType, protocol, leader, members } = value
  const shown = members.map(({ memberId, clientId, clientHost }) => ({ memberId, clientId, clientHost }))
  return { group, generation, protocolType, protocol, leader, members: shown }
}
