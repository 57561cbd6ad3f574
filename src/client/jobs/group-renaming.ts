/** A queue's group is renamed by copying its start offsets. That is right only if those say all about its progress. */
import { nameText, partitionName, UsageError } from '../../foundation/base/index.ts'
import { jobHeaders, parseJobOptions, parseRetryMark, scheduleSuffix } from '../../foundation/jobs/index.ts'
import {
  type Cluster,
  describeMembership,
  type FetchedRecord,
  fetchShareOffsets,
  type OffsetReset,
} from '../engine/index.ts'
import { headerOf, rangesOf, readRanges } from './queue-records.ts'
import { scheduleSettingsOf } from './queues.ts'

/** Throws `UsageError` if a copy of the share group's offsets would repeat or lose jobs. `cluster` must be `read_uncommitted`. */
export async function requireRenamable(cluster: Cluster, groupId: string, topics: readonly string[]): Promise<void> {
  const refusal = (reason: string) => new UsageError(`Group ${nameText(groupId)} is not copied, because ${reason}`)
  const remedy = 'Let its workers finish its jobs first, or keep its name'
  if ((await describeMembership(cluster, groupId)).members.length > 0) throw refusal('it has workers. Stop them first')
  for (const topic of topics) {
    // The ends are read first, so that a job which is added meanwhile does not look like a finished one.
    const ranges = await rangesOf(cluster, topic)
    const offsets = new Map((await fetchShareOffsets(cluster, groupId)).map((each) => [partitionName(each), each]))
    const unfinished = ranges.map((range) => {
      const { startOffset = null, lag = null } = offsets.get(partitionName(range)) ?? {}
      if (startOffset !== null && lag !== null && lag < range.endOffset - startOffset)
        throw refusal(
          `it has finished jobs after its start offset in ${partitionName(range)}, which would run again. ${remedy}`,
        )
      return { ...range, nextOffset: Math.max(range.nextOffset, startOffset ?? 0) }
    })
    const namesGroup = (record: FetchedRecord) =>
      parseJobOptions(headerOf(record, jobHeaders.jobOptions) ?? '')?.track?.group === groupId ||
      parseRetryMark(headerOf(record, jobHeaders.retry), topic)?.group === groupId
    const naming = new Set<string>()
    await readRanges(cluster, unfinished, (record) => void (namesGroup(record) && naming.add(topic)))
    // In the schedule topic, a later record with the same key replaces or ends a job.
    if (naming.size === 0 && (await scheduleSettingsOf(cluster, topic)) !== undefined)
      await readRanges(cluster, await rangesOf(cluster, topic + scheduleSuffix), (record) => {
        naming[namesGroup(record) ? 'add' : 'delete'](record.key?.toString('latin1') ?? '')
      })
    if (naming.size > 0)
      throw refusal(
        `${topic} has unfinished jobs that are tracked or were retried, and their headers name it. ${remedy}`,
      )
  }
}

/** Throws `UsageError` if the copies would take the target back behind jobs that it has finished, as when a rename is repeated. */
export async function requireNotAhead(
  cluster: Cluster,
  targetId: string,
  copies: readonly OffsetReset[],
): Promise<void> {
  const begun = copies.filter(({ committedOffset }) => committedOffset !== null)
  if (begun.length === 0) return
  const lags = new Map((await fetchShareOffsets(cluster, targetId)).map((each) => [partitionName(each), each.lag]))
  const ahead = begun.find(
    (copy) => copy.committedOffset! > copy.newOffset || (lags.get(partitionName(copy)) ?? copy.lag) < copy.lag,
  )
  if (ahead === undefined) return
  throw new UsageError(
    `Nothing is copied, because group ${nameText(targetId)} has finished later jobs in ${partitionName(ahead)}, which would run again. To move it back on purpose, use \`rookery groups reset-offsets\``,
  )
}
