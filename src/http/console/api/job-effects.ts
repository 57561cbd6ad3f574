/**
 * The effect of a reset on a share group. Its start offset does not tell that: if job 0 waits for a retry and jobs 1 to 9 are
 * done, the start offset is 0, and a reset to 1 skips one job and runs nine again.
 */
import {
  type Cluster,
  earliest,
  type GroupDescription,
  listOffsets,
  type OffsetReset,
  type Range,
} from '../../../client/engine/index.ts'
import { askLeaders, headerOf } from '../../../client/jobs/index.ts'
import { partitionName } from '../../../foundation/base/index.ts'
import { jobHeaders, jobListLimits } from '../../../foundation/jobs/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import { readGently } from './gentle-reader.ts'

/** The time in which one preview may read records. */
const maxReadMs = 2000

export interface JobEffect {
  /** Unfinished jobs before the new offset. */
  readonly skipped: number
  /** Finished jobs from the new offset on. */
  readonly repeated: number
  /** False if both are upper bounds. */
  readonly isExact: boolean
}

export async function withJobEffects<Reset extends OffsetReset>(
  cluster: Cluster,
  platform: Platform,
  groupId: string,
  resets: readonly Reset[],
  offsets: GroupDescription['offsets'],
): Promise<(Reset & { readonly jobs: JobEffect })[]> {
  const lags = new Map(offsets.map((each) => [partitionName(each), each.lag]))
  const endMs = platform.clock.monotonic() + maxReadMs
  const effectOf = async (reset: OffsetReset): Promise<JobEffect> => {
    const { committedOffset: startOffset, newOffset, lag: countAfter } = reset
    if (startOffset === null) {
      const firstOffset = (await listOffsets(cluster, [reset], earliest)).get(partitionName(reset))!
      return { skipped: Math.max(0, newOffset - firstOffset), repeated: 0, isExact: false }
    }
    const passed = Math.max(0, newOffset - startOffset)
    const unfinished = lags.get(partitionName(reset)) ?? null
    if (unfinished === null) return { skipped: passed, repeated: countAfter, isExact: false }
    const repeatedWith = (skipped: number) => Math.max(0, countAfter - (unfinished - skipped))
    let [least, most] = [Math.max(0, unfinished - countAfter), Math.min(passed, unfinished)]
    if (least < most) {
      const listed = (await askLeaders(cluster, groupId, [reset], jobListLimits.jobs))[0]?.jobs?.listed ?? []
      const countBefore = listed.filter(({ offset }) => offset < newOffset).length
      least = Math.max(least, countBefore)
      most = Math.min(most, unfinished - (listed.length - countBefore))
    }
    const { topic, partition } = reset
    const range = { topic, partition, nextOffset: Math.min(startOffset, newOffset), endOffset: newOffset + countAfter }
    const isExact = least >= most && (await hasOnlyPlainJobs(cluster, platform, range, endMs))
    return { skipped: most, repeated: repeatedWith(most), isExact }
  }
  const results = []
  for (const reset of resets) results.push({ ...reset, jobs: await effectOf(reset) })
  return results
}

/**
 * True if every offset is a job that a worker would run. A delayed job leaves a transaction's marker, a tracked one that has
 * ended is passed over, and a retry may be for another group. False also if the range is not read by `endMs`.
 */
async function hasOnlyPlainJobs(cluster: Cluster, platform: Platform, range: Range, endMs: number): Promise<boolean> {
  let [plainCount, hasOther] = [0, false]
  const mayGoOn = () => !hasOther && platform.clock.monotonic() < endMs
  await readGently(cluster, platform, mayGoOn() ? [range] : [], {
    take(records) {
      hasOther ||= records.some(
        (record) => headerOf(record, jobHeaders.jobOptions) ?? headerOf(record, jobHeaders.retry),
      )
      plainCount += records.length
    },
    mayGoOn,
  })
  return !hasOther && plainCount === range.endOffset - range.nextOffset
}
