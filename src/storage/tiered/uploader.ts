/**
 * Uploads a leader's records to the object store, as *slices*: objects that each hold a range of batches.
 *
 * Kafka uploads whole segments once they are closed. With segments of 1 GiB, a quiet partition could then wait for days. Here
 * an upload is due when a slice is full, or when its first record has waited for the copy interval, also within the active
 * segment.
 *
 * An object never changes, so it may only hold records that will never be taken back. A slice therefore ends at the last stable
 * offset at the latest. It also ends where its leader epoch ends. Say that offsets 0 to 99 are of epoch 1, and 100 to 150 of
 * epoch 2. They become two slices. If an unclean election later gives up epoch 2, a replica can tell from the name alone that
 * the second slice is not part of its log.
 *
 * Reading a slice takes several turns of the event loop, and meanwhile this replica may become a follower and truncate its log.
 * So the leadership is checked again before the upload. After it, the store's marker is checked, so that an upload into the
 * wrong place does not count. If the last check did not find the marker, it is checked before the upload too.
 */
import { assert, freeBuffer, type Offset } from '../../foundation/base/index.ts'
import { nextTurn } from '../../foundation/platform/index.ts'
import { BatchView } from '../../foundation/protocol/index.ts'
import { Chase } from '../log/index.ts'
import type { Catalog } from './catalog.ts'
import type { TieredEnvironment } from './environment.ts'
import { storeError } from './errors.ts'
import type { PartitionObject } from './keys.ts'
import type { TieredReplica } from './service.ts'
import { SliceWriter } from './slice-file.ts'
import type { SliceTimes } from './slice-times.ts'
import { encodeState } from './state-file.ts'

export class Uploader {
  /** The committed bytes that are not uploaded, as of the last `isDue`. */
  lagBytes = 0
  /** The wall clock time since which an upload is due and has not succeeded. */
  dueSinceMs: number | undefined
  readonly #environment: TieredEnvironment
  readonly #replica: TieredReplica
  readonly #catalog: Catalog
  readonly #times: SliceTimes
  /** The offsets for which `lagBytes` holds. */
  #measured = ''
  /** The time at which the oldest record that is not uploaded was first seen. */
  #waitingSinceMs: number | undefined
  /** Uploads must gain on the producers, or the local disk fills. */
  readonly #chase: Chase
  #seenEndOffset: Offset

  constructor(environment: TieredEnvironment, replica: TieredReplica, catalog: Catalog, times: SliceTimes) {
    this.#environment = environment
    this.#replica = replica
    this.#catalog = catalog
    this.#times = times
    this.#chase = new Chase('upload', environment.platform.clock)
    this.#seenEndOffset = replica.log.logEndOffset
  }

  /** True if a slice is full, its first record has waited for the interval, or the records below `wantedOffset` lack it. */
  async isDue(wantedOffset: Offset): Promise<boolean> {
    const { settings, sliceBytes, platform } = this.#environment
    const { log } = this.#replica
    const [startOffset, endOffset] = [this.#catalog.uploadedEndOffset, log.lastStableOffset]
    const isDelayed = startOffset >= Math.max(wantedOffset, log.tiering.delayedUploadOffset)
    if (startOffset >= endOffset || isDelayed || this.#replica.policy().isCopyDisabled) {
      this.rest()
      return false
    }
    if (this.#measured !== `${startOffset}-${endOffset}`) {
      const unstableBytes = endOffset < log.logEndOffset ? await log.tiering.bytesFrom(endOffset) : 0
      this.lagBytes = Math.max(1, (await log.tiering.bytesFrom(startOffset)) - unstableBytes)
      this.#measured = `${startOffset}-${endOffset}`
    }
    const nowMs = platform.clock.monotonic()
    this.#waitingSinceMs ??= nowMs
    const isDue =
      this.lagBytes >= sliceBytes ||
      startOffset < Math.max(wantedOffset, log.tiering.awaitedUploadOffset) ||
      nowMs - this.#waitingSinceMs >= settings.copyIntervalMs
    this.dueSinceMs = isDue ? (this.dueSinceMs ?? platform.clock.now()) : undefined
    return isDue
  }

  /** Nothing waits for an upload. */
  rest(): void {
    this.lagBytes = 0
    this.#measured = ''
    this.#waitingSinceMs = undefined
    this.dueSinceMs = undefined
  }

  /** Uploads the next slice. False if there was no batch for it, or if the leadership has ended. */
  uploadSlice(): Promise<boolean> {
    const { uploads, copyThrottle, platform } = this.#environment
    const replica = this.#replica
    const { leaderEpoch: ownEpoch, log } = replica
    const isLeading = () => replica.isLeader && replica.leaderEpoch === ownEpoch && !replica.policy().isCopyDisabled
    return uploads.run(async () => {
      if (!isLeading()) return false
      const firstOffset = this.#catalog.uploadedEndOffset
      const previousEpoch = log.epochForOffset(firstOffset - 1)
      const stableOffset = this.stableOffset()
      const { writer, leaderEpoch } = await this.#readSlice(firstOffset, stableOffset)
      if (!log.tiering.areHeadersRight(firstOffset, writer.endOffset)) await writer.checkTimestamps(platform)
      // A follower's log may have been truncated between two reads.
      if (!isLeading()) return false
      if (writer.sizeBytes === 0) {
        this.rest()
        return false
      }
      const { endOffset, maxTimestamp } = writer
      assert(firstOffset < endOffset, 'a slice begins where the one before it ended, and goes on from there')
      assert(endOffset <= stableOffset, 'only records below the last stable offset are uploaded')
      const chunks = writer.finish(previousEpoch)
      const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0)
      await copyThrottle.take(sizeBytes)
      const modifiedMs = platform.clock.now()
      await this.#put(
        { kind: 'slice', firstOffset, endOffset, leaderEpoch, maxTimestamp, sizeBytes, modifiedMs },
        chunks,
      )
      // After a failure the store may still be reading them.
      for (const chunk of chunks) freeBuffer(chunk)
      this.dueSinceMs = undefined
      // The rest behind a full slice is new. The rest behind the end of an epoch has waited too.
      if (endOffset >= stableOffset || log.epochForOffset(endOffset) === leaderEpoch) this.#waitingSinceMs = undefined
      return true
    })
  }

  /** The end of the records that may be uploaded. */
  stableOffset(): Offset {
    return this.#replica.log.lastStableOffset
  }

  /** Uploads the state at the last segment start that the slices have reached, unless the store has it or a later one. */
  async uploadState(): Promise<void> {
    const replica = this.#replica
    const { leaderEpoch: ownEpoch, log } = replica
    const { uploadedEndOffset } = this.#catalog
    if (uploadedEndOffset <= log.logStartOffset) return
    const after = Math.max(log.logStartOffset, this.#catalog.newestStateOffset(uploadedEndOffset))
    const state = await log.tiering.stateAtSegmentStart(after, uploadedEndOffset)
    const leaderEpoch = state?.epochs.at(-1)?.epoch
    if (state === undefined || leaderEpoch === undefined || !replica.isLeader || replica.leaderEpoch !== ownEpoch)
      return
    assert(state.offset <= uploadedEndOffset, 'a state is uploaded only after the records below it')
    await this.#environment.uploads.run(() =>
      this.#put({ kind: 'state', offset: state.offset, leaderEpoch }, encodeState(state)),
    )
  }

  async #readSlice(firstOffset: Offset, endOffset: Offset): Promise<{ writer: SliceWriter; leaderEpoch: number }> {
    const { sliceBytes, blockBytes } = this.#environment
    const { log } = this.#replica
    const writer = new SliceWriter(blockBytes)
    let [leaderEpoch, epochEnd] = [-1, endOffset]
    const accepts = (batch: BatchView): boolean => {
      if (writer.sizeBytes > 0) return batch.baseOffset < epochEnd && writer.sizeBytes + batch.sizeBytes <= sliceBytes
      // The epoch at `firstOffset` may be another one, if a gap follows it.
      leaderEpoch = log.epochForOffset(batch.lastOffset)
      epochEnd = log.tiering.leaderEpochs().find(({ epoch }) => epoch > leaderEpoch)?.startOffset ?? endOffset
      if (leaderEpoch >= 0) return true
      throw storeError(`The log knows no leader epoch for offset ${batch.lastOffset}, so it cannot be uploaded`)
    }
    for (let fetchOffset = firstOffset; fetchOffset < Math.min(endOffset, epochEnd); fetchOffset = writer.endOffset) {
      // Retention has removed the rest meanwhile.
      if (fetchOffset < log.localStartOffset) break
      const read = await log.read({
        fetchOffset,
        endOffset,
        maxBytes: blockBytes,
        minOneBatch: true,
        withAborted: true,
        hasCopies: this.#replica.hasCopies === true,
        background: this.#chase,
      })
      if (!('chunks' in read)) break
      try {
        writer.addAborted(read.abortedTransactions ?? [])
        if (read.sizeBytes === 0 || !read.chunks.every((chunk) => writer.add(new BatchView(chunk), accepts))) break
      } finally {
        read.release()
      }
      this.#chase.note(writer.endOffset - fetchOffset, log.logEndOffset - this.#seenEndOffset)
      this.#seenEndOffset = log.logEndOffset
      // A read from memory does not let the event loop turn.
      await nextTurn(this.#environment.platform.timers)
    }
    return { writer, leaderEpoch }
  }

  async #put(object: PartitionObject, chunks: readonly Buffer[]): Promise<void> {
    const { store, marker, metrics } = this.#environment
    const { topic } = this.#replica.log
    const mark = object.kind === 'slice' && ({ kind: 'abandoned', slice: object } as const)
    try {
      await marker.checkUnlessFound()
      await store.put(this.#catalog.keys.keyOf(object), chunks)
      // This slice has replaced an abandoned one of the same name.
      if (mark && this.#catalog.has(mark)) await store.delete(this.#catalog.keys.keyOf(mark))
      await marker.check()
    } catch (error) {
      metrics.onCopyError(topic)
      throw error
    }
    metrics.onCopy(
      topic,
      chunks.reduce((sum, { length }) => sum + length, 0),
    )
    this.#catalog.add(object)
    if (!mark) return
    this.#times.noteUploaded(mark.slice)
    this.#catalog.remove(mark)
    this.#catalog.noteChecked(mark.slice)
  }
}
