import { jobIdOfKey, jobListLimits, scheduleHeaders } from '../../foundation/jobs/index.ts'
import { CorruptBatchError, type JobStats } from '../../foundation/protocol/index.ts'
import { headerText } from './due-time.ts'
import type { PendingRecords } from './pending-records.ts'
import type { ScheduleLog } from './schedule-log.ts'

/** Values are read whole, and may be large. */
const recordsPerRead = 20

/** Counts the pending records of a partition, and lists the next ones. */
export async function scheduleStats(
  log: ScheduleLog,
  pending: PendingRecords,
  maxListed: number,
  nowMs: number,
): Promise<Omit<JobStats, 'stateRecordCount' | 'dropped' | 'lastCancelMs' | 'isClearing'>> {
  const counts = {
    waiting: 0,
    running: 0,
    scheduled: pending.size - pending.countOf('ended'),
    due: pending.offsetsOf(true, nowMs, log.settledOffset, Number.POSITIVE_INFINITY).length,
    deleted: 0,
    awaitsClaims: false,
    isExact: true,
    endOffset: log.settledOffset,
  }
  const first = pending.first(maxListed).sort((left, right) => left.offset - right.offset)
  const listed: JobStats['listed'][number][] = []
  while (first.length > 0) {
    const part = first.splice(0, recordsPerRead)
    const contents = await log.recordsAt(Float64Array.from(part, ({ offset }) => offset))
    for (const { offset, dueMs } of part) {
      const content = contents.get(offset)
      if (content === undefined || content instanceof CorruptBatchError) continue
      const text = (name: string) => headerText(content.headers, name)?.slice(0, jobListLimits.idBytes) ?? null
      listed.push({
        state: 'scheduled',
        offset,
        id: content.key && jobIdOfKey(content.key).toString('utf8', 0, jobListLimits.idBytes),
        timestamp: dueMs === undefined ? -1 : Math.floor(dueMs),
        attempts: 0,
        repeat: text(scheduleHeaders.repeat),
        zone: text(scheduleHeaders.zone),
        valueStart: Buffer.from(content.value?.subarray(0, jobListLimits.valueBytes) ?? []),
        runningMs: -1,
        token: null,
        isDue: dueMs !== undefined && dueMs <= nowMs && text(scheduleHeaders.repeat) === null,
      })
    }
  }
  return { ...counts, listed }
}
