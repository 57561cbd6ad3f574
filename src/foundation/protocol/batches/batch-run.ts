/** Checks many small batches at a time. A call for each would cost more than its CRC. */

import { int32At } from '../encoding/int64.ts'
import { copyInput, kernels } from '../kernels/kernels.ts'
import { type BatchCheck, batchHeaderBytes, checkBatch } from './batch-view.ts'

/** From this size on, a batch is checked as fast by itself. */
const maxRunBatchBytes = 8 * 1024

/** One or more sound batches in a row. */
interface BatchRun {
  readonly end: number
  readonly lastAt: number
  /** The offset after the batch before the last one, or else the given `nextOffset`. */
  readonly offsetBeforeLast: number
}

/**
 * Finds sound, whole batches from `start` up to `end`, whose offsets rise from `nextOffset` and stay below `endOffset`. It may
 * stop before any batch. Undefined means that the first batch has to be checked alone, and 'damaged' that all further ones do.
 */
export function findSoundRun(
  bytes: Buffer,
  start: number,
  end: number,
  nextOffset = 0,
  endOffset = Number.MAX_SAFE_INTEGER,
): BatchRun | 'damaged' | undefined {
  if (end - start < 2 * batchHeaderBytes) return undefined
  const firstBytes = int32At(bytes, start + 8)
  const wasm = firstBytes > maxRunBatchBytes || 2 * firstBytes > end - start ? undefined : kernels()
  if (wasm === undefined) return undefined
  const { inputAt, results } = wasm
  const length = Math.min(end - start, wasm.inputBytes)
  copyInput(wasm, bytes, start, start + length)
  const runBytes = wasm.checkBatches(
    inputAt,
    inputAt + length,
    nextOffset,
    Math.min(endOffset, Number.MAX_SAFE_INTEGER),
  )
  if (runBytes <= 0) return runBytes < 0 ? 'damaged' : undefined
  return {
    end: start + runBytes,
    lastAt: start + results.getInt32(0, true),
    offsetBeforeLast: results.getFloat64(8, true),
  }
}

/** Returns `checkBatch` for the batches of `bytes` up to `end`. Call it for one batch after the other, and change none before its call. */
export function batchChecker(bytes: Buffer, end = bytes.length): (position: number) => BatchCheck {
  let soundEnd = 0
  let isDamaged = false
  return (position) => {
    if (position >= soundEnd && !isDamaged) {
      const run = findSoundRun(bytes, position, end)
      if (run === 'damaged') isDamaged = true
      else if (run !== undefined) soundEnd = run.end
    }
    return position < soundEnd ? 'ok' : checkBatch(bytes, position, end)
  }
}
