/** Reads the jobs that `clear` has ended, so that its caller can free their ids without downloading them. */
import { changeLimits, jobHeaders, jobWithOptionsIn, maxJobIdBytes } from '../../../foundation/jobs/index.ts'
import type { ClearJobsResponse, KafkaRecord } from '../../../foundation/protocol/index.ts'
import { BatchReader, headerOf, type ReaderParts } from './job-stats.ts'
import type { Offsets } from './offset-window.ts'

export type ClearedJobs = Pick<ClearJobsResponse, 'nextRanges' | 'plainCount' | 'jobs'>

/**
 * The limits of one step. It ends with the batch in which it reaches one. With more jobs than one request frees, the leader and
 * the caller would hold all of them at once, and spend the time on garbage.
 */
const stepLimits = { bytes: 16 * 1024 * 1024, jobs: changeLimits.changes, ranges: 5000 }

/** The first part of `ranges`, with its jobs. It ends before an open transaction, whose records may turn out to be none. */
export async function readClearedJobs(
  ranges: readonly Offsets[],
  parts: Pick<ReaderParts, 'groupId' | 'replica' | 'offload' | 'pace'>,
): Promise<ClearedJobs> {
  const { groupId, replica } = parts
  const endOffset = replica.endOffsetFor('stable')
  const budget = { bytes: stepLimits.bytes }
  const reader = new BatchReader({ ...parts, budget, isCommittedOnly: true, mayDownload: true }, endOffset)
  const step = { nextRanges: [] as Offsets[], plainCount: 0, jobs: [] as ClearedJobs['jobs'][number][] }
  for (const { firstOffset, lastOffset } of ranges.slice(0, stepLimits.ranges)) {
    const rangeEnd = Math.min(lastOffset + 1, endOffset)
    let offset = firstOffset
    while (offset < rangeEnd && budget.bytes > 0 && step.jobs.length < stepLimits.jobs) {
      const found = await reader.from(offset)
      const first = Math.max(offset, found?.batch.baseOffset ?? offset)
      // Retention may have overtaken the reader. Otherwise the log has no batch from here on.
      if (found === undefined && offset < replica.log.logStartOffset) break
      offset = Math.min(rangeEnd, (found?.batch.lastOffset ?? rangeEnd) + 1)
      if (!found?.holdsJobs || first >= offset) continue
      const { codecId, bytes, recordCount } = found.batch
      const mayHaveJobOptions = codecId !== 0 || bytes.includes(jobHeaders.jobOptions)
      const { records, foreignCount } = await reader.recordsOf(
        found,
        first,
        offset,
        mayHaveJobOptions ? recordCount : 0,
      )
      const jobs = records.flatMap((record) => clearedJobOf(record, replica.topic, groupId) ?? [])
      for (const job of jobs) step.jobs.push(job)
      step.plainCount += Math.min(offset - first, recordCount) - foreignCount - jobs.length
    }
    if (offset > firstOffset) step.nextRanges.push({ firstOffset, lastOffset: offset - 1 })
    if (offset <= lastOffset) break
  }
  return step
}

function clearedJobOf(record: KafkaRecord, topic: string, groupId: string): ClearedJobs['jobs'][number] | undefined {
  const job = jobWithOptionsIn((name) => headerOf(record, name), topic, groupId)
  // Any producer can write these headers. No hold has a longer name, and a change with one would be refused.
  if (job === undefined || [job.id, job.jobOptions.token].some((text) => Buffer.byteLength(text) > maxJobIdBytes))
    return undefined
  return { id: job.id, token: job.jobOptions.token, isTracked: job.jobOptions.track !== undefined }
}
