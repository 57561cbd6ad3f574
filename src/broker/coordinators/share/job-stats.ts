import type { Offset } from '../../../foundation/base/index.ts'
import { isForOtherGroup, jobHeaders, jobListLimits, parseJobOptions } from '../../../foundation/jobs/index.ts'
import type { Offload, Pacer } from '../../../foundation/platform/index.ts'
import {
  BatchView,
  isUnreadableBatch,
  type JobStats,
  type KafkaRecord,
  lastHeader,
  maxUnpackedBytes,
  openRecordBytesOff,
  RecordCursor,
} from '../../../foundation/protocol/index.ts'
import type { LedReplica } from '../../replication/index.ts'
import { abortedTest, batchesOf } from './record-selection.ts'
import type { SharePartition, UnfinishedRange } from './share-partition.ts'

/** The limits of one request. Each partition counts `bytes` down. */
export interface StatsBudget {
  readonly maxListed: number
  /** The group has not read the partitions. */
  readonly isUnread: boolean
  bytes: number
}

export interface ReaderParts {
  readonly groupId: string
  readonly replica: LedReplica
  readonly isCommittedOnly: boolean
  readonly offload: Offload
  readonly pace: Pacer
  readonly budget: Pick<StatsBudget, 'bytes'>
  /** Also reads from tiered storage. */
  readonly mayDownload?: boolean
}

interface StatsParts extends ReaderParts {
  readonly budget: StatsBudget
  /** By the clock of the locks. */
  readonly nowMs: number
}

/** The clock is read once for this many records. */
const recordsPerLook = 1024
const readBytes = 128 * 1024
const names = { available: 'waiting', acquired: 'running', archiving: 'running', postponed: 'scheduled' } as const

/**
 * Counts and lists the unfinished jobs of a share partition. An offset that was never delivered may hold a marker or an
 * aborted record, or the retry of another group, so those are read. The others are read only for the list.
 */
export async function jobStatsOf(state: SharePartition, parts: StatsParts): Promise<Omit<JobStats, 'awaitsClaims'>> {
  const { groupId, replica, isCommittedOnly, budget, nowMs } = parts
  const { logStartOffset } = replica.log
  const endOffset = replica.endOffsetFor(isCommittedOnly ? 'stable' : 'committed')
  const tail = {
    firstOffset: state.endOffset,
    lastOffset: endOffset - 1,
    state: 'available',
    deliveryCount: 0,
    acquiredMs: 0,
  } as const
  const counts = { waiting: 0, running: 0, scheduled: 0, deleted: 0 }
  const lists: Record<(typeof names)[keyof typeof names], JobStats['listed'][number][]> = {
    waiting: [],
    running: [],
    scheduled: [],
  }
  const reader = new BatchReader(parts, endOffset)
  // Before the first worker, the caller names the topic in place of a group.
  const isForAnyGroup = budget.isUnread && groupId === replica.topic
  let isExact = true
  for (const range of [...state.unfinished, tail] as UnfinishedRange[]) {
    const name = names[range.state]
    const isUnseen = range.deliveryCount === 0 && range.retry === undefined
    const rangeEnd = range.lastOffset + 1
    let offset =
      name === 'running' ? range.firstOffset : Math.min(rangeEnd, Math.max(range.firstOffset, logStartOffset))
    counts.deleted += Math.max(0, offset - range.firstOffset)
    while (offset < rangeEnd && (isUnseen || lists[name].length < budget.maxListed)) {
      const found = await reader.from(offset)
      if (found === undefined) break
      const { batch, holdsJobs } = found
      const [first, end] = [Math.max(offset, batch.baseOffset), Math.min(rangeEnd, batch.lastOffset + 1)]
      offset = end
      if (!holdsJobs || first >= end) continue
      counts[name] += Math.min(end - first, batch.recordCount)
      const { records, foreignCount } = await reader.recordsOf(found, first, end, budget.maxListed - lists[name].length)
      counts[name] -= foreignCount
      for (const record of records) {
        const jobOptions = parseJobOptions(headerOf(record, jobHeaders.jobOptions) ?? '')
        lists[name].push({
          state: name,
          offset: record.offset,
          id: lastHeader(record.headers, jobHeaders.id)?.value?.toString('utf8', 0, jobListLimits.idBytes) ?? null,
          timestamp: name === 'scheduled' ? range.retry!.dueMs : record.timestamp,
          attempts: range.retry?.attempts ?? 0,
          repeat: null,
          zone: null,
          valueStart: Buffer.from(record.value?.subarray(0, jobListLimits.valueBytes) ?? []),
          runningMs: range.state === 'acquired' ? Math.floor(nowMs - range.acquiredMs) : -1,
          token:
            jobOptions?.topic === replica.topic &&
            jobOptions.track &&
            (jobOptions.track.group === groupId || isForAnyGroup)
              ? jobOptions.token
              : null,
          isDue: false,
        })
      }
    }
    counts[name] += Math.max(0, rangeEnd - offset)
    if (isUnseen && offset < rangeEnd) isExact = false
  }
  return {
    ...counts,
    isExact,
    endOffset,
    listed: Object.values(lists).flat(),
    stateRecordCount: 0,
    dropped: 0,
    due: 0,
    lastCancelMs: -1,
    isClearing: state.cleared.length > 0,
  }
}

export function headerOf({ headers }: Pick<KafkaRecord, 'headers'>, name: string): string | undefined {
  return lastHeader(headers, name)?.value?.toString()
}

interface ReadBatch {
  readonly batch: BatchView
  readonly holdsJobs: boolean
  /** Set when the batch is first listed. It rests on the first record that no call has taken. Null behind the last one. */
  cursor?: RecordCursor | null
  /** False if no record of the batch is a retry. */
  mayHaveRetries: boolean
}

/** Reads a log's batches at ascending offsets, within the budget. */
export class BatchReader {
  readonly #parts: ReaderParts
  readonly #endOffset: Offset
  /** Descending, so that the next one is the last. */
  #batches: ReadBatch[] = []

  constructor(parts: ReaderParts, endOffset: Offset) {
    this.#parts = parts
    this.#endOffset = endOffset
  }

  /** The first batch that ends at or above `fetchOffset`; undefined if it cannot be read. */
  async from(fetchOffset: Offset): Promise<ReadBatch | undefined> {
    const { replica, isCommittedOnly: withAborted, budget, mayDownload } = this.#parts
    while ((this.#batches.at(-1)?.batch.lastOffset ?? fetchOffset) < fetchOffset) this.#batches.pop()
    if (this.#batches.length > 0 || budget.bytes <= 0 || fetchOffset >= this.#endOffset) return this.#batches.at(-1)
    const range = { fetchOffset, endOffset: this.#endOffset, maxBytes: readBytes, minOneBatch: true }
    const read = await replica.log.read({
      ...range,
      withAborted,
      isLocalOnly: !mayDownload,
      background: { use: 'backlog' },
    })
    if ('outOfRange' in read) return undefined
    const chunks = read.chunks.map((chunk) => Buffer.from(chunk))
    const isAborted = abortedTest(read)
    budget.bytes -= read.sizeBytes
    read.release()
    for (const { buffer, position } of batchesOf(chunks)) {
      const batch = new BatchView(buffer, position)
      // A retry is never sent in a transaction.
      const mayHaveRetries = !batch.isTransactional && (batch.codecId !== 0 || batch.bytes.includes(jobHeaders.retry))
      this.#batches.push({ batch, holdsJobs: !batch.isControl && !isAborted(batch), mayHaveRetries })
    }
    return this.#batches.reverse().at(-1)
  }

  /**
   * Up to `maxCount` of the group's records from `firstOffset` to below `endOffset`, and the number of other groups' retries
   * there. Calls must ascend. The jobs of a batch that cannot be unpacked are counted, but not listed.
   */
  async recordsOf(read: ReadBatch, firstOffset: Offset, endOffset: Offset, maxCount: number) {
    const { groupId, replica, offload, budget, pace } = this.#parts
    const records: KafkaRecord[] = []
    let foreignCount = 0
    const isWanted = () => records.length < maxCount || read.mayHaveRetries
    try {
      if (read.cursor === undefined && isWanted()) {
        const recordBytes = await openRecordBytesOff(read.batch, maxUnpackedBytes, offload)
        budget.bytes -= recordBytes.length
        read.mayHaveRetries &&= recordBytes.includes(jobHeaders.retry)
        read.cursor = new RecordCursor(read.batch, recordBytes)
        if (!read.cursor.next(false)) read.cursor = null
      }
      for (let count = 1; read.cursor && read.cursor.offset < endOffset && isWanted(); count++) {
        const { offset, timestamp } = read.cursor
        const record = offset >= firstOffset ? { offset, timestamp, ...read.cursor.content() } : undefined
        if (record && isForOtherGroup({ topic: replica.topic, header: (name) => headerOf(record, name) }, groupId))
          foreignCount++
        else if (record && records.length < maxCount) records.push(record)
        if (!read.cursor.next(false)) read.cursor = null
        if (count % recordsPerLook === 0 && pace.isSpent) await pace.nextTurn()
      }
    } catch (error) {
      if (!isUnreadableBatch(error)) throw error
      read.cursor = null
    }
    return { records, foreignCount }
  }
}
