import type { Offset, Uuid } from '../base/index.ts'
import type { TopicConfig } from '../config/index.ts'
import type { StorageError } from './errors.ts'
import type { LocalLog } from './local-log.ts'
import type { LoadedLog } from './partition-loader.ts'
import { ProducerState } from './producer-state.ts'

/** What a `LogDirectory` knows of a partition before it is loaded. */
export interface LoadHint {
  readonly recoveryPoint: Offset
  readonly logStartOffset: Offset
  readonly highWatermark: Offset
  readonly cleanedOffset: Offset
  readonly config: TopicConfig
  /** Topic id of the previous log, if there was one. */
  readonly topicId?: Uuid | undefined
  /** End of the records that the previous log may have acknowledged, if there was one. */
  readonly storedOffset?: Offset | undefined
}

export type StoredOffsets = Pick<LocalLog, 'recoveryPoint' | 'logStartToStore' | 'highWatermark' | 'cleanedOffset'>

/** A partition whose folder is damaged, or may be outdated. */
export interface FaultyPartition {
  readonly error: StorageError
  /** False if it may be outdated, or is of a newer format. */
  readonly isDamaged: boolean
  /** Undefined if unknown. */
  readonly topicId: Uuid | undefined
  /** Kept in the checkpoints, for a later run that can use the folder. */
  readonly offsets: StoredOffsets
}

export function hintOf(log: LocalLog): LoadHint {
  const { topicId, recoveryPoint, logStartOffset, highWatermark, cleanedOffset, config, storedOffset } = log
  return { topicId, recoveryPoint, logStartOffset, highWatermark, cleanedOffset, config, storedOffset }
}

/** The contents of a partition without files. */
export function emptyLog(): LoadedLog {
  return {
    segments: [],
    logStartOffset: 0,
    epochs: [],
    producers: new ProducerState(),
    snapshotOffset: -1,
    highWatermark: -1,
  }
}
