import { asBuffer, copyChunks, type LeaderEpoch, type Uuid } from '../../../foundation/base/index.ts'
import type { PartRead } from '../reads/fetch-part.ts'
import type { FetchedPartition, FetchPartition, FetchRequest } from '../service.ts'
import type { RemoteWatches, ServedWatches } from './remote-watches.ts'

/** The partitions of a fetch that go to one thread. */
export interface SentFetch {
  readonly reader: Pick<
    FetchRequest,
    'isolation' | 'anyReplica' | 'hasSeveralPartitions' | 'turnaroundMs' | 'minBytes' | 'maxWaitMs'
  >
  /** For each partition: index, fetch offset, size limit, leader epoch, last fetched epoch, watch id. */
  readonly topics: readonly { readonly topic: string; readonly topicId: Uuid | undefined; readonly numbers: number[] }[]
}

const watchedFlag = 1
const postponedFlag = 2

type Rare = Pick<FetchedPartition, 'outcome' | 'divergingEpoch' | 'abortedTransactions'>

export interface SentRead extends Omit<PartRead, 'partitions'> {
  /** For each partition: high watermark, last stable offset, log start offset, size, flags. */
  readonly numbers: readonly number[]
  /** By position in the fetch, for the partitions that have any of it. */
  readonly rare: ReadonlyMap<number, Rare> | undefined
  /** The records of all partitions, one after the other: a position in the sender's arena, or the bytes. */
  readonly records: number | Uint8Array
}

export function sentFetch(
  request: FetchRequest,
  partitions: readonly FetchPartition[],
  watches: RemoteWatches,
): SentFetch {
  const { isolation, anyReplica = false, hasSeveralPartitions = false, turnaroundMs, minBytes, maxWaitMs } = request
  const topics: SentFetch['topics'][number][] = []
  let last: SentFetch['topics'][number] | undefined
  for (const each of partitions) {
    const { topic, topicId, lastFetchedEpoch = -1 } = each
    if (last?.topic !== topic || last.topicId !== topicId) {
      last = { topic, topicId, numbers: [] }
      topics.push(last)
    }
    last.numbers.push(
      each.partition,
      each.fetchOffset,
      each.maxBytes,
      each.currentLeaderEpoch,
      lastFetchedEpoch,
      watches.idOf(each.watch),
    )
  }
  return {
    reader: { isolation, anyReplica, hasSeveralPartitions, turnaroundMs, minBytes, maxWaitMs },
    topics,
  }
}

export function receivedFetch({ reader, topics }: SentFetch, watches: ServedWatches): FetchRequest {
  const partitions: FetchPartition[] = []
  for (const { topic, topicId, numbers } of topics) {
    for (let at = 0; at < numbers.length; at += 6) {
      partitions.push({
        topic,
        topicId,
        partition: numbers[at]!,
        fetchOffset: numbers[at + 1]!,
        maxBytes: numbers[at + 2]!,
        currentLeaderEpoch: numbers[at + 3] as LeaderEpoch,
        lastFetchedEpoch: numbers[at + 4] as LeaderEpoch,
        idleRead: undefined,
        watch: numbers[at + 5] === 0 ? undefined : watches.watchOf(numbers[at + 5]!),
      })
    }
  }
  return { maxBytes: 0, ...reader, partitions }
}

/** Copies the records into `piece`, which lies in the arena. Without one they go into the message. */
export function sentRead(read: PartRead, piece: Buffer | undefined): SentRead {
  const { sizeBytes, unreadBytes, mustRespond, isDownloading } = read
  const target = piece ?? (sizeBytes === 0 ? undefined : Buffer.allocUnsafeSlow(sizeBytes))
  const numbers: number[] = []
  let rare: Map<number, Rare> | undefined
  let filled = 0
  for (const [index, fetched] of read.partitions.entries()) {
    const { outcome, divergingEpoch, abortedTransactions } = fetched
    numbers.push(fetched.highWatermark, fetched.lastStableOffset, fetched.logStartOffset, fetched.sizeBytes)
    numbers.push((fetched.isWatched === true ? watchedFlag : 0) | (fetched.isPostponed === true ? postponedFlag : 0))
    if (!outcome.ok || divergingEpoch !== undefined || abortedTransactions !== undefined) {
      rare = (rare ?? new Map<number, Rare>()).set(index, { outcome, divergingEpoch, abortedTransactions })
    }
    if (fetched.sizeBytes > 0) filled = copyChunks(fetched.chunks, target!, filled)
  }
  const records = piece?.byteOffset ?? target ?? 0
  return { sizeBytes, unreadBytes, mustRespond, isDownloading, numbers, rare, records }
}

const served = { ok: true } as const
const noChunks: readonly Buffer[] = []

export function receivedRead(sent: SentRead, arena: SharedArrayBuffer): PartRead {
  const { numbers, rare, records, sizeBytes: allBytes, unreadBytes, mustRespond, isDownloading } = sent
  const bytes = typeof records === 'number' ? Buffer.from(arena, records, allBytes) : asBuffer(records)
  const partitions: FetchedPartition[] = []
  for (let at = 0, position = 0; at < numbers.length; at += 5) {
    const more = rare?.get(at / 5)
    const sizeBytes = numbers[at + 3]!
    partitions.push({
      outcome: more?.outcome ?? served,
      highWatermark: numbers[at]!,
      lastStableOffset: numbers[at + 1]!,
      logStartOffset: numbers[at + 2]!,
      divergingEpoch: more?.divergingEpoch,
      abortedTransactions: more?.abortedTransactions,
      chunks: sizeBytes === 0 ? noChunks : [bytes.subarray(position, position + sizeBytes)],
      sizeBytes,
      isWatched: (numbers[at + 4]! & watchedFlag) !== 0,
      isPostponed: (numbers[at + 4]! & postponedFlag) !== 0,
    })
    position += sizeBytes
  }
  return { partitions, sizeBytes: allBytes, unreadBytes, mustRespond, isDownloading }
}
