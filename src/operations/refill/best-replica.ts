import { forEachBounded, type Offset, suggested } from '../../foundation/base/index.ts'
import type { StoredLog } from '../../storage/log/index.ts'
import { type Batch, BatchCursor, batchesOf, type Segment } from './batch-cursor.ts'
import { type FoundLog, locationOf } from './found-logs.ts'

type Epochs = StoredLog['epochs']

/** Offsets that no copy has. The end is exclusive. */
export interface Loss {
  readonly firstOffset: Offset
  readonly endOffset: Offset
}

interface Replica {
  readonly log: FoundLog
  readonly segments: readonly Segment[]
  readonly lastBatch: Batch | undefined
  readonly endOffset: Offset
  readonly epochs: Epochs
  /** Bytes that are no sound batch follow `lastBatch`. */
  readonly isTorn: boolean
}

const chunkBytes = 1024 * 1024
export const maxConcurrentPartitions = 8

/** By partition, for the directories of one topic. */
export async function bestReplicasOf(logs: readonly FoundLog[]): Promise<Map<number, BestReplica>> {
  const byPartition = Map.groupBy(logs, ({ partition }) => partition)
  const found: [number, BestReplica][] = []
  await forEachBounded(byPartition, maxConcurrentPartitions, async ([partition, own]) => {
    found.push([partition, await BestReplica.of(own)])
  })
  return new Map(found.sort(([a], [b]) => a - b))
}

/**
 * One partition, as its last leader had it.
 *
 * One replica gives the history (see `bestFirst`): which epoch has written which
 * offsets. Its own batches come first. Where it is damaged or lacks records, any other copy serves, if its batch has the
 * epoch that the history has at that offset: an epoch has one leader, so that is the same batch.
 */
export class BestReplica {
  readonly startOffset: Offset
  /** Of the sound batches. Exclusive. */
  readonly endOffset: Offset
  /** The records below it were committed or synced, so they are lost if `endOffset` is lower. */
  readonly knownEndOffset: Offset
  /** The newest epoch of any replica; -1 without one. */
  readonly leaderEpoch: number
  /** The objects that have the records below `localStartOffset`; -1 if no replica is tiered. */
  readonly tieringGeneration: number
  /** The first offset that a replica has on its disk. */
  readonly localStartOffset: Offset
  /** Unreadable bytes follow the last batch, and nothing tells which offsets they had. */
  readonly hasUnreadableEnd: boolean
  /** Sentences about the ends of replicas that are not used: records of another history, or unreadable bytes. */
  readonly unusedEnds: readonly string[]
  /** The directories that have no batch of another history. */
  readonly agreeingLogs: readonly FoundLog[]
  /** The best one first. */
  readonly #replicas: readonly Replica[]
  #uploaded: readonly Segment[] = []

  /** `logs` are one or more directories of the same partition. Reads the end of each. */
  static async of(logs: readonly FoundLog[]): Promise<BestReplica> {
    return new BestReplica(bestFirst(await Promise.all(logs.map(replicaOf))))
  }

  private constructor(replicas: readonly Replica[]) {
    this.#replicas = replicas
    const best = replicas[0]!
    const isAgreeing = (each: Replica) => each === best || !each.lastBatch || this.#isInHistory(each.lastBatch)
    const agreeing = replicas.filter(isAgreeing)
    const logs = replicas.map(({ log }) => log)
    const highest = (among: readonly Replica[], numberOf: (replica: Replica) => number) =>
      Math.max(...among.map(numberOf))
    this.agreeingLogs = agreeing.map(({ log }) => log)
    this.leaderEpoch = highest(replicas, lastEpochOf)
    this.endOffset = highest(agreeing, (each) => (each === best ? each.endOffset : (each.lastBatch?.endOffset ?? 0)))
    this.knownEndOffset = Math.max(
      best.log.recoveryPoint,
      highest(agreeing, ({ log }) => log.highWatermark),
    )
    this.tieringGeneration = highest(replicas, ({ log }) => log.tieringGeneration)
    this.localStartOffset = Math.min(this.endOffset, ...logs.flatMap(({ segments }) => segments[0]?.baseOffset ?? []))
    // Records that were deleted on one replica stay deleted.
    const logStartOffset = highest(replicas, (each) =>
      isAgreeing(each) || each.log.logStartOffset <= commonEndOf(each, best) ? each.log.logStartOffset : -1,
    )
    this.startOffset = logStartOffset < 0 ? this.localStartOffset : Math.min(logStartOffset, this.endOffset)
    const divergences = replicas.filter((each) => !isAgreeing(each)).map((each) => divergenceText(each, best))
    // Below `knownEndOffset` they are a loss, which `read` reports.
    this.hasUnreadableEnd = best.isTorn && best.endOffset >= Math.max(this.endOffset, this.knownEndOffset)
    const torn = `${locationOf(best.log)} has unreadable bytes from offset ${this.endOffset} on, as a crash leaves them`
    this.unusedEnds = this.hasUnreadableEnd ? [...divergences, torn] : divergences
  }

  /** The directory that gives the history. */
  get log(): FoundLog {
    return this.#replicas[0]!.log
  }

  /** The offset at which the history leaves an epoch; -1 if it lacks the epoch. */
  endOfEpoch(leaderEpoch: number): Offset {
    const { epochs } = this.#replicas[0]!
    const index = epochs.findIndex(({ epoch }) => epoch === leaderEpoch)
    return index < 0 ? -1 : (epochs[index + 1]?.startOffset ?? Infinity)
  }

  /** Adds the slices of a tiered log as one more copy. */
  addUploaded(segments: readonly Segment[]): void {
    this.#uploaded = segments
  }

  /** The batches that end above `fromOffset`, in order. A loss comes before the batch that follows it. */
  async *read(fromOffset: Offset): AsyncGenerator<Batch | Loss> {
    const [best, ...others] = this.#replicas as [Replica, ...Replica[]]
    const accepts = (batch: Batch) => this.#isInHistory(batch)
    const copies = [
      { cursor: new BatchCursor(best.segments, () => true), isComplete: true },
      ...others.map(({ segments, endOffset }) => ({
        cursor: new BatchCursor(segments, accepts),
        isComplete: endOffset >= Math.min(this.endOffset, this.knownEndOffset < 0 ? Infinity : this.knownEndOffset),
      })),
      { cursor: new BatchCursor(this.#uploaded, accepts), isComplete: false },
    ]
    let current = copies[0]!.cursor
    let offset = Math.max(fromOffset, this.startOffset)
    for (;;) {
      let batch = await current.seek(offset)
      if (batch === undefined || batch.baseOffset > offset) {
        let isGapInLog = batch !== undefined && !current.followsHole
        for (const { cursor, isComplete } of copies) {
          const other = await cursor.seek(offset)
          if (other === undefined || other.baseOffset >= (batch?.baseOffset ?? Infinity)) {
            isGapInLog ||= other !== undefined && other.baseOffset === batch?.baseOffset && !cursor.followsHole
            continue
          }
          // The same batch at two offsets: the one that skips has a damaged offset.
          const isMisplaced = other.crc === batch?.crc && other.baseOffset === offset
          // A replica that lags may have a value whose tombstone it lacks, and compaction has removed both elsewhere.
          if (isGapInLog && !isComplete && !isMisplaced) continue
          if (isMisplaced) current.reject()
          ;[current, batch, isGapInLog] = [cursor, other, !cursor.followsHole]
        }
        if (batch === undefined) break
        if (batch.baseOffset > offset && !isGapInLog) yield { firstOffset: offset, endOffset: batch.baseOffset }
      }
      yield batch
      offset = batch.endOffset
    }
    if (offset < this.knownEndOffset) yield { firstOffset: offset, endOffset: this.knownEndOffset }
  }

  #isInHistory({ baseOffset, leaderEpoch }: Batch): boolean {
    const { epochs } = this.#replicas[0]!
    const entry = epochs.findLast(({ startOffset }) => startOffset <= baseOffset)
    // The history is cut at the log start of its replica.
    return entry === undefined ? leaderEpoch <= (epochs[0]?.epoch ?? Infinity) : leaderEpoch === entry.epoch
  }
}

/**
 * The newest leader epoch comes first, and then the longest log. But a deposed leader's uncommitted tail can have a newer epoch
 * than records that were committed later. So where two logs diverge, the one that alone is committed beyond that point wins.
 */
function bestFirst(replicas: readonly Replica[]): Replica[] {
  const sorted = replicas.toSorted((a, b) => lastEpochOf(b) - lastEpochOf(a) || b.endOffset - a.endOffset)
  const committedEndOf = (replica: Replica) =>
    Math.max(
      replica.log.highWatermark,
      ...replicas.map((other) => Math.min(other.log.highWatermark, commonEndOf(replica, other))),
    )
  const winner = sorted.reduce((best, next) => {
    const offset = Math.max(commonEndOf(best, next), best.log.logStartOffset)
    if (next.endOffset <= offset || committedEndOf(best) > offset) return best
    // A stored high watermark may be seconds old, so an epoch without records displaces none.
    return committedEndOf(next) > offset || (best.endOffset <= offset && !best.isTorn) ? next : best
  })
  return [winner, ...sorted.filter((each) => each !== winner)]
}

function lastEpochOf({ epochs }: Replica): number {
  return epochs.at(-1)?.epoch ?? -1
}

/** Two replicas agree up to the end of their last common epoch. 0 if they have none. */
function commonEndOf(one: Replica, other: Replica): Offset {
  const known = new Set(other.epochs.map(({ epoch }) => epoch))
  const common = one.epochs.findLast(({ epoch }) => known.has(epoch))
  if (common === undefined) return 0
  const endIn = ({ epochs, endOffset }: Replica) =>
    epochs.find(({ epoch }) => epoch > common.epoch)?.startOffset ?? endOffset
  return Math.min(endIn(one), endIn(other))
}

function divergenceText(replica: Replica, best: Replica): string {
  const { log, lastBatch } = replica
  const records = log.highWatermark > commonEndOf(replica, best) ? 'committed records' : 'records'
  const own = `${locationOf(log)} ends with ${records} of leader epoch ${lastBatch!.leaderEpoch}`
  const way =
    log.brokerId === null
      ? suggested`rookery strays refill ${log.topic} --dir ${log.path} --into NEW-NAME`
      : suggested`rookery strays refill ${log.topic} --broker ${log.brokerId} --into NEW-NAME`
  return `${own} that the best copy lacks. They are not refilled, and a discard keeps them. To read them, run: ${way}`
}

async function replicaOf(log: FoundLog): Promise<Replica> {
  const segments = log.segments.map(
    (stored, index): Segment => ({
      baseOffset: stored.baseOffset,
      maxEndOffset: log.segments[index + 1]?.baseOffset ?? Number.MAX_SAFE_INTEGER,
      sizeBytes: stored.sizeBytes,
      async *chunks(from) {
        for (let position = from; position < stored.sizeBytes; position += chunkBytes) {
          yield await log.read(stored, position, chunkBytes)
        }
      },
    }),
  )
  // The stored epochs may lack those of the last batches, after a crash.
  const epochs = [...log.epochs]
  let lastBatch: Batch | undefined
  let isTorn = false
  const tails = segments.toReversed().map((segment) => ({ segment, position: 0 }))
  if (log.tailPosition > 0 && epochs.length > 0) tails.unshift({ ...tails[0]!, position: log.tailPosition })
  for (const { segment, position } of tails) {
    const isLaterTorn: boolean = isTorn && segment !== segments.at(-1)
    for await (const batch of batchesOf(segment, position)) {
      isTorn = isLaterTorn || batch === 'damage'
      if (batch === 'damage') continue
      const { leaderEpoch: epoch, baseOffset: startOffset } = batch
      if (epoch > (epochs.at(-1)?.epoch ?? -1)) epochs.push({ epoch, startOffset })
      lastBatch = batch
    }
    if (lastBatch !== undefined) break
  }
  const endOffset = lastBatch?.endOffset ?? Math.max(0, log.logStartOffset, segments[0]?.baseOffset ?? 0)
  // A view would keep the whole chunk in memory, for every replica of the cluster.
  return { log, segments, epochs, endOffset, isTorn, lastBatch: lastBatch && { ...lastBatch, bytes: Buffer.alloc(0) } }
}
