/**
 * The effect of a reset on a share group. Its start offset does not tell that: if job 0 waits for a retry and jobs 1 to 9 are
 * done, the start offset is 0, and a reset to 1 skips one job and runs nine again.
 */
import type { Cluster, GroupDescription, OffsetReset } from '../../../../client/engine/index.ts'
import { askLeaders } from '../../../../client/jobs/index.ts'
import { partitionName } from '../../../../foundation/base/index.ts'
import { jobListLimits } from '../../../../foundation/jobs/index.ts'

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
  groupId: string,
  resets: readonly Reset[],
  offsets: GroupDescription['offsets'],
): Promise<(Reset & { readonly jobs: JobEffect | undefined })[]> {
  const lags = new Map(offsets.map((each) => [partitionName(each), each.lag]))
  const effectOf = async (reset: OffsetReset): Promise<JobEffect | undefined> => {
    const { committedOffset: startOffset, newOffset, lag: countAfter } = reset
    if (startOffset === null) return undefined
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
    return { skipped: most, repeated: repeatedWith(most), isExact: least >= most }
  }
  const results = []
  for (const reset of resets) results.push({ ...reset, jobs: await effectOf(reset) })
  return results
}
