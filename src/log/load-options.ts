import type { Offset } from '../base/index.ts'
import type { TopicConfig } from '../config/index.ts'
import type { DoubtReason } from './directory/replica-marks.ts'
import type { LogEnvironment } from './environment.ts'

export interface LoadOptions {
  readonly environment: LogEnvironment
  /** The partition's folder. */
  readonly directory: string
  readonly config: TopicConfig
  /** The log was closed: its files are as they should be, and only the end is looked at. */
  readonly isClean: boolean
  /** Records below this offset were synced before the crash. */
  readonly recoveryPoint: Offset
  /** -1 if the checkpoint has no entry. */
  readonly logStartOffset: Offset
  readonly highWatermark: Offset
  /** Below it compaction may have left holes; -1: it never ran. */
  readonly cleanedOffset: Offset
  /** Base offset of a segment that is checked even if it lies below the recovery point. */
  readonly checkFrom?: Offset | undefined
  /** Called before anything is cut or removed, if records from `endOffset` on may be lost. For `gapOffset`, see `CheckedSegment`. */
  doubt(reason: DoubtReason, endOffset: Offset, gapOffset?: Offset): Promise<void>
}
