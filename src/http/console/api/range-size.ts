// The page imports this file too, so it must need nothing of Node.
import type { Range } from '../../../client/engine/index.ts'

/** Counts offsets. Compaction and transaction markers make the number of records smaller. */
export function sizeOf(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { nextOffset, endOffset }) => sum + Math.max(0, endOffset - nextOffset), 0)
}
