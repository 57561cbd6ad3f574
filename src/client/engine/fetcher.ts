import { maxTimerMs, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import type { BatchView } from '../../foundation/protocol/index.ts'
import { Alarm } from './alarm.ts'
import type { Cluster } from './cluster.ts'
import { type FetchedBatch, type FetchedRecord, type Slice, type SliceSize, slicesOf } from './consumer/batches.ts'
import { Feed, LostPositionError, positionAt } from './consumer/feed.ts'
import { Prefetcher } from './consumer/prefetcher.ts'
import { earliest, listOffsets } from './offsets.ts'

export interface FetcherHandlers {
  /**
   * One or more records of one partition, in order. Resolves with how many of them were taken, which may be fewer only after
   * `stop`. The next are handed over afterwards.
   */
  onRecords(records: readonly FetchedRecord[]): Promise<number>
  /** The offset that was to be read is gone, or never was; reading goes on at `resumeOffset`. */
  onOutOfRange(topicPartition: TopicPartition, fetchOffset: number, resumeOffset: number): void
  /** Set by a caller that shares its event loop. Records are then decoded and handed over a few at a time. */
  readonly slicing?: Slicing
  /** Without `slicing`: the most records that are decoded at a time. */
  readonly sliceSize?: SliceSize
}

interface Slicing {
  /** Undefined leaves the batch out. */
  unpack(batch: BatchView, topicPartition: TopicPartition): Promise<Buffer | undefined>
  /** Awaited after each slice. */
  pause(): Promise<void>
}

interface Position extends TopicPartition {
  /** The next to be read. */
  nextOffset: number
  /** Reading ends here, exclusive. */
  readonly endOffset: number
}

const smallSlice: SliceSize = { records: 256, bytes: 256 * 1024 }

/** Reads ranges for the command line, the console and the registry, as plain records and over the cluster's own connections. */
export class Fetcher {
  readonly #cluster: Cluster
  readonly #handlers: FetcherHandlers
  readonly #positions: readonly Position[]
  readonly #alarm: Alarm
  #isStopped = false

  /** `endOffset`: exclusive; Infinity reads until `stop`. */
  constructor(
    cluster: Cluster,
    starts: readonly (TopicPartition & { readonly nextOffset: number; readonly endOffset: number })[],
    handlers: FetcherHandlers,
  ) {
    this.#cluster = cluster
    this.#handlers = handlers
    this.#positions = starts.map((start) => ({ ...start }))
    this.#alarm = new Alarm(cluster.platform.timers)
  }

  /** For each partition, the offset after the last accepted record. */
  get positions(): readonly (TopicPartition & { readonly nextOffset: number })[] {
    return this.#positions
  }

  /**
   * Resolves when there is nothing left to read. Throws `RequestRefusedError`, and `UnknownTopicError` for a topic that was deleted and
   * isn't made anew soon.
   */
  async run(): Promise<void> {
    const open = new Map<Feed, Position>()
    const changed = new Set<Feed>()
    let failure: { readonly error: unknown } | undefined
    const prefetcher = new Prefetcher({
      cluster: this.#cluster,
      sharesConnections: true,
      retries: this.#cluster.retryState({ topicsWereThere: true }),
      onChange: (feed) => {
        changed.add(feed)
        this.#alarm.wake()
      },
      onFailure: (error) => {
        failure = { error }
        this.#alarm.wake()
      },
    })
    const begin = (position: Position) => {
      if (position.nextOffset >= position.endOffset) return
      const feed = new Feed(position, positionAt(position.nextOffset), position.endOffset)
      open.set(feed, position)
      prefetcher.add(feed)
    }
    try {
      this.#positions.forEach(begin)
      while (open.size > 0 && !this.#isStopped) {
        const [feed] = changed
        if (feed === undefined) {
          if (failure !== undefined) throw failure.error
          await this.#alarm.sleep(maxTimerMs)
          continue
        }
        const position = open.get(feed)!
        changed.delete(feed)
        await this.#handOver(position, feed.takeBatches())
        if (this.#isStopped || changed.has(feed) || !feed.isExhausted) continue
        open.delete(feed)
        if (feed.error === undefined) continue
        if (!(feed.error instanceof LostPositionError)) throw feed.error
        position.nextOffset = await resumeOffset(this.#cluster, feed.error, this.#handlers)
        begin(position)
      }
    } finally {
      prefetcher.close()
    }
  }

  /** No record is handed over any more once `run` has resolved. */
  stop(): void {
    this.#isStopped = true
    this.#alarm.wake()
  }

  async #handOver(position: Position, batches: readonly FetchedBatch[]): Promise<void> {
    const { slicing } = this.#handlers
    if (slicing === undefined) {
      for (const slice of slicesOf(batches, position, undefined, this.#handlers.sliceSize)) {
        await this.#offer(position, slice)
        if (this.#isStopped || position.nextOffset >= position.endOffset) return
      }
      return
    }
    for (const fetched of batches) {
      const unpacked = fetched.isVisible ? await slicing.unpack(fetched.batch, position) : undefined
      for (const slice of slicesOf([fetched], position, () => unpacked, smallSlice)) {
        if (this.#isStopped) return
        await this.#offer(position, slice)
        await slicing.pause()
        if (position.nextOffset >= position.endOffset) return
      }
    }
  }

  async #offer(position: Position, { records, nextOffset }: Slice): Promise<void> {
    const fresh = records.filter(({ offset }) => offset >= position.nextOffset && offset < position.endOffset)
    const taken = fresh.length === 0 ? 0 : await this.#handlers.onRecords(fresh)
    if (taken < fresh.length) position.nextOffset = fresh[taken]!.offset
    else position.nextOffset = Math.max(position.nextOffset, Math.min(nextOffset, position.endOffset))
  }
}

/** A tool reports a lost position, and goes on at the first record that it may have missed. */
export async function resumeOffset(
  cluster: Cluster,
  { topicPartition, offset, divergesAt }: LostPositionError,
  handlers: Pick<FetcherHandlers, 'onOutOfRange'>,
): Promise<number> {
  const next =
    divergesAt ?? (await listOffsets(cluster, [topicPartition], earliest)).get(partitionName(topicPartition)) ?? 0
  handlers.onOutOfRange(topicPartition, Math.max(0, offset), next)
  return next
}
