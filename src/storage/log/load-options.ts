import type { Offset } from '../../foundation/base/index.ts'
import type { TopicConfig } from '../../foundation/config/index.ts'
import type { KnownOffsets } from './directory/known-offsets.ts'
import type { CutTransaction, DoubtReason, Marks, SegmentCount } from './directory/replica-marks.ts'
import type { LogEnvironment } from './environment.ts'

/** The facts from outside a log's directory that show removed segments. */
export interface SegmentRecords extends SegmentCount, Pick<Marks, 'mayHaveGaps' | 'uploadedOffset'> {
  /** The checkpoint of the log starts was not lost, so a log without a line starts at 0. */
  readonly hasAllLogStarts: boolean
}

export interface LoadOptions extends KnownOffsets {
  readonly environment: LogEnvironment
  /** The partition's directory. */
  readonly directory: string
  readonly config: TopicConfig
  /** The log was closed cleanly, so the load trusts its files and reads only its end. */
  readonly isClean: boolean
  /** Base offset of a segment that is checked even if it lies below the recovery point. */
  readonly checkFrom?: Offset | undefined
  /** Undefined if removed segments are not looked for, because their loss has just been accepted. */
  readonly segmentRecords: SegmentRecords | undefined
  /** Called before anything is cut or removed, if records from `endOffset` on may be lost. For `gapOffset`, see `CheckedSegment`. */
  doubt(reason: DoubtReason, endOffset: Offset, gapOffset?: Offset): Promise<void>
  /** The log may have acknowledged records before it synced them. */
  readonly skipsSyncs: boolean
  /** Called before anything is cut or removed, with the transactions that had ended behind `endOffset`. */
  noteCut(transactions: readonly CutTransaction[], endOffset: Offset): Promise<void>
}
