/**
 * Ends all jobs of a queue in one state. Workers go on meanwhile, and keep the jobs that they have.
 *
 * The leader of each partition decides first: one write ends the offsets that wait, and notes them as cleared. Only then are
 * their tracked jobs cancelled and their ids freed, in steps, and each step is reported to the leader. So a slow caller harms
 * no job that a worker has, and the next call finishes one that was interrupted.
 */
import {
  chunksOf,
  forEachBounded,
  type Offset,
  partitionName,
  type TopicPartition,
  UsageError,
} from '../../foundation/base/index.ts'
import {
  type ChangeOutcome,
  changeLimits,
  isForOtherGroup,
  type JobWithOptions,
  jobHeaders,
  scheduleSuffix,
} from '../../foundation/jobs/index.ts'
import { type ClearJobsRequest, ErrorCode, type MessageInput, ownApis } from '../../foundation/protocol/index.ts'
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
  requireOperation,
  seesAllGroups,
} from '../engine/index.ts'
import { deletionMarksOf } from './deleted-groups.ts'
import { discardJobs } from './job-retries.ts'
import { callLeader, LeaderChanges, requireClearing } from './leader-changes.ts'
import { headerOf, rangesOf, readRanges } from './queue-records.ts'
import { type QueueStats, scheduleSettingsOf } from './queues.ts'
import { jobWithOptionsOf, releaseJob, releaseToken } from './retry-change.ts'
import { StateRecords } from './state-records.ts'

export const clearedStates = ['waiting', 'scheduled', 'failed'] as const
export type ClearedState = (typeof clearedStates)[number]

/** `groupId` is null if no group has read the topic. */
export interface ClearedQueue {
  readonly groupId: string | null
  readonly topic: string
}

interface Cleared {
  /** The jobs that the call has ended. */
  readonly cleared: number
  readonly keepsIds?: true
}

/** Explains `keepsIds`. */
export const keptIdsText = 'Their ids stay held, because another group reads the topic, or may do so'

type Ranges = ClearJobsRequest['ranges']

/** The offsets of one step in a partition that no group has read. */
const offsetsPerStep = 5000
const maxConcurrentPartitions = 8
/** Offsets are counted with those of open transactions, behind which a job may lie that was added before the call. */
const readUncommitted = 0

/** `cluster` must be `read_committed`, and `stats` must read failed jobs. */
export async function clearJobs(
  cluster: Cluster,
  stats: QueueStats,
  queue: ClearedQueue,
  state: ClearedState,
): Promise<Cleared> {
  if (state === 'failed') return await clearFailed(cluster, stats, queue)
  return { cleared: await new Clearing(cluster, await requireClearable(cluster, queue, state), state).run() }
}

/** Throws if another group reads the topic or may do so, or if a step would be refused. It changes nothing. */
export async function requireClearable(
  cluster: Cluster,
  { groupId, topic }: ClearedQueue,
  state: 'waiting' | 'scheduled',
): Promise<ClearedQueue> {
  const { readers, problem, mayBeOld } = await readersOf(cluster, topic)
  if (problem !== undefined)
    throw new UsageError(`${topic} is not cleared, because another group may read it. ${problem}`)
  const ownId = groupId ?? readers.find(({ type }) => type === 'share')?.groupId ?? null
  const others = readers.filter((each) => each.groupId !== ownId).map((each) => each.groupId)
  if (others.length > 0) {
    const remedy =
      'Delete those that are no longer used. Skipping the jobs of one group with `rookery groups reset-offsets` would leave their ids held'
    throw new UsageError(
      `${topic} is not cleared, because other groups would lose its jobs too: ${others.join(', ')}. ${remedy}`,
    )
  }
  const queue = { groupId: readers.length === 0 ? null : ownId, topic }
  if ((await scheduleSettingsOf(cluster, topic)) !== undefined)
    await new LeaderChanges(cluster, { topic: topic + scheduleSuffix, partition: 0 }).ask({ kind: 'due', jobs: [] })
  const { read, unread } = await partitionsByState(cluster, queue)
  // A share coordinator of 0.15 stores cleared jobs as finished, so after a failover nobody would free their ids.
  if (read.length > 0) for (const nodeId of mayBeOld) await requireClearing(cluster, nodeId, topic)
  await Promise.all(read.map((partition) => askToClear(cluster, queue, partition, {})))
  const ranges = state === 'waiting' && unread.length > 0 ? await rangesOf(cluster, topic) : []
  if (
    ranges.some(
      (range) => range.nextOffset < range.endOffset && unread.some((each) => each.partition === range.partition),
    )
  )
    for (const operation of ['read', 'delete'] as const) await requireOperation(cluster, [topic], operation)
  return queue
}

/** Holds and delayed jobs belong to the topic, and so to all these groups. With a `problem`, there may be more. */
async function readersOf(cluster: Cluster, topic: string) {
  const mayBeOld = new Set<number>()
  const readers = await groupsOfTopic(cluster, topic, (nodeId) => mayBeOld.add(nodeId))
  const [problem] = (await seesAllGroups(cluster))
    ? lagProblemsOf(readers)
    : ['This user lacks DESCRIBE on the cluster, which `rookery acls add` grants']
  return { readers, problem, mayBeOld }
}

async function partitionsOf(cluster: Cluster, topic: string): Promise<TopicPartition[]> {
  await cluster.retrying(() => cluster.refresh([topic]))
  return (await cluster.topic(topic)).partitions.map(({ partition }) => ({ topic, partition }))
}

/** The partitions in which the group has state, and the others. */
async function partitionsByState(cluster: Cluster, { groupId, topic }: ClearedQueue) {
  const names = new Set(
    (groupId === null ? [] : await fetchShareOffsets(cluster, groupId)).map((each) => partitionName(each)),
  )
  const { read = [], unread = [] } = Object.groupBy(await partitionsOf(cluster, topic), (each) =>
    names.has(partitionName(each)) ? 'read' : 'unread',
  )
  return { read, unread }
}

/** A request that asks for nothing is only checked. */
async function askToClear(
  cluster: Cluster,
  { groupId }: ClearedQueue,
  { topic, partition }: TopicPartition,
  asked: Partial<MessageInput<typeof ownApis.ClearJobs.request>>,
) {
  const request = { groupId: groupId!, topicId: (await cluster.topic(topic)).topicId, partition, ranges: [], ...asked }
  return await callLeader(cluster, { topic, partition }, 'clearsJobs', (leader) =>
    leader.callVersion(ownApis.ClearJobs, 1, request),
  )
}

async function clearFailed(cluster: Cluster, stats: QueueStats, { groupId, topic }: ClearedQueue): Promise<Cleared> {
  if (groupId === null) return { cleared: 0 }
  const failed = await stats.failedList(groupId)
  // Another group may have done these jobs, and would run their duplicates.
  const hasHolds = failed.countOf(groupId, topic) > 0 && (await hasScheduleTopic(cluster, topic))
  const found = hasHolds ? await readersOf(cluster, topic) : undefined
  const keepsIds = found?.problem !== undefined || found?.readers.some((each) => each.groupId !== groupId)
  let count = 0
  for (const jobs of failed.slices(groupId, topic)) {
    const { discarded, failures } = await discardJobs(cluster, groupId, jobs, { freesIds: !keepsIds })
    count += discarded.length
    const list = await stats.failedList(groupId, { isFresh: true })
    // Another caller may have taken a job off the list since.
    const left = failures.find(({ name }) => list.named(groupId, name) !== undefined)
    if (left !== undefined) throw new UsageError(`Job ${left.name} was not cleared: ${left.error}`)
  }
  return { cleared: count, ...(keepsIds && { keepsIds }) }
}

/** True also if this user may not tell. */
async function hasScheduleTopic(cluster: Cluster, topic: string): Promise<boolean> {
  const { topics } = await cluster.retrying(() => cluster.refresh([topic + scheduleSuffix]))
  return topics[0]?.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}

class Clearing {
  readonly #cluster: Cluster
  readonly #queue: ClearedQueue
  readonly #isWaiting: boolean
  readonly #records: StateRecords
  #count = 0
  /** The scheduler's time at the call. */
  #calledAtMs = Number.NEGATIVE_INFINITY

  constructor(cluster: Cluster, queue: ClearedQueue, state: 'waiting' | 'scheduled') {
    this.#cluster = cluster
    this.#queue = queue
    this.#isWaiting = state === 'waiting'
    this.#records = new StateRecords(cluster, queue.topic, { creates: false })
  }

  async run(): Promise<number> {
    const cluster = this.#cluster
    const { topic } = this.#queue
    const partitions = await partitionsOf(cluster, topic)
    const endsAtCall = await listOffsets(cluster, partitions, latest, readUncommitted)
    // This comes first. A pending duplicate would run once its id is free.
    if ((await scheduleSettingsOf(cluster, topic)) !== undefined) {
      const own = await partitionsOf(cluster, topic + scheduleSuffix)
      await Promise.all(own.map((partition) => this.#clearPending(new LeaderChanges(cluster, partition))))
    }
    const ends = this.#isWaiting ? await listOffsets(cluster, partitions, latest, readUncommitted) : endsAtCall
    // A partition that was added during the call has no job from before it.
    const boundsOf = (each: TopicPartition) => ({
      endAtCall: endsAtCall.get(partitionName(each)) ?? 0,
      endOffset: ends.get(partitionName(each)) ?? 0,
    })
    const { read, unread } = await partitionsByState(cluster, this.#queue)
    // All partitions are decided before the slow part begins, so that the workers start no further job.
    await forEachBounded(read, maxConcurrentPartitions, (each) => this.#decide(each, boundsOf(each)))
    for (const each of read) await this.#release(each)
    if (this.#isWaiting) for (const each of unread) await this.#clearUnread(each, boundsOf(each))
    return this.#count
  }

  async #clearPending(changes: LeaderChanges): Promise<void> {
    const list = { kind: this.#isWaiting ? 'due' : 'delayed', jobs: [] } as const
    const { endOffset: seenOffset, nowMs: seenMs } = await changes.ask(list)
    if (this.#isWaiting) this.#calledAtMs = Math.max(this.#calledAtMs, seenMs)
    for (;;) {
      const { offsets } = await changes.ask({ ...list, seenOffset, seenMs })
      if (offsets.length === 0) return
      for (const step of chunksOf(offsets, changeLimits.changes)) {
        const changed = await Promise.all(step.map((offset) => changes.ask({ kind: 'clear', jobs: [{ offset }] })))
        this.#count += changed.filter(({ outcomes }) => outcomes[0] === 'cancelled').length
      }
    }
  }

  /** Ends the offsets that wait. Only the records that have arrived during the call are read, to spare the new ones. */
  async #decide(partition: TopicPartition, { endAtCall, endOffset }: Bounds): Promise<void> {
    const ranges = [{ firstOffset: 0, lastOffset: endAtCall - 1 }]
    let nextOffset = 0
    if (endOffset > endAtCall)
      await readRanges(this.#cluster, [{ ...partition, nextOffset: endAtCall, endOffset }], (record) => {
        const { offset } = record
        if (!this.#wasDueAtCall(record)) nextOffset = offset + 1
        else if (ranges.at(-1)!.firstOffset === nextOffset) ranges.at(-1)!.lastOffset = offset
        else ranges.push({ firstOffset: nextOffset, lastOffset: offset })
      })
    // Unless a new job was spared there, the end has only markers.
    if (ranges.at(-1)!.firstOffset === nextOffset) ranges.at(-1)!.lastOffset = endOffset - 1
    const filled = ranges.filter(({ firstOffset, lastOffset }) => firstOffset <= lastOffset)
    for (const some of chunksOf(filled, changeLimits.clearedRanges))
      await askToClear(this.#cluster, this.#queue, partition, { ranges: some, clearsRetries: !this.#isWaiting })
  }

  /** Frees the ids of all cleared jobs, also those that an interrupted call has left. */
  async #release(partition: TopicPartition): Promise<void> {
    for (let released = { releasedRanges: [] as Ranges, releasedCount: 0 }; ;) {
      const step = await askToClear(this.#cluster, this.#queue, partition, { ...released, listsJobs: true })
      // Another call may have released the same jobs, and counted them.
      if (step.hasReleased) this.#count += released.releasedCount
      if (step.nextRanges.length === 0 && released.releasedRanges.length === 0) return
      const outcomes = await Promise.all(step.jobs.map((job) => releaseToken(this.#records, job)))
      const isNew = (outcome: ChangeOutcome | undefined) => outcome !== 'was-cancelled'
      released = { releasedRanges: step.nextRanges, releasedCount: step.plainCount + outcomes.filter(isNew).length }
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
      // Only the records before the first job that stays can be deleted.
      const { beforeOffset, jobs } = await this.#releaseUnread(partition, firstOffset, lastOffset + 1, bounds)
      await deleteRecords(this.#cluster, [{ ...partition, beforeOffset }])
      this.#count += [...jobs].filter(([offset, isCancelled]) => isCancelled || offset < beforeOffset).length
      if (beforeOffset <= lastOffset) return
    }
  }

  /**
   * Cancels the jobs between two offsets, and frees their ids. `beforeOffset` is the first job that stays, because it was added
   * after the call. `jobs` tells for each other one whether this has cancelled it.
   */
  async #releaseUnread(partition: TopicPartition, nextOffset: Offset, endOffset: Offset, { endAtCall }: Bounds) {
    const { groupId, topic } = this.#queue
    const found = new Map<Offset, JobWithOptions | undefined>()
    let beforeOffset = endOffset
    await readRanges(this.#cluster, [{ ...partition, nextOffset, endOffset }], (record) => {
      const { offset } = record
      if (offset >= endAtCall && !this.#wasDueAtCall(record)) beforeOffset = Math.min(beforeOffset, offset)
      else if (!isForOtherGroup({ topic, header: (name) => headerOf(record, name) }, groupId ?? ''))
        found.set(offset, jobWithOptionsOf(record, topic, groupId))
    })
    const jobs = new Map<Offset, boolean>()
    const releasing = Array.from(found, async ([offset, job]) => {
      // A job whose record stays, and which cannot be cancelled, is going to run. So it keeps its id.
      if (offset > beforeOffset && job?.jobOptions.track === undefined) return
      const outcome = job && (await releaseJob(this.#records, job))
      if (outcome !== 'was-cancelled') jobs.set(offset, outcome === 'cancelled' || outcome === 'running')
    })
    await Promise.all(releasing)
    return { beforeOffset, jobs }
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
