import type { LeaderEpoch, Offset } from '../../foundation/base/index.ts'
import { nextTurn } from '../../foundation/platform/index.ts'
import type { BatchView } from '../../foundation/protocol/index.ts'
import type { LogEnvironment } from './environment.ts'
import { EpochCache, type EpochEntry } from './epoch-cache.ts'
import { replayProducers } from './producers/producer-replay.ts'
import { entriesOf, entriesPerChunk } from './producers/producer-snapshot.ts'
import { ProducerState } from './producers/producer-state.ts'
import type { FileContent } from './segments/handle-pool.ts'
import type { Segment } from './segments/segment.ts'
import type { SegmentStore } from './segments/segment-store.ts'
import type { LogStartState } from './tiering/remote-log.ts'

/** The state that follows from a log's batches: leader epochs, producers and transactions. */
export class LogState {
  readonly epochs = new EpochCache()
  /** Offset of the last marker appended since the log was opened; -1 if there is none. */
  lastMarkerOffset: Offset = -1
  #producers: ProducerState
  #hasUnstoredEpochs: boolean = false

  constructor(epochs: readonly EpochEntry[], producers: ProducerState) {
    this.epochs.load(epochs)
    this.#producers = producers
  }

  get producers(): ProducerState {
    return this.#producers
  }

  /** Notes a batch that was appended to `segment` when the log ended at `endOffset`. */
  note(view: BatchView, segment: Segment, endOffset: Offset): void {
    const epoch = view.leaderEpoch as LeaderEpoch
    if (epoch > this.epochs.latestEpoch) this.epochs.assign(epoch, view.baseOffset)
    if (this.epochs.latestStartOffset >= endOffset) this.markEpochsUnstored()
    const aborted = this.#producers.append(view)
    if (aborted !== undefined) segment.aborted.append(aborted)
    if (view.isControl) this.lastMarkerOffset = view.lastOffset
  }

  startAt(logStartOffset: Offset): void {
    if (this.epochs.truncateFromStart(logStartOffset)) this.markEpochsUnstored()
  }

  /** Drops the epochs from `endOffset` on. If batches were removed, `rebuildProducers` or `clear` must follow. */
  endAt(endOffset: Offset): void {
    this.epochs.truncateFromEnd(endOffset)
  }

  /** The log was emptied. The snapshot of `state` must be sound. */
  async clear(environment: LogEnvironment, state?: LogStartState): Promise<void> {
    this.epochs.load(state?.epochs ?? [])
    if (state !== undefined) this.startAt(state.logStartOffset)
    this.#producers.release()
    const producers = new ProducerState(environment.producers)
    let count = 0
    for (const entry of state === undefined ? [] : entriesOf(state.producerSnapshot)) {
      producers.load(entry)
      if (++count % entriesPerChunk === 0) await nextTurn(environment.platform.timers)
    }
    producers.transactions.sortLoaded()
    this.#producers = producers
  }

  /** Replays the producers of a log that was truncated. */
  async rebuildProducers(
    environment: LogEnvironment,
    store: SegmentStore,
    log: { readonly logEndOffset: Offset; readonly highWatermark: Offset; readonly cleanedOffset: Offset },
  ): Promise<void> {
    const { logEndOffset: upTo, highWatermark, cleanedOffset } = log
    const snapshots = await store.removeSnapshotsAbove(upTo)
    const { directory, segments } = store
    // The old producers go first, so that the two sets are never in memory together.
    const keptCount = this.#producers.count
    this.#producers.release()
    const replayed = { environment, directory, segments, upTo, snapshots, highWatermark, cleanedOffset, keptCount }
    const rebuilt = await replayProducers({ ...replayed, verifyCrcBelow: environment.isInCluster ? upTo : 0 })
    this.#producers = rebuilt.producers
    store.noteSnapshot(rebuilt.snapshotOffset)
  }

  /** Contents of a `.snapshot` file at the current end of the log. */
  snapshot(): FileContent {
    return this.#producers.snapshot()
  }

  markEpochsUnstored(): void {
    this.#hasUnstoredEpochs = true
  }

  /** The epochs for the caller to store. An epoch without records is left out: a leader has a newer one after a restart. */
  takeEpochs(endOffset: Offset): readonly EpochEntry[] {
    this.#hasUnstoredEpochs = false
    return this.epochs.entries.filter((entry) => entry.startOffset < endOffset)
  }

  /** As `takeEpochs`; undefined if the stored epochs are current. */
  takeUnstoredEpochs(endOffset: Offset): readonly EpochEntry[] | undefined {
    return this.#hasUnstoredEpochs ? this.takeEpochs(endOffset) : undefined
  }
}
