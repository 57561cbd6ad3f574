/** Counts and lists the jobs that a group has in its topic. A count is exact, or is marked as an upper bound, or is null. */
import { chunksOf, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { lookupLimits, parseStateValue, stateName } from '../../foundation/jobs/index.ts'
import type { JobStats } from '../../foundation/protocol/index.ts'
import { type Cluster, earliest, latest, listOffsets } from '../engine/index.ts'
import type { LeaderResponse } from './job-stats.ts'
import type { StateRecords } from './state-records.ts'

/** The unfinished offsets of a partition, for want of stats. Null if they are unknown. */
export interface PartitionLag extends TopicPartition {
  readonly lag: number | null
  readonly isUnread?: true
}

/** All offsets of partitions that a group has not read. */
export async function unreadLags(cluster: Cluster, partitions: readonly TopicPartition[]): Promise<PartitionLag[]> {
  if (partitions.length === 0) return []
  const [firsts, ends] = [
    await listOffsets(cluster, partitions, earliest),
    await listOffsets(cluster, partitions, latest),
  ]
  return partitions.map((each) => ({
    ...each,
    isUnread: true,
    lag: ends.get(partitionName(each))! - firsts.get(partitionName(each))!,
  }))
}

/** A partition without stats is counted by its lag. */
export function countsOf(partitions: readonly PartitionLag[], responses: readonly LeaderResponse[], workers: number) {
  const sums = { waiting: 0, running: 0, retrying: 0, deleted: 0, isWaitingExact: true, isRetryingExact: true }
  const byPartition = new Map(responses.map((each) => [each.partition, each]))
  let [isWaitingKnown, isRunningKnown, isRetryingKnown] = [true, true, true]
  for (const { partition, lag, isUnread } of partitions) {
    const { jobs = null, acquired = null, mayHaveCancelled = [] } = byPartition.get(partition) ?? {}
    const running = workers === 0 ? (jobs?.running ?? 0) : jobs?.awaitsClaims ? null : (jobs?.running ?? acquired)
    isWaitingKnown &&= jobs !== null || lag !== null
    isRunningKnown &&= running !== null
    // Kafka tells no progress, and keeps no retries.
    isRetryingKnown &&= jobs !== null || lag === 0 || isUnread === true || byPartition.get(partition)?.progress === null
    sums.running += running ?? 0
    const waiting = jobs?.waiting ?? Math.max(0, (lag ?? 0) - (running ?? 0))
    sums.waiting += waiting
    sums.retrying += jobs?.scheduled ?? 0
    sums.deleted += jobs?.deleted ?? 0
    sums.isWaitingExact &&=
      waiting === 0 || (jobs?.isExact === true && running !== null && !mayHaveCancelled.includes('waiting'))
    sums.isRetryingExact &&= !jobs?.scheduled || !mayHaveCancelled.includes('scheduled')
  }
  const { waiting, running, retrying } = sums
  return {
    ...sums,
    waiting: isWaitingKnown ? waiting : null,
    running: isRunningKnown ? running : null,
    retrying: isRetryingKnown ? retrying : null,
  }
}

/**
 * Takes the cancelled jobs out of the stats, since a group has those until a worker has passed over them. It also gives each
 * listed retry its error. `lastCancelMs` is -1 if no job was cancelled: a job that reached the queue after it needs no look.
 */
export async function withStates(records: StateRecords, responses: readonly LeaderResponse[], lastCancelMs: number) {
  const maybeCancelled = ({ state, timestamp }: JobStats['listed'][number]) =>
    lastCancelMs >= 0 && (state === 'scheduled' || (state === 'waiting' && timestamp <= lastCancelMs))
  const names = responses
    .flatMap(({ jobs }) => jobs?.listed ?? [])
    .flatMap((job) => {
      const kinds = [
        ...(maybeCancelled(job) ? ['cancel' as const] : []),
        ...(job.state === 'scheduled' ? ['run' as const] : []),
      ]
      return job.token === null ? [] : kinds.map((kind) => stateName(kind, job.token!))
    })
  const found = await Promise.all(
    chunksOf(names, lookupLimits.namesPerLookup).map((some) => records.lookUp(null, some)),
  )
  const stateRecords = new Map(found.flatMap((each) => [...each.stateRecords]))
  return responses.map(({ jobs, ...response }): LeaderResponse => {
    if (jobs === null) return { ...response, jobs }
    const errorOf = (token: string | null) =>
      parseStateValue(stateRecords.get(stateName('run', token ?? ''))?.text ?? '{}').error
    const listed = jobs.listed
      .filter((job) => !(maybeCancelled(job) && stateRecords.has(stateName('cancel', job.token ?? ''))))
      .map((job) => ({ ...job, error: errorOf(job.token) }))
    const counts = { waiting: jobs.waiting, scheduled: jobs.scheduled }
    const mayHaveCancelled = (['waiting', 'scheduled'] as const).filter((state) => {
      const own = jobs.listed.filter((job) => job.state === state)
      counts[state] -= own.length - listed.filter((job) => job.state === state).length
      return lastCancelMs >= 0 && own.length < jobs[state] && (own.length === 0 || maybeCancelled(own.at(-1)!))
    })
    return { ...response, jobs: { ...jobs, ...counts, listed }, mayHaveCancelled }
  })
}
