import { GroupLimits } from '../../../../../src/broker/coordinators/share/group-limits.ts'
import { type Range, rangeOf } from '../../../../../src/broker/coordinators/share/offset-window.ts'
import { SharePartition } from '../../../../../src/broker/coordinators/share/share-partition.ts'
import { LeadershipProofs } from '../../../../../src/broker/replication/index.ts'
import { KeepReasons } from '../../../../../src/broker/retention/index.ts'
import { ChangeRequests } from '../../../../../src/broker/schedule/change-requests.ts'
import { Lookups } from '../../../../../src/broker/schedule/lookups.ts'
import { PendingRecords } from '../../../../../src/broker/schedule/pending-records.ts'
import { ScheduleLog } from '../../../../../src/broker/schedule/schedule-log.ts'
import { Claims } from '../../../../../src/client/engine/share/claims.ts'
import { StateRecords } from '../../../../../src/client/jobs/index.ts'
import { JobLists } from '../../../../../src/client/queue/job-lists.ts'
import { DeliveryState } from '../../../../../src/client/queue/job-states.ts'
import { type Change, type JobOptions, stateKey } from '../../../../../src/foundation/jobs/index.ts'
import { AbortedRanges } from '../../../../../src/storage/log/index.ts'
import { replacing, together } from '../../../simulator/cluster/replacing.ts'
import type { PlantedBug } from '../../../simulator/series.ts'

const isKind = (key: Buffer, kind: string) => key.toString('latin1', 1).startsWith(`${kind}:`)
const without = (changed: object) => () =>
  replacing(GroupLimits, 'allowance', (allowance, [limits, locks]) => allowance({ ...limits, ...changed }, locks))

const changing = (vary: (change: Change) => Change) => () =>
  replacing(ChangeRequests, 'ask', (ask, [changes, check]) => ask(changes.map(vary), check))

const reviving = (vary: (terms: JobOptions) => Partial<JobOptions>) =>
  changing((change) =>
    change.kind === 'revive' ? { ...change, jobOptions: { ...change.jobOptions, ...vary(change.jobOptions) } } : change,
  )

/** The leader names the jobs that wait, and ends them only when their ids have been freed. */
function freeingFirst() {
  const named = new WeakMap<SharePartition, Range[]>()
  return together(
    replacing(SharePartition, 'clear', (clear, [ranges, state, untilMs], partition) => {
      if (state !== 'available') return clear(ranges, state, untilMs)
      const tail = { firstOffset: partition.endOffset, lastOffset: ranges.at(-1)?.lastOffset ?? -1 }
      if (tail.firstOffset <= tail.lastOffset)
        named.set(partition, [{ ...rangeOf(tail, 'available', 0), deadlineMs: untilMs }])
      return 0
    }),
    replacing(SharePartition, 'cleared', (partition) => named.get(partition) ?? []),
    replacing(SharePartition, 'releaseCleared', (release, [ranges, count], partition) => {
      if (ranges.length > 0 && named.delete(partition)) for (const each of ranges) partition.skip(each)
      return release(ranges, count)
    }),
  )
}

export const jobIdBugs: Readonly<Record<string, PlantedBug>> = {
  'clear frees the ids before it ends the jobs': { install: freeingFirst, property: 'a job runs or is cleared' },
  'a worker that is cut off keeps its job beyond its lock': {
    install: () => replacing(Claims, 'guard', () => undefined),
    property: 'one job at a time',
  },
  'a hold counts although its job has freed it': {
    install: () => replacing(PendingRecords, 'has', (has, [key]) => !isKind(key, 'free') && has(key)),
    property: 'no job is dropped unless its id was held',
  },
  'a hold lasts a second too long': {
    install: () =>
      replacing(PendingRecords, 'find', (find, [key]) => {
        const found = find(key)
        return found && isKind(key, 'hold') ? { ...found, dueMs: found.dueMs + 1000 } : found
      }),
    property: 'no job is dropped unless its id was held',
  },
  'an aborted tombstone ends a hold': {
    install: () =>
      // The scheduler's own transactions have more records. The loss of those would break another guarantee first.
      replacing(AbortedRanges, 'find', (find, [batch]) =>
        'recordCount' in batch && batch.recordCount === 1 ? undefined : find(batch),
      ),
    property: 'no duplicates',
  },
  'a lookup does not wait for the writes before it': {
    install: () => replacing(Lookups, 'ask', (ask, [lookups]) => ask(lookups, 0)),
    property: /^(the last state is returned|a cancelled job does not begin)/,
  },
  'a former leader answers lookups': {
    install: () => replacing(LeadershipProofs, 'prove', () => true),
    property: /^(one order|the last state is returned|a finished job stays finished)/,
  },
  'a job is acknowledged without its result': {
    install: () => replacing(DeliveryState, 'storeDone', async () => true),
    property: 'every job ends',
  },
  'a worker looks for a cancellation only while the job runs': {
    install: () =>
      replacing(StateRecords, 'lookUp', (lookUp, [id, names, afterOffset]) => {
        const isWorkers = names[0]?.startsWith('done:')
        return lookUp(id, isWorkers ? names.slice(0, 1) : names, afterOffset)
      }),
    property: 'a cancelled job does not begin',
  },
  'a retry takes no hold': {
    install: reviving(() => ({ unique: undefined })),
    property: 'one order',
  },
  'a job is run now by a request that only looks': {
    install: changing((change) => (change.kind === 'resume' ? { ...change, kind: 'forget' } : change)),
    property: 'one order',
  },
  'a change does not wait for the unread records of its id': {
    install: () => replacing(ScheduleLog, 'hasUnsettled', () => false),
    property: /^(one order|a cancelled job does not begin|the last state is returned)/,
  },
  'a job that is done is stored as failed': {
    install: () =>
      replacing(StateRecords, 'write', (write, [records]) =>
        write(
          records.map((each) => ({
            ...each,
            key: stateKey(
              Buffer.from(each.key!)
                .toString('latin1', 1)
                .replace(/^done:/, 'failed:'),
            ),
          })),
        ),
      ),
    property: /^(one order|a state is true)/,
  },
  'a retried job keeps its id for ever': {
    install: reviving(({ unique }) => ({ unique: unique && { ...unique, forMs: 7_200_000 } })),
    property: 'one order',
  },
  'a retried job loses its state at once': {
    install: reviving(({ track }) => (track?.forMs === 700 ? { track: { ...track, forMs: 1 } } : {})),
    property: 'one order',
  },
  'retention passes over the jobs of a group': {
    install: () =>
      replacing(KeepReasons, 'holdsOf', (holdsOf, [log]) =>
        holdsOf(log)?.then((holds) => holds.map((hold) => ({ ...hold, offset: hold.offset && hold.offset + 10 }))),
      ),
    property: 'retention keeps unfinished jobs',
  },
  'a queue without a group holds nothing': {
    install: () =>
      replacing(KeepReasons, 'holdsOf', (holdsOf, [log]) =>
        holdsOf(log)?.then((holds) => holds.filter(({ extensionMs }) => extensionMs === Number.POSITIVE_INFINITY)),
      ),
    property: 'retention keeps unfinished jobs',
  },
  'a full disk ends the holds of retention': {
    install: () => replacing(KeepReasons, 'holdsOf', (holdsOf, [log]) => (log.isOnline ? holdsOf(log) : undefined)),
    property: 'a full disk keeps unfinished jobs',
  },
  'an upper bound passes for a count': {
    install: () =>
      replacing(JobLists, 'counts', async (counts, [group]) => {
        const { upperBounds: _, ...bare } = await counts(group)
        return bare
      }),
    property: 'a bound is marked',
  },
  'a paused group gets jobs': { install: without({ sharePaused: false }), property: 'pause' },
  'the limit of running jobs is one too high': {
    install: without({ sharePartitionMaxRunning: 4 }),
    property: 'limit of running jobs',
  },
  'a job takes no token': { install: () => replacing(GroupLimits, 'onAcquired', () => undefined), property: 'rate' },
}
