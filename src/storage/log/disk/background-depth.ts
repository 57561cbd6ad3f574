import type { DelaySample } from './disk-meter.ts'

/** Background work may make the mean commit this much slower: by a part of its usual time, but at least by a fixed time. */
const allowedPart = 0.5
const minAllowedMs = 0.75
/** However slow the commits are, background work gets this many bytes for each committed byte. */
const leastShare = 0.25
/** Bounds the memory of that share, so that a past debt or credit doesn't last. */
const maxOwedBytes = 4 * 1024 * 1024
const minDepth = 0.05
/** Each sample raises the depth by up to 15 %, or lowers it by up to three times that. */
const stepGain = 0.15
const maxExcess = 3

export interface BackgroundDepth {
  /** The mean number of pieces of background work at a disk. At 0.25 the disk has one piece for a quarter of the time. */
  readonly value: number
  /** Bytes that background work lacks of its least share. */
  readonly owedBytes: number
}

export const firstDepth: BackgroundDepth = { value: 0.5, owedBytes: 0 }

/**
 * The depth needs no knowledge of the disk's caps: it falls when commits are much slower than usual, and rises otherwise.
 * `wasLimited`: work has waited for the depth since the last sample.
 */
export function nextDepth(
  last: BackgroundDepth,
  sample: DelaySample,
  wasLimited: boolean,
  max: number,
): BackgroundDepth {
  if (sample === 'stale') return { ...last, value: Math.min(last.value, firstDepth.value) }
  const owedBytes = wasLimited ? last.owedBytes + leastShare * sample.commitBytes - sample.pieceBytes : 0
  const excess = sample.delayMs / Math.max(minAllowedMs, allowedPart * sample.usualMs) - 1
  const change = owedBytes > maxOwedBytes / 4 ? 1 : -Math.min(maxExcess, excess)
  // A depth that nothing has reached was not put to the test.
  const value = change < 0 || wasLimited ? last.value * Math.exp(stepGain * change) : last.value
  return {
    value: Math.max(minDepth, Math.min(max, value)),
    owedBytes: Math.max(-maxOwedBytes, Math.min(maxOwedBytes, owedBytes)),
  }
}
