import { assert, isTimeInSeconds, type Offset } from '../../../foundation/base/index.ts'
import { noRecordLimitBytes, type TopicConfig } from '../../../foundation/config/index.ts'
import { type Offload, offloadFor } from '../../../foundation/platform/index.ts'
import {
  BatchTooLargeError,
  BatchView,
  batchChecker,
  batchHeaderBytes,
  batchPrefixBytes,
  type Codec,
  type CompressedWalk,
  CorruptBatchError,
  checkBatch,
  codecById,
  hasLinkedLz4Blocks,
  MissingCodecError,
  maxUnpackedBytes,
  RecordCursor,
  walkCompressed,
  walkRecords,
} from '../../../foundation/protocol/index.ts'
import type { LogEnvironment } from '../environment.ts'
import type { AppendOptions, AppendRefusal, Refused } from '../types.ts'
import { repackBatch } from './repack.ts'

const maxRecordErrors = 100
/** Smallest batch in any format: offset, size, and the smallest record of format 0. */
const minBatchBytes = 26
const zstdSinceProduceVersion = 7
const refusalOfProblem = {
  'invalid-record': 'invalid-record',
  undecodable: 'corrupt-message',
  'too-large': 'message-too-large',
  'missing-codec': 'unsupported-compression-type',
} as const

/** The view of a batch that may be stored: the original, or its repacked form. The batch fills the view's buffer. */
export type Validation = BatchView | Refused

/**
 * Checks one record set for a leader's append, in Kafka's order, and stamps it as the topic's settings require.
 * Synchronous unless a worker decompresses the records. Stateless: the log checks sequences and offsets.
 */
export function validateBatch(
  records: Buffer,
  options: AppendOptions,
  config: TopicConfig,
  nowMs: number,
  environment: Pick<LogEnvironment, 'platform' | 'trustsPlausibleHeaders'>,
): Validation | Promise<Validation> {
  const view = new BatchView(records)
  const refusal = checkHeader(view, options, config)
  if (refusal !== undefined) return refusal
  if (view.sizeBytes < records.length) view.moveTo(records.subarray(0, view.sizeBytes), 0)
  // Markers skip the timestamp limits, which could refuse even the broker's own time.
  if (view.isControl) return view
  const codec = codecById(view.codecId)
  assert(codec !== undefined, 'checkHeader refuses an unknown codec')
  // The topic decides the timestamp type.
  if (view.hasLogAppendTime && config.timestampType !== 'LogAppendTime') view.stampCreateTime()
  const mustRepack =
    options.origin === 'client' && config.compressionType !== 'producer' && codecNamed(config.compressionType) !== codec
  if (codec === 'none' && !mustRepack) return checkRecords(view, config, nowMs) ?? stamp(view, config, nowMs)
  const target = mustRepack ? codecNamed(config.compressionType) : undefined
  const offload = offloadFor(environment.platform.offload, options.account)
  if (codec === 'none')
    return checkRecords(view, config, nowMs) ?? repack({ view, config, nowMs, target, offload }, false)
  // Compaction and recompression hold all records of a batch in memory.
  const mustOpen = mustRepack || config.cleanupPolicy.compact
  const { maxDecompressedMessageBytes: maxRecordBytes } = config
  const maySkip = environment.trustsPlausibleHeaders && !mustOpen && maxRecordBytes >= noRecordLimitBytes
  if (maySkip && isHeaderPlausible(view, config, nowMs)) return stamp(view, config, nowMs)
  const maxBytes = mustOpen ? maxUnpackedBytes : Number.POSITIVE_INFINITY
  const limits = { maxBytes, maxRecordBytes, legalTimes: legalTimesOf(config, nowMs) }
  return judgeWalk(walkCompressed(view, environment.platform, limits, options.account), {
    view,
    config,
    nowMs,
    target,
    mustOpen,
    offload,
  })
}

interface WalkedBatch {
  readonly view: BatchView
  readonly config: TopicConfig
  readonly nowMs: number
  readonly target: Codec | undefined
  readonly mustOpen: boolean
  readonly offload: Offload
}

function judgeWalk(
  walk: CompressedWalk | Promise<CompressedWalk>,
  batch: WalkedBatch,
): Validation | Promise<Validation> {
  if (walk instanceof Promise) return walk.then((walked) => judgeWalk(walked, batch))
  const { view, config, nowMs, target } = batch
  if (!walk.ok) {
    const isUnverifiable = walk.problem === 'missing-codec' || walk.problem === 'too-large'
    if (batch.mustOpen || !isUnverifiable || !areHeaderTimesLegal(view, config, nowMs)) {
      return refused(refusalOfProblem[walk.problem], walk.reason)
    }
    // This runtime cannot decompress the batch, but consumers can. Its records must not pass for old ones.
    if (view.maxTimestamp < view.baseTimestamp) view.stampMaxTimestamp(Math.max(view.baseTimestamp, nowMs))
    return stamp(view, config, nowMs)
  }
  const isCreateTime = config.timestampType !== 'LogAppendTime'
  const areTimesLegal =
    !isCreateTime || (isLegalTime(walk.minTimestamp, config, nowMs) && isLegalTime(walk.maxTimestamp, config, nowMs))
  // Some clients send wrong offsets and flaws that Kafka accepts, so they are corrected and not refused.
  const needsCorrection = walk.hasWrongOffsets || walk.flaw?.isTakenByKafka === false
  // In these two cases the walk may have ended early.
  if (walk.sizeBytes > maxUnpackedBytes && !areTimesLegal)
    return refused('invalid-timestamp', timeMessage(walk, config, nowMs))
  if (walk.sizeBytes > maxUnpackedBytes && needsCorrection) {
    const problem = walk.hasWrongOffsets ? 'wrong offset deltas' : walk.flaw!.text
    return refused(
      'message-too-large',
      `Record batch has ${problem}. The broker corrects that only up to ${maxUnpackedBytes} decompressed bytes`,
    )
  }
  if (!areTimesLegal || (config.cleanupPolicy.compact && walk.firstKeyless >= 0))
    return refuseRecords(batch, walk.hasWrongOffsets)
  if (isCreateTime && view.maxTimestamp !== walk.maxTimestamp) view.stampMaxTimestamp(walk.maxTimestamp)
  if (needsCorrection || target !== undefined) return repack(batch, walk.hasWrongOffsets)
  if (walk.flaw === undefined || walk.sizeBytes > maxUnpackedBytes) return stamp(view, config, nowMs)
  return repack(batch, false).then((repacked) =>
    repacked instanceof BatchView ? repacked : stamp(view, config, nowMs),
  )
}

/** True if the log is empty, and its start lies inside the first batch. DeleteRecords can leave a leader's log start there. */
export function startsWithin(
  { logStartOffset, logEndOffset }: { readonly logStartOffset: Offset; readonly logEndOffset: Offset },
  batches: Buffer,
): boolean {
  if (batches.length < batchPrefixBytes || logStartOffset !== logEndOffset) return false
  const { baseOffset, lastOffset } = new BatchView(batches)
  return baseOffset < logStartOffset && logStartOffset <= lastOffset
}

/**
 * Checks a leader's stored batches for an append at `logEndOffset`. Returns the end position of the last whole one.
 * Throws `CorruptBatchError` if one is damaged or doesn't continue the log.
 */
export function checkReplicated(records: Buffer, logEndOffset: Offset): number {
  const view = new BatchView(records)
  let nextOffset = logEndOffset
  const checkAt = batchChecker(records)
  let at = 0
  while (at < records.length) {
    const check = checkAt(at)
    if (check === 'truncated' && at > 0) break
    if (check !== 'ok') throw new CorruptBatchError(`Batch that the leader sent is corrupt (${check})`)
    view.moveTo(records, at)
    if (view.baseOffset < nextOffset || view.lastOffsetDelta < 0) {
      throw new CorruptBatchError(
        `Batch at offset ${view.baseOffset} that the leader sent does not continue the log, which ends at ${nextOffset}`,
      )
    }
    nextOffset = view.lastOffset + 1
    at += view.sizeBytes
  }
  return at
}

/** The checks that need only the header and the CRC. */
function checkHeader(view: BatchView, options: AppendOptions, config: TopicConfig): Refused | undefined {
  const records = view.buffer
  const isClient = options.origin === 'client'
  if (records.length < batchPrefixBytes) return refused('not-one-batch', 'Record set holds no record batch')
  const { magic, sizeBytes } = view
  if (magic < 2) return refused('not-one-batch', `Record format ${magic} is not supported; expected 2`)
  if (magic > 2) return refused('corrupt-message', `Record batch has unknown format ${magic}`)
  // No setting may keep a transaction from ending.
  const isMarker = !isClient && records.length >= batchHeaderBytes && view.isControl
  // The size is checked before the CRC, which is costly for a large batch.
  if (sizeBytes > config.maxMessageBytes && !isMarker) {
    return refused(
      'message-too-large',
      `Record batch of ${sizeBytes} bytes is larger than max.message.bytes=${config.maxMessageBytes}`,
    )
  }
  const check = checkBatch(records, 0, records.length)
  if (check === 'truncated') return refused('not-one-batch', 'Record set holds no complete record batch')
  if (check !== 'ok') return refused('corrupt-message', `Record batch is corrupt (${check})`)
  const rest = sizeBytes < records.length ? checkRest(records.subarray(sizeBytes)) : undefined
  if (rest !== undefined) return rest
  if (sizeBytes > config.segmentBytes && !isMarker) {
    return refused(
      'record-list-too-large',
      `Record batch of ${sizeBytes} bytes is larger than segment.bytes=${config.segmentBytes}`,
    )
  }
  const codec = codecById(view.codecId)
  if (codec === undefined) return refused('unsupported-compression-type', `Codec ${view.codecId} does not exist`)
  if (codec === 'zstd' && (options.produceVersion ?? zstdSinceProduceVersion) < zstdSinceProduceVersion) {
    return refused(
      'unsupported-compression-type',
      `Codec zstd needs Produce version ${zstdSinceProduceVersion} or later`,
    )
  }
  if (isClient && view.baseOffset !== 0) {
    return refused('invalid-record', `Record batch has base offset ${view.baseOffset}; expected 0`)
  }
  if (view.recordCount < 1 || view.lastOffsetDelta !== view.recordCount - 1) {
    return refused(
      'invalid-record',
      `Record batch claims ${view.recordCount} records but last offset delta ${view.lastOffsetDelta}`,
    )
  }
  if (isClient && view.isControl) return refused('invalid-record', 'Clients may not write control batches')
  const { producerId } = view
  if (view.isTransactional && (producerId < 0 || view.producerEpoch < 0)) {
    return refused('invalid-record', 'A transactional batch needs a producer id and epoch')
  }
  if (view.hasDeleteHorizon) return refused('invalid-record', 'Clients may not set a delete horizon')
  if (producerId >= 0 && view.baseSequence < 0 && !view.isControl) {
    return refused('invalid-record', `Record batch of producer ${producerId} has sequence ${view.baseSequence}`)
  }
  // Ids this large can round to the same number, so one producer's batches would pass as another's duplicates.
  if (!Number.isSafeInteger(producerId)) {
    return refused('invalid-record', 'Record batch has a producer id that no broker allocated')
  }
  return undefined
}

/** Checks the bytes after the batch. A partial batch is ignored, as by every reader of batches. */
function checkRest(rest: Buffer): Refused | undefined {
  if (rest.length < batchPrefixBytes) return undefined
  const { sizeBytes } = new BatchView(rest)
  if (sizeBytes < minBatchBytes) return refused('corrupt-message', `Record batch of ${sizeBytes} bytes is too small`)
  if (sizeBytes > rest.length) return undefined
  return refused('not-one-batch', 'Record set holds more than one record batch')
}

/** Framing, keys and timestamps of the records of an uncompressed batch. */
function checkRecords(view: BatchView, config: TopicConfig, nowMs: number): Refused | undefined {
  const walk = walkRecords(view, view.buffer, batchHeaderBytes)
  if (!walk.ok) return refused('invalid-record', walk.reason)
  if (config.cleanupPolicy.compact && walk.firstKeyless >= 0) {
    return keyless(view, view.recordBytes)
  }
  if (config.timestampType === 'LogAppendTime') return undefined
  if (!isLegalTime(walk.minTimestamp, config, nowMs) || !isLegalTime(walk.maxTimestamp, config, nowMs)) {
    return illegalTimes(view, timeMessage(walk, config, nowMs), config, nowMs)
  }
  // The time index must match the records, even if the producer's header is wrong.
  if (view.maxTimestamp !== walk.maxTimestamp) view.stampMaxTimestamp(walk.maxTimestamp)
  return undefined
}

function keyless(view: BatchView, recordBytes: Buffer): Refused {
  const message = 'Compacted topic cannot accept message without key'
  return {
    ...refused('invalid-record', 'One or more records have been rejected'),
    recordErrors: invalidRecords(view, recordBytes, message, (record) => record.keyBytes < 0),
  }
}

function illegalTimes(view: BatchView, message: string, config: TopicConfig, nowMs: number): Refused {
  return {
    ...refused('invalid-timestamp', message),
    recordErrors: invalidRecords(
      view,
      view.recordBytes,
      message,
      ({ timestamp }) => !isLegalTime(timestamp, config, nowMs),
    ),
  }
}

function isHeaderPlausible(view: BatchView, config: TopicConfig, nowMs: number): boolean {
  if (codecById(view.codecId) === 'lz4' && hasLinkedLz4Blocks(view.recordBytes)) return false
  return view.maxTimestamp >= Math.max(1, view.baseTimestamp) && areHeaderTimesLegal(view, config, nowMs)
}

/** For records that stay packed: the header tells the first and the largest timestamp. */
function areHeaderTimesLegal(view: BatchView, config: TopicConfig, nowMs: number): boolean {
  if (config.timestampType === 'LogAppendTime') return true
  return isLegalTime(view.baseTimestamp, config, nowMs) && isLegalTime(view.maxTimestamp, config, nowMs)
}

function isLegalTime(timestamp: number, config: TopicConfig, nowMs: number): boolean {
  if (timestamp === -1) return true
  if (!Number.isSafeInteger(timestamp) || isExpiredInSeconds(timestamp, config, nowMs)) return false
  return timestamp >= nowMs - config.timestampBeforeMaxMs && timestamp <= nowMs + config.timestampAfterMaxMs
}

/** Such a record would be acknowledged, and deleted within minutes. Other old timestamps may be meant, as in a replay. */
function isExpiredInSeconds(timestamp: number, config: TopicConfig, nowMs: number): boolean {
  return isTimeInSeconds(timestamp) && config.cleanupPolicy.delete && nowMs - timestamp > config.retentionMs
}

/** The limits of `isLegalTime`, for a worker. */
function legalTimesOf(config: TopicConfig, nowMs: number): [min: number, max: number] {
  if (config.timestampType === 'LogAppendTime') return [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY]
  return [nowMs - config.timestampBeforeMaxMs, nowMs + config.timestampAfterMaxMs]
}

function timeMessage(
  { minTimestamp, maxTimestamp }: { readonly minTimestamp: number; readonly maxTimestamp: number },
  config: TopicConfig,
  nowMs: number,
): string {
  const inSeconds = [minTimestamp, maxTimestamp].find((each) => isExpiredInSeconds(each, config, nowMs))
  if (inSeconds !== undefined)
    return `Timestamp ${inSeconds} seems to be in seconds, so retention would delete the record at once. Send milliseconds, or give the topic message.timestamp.type=LogAppendTime or retention.ms=-1`
  const { timestampBeforeMaxMs: beforeMs, timestampAfterMaxMs: afterMs } = config
  const isLimited = (limitMs: number) => limitMs !== Number.POSITIVE_INFINITY
  const earliest = isLimited(beforeMs) ? `${beforeMs} ms before the broker's time` : -Number.MAX_SAFE_INTEGER
  const latest = isLimited(afterMs) ? `${afterMs} ms after the broker's time` : Number.MAX_SAFE_INTEGER
  return `Timestamp is out of range: expected milliseconds since 1970, from ${earliest} to ${latest}`
}

function invalidRecords(
  view: BatchView,
  recordBytes: Buffer,
  message: string,
  isInvalid: (record: RecordCursor) => boolean,
): NonNullable<Refused['recordErrors']> {
  const errors: { batchIndex: number; message: string }[] = []
  let batchIndex = 0
  for (const record = new RecordCursor(view, recordBytes); record.next(false);) {
    if (isInvalid(record)) errors.push({ batchIndex, message })
    if (errors.length === maxRecordErrors) break
    batchIndex++
  }
  return errors
}

function stamp(view: BatchView, config: TopicConfig, nowMs: number): BatchView {
  if (config.timestampType === 'LogAppendTime') view.stampLogAppendTime(nowMs)
  return view
}

/** Decompresses a batch whose walk found illegal records, because the response names them. */
function refuseRecords({ view, config, nowMs, offload }: WalkedBatch, mustRenumber: boolean): Promise<Refused> {
  return repackBatch(view, 'none', config, offload, mustRenumber).then((opened) => {
    const refusal = checkRecords(opened, config, nowMs)
    assert(refusal !== undefined, 'both walks find the same records')
    return refusal
  }, refusalOfUnreadable)
}

/** Packs checked records anew, with the topic's codec or else with their own. */
function repack(batch: Omit<WalkedBatch, 'mustOpen'>, mustRenumber: boolean): Promise<Validation> {
  const { view, config, nowMs, target = codecById(view.codecId)!, offload } = batch
  return repackBatch(view, target, config, offload, mustRenumber).then((repacked) => {
    if (repacked.sizeBytes <= config.maxMessageBytes) return stamp(repacked, config, nowMs)
    return refused(
      'message-too-large',
      `Record batch of ${repacked.sizeBytes} bytes after recompression is larger than max.message.bytes=${config.maxMessageBytes}`,
    )
  }, refusalOfUnreadable)
}

/** Rethrows an error that is not about the batch. */
export function refusalOfUnreadable(error: unknown): Refused {
  if (error instanceof CorruptBatchError) return refused('corrupt-message', error.message)
  if (error instanceof BatchTooLargeError) return refused('message-too-large', error.message)
  if (error instanceof MissingCodecError) return refused('unsupported-compression-type', error.message)
  throw error
}

function codecNamed(compressionType: Exclude<TopicConfig['compressionType'], 'producer'> | 'producer'): Codec {
  assert(compressionType !== 'producer', 'producer is no codec')
  return compressionType === 'uncompressed' ? 'none' : compressionType
}

function refused(reason: AppendRefusal, message: string): Refused {
  return { ok: false, reason, message }
}
