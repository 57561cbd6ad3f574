/**
 * Ends all jobs of a queue in one state. Workers go on meanwhile, and keep the jobs that they have.
 *
 * A partition is cleared in steps. Its leader names the next offsets that wait, and withholds them. Their tracked jobs are
 * cancelled and their ids freed, and only then does the group finish them. So a call that is interrupted leaves records that the next one finds.
 */
import { type Offset, partitionName, type TopicPartition, UsageError } from '../../foundation/base/index.ts'
import { isForOtherGroup, jobHeaders, scheduleSuffix } from '../../foundation/jobs/index.ts'
import { type ClearJobsRequest, ownApis } from '../../foundation/protocol/index.ts'
import {
  type Cluster,
  deleteRecords,
  earliest,
  type FetchedRecord,
  fetchShareOffsets,
  groupsOfTopic,
  lagProblemsOf,
  latest,
  listOffsets,
  seesAllGroups,
} from '../engine/index.ts'
import { deletionMarksOf } from './deleted-groups.ts'
import { discardJobs } from './job-retries.ts'
import { releaseJob, type TermsJob, termsJobOf } from './job-revival.ts'
import { KeptRecords } from './kept-records.ts'
import { callLeader, LeaderChanges } from './leader-changes.ts'
import { headerOf, readRanges } from './queue-records.ts'
import { type QueueSurvey, scheduleSettingsOf } from './queues.ts'

export const clearedStates = ['waiting', 'scheduled', 'failed'] as const
export type ClearedState = (typeof clearedStates)[number]

/** `groupId` is null if no group has read the topic. */
export interface ClearedQueue {
  readonly groupId: string | null
  readonly topic: string
}

type Ranges = ClearJobsRequest['ranges']

/** The offsets of one step in a partition that no group has read. */
const offsetsPerStep = 5000
/** Offsets are counted with those of open transactions, behind which a job may lie that was added before the call. */
const readUncommitted = 0

/** Resolves with the number of jobs that it has ended. `cluster` must be `read_committed`, and `survey` must read failed jobs. */
export async function clearJobs(
  cluster: Cluster,
  survey: QueueSurvey,
  queue: ClearedQueue,
  state: ClearedState,
): Promise<number> {
  if (state === 'failed') return await clearFailed(cluster, survey, queue)
  return await new Clearing(cluster, await requireSoleReader(cluster, queue), state).run()
}

/** Throws `UsageError` if another group reads the topic, or may do so. Holds and delayed jobs belong to the topic. */
export async function requireSoleReader(cluster: Cluster, { groupId, topic }: ClearedQueue): Promise<ClearedQueue> {
  const readers = await groupsOfTopic(cluster, topic)
  const [problem] = (await seesAllGroups(cluster))
    ? lagProblemsOf(readers)
    : ['This user lacks DESCRIBE on the cluster, which `rookery acls add` grants']
  if (problem !== undefined)
    throw new UsageError(`${topic} is not cleared, because another group may read it. ${problem}`)
  const ownId = groupId ?? readers.find(({ type }) => type === 'share')?.groupId ?? null
  const others = readers.filter((each) => each.groupId !== ownId).map((each) => each.groupId)
  if (others.length === 0) return { groupId: readers.length === 0 ? null : ownId, topic }
  const remedy =
    'Delete those that are no longer used, or skip the jobs of one group with `rookery groups reset-offsets`'
  throw new UsageError(
    `${topic} is not cleared, because other groups would lose its jobs too: ${others.join(', ')}. ${remedy}`,
  )
}

async function clearFailed(cluster: Cluster, survey: QueueSurvey, { groupId, topic }: ClearedQueue): Promise<number> {
  if (groupId === null) return 0
  let count = 0
  for (const jobs of (await survey.failedList(groupId)).slices(groupId, topic)) {
    const { discarded, failures } = await discardJobs(cluster, groupId, jobs, { freesIds: true })
    count += discarded.length
    const list = await survey.failedList(groupId, { isFresh: true })
    // Another caller may have taken a job off the list since.
    const left = failures.find(({ name }) => list.named(groupId, name) !== undefined)
    if (left !== undefined) throw new UsageError(`Job ${left.name} was not cleared: ${left.error}`)
  }
  return count
}

class Clearing {
  readonly #cluster: Cluster
  readonly #queue: ClearedQueue
  readonly #isWaiting: boolean
  readonly #records: KeptRecords
  #count = 0
  /** The scheduler's time at the call. */
  #calledAtMs = Number.NEGATIVE_INFINITY

  constructor(cluster: Cluster, queue: ClearedQueue, state: 'waiting' | 'scheduled') {
    this.#cluster = cluster
    this.#queue = queue
    this.#isWaiting = state === 'waiting'
    this.#records = new KeptRecords(cluster, queue.topic, { creates: false })
  }

  async run(): Promise<number> {
    const cluster = this.#cluster
    const { groupId, topic } = this.#queue
    const partitions = await this.#partitionsOf(topic)
    const endsAtCall = await listOffsets(cluster, partitions, latest, readUncommitted)
    // This comes first. A pending duplicate would run once its id is free.
    if ((await scheduleSettingsOf(cluster, topic)) !== undefined) {
      const own = await this.#partitionsOf(topic + scheduleSuffix)
      await Promise.all(own.map((partition) => this.#clearPending(new LeaderChanges(cluster, partition))))
    }
    const ends = this.#isWaiting ? await listOffsets(cluster, partitions, latest, readUncommitted) : endsAtCall
    const offsets = groupId === null ? [] : await fetchShareOffsets(cluster, groupId)
    for (const each of partitions) {
      const name = partitionName(each)
      const bounds = { endAtCall: endsAtCall.get(name)!, endOffset: ends.get(name)! }
      if (offsets.some((own) => partitionName(own) === name)) await this.#clearRead(each, bounds)
      else if (this.#isWaiting) await this.#clearUnread(each, bounds)
    }
    return this.#count
  }

  async #partitionsOf(topic: string): Promise<TopicPartition[]> {
    await this.#cluster.retrying(() => this.#cluster.refresh([topic]))
    return (await this.#cluster.topic(topic)).partitions.map(({ partition }) => ({ topic, partition }))
  }

  async #clearPending(changes: LeaderChanges): Promise<void> {
    const list = { kind: this.#isWaiting ? 'due' : 'delayed', jobs: [] } as const
    const { endOffset: seenOffset, nowMs: seenMs } = await changes.ask(list)
    if (this.#isWaiting) this.#calledAtMs = Math.max(this.#calledAtMs, seenMs)
    for (;;) {
      const { offsets } = await changes.ask({ ...list, seenOffset, seenMs })
      if (offsets.length === 0) return
      const changed = await Promise.all(offsets.map((offset) => changes.ask({ kind: 'clear', jobs: [{ offset }] })))
      this.#count += changed.filter(({ outcomes }) => outcomes[0] === 'cancelled').length
    }
  }

  async #clearRead(partition: TopicPartition, bounds: Bounds): Promise<void> {
    const cluster = this.#cluster
    const { topicId } = await cluster.topic(partition.topic)
    const key = {
      groupId: this.#queue.groupId!,
      topicId,
      partition: partition.partition,
      listsRetries: !this.#isWaiting,
      endOffset: bounds.endOffset,
    }
    let step: Step = { ranges: [], jobs: new Map() }
    for (let fromOffset = 0; ;) {
      const request = { ...key, fromOffset, ranges: step.ranges, jobOffsets: [...step.jobs.keys()] }
      const { endedOffsets, nextRanges } = await callLeader(cluster, partition, (leader) =>
        leader.callVersion(ownApis.ClearJobs, 0, request),
      )
      // A tracked job that a worker has got meanwhile, as after a failover, is cancelled all the same.
      for (const offset of endedOffsets) step.jobs.set(offset, true)
      this.#count += [...step.jobs.values()].filter(Boolean).length
      if (nextRanges.length === 0) return
      fromOffset = nextRanges.at(-1)!.lastOffset + 1
      step = await this.#prepare(partition, nextRanges, bounds)
    }
  }

  /** Without a group, the jobs end with their records. */
  async #clearUnread(partition: TopicPartition, bounds: Bounds): Promise<void> {
    const startOffset = (await listOffsets(this.#cluster, [partition], earliest)).get(partitionName(partition))!
    // The jobs that a deleted group has finished keep their ids.
    const marks = await deletionMarksOf(this.#cluster, partition.topic, this.#queue.groupId ?? partition.topic)
    const finished = marks.flatMap((each) => (each.partition === partition.partition ? each.startOffset : []))
    const openOffset = Math.min(Math.max(startOffset, ...finished), bounds.endOffset)
    if (openOffset > startOffset) await deleteRecords(this.#cluster, [{ ...partition, beforeOffset: openOffset }])
    for (let firstOffset = openOffset; firstOffset < bounds.endOffset; firstOffset += offsetsPerStep) {
      const lastOffset = Math.min(firstOffset + offsetsPerStep, bounds.endOffset) - 1
      const { ranges, jobs } = await this.#prepare(partition, [{ firstOffset, lastOffset }], bounds)
      // Only the records before the first job that stays can be deleted.
      const beforeOffset = ranges[0]?.firstOffset === firstOffset ? ranges[0].lastOffset + 1 : firstOffset
      await deleteRecords(this.#cluster, [{ ...partition, beforeOffset }])
      this.#count += [...jobs].filter(([offset, isCancelled]) => isCancelled || offset < beforeOffset).length
      if (beforeOffset <= lastOffset) return
    }
  }

  /** Cancels the jobs in these ranges, and frees their ids. It leaves out those that were added after the call. */
  async #prepare(partition: TopicPartition, waiting: Ranges, { endAtCall }: Bounds): Promise<Step> {
    const { groupId, topic } = this.#queue
    const open = waiting.map((each) => ({ ...each }))
    const ranges: Ranges[number][] = []
    const found = new Map<Offset, TermsJob | undefined>()
    let next = 0
    const read = { ...partition, nextOffset: open[0]!.firstOffset, endOffset: open.at(-1)!.lastOffset + 1 }
    await readRanges(this.#cluster, [read], (record) => {
      const { offset } = record
      while (open[next]!.lastOffset < offset) ranges.push(open[next++]!)
      const range = open[next]!
      if (offset < range.firstOffset) return
      if (offset >= endAtCall && !this.#wasDueAtCall(record)) {
        ranges.push({ firstOffset: range.firstOffset, lastOffset: offset - 1 })
        range.firstOffset = offset + 1
      } else if (!isForOtherGroup({ topic, header: (name) => headerOf(record, name) }, groupId ?? '')) {
        found.set(offset, termsJobOf(record, topic, groupId))
      }
    })
    const jobs: Step['jobs'] = new Map()
    const releasing = Array.from(found, async ([offset, job]) => {
      const outcome = job && (await releaseJob(this.#records, job))
      if (outcome !== 'was-cancelled') jobs.set(offset, outcome === 'cancelled' || outcome === 'running')
    })
    await Promise.all(releasing)
    return { ranges: [...ranges, ...open.slice(next)].filter((each) => each.firstOffset <= each.lastOffset), jobs }
  }

  /** True for a job that the scheduler has delivered during this call, but that was due before. */
  #wasDueAtCall(record: FetchedRecord): boolean {
    const dueMs = Number(headerOf(record, jobHeaders.dueAt))
    return dueMs <= this.#calledAtMs && headerOf(record, jobHeaders.retry) === undefined
  }
}

/** The end of a partition at the call, and after the jobs that were on their way have arrived. Both are exclusive. */
interface Bounds {
  readonly endAtCall: Offset
  readonly endOffset: Offset
}

interface Step {
  /** The offsets that the group is to finish. */
  readonly ranges: Ranges
  /** The jobs among them, and whether this call has ended each. */
  readonly jobs: Map<Offset, boolean>
}
