import type { Offset } from '../../../foundation/base/index.ts'
import type { SegmentStore } from '../segments/segment-store.ts'

/** A smaller active segment is read at a start about as fast as its indexes. */
export const minIdleBytes = 1024 * 1024

interface IdleLog {
  readonly isOnline: boolean
  readonly logEndOffset: Offset
  readonly segments: SegmentStore['segments']
  withFiles<T>(work: (store: SegmentStore) => Promise<T>): Promise<T>
  storeIdleState(): Promise<void>
}

/** Saves the indexes and snapshot of idle logs, so that recovery can skip them. */
export class IdleLogs {
  readonly #endOffsets = new WeakMap<IdleLog, Offset>()

  /** A log is idle if it ends where it did at the last call. A log reports its own fault. */
  async storeStates(logs: readonly IdleLog[]): Promise<void> {
    for (const log of logs) {
      const { logEndOffset, isOnline, segments } = log
      if (!isOnline || (segments.at(-1)?.sizeBytes ?? 0) < minIdleBytes) continue
      const wasIdle = this.#endOffsets.get(log) === logEndOffset
      this.#endOffsets.set(log, logEndOffset)
      if (!wasIdle) continue
      try {
        if (await log.withFiles(async (store) => store.snapshotOffset !== logEndOffset)) await log.storeIdleState()
      } catch (error) {
        if (log.isOnline) throw error
      }
    }
  }
}
