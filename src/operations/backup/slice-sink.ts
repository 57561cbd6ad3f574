import {
  forEachBounded,
  freeBuffer,
  messageOf,
  type Offset,
  ownCopy,
  partitionName,
  type TopicPartition,
} from '../../foundation/base/index.ts'
import { ObjectStoreError } from '../../foundation/platform/index.ts'
import { BatchView, checkBatch } from '../../foundation/protocol/index.ts'
import type { BatchSink, Chunk, ChunkResult, SinkPosition } from '../copy/index.ts'
import type { Archive } from './archive.ts'
import {
  ArchiveError,
  DamagedObjectError,
  footerBytes,
  footerOf,
  type Inventory,
  lastBatchRangeOf,
  maxSliceBytes,
  type Slice,
  sliceKey,
  slicesFrom,
} from './format/index.ts'

/** The newest generation of one partition. */
interface Stream {
  readonly topicId: string
  readonly partition: number
  readonly generation: number
  startOffset: Offset
  /** The slices end here. */
  storedOffset: Offset
  storedBytes: number
  /** The slices and the chunks in memory end here. */
  endOffset: Offset
  chunks: BufferedChunk[]
  bufferedBytes: number
  /** The slice that ends at `storedOffset`. */
  lastSlice: Pick<Slice, 'key' | 'sizeBytes'> | undefined
  writing: Promise<void> | undefined
  /** The store has refused a slice. The stream takes no chunks meanwhile. */
  refusal?: ObjectStoreError | undefined
}

interface BufferedChunk {
  readonly batches: Buffer
  readonly endOffset: Offset
  readonly lastBatchPosition: number
  readonly leaderEpoch: number
  readonly maxTimestamp: number
}

/** Above this, the fullest partitions are written, however small their slices are. */
const maxBufferedBytes = 32 * 1024 * 1024
/** Fetches go on during those writes, until this much more is in memory. */
const headroomBytes = 16 * 1024 * 1024
const maxConcurrentWrites = 16

/** Collects batches in memory and writes them as slices. Only `flush` makes them durable. */
export class SliceSink implements BatchSink {
  readonly keepsBatches = true
  /** Bytes that were written. */
  storedBytes = 0
  readonly #archive: Archive
  readonly #onDamaged: (topicPartition: TopicPartition, reason: string) => void
  readonly #streams = new Map<string, Stream>()
  /** Replaced streams with chunks in memory. They hold the last records before a mistake, which a restore may want most. */
  readonly #retired = new Set<Stream>()
  #draining: Promise<void> | undefined

  /** `onDamaged` is called when a partition begins a new generation, because its last slice cannot be continued. */
  constructor(archive: Archive, onDamaged: (topicPartition: TopicPartition, reason: string) => void) {
    this.#archive = archive
    this.#onDamaged = onDamaged
  }

  streamOf(topicPartition: TopicPartition): Stream | undefined {
    return this.#streams.get(partitionName(topicPartition))
  }

  /** Goes on after the partition's newest slices. `known` is its entry in the newest snapshot. */
  open(
    topicPartition: TopicPartition,
    topicId: string,
    inventory: Pick<Inventory, 'of'>,
    known?: { generation: number; startOffset: Offset },
  ): void {
    const all = inventory.of(topicId, topicPartition.partition)
    const generation = all.reduce((newest, slice) => Math.max(newest, slice.generation), known?.generation ?? 0)
    const own = all.filter((slice) => slice.generation === generation)
    const startOffset = known?.generation === generation ? known.startOffset : 0
    let chain = slicesFrom(own, generation, startOffset)
    // A partition without records has only the slice that ends at its start.
    if (chain.length === 0) chain = own.filter(({ endOffset }) => endOffset === startOffset).slice(-1)
    // Slices that are missing at the start leave nothing to continue.
    const isBroken = chain.length === 0 && (own.length > 0 || startOffset > 0)
    const stream = emptyStream(topicId, topicPartition.partition, isBroken ? generation + 1 : generation)
    const lastSlice = chain.at(-1)
    if (lastSlice !== undefined) {
      const storedBytes = chain.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
      Object.assign(stream, { startOffset, storedOffset: lastSlice.endOffset, endOffset: lastSlice.endOffset })
      // The slice itself would keep its whole table in memory.
      Object.assign(stream, { storedBytes, lastSlice: { key: lastSlice.key, sizeBytes: lastSlice.sizeBytes } })
    }
    this.#replace(topicPartition, stream)
  }

  #replace(topicPartition: TopicPartition, stream: Stream): void {
    const old = this.streamOf(topicPartition)
    if (old !== undefined && old.chunks.length > 0) this.#retired.add(old)
    this.#streams.set(partitionName(topicPartition), stream)
  }

  /** Forgets the partitions of all other topics, once their chunks are written. */
  retain(topics: ReadonlySet<string>): void {
    for (const [name, stream] of this.#streams) {
      if (topics.has(name.slice(0, name.lastIndexOf('-')))) continue
      if (stream.chunks.length > 0) this.#retired.add(stream)
      this.#streams.delete(name)
    }
  }

  /** The partition is copied anew. */
  beginGeneration(topicPartition: TopicPartition): void {
    const { topicId, generation } = this.streamOf(topicPartition)!
    this.#replace(topicPartition, emptyStream(topicId, topicPartition.partition, generation + 1))
  }

  async locate(topicPartitions: readonly TopicPartition[]): Promise<ReadonlyMap<string, SinkPosition | Error>> {
    const positions = new Map<string, SinkPosition | Error>()
    await forEachBounded(topicPartitions, maxConcurrentWrites, async (topicPartition) => {
      const stream = this.streamOf(topicPartition)
      if (stream === undefined) return
      const { startOffset, endOffset } = stream
      try {
        positions.set(partitionName(topicPartition), {
          startOffset,
          endOffset,
          lastBatch: await this.#lastBatchOf(stream),
        })
      } catch (error) {
        if (!(error instanceof ObjectStoreError || error instanceof ArchiveError)) throw error
        if (!(error instanceof DamagedObjectError)) return void positions.set(partitionName(topicPartition), error)
        if (this.streamOf(topicPartition) !== stream) return
        this.beginGeneration(topicPartition)
        this.#onDamaged(topicPartition, error.message)
        positions.set(partitionName(topicPartition), { startOffset: 0, endOffset: 0, lastBatch: undefined })
      }
    })
    return positions
  }

  async #lastBatchOf({ chunks, lastSlice }: Stream): Promise<Buffer | undefined> {
    const chunk = chunks.at(-1)
    if (chunk !== undefined)
      return chunk.batches.length === 0 ? undefined : ownCopy(chunk.batches.subarray(chunk.lastBatchPosition))
    if (lastSlice === undefined) return undefined
    const { key, sizeBytes } = lastSlice
    const footerRange = { start: sizeBytes - footerBytes, end: sizeBytes }
    const footer = footerRange.start < 0 ? Buffer.alloc(0) : await this.#archive.read(key, footerRange)
    const range = lastBatchRangeOf(key, footer, sizeBytes)
    if (range.start === range.end) return undefined
    const batch = await this.#archive.read(key, range)
    if (checkBatch(batch, 0, batch.length) !== 'ok') {
      throw new DamagedObjectError(`${key} is damaged: its last batch is corrupt`)
    }
    return batch
  }

  async append(chunks: readonly Chunk[]): Promise<readonly ChunkResult[]> {
    const streams = chunks.map((chunk) => this.streamOf(chunk))
    try {
      await this.#makeRoom(chunks)
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error
      return chunks.map(() => ({ ok: false, isRetriable: error.retriable, reason: messageOf(error) }))
    }
    return chunks.map((chunk, index) => this.#buffer(streams[index], chunk))
  }

  /** Starts the writes of full slices, and waits for writes while memory is short. */
  async #makeRoom(chunks: readonly Chunk[]): Promise<void> {
    for (const chunk of chunks) {
      const stream = this.streamOf(chunk)
      if (stream === undefined) continue
      // A failed write keeps its chunks. The error comes back when memory is short, or with the next flush.
      if (stream.bufferedBytes + chunk.batches.length > maxSliceBytes) this.#write(stream).catch(() => undefined)
    }
    const streams = [...this.#streams.values()]
    const excessBytes = streams.reduce((sum, { bufferedBytes }) => sum + bufferedBytes, 0) - maxBufferedBytes
    if (excessBytes <= 0) return
    this.#draining ??= this.#writeFullest(streams, excessBytes + maxBufferedBytes / 4).finally(() => {
      this.#draining = undefined
    })
    if (excessBytes > headroomBytes) await this.#draining
    else this.#draining.catch(() => undefined)
  }

  async #writeFullest(streams: Stream[], wantedBytes: number): Promise<void> {
    const fullest: Stream[] = []
    let bytes = 0
    for (const stream of streams.sort((left, right) => right.bufferedBytes - left.bufferedBytes)) {
      if (bytes >= wantedBytes) break
      fullest.push(stream)
      bytes += stream.bufferedBytes
    }
    await forEachBounded(fullest, maxConcurrentWrites, (stream) => this.#write(stream))
  }

  #buffer(stream: Stream | undefined, chunk: Chunk): ChunkResult {
    const { fromOffset, endOffset, batches } = chunk
    if (stream?.refusal !== undefined) return { ok: false, isRetriable: false, reason: stream.refusal.message }
    if (stream === undefined || stream !== this.streamOf(chunk) || fromOffset !== stream.endOffset)
      return { ok: false, isRetriable: true, reason: 'A new generation has begun' }
    const view = new BatchView(batches)
    let [lastBatchPosition, leaderEpoch, maxTimestamp] = [0, -1, -1]
    for (let at = 0; at < batches.length; at += view.sizeBytes) {
      view.moveTo(batches, at)
      if (checkBatch(batches, at, batches.length) !== 'ok') {
        return { ok: false, isRetriable: false, reason: `The source's batch at offset ${view.baseOffset} is corrupt` }
      }
      lastBatchPosition = at
      leaderEpoch = view.leaderEpoch
      maxTimestamp = Math.max(maxTimestamp, view.headerTimestamp)
    }
    // A small part would keep its whole response in memory.
    const own = batches.length < 0.75 * batches.buffer.byteLength ? ownCopy(batches) : batches
    stream.chunks.push({ batches: own, endOffset, lastBatchPosition, leaderEpoch, maxTimestamp })
    stream.bufferedBytes += own.length
    stream.endOffset = endOffset
    return { ok: true }
  }

  async deleteBefore(cuts: readonly (TopicPartition & { readonly beforeOffset: Offset })[]): Promise<void> {
    for (const cut of cuts) {
      const stream = this.streamOf(cut)
      if (stream === undefined) continue
      stream.startOffset = Math.max(stream.startOffset, Math.min(cut.beforeOffset, stream.endOffset))
    }
  }

  /** Writes all that is in memory now. Returns the refusals of the store, by topic id. Throws a failure that may pass. */
  async flush(): Promise<ReadonlyMap<string, ObjectStoreError>> {
    const goals = [...this.#retired, ...this.#streams.values()].map((stream) => ({ stream, offset: stream.endOffset }))
    await forEachBounded(goals, maxConcurrentWrites, async ({ stream, offset }) => {
      while (stream.storedOffset < offset && stream.chunks.length > 0) await this.#write(stream)
      if (stream.chunks.length === 0) this.#retired.delete(stream)
    })
    return new Map(
      goals.flatMap(({ stream }) => (stream.refusal === undefined ? [] : [[stream.topicId, stream.refusal] as const])),
    )
  }

  /** Writes one slice, or waits for the one that is being written. */
  #write(stream: Stream): Promise<void> {
    stream.writing ??= this.#writeSlice(stream)
      .catch((error: unknown) => {
        if (!(error instanceof ObjectStoreError) || error.retriable) throw error
        // Its chunks would fill the memory that the other partitions need. They are fetched again.
        Object.assign(stream, { refusal: error, chunks: [], bufferedBytes: 0, endOffset: stream.storedOffset })
      })
      .finally(() => {
        stream.writing = undefined
      })
    return stream.writing
  }

  async #writeSlice(stream: Stream): Promise<void> {
    const taken: BufferedChunk[] = []
    let sizeBytes = 0
    for (const chunk of stream.chunks) {
      if (taken.length > 0 && sizeBytes + chunk.batches.length > maxSliceBytes) break
      taken.push(chunk)
      sizeBytes += chunk.batches.length
    }
    const last = taken.at(-1)
    if (last === undefined) return
    const { endOffset, leaderEpoch } = last
    const maxTimestamp = taken.reduce((max, chunk) => Math.max(max, chunk.maxTimestamp), -1)
    const name = { ...stream, firstOffset: stream.storedOffset, endOffset, leaderEpoch, maxTimestamp }
    const key = sliceKey(this.#archive.clusterId, name)
    const parts = taken.map(({ batches }) => batches)
    await this.#archive.put(key, [...parts, footerOf(parts, sizeBytes - last.batches.length + last.lastBatchPosition)])
    stream.chunks = stream.chunks.slice(taken.length)
    stream.bufferedBytes -= sizeBytes
    stream.storedOffset = endOffset
    stream.storedBytes += sizeBytes
    stream.lastSlice = { key, sizeBytes: sizeBytes + footerBytes }
    this.storedBytes += sizeBytes
    if (!this.#archive.store.hasAbandonedCalls) for (const part of parts) freeBuffer(part)
  }
}

function emptyStream(topicId: string, partition: number, generation: number): Stream {
  const offsets = { startOffset: 0, storedOffset: 0, endOffset: 0, storedBytes: 0, bufferedBytes: 0 }
  return { topicId, partition, generation, ...offsets, chunks: [], lastSlice: undefined, writing: undefined }
}
