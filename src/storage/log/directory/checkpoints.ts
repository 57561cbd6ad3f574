import { join } from 'node:path'
import { Coalesced, type Offset } from '../../../foundation/base/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { minSegmentCountOf } from '../integrity/removed-segments.ts'
import type { SyncNotes } from '../integrity/sync-notes.ts'
import { type DirectoryFiles, ownsEntry } from '../log-share.ts'
import { cleanerFile, highWatermarkFile, linesInTurns, logStartFile, recoveryPointFile } from './checkpoint-files.ts'
import { type CheckpointedOffsets, isOfOtherTopic, readCheckpointedOffsets } from './known-offsets.ts'
import { type CheckpointLine, textOfLine } from './offset-checkpoints.ts'
import { mayCopyGaps, type ReplicaMarks } from './replica-marks.ts'
import type { Replicas, StoredOffsets } from './replicas.ts'

interface CheckpointsOptions {
  readonly environment: LogEnvironment
  readonly path: string
  readonly files: DirectoryFiles
  readonly replicas: Replicas
  readonly marks: ReplicaMarks
  readonly syncNotes: SyncNotes
  /** Runs a write of the file at `path`, and takes the directory offline if it fails. */
  guard(write: () => Promise<void>, path: string): Promise<void>
}

/** A directory's checkpoints of offsets. Each `run` stores the offsets of all replicas as they are then, durably. */
export class Checkpoints {
  readonly recoveryPoints: Coalesced
  readonly logStarts: Coalesced
  readonly highWatermarks: Coalesced
  readonly cleanedOffsets: Coalesced
  readonly #options: CheckpointsOptions
  #savedRecoverySum = 0
  #savedWatermarkSum = 0

  constructor(options: CheckpointsOptions) {
    this.#options = options
    this.recoveryPoints = this.#checkpoint(recoveryPointFile, (log) => log.recoveryPoint, options.syncNotes)
    // Stored even if it equals the first segment's offset: renames of earlier segments may not be durable yet.
    this.logStarts = this.#checkpoint(logStartFile, (log) => (log.logStartToStore > 0 ? log.logStartToStore : -1))
    this.highWatermarks = this.#checkpoint(highWatermarkFile, (log) => log.highWatermark)
    this.cleanedOffsets = this.#checkpoint(cleanerFile, (log) => log.cleanedOffset)
  }

  read(): Promise<CheckpointedOffsets> {
    return readCheckpointedOffsets(this.#options.environment.platform.files, this.#options.path)
  }

  /** Drops the lines of deleted partitions after a load. They would be applied to a later partition of the same name. */
  async correct(stored: CheckpointedOffsets): Promise<void> {
    const { environment, replicas } = this.#options
    const isUnknown = (name: string) => !replicas.has(name) && ownsEntry(environment.share, name)
    for (const kind of ['recoveryPoints', 'logStarts', 'highWatermarks', 'cleanedOffsets'] as const) {
      // An older release stores too high a start for a tiered log, and only the load can recognize it.
      // A crash in a truncation leaves too high a cleaned offset, which shows only until the log has grown again.
      const isWrong = ([name, { offset, topicId }]: [string, CheckpointLine]) =>
        isUnknown(name) ||
        isOfOtherTopic({ offset, topicId }, replicas.get(name)?.topicId) ||
        (kind === 'logStarts' && offset > (replicas.log(name)?.logStartOffset ?? offset)) ||
        (kind === 'cleanedOffsets' && offset > (replicas.log(name)?.cleanedOffset ?? offset))
      if ([...stored[kind]].some(isWrong)) await this[kind].run()
    }
  }

  async saveAll(): Promise<void> {
    const checkpoints = [this.recoveryPoints, this.logStarts, this.highWatermarks, this.cleanedOffsets]
    await Promise.all(checkpoints.map((checkpoint) => checkpoint.run()))
  }

  /** Saves all but the cleaned offsets, which each compaction saves itself. */
  saveBounds(): Promise<unknown> {
    return Promise.all([this.recoveryPoints.run(), this.logStarts.run(), this.highWatermarks.run()])
  }

  /** Saves only after a change, so that an idle node writes nothing. */
  async saveChangedRecoveryPoints(): Promise<void> {
    const sum = this.#sum((log) => log.recoveryPoint)
    if (sum === this.#savedRecoverySum) return
    await this.recoveryPoints.run()
    this.#savedRecoverySum = sum
  }

  /** Saves only after a change, so that an idle node writes nothing. */
  async saveChangedHighWatermarks(): Promise<void> {
    const sum = this.#sum((log) => log.highWatermark)
    if (sum === this.#savedWatermarkSum) return
    await this.saveMarks()
    await this.highWatermarks.run()
    this.#savedWatermarkSum = sum
  }

  /** Brings the marks up to date with the open logs, and stores them. */
  async saveMarks(): Promise<void> {
    const { replicas, marks } = this.#options
    for (const [name, { log, topicId, isConfigured }] of replicas.allOpened()) {
      if (log.hasFiles) marks.noteTopicId(name, topicId)
      if (log.flushedOffset > log.lastMarkerOffset) marks.settleCutTransactions(name, log.lastStableOffset)
      marks.settleCutEnd(name, log.flushedOffset)
      if (!isConfigured) continue
      if (log.hasFiles) marks.noteGaps(name, mayCopyGaps(log.config))
      const uploadedOffset = log.usedTiering?.uploadedEndOffset ?? -1
      // A run that has not reached the store knows nothing of the upload, so the earlier mark stays.
      if (uploadedOffset > 0 || log.usedTiering?.hasHistory !== true) marks.noteUploaded(name, uploadedOffset)
    }
    await marks.save()
  }

  async saveSegmentCounts(): Promise<void> {
    const { replicas, marks } = this.#options
    let hasCounts = false
    for (const [name, { log }] of replicas.allOpened()) {
      const own = marks.get(name)
      const count = minSegmentCountOf(log, own)
      if ((count.segmentCount ?? own.segmentCount) === undefined) continue
      hasCounts = true
      marks.noteSegmentCount(name, count)
    }
    if (hasCounts) await marks.save()
  }

  /** The sum changes whenever an offset rises. Lowering an offset saves a checkpoint anyway. */
  #sum(offsetOf: (offsets: StoredOffsets) => Offset): number {
    return this.#options.replicas.logs().reduce((sum, log) => (log.hasFiles ? sum + offsetOf(log) : sum), 0)
  }

  /** Writes one offset for each partition that is on disk. -1 is left out. */
  #checkpoint(file: string, offsetOf: (offsets: StoredOffsets) => Offset, notes?: SyncNotes): Coalesced {
    const { environment, path, files, replicas, guard } = this.#options
    const write = async () => {
      const byName = new Map<string, CheckpointLine>()
      for (const [name, stored, topicId] of replicas.stored()) {
        const offset = offsetOf(stored)
        // A faulty replica has not compared such a log start with its log yet, so the line stays without an id.
        const isUnverified = file === logStartFile && stored.isLogStartUnverified === true
        if (offset >= 0) byName.set(name, { offset, topicId: isUnverified ? undefined : topicId })
      }
      // A lower recovery point or a higher log start is stored before segments go. So their lower bounds must be stored by then.
      await this.saveSegmentCounts()
      const lines = await linesInTurns(environment.platform.timers, byName, textOfLine)
      await files.saveLines({ name: file, version: 0, isRemovedIfEmpty: false }, lines)
    }
    const save = notes === undefined ? write : () => notes.replaceBy(write)
    return new Coalesced(() => guard(save, join(path, file)))
  }
}
