import { tracingChannel } from 'node:diagnostics_channel'
import { isObject, UsageError } from '../../foundation/base/index.ts'
import { scheduleSuffix } from '../../foundation/jobs/index.ts'
import { type ClientPlatform, createClientPlatform } from '../../foundation/platform/index.ts'
import { type Cluster, checkNodeVersion, ensureScheduleTopic, Producer, type TopicMetadata } from '../engine/index.ts'
import { connect } from './connect.ts'
import { QueueError, queueErrorOf } from './errors.ts'
import { limitGroup, pauseGroup } from './group-control.ts'
import { JobIds } from './job-ids.ts'
import { JobLists } from './job-lists.ts'
import { checkId, type JobRecord, jobRecordOf, withHeaders } from './job-record.ts'
import {
  checkClearOptions,
  checkGroup,
  checkJobNames,
  checkLimits,
  checkListOptions,
  checkQueueOptions,
  checkRetryOptions,
  checkWaitOptions,
  durationMsOf,
  invalid,
} from './options.ts'
import { ensureQueueTopic, markAsQueues, requirePartitions } from './queue-topic.ts'
import { ScheduleWatch } from './schedule-watch.ts'
import type { AddedJob, AddOptions, Limits, Queue, QueueOptions, TrackedQueue, TrackedQueueOptions } from './types.ts'

const sendChannel = tracingChannel('rookery.client.send')

/** For a program without types, which would otherwise learn only that these are not functions. */
const untracked = { get: () => needsTracking('get'), wait: () => needsTracking('wait') }

function needsTracking(method: string): Promise<never> {
  const option = "track: { for: '24h' }"
  return Promise.reject(
    invalid([`${method} needs a queue that keeps the states of its jobs. Pass ${option} to openQueue`]),
  )
}

/** Opens a topic for adding jobs whose states and results are kept. `Result` is the type that the handler returns. */
export async function openQueue<Value = unknown, Result = unknown>(
  options: TrackedQueueOptions,
): Promise<TrackedQueue<Value, Result>>
/** Opens a topic for adding jobs. Rejects with a `QueueError` if no broker answers, or the topic cannot be had. */
export async function openQueue<Value = unknown>(options: QueueOptions): Promise<Queue<Value>>
export async function openQueue(options: QueueOptions): Promise<Queue | TrackedQueue> {
  checkNodeVersion()
  return await openQueueOn(createClientPlatform(), options)
}

/** @internal `openQueue` on any platform. */
export async function openQueueOn(platform: ClientPlatform, options: TrackedQueueOptions): Promise<TrackedQueue>
/** @internal */
export async function openQueueOn(platform: ClientPlatform, options: QueueOptions): Promise<Queue>
export async function openQueueOn(platform: ClientPlatform, options: QueueOptions): Promise<Queue | TrackedQueue> {
  checkQueueOptions(options)
  return await connect(platform, options, (cluster) => open(cluster, options))
}

async function open(
  cluster: Cluster,
  { topic, partitions, track: tracking }: QueueOptions & Partial<TrackedQueueOptions>,
): Promise<Queue | TrackedQueue> {
  const { clock, random } = cluster.platform
  const track = tracking && { group: tracking.group ?? topic, forMs: durationMsOf(tracking.for)! }
  const ids = new JobIds(cluster, topic)
  const lists = new JobLists(cluster, topic, track?.group)
  const watch = new ScheduleWatch(cluster, topic)
  let hasScheduleTopic = false
  let markedId: string | undefined
  const findTopic = async (name: string) => {
    // A new cluster lacks the queue's topic too, and a delayed job would never reach it.
    const target = await ensureQueueTopic(cluster, topic, partitions)
    if (markedId !== target.topicId) await markAsQueues(cluster, [topic])
    markedId = target.topicId
    if (name === topic) return target
    const scheduleTopic = await cluster.retrying(() => ensureScheduleTopic(cluster, topic))
    watch.confirm()
    hasScheduleTopic = true
    return await cluster.topic(scheduleTopic)
  }
  const producer = new Producer(cluster, { findTopic, partitioner: inTurn(random.int(2 ** 16)) })
  await producer.open(topic)
  if (partitions !== undefined) requirePartitions(await cluster.topic(topic), partitions)
  // A later job with the id keeps its place in `producer` until its cancellation has ended, so that needs another.
  const remover = new Producer(cluster, {
    // A cancellation is right even while the topic has lost its target.
    findTopic: (name) => (hasScheduleTopic ? cluster.topic(name).catch(() => findTopic(name)) : findTopic(name)),
    partitioner: () => undefined,
  })
  const remove = (id: string) => remover.send(topic + scheduleSuffix, { key: Buffer.from(id), value: null })
  if (track !== undefined) await ids.prepare()
  // A counter is much cheaper than a UUID for each job.
  const idPrefix = random.uuid()
  let idCount = 0
  const defaults = { topic, track, newId: () => `${idPrefix}.${idCount++}`, now: () => clock.now() }
  let closing: Promise<void> | undefined
  /** Settles when the last record for the schedule topic has its result. */
  let lastScheduled: Promise<unknown> = Promise.resolve()
  /** The calls under way that the producer does not know of. */
  const calls = new Set<Promise<unknown>>()
  /** By id: settles when its last `cancel` or `forget` has ended. Each takes several requests, which a later job must not pass. */
  const changes = new Map<string, Promise<unknown>>()

  const closedError = () => new QueueError('QUEUE_CLOSED', `The queue ${topic} is closed`)
  const requireOpen = () => {
    if (closing !== undefined) throw closedError()
  }
  /** The producer keeps the place of a promised record, so the jobs stay in their order. */
  const checked = ({ id, record, hasJobOptions }: JobRecord) => {
    const check = (hasJobOptions ? ids.prepare() : undefined) ?? watch.maybeCheck()
    const change = changes.get(id)
    if (check === undefined && change === undefined) return record
    // The caller may change the value's bytes during the check.
    const copy = { ...record, value: Buffer.from(record.value!) }
    return Promise.all([check, change]).then(() => copy)
  }
  const schedule = (job: JobRecord) => {
    const record = checked(job)
    const sent = producer.send(topic + scheduleSuffix, record)
    lastScheduled = sent
    // On Kafka the producer fails too, but the check of the level says best why.
    return record instanceof Promise ? sent.catch((error: unknown) => record.then(() => Promise.reject(error))) : sent
  }
  const send = async (job: JobRecord): Promise<AddedJob> => {
    requireOpen()
    try {
      await (job.isScheduled ? schedule(job) : producer.send(topic, job.record))
      return { id: job.id }
    } catch (error) {
      throw queueErrorOf(error)
    }
  }
  /** A call by id waits for the calls before it, also if those were not awaited. */
  const inOrder = (id: string) => Promise.allSettled([lastScheduled, changes.get(id)])
  /** Runs a call that `close` waits for. */
  const call = async <T>(work: () => Promise<T>): Promise<T> => {
    requireOpen()
    const working = work()
    calls.add(working)
    try {
      return await working
    } catch (error) {
      throw error instanceof UsageError ? invalid([error.message]) : queueErrorOf(error)
    } finally {
      calls.delete(working)
    }
  }
  const callById = async <T>(id: string, work: () => Promise<T>): Promise<T> => {
    checkId(id)
    return await call(() => inOrder(id).then(work))
  }
  const changeById = <T>(id: string, work: () => Promise<T>): Promise<T> => {
    const changing = callById(id, work)
    const ended: Promise<unknown> = Promise.allSettled([changing]).then(
      () => changes.get(id) === ended && changes.delete(id),
    )
    changes.set(id, ended)
    return changing
  }
  const setPaused = async (group: string | undefined, isPaused: boolean) => {
    checkGroup(group)
    await call(() => pauseGroup(cluster, topic, group, isPaused))
  }
  /** A subscriber may replace the record, to add a header with its trace. Only its headers are taken. */
  const add = (job: JobRecord, value: unknown, options: AddOptions | undefined): Promise<AddedJob> => {
    if (!sendChannel.hasSubscribers) return send(job)
    const { key, headers = {} } = options ?? {}
    const message = { topic, record: { key, value, headers: { ...headers } } }
    return sendChannel.tracePromise(async () => await send(withHeaders(job, headers, message.record.headers)), message)
  }
  const close = () => {
    closing ??= Promise.allSettled([producer.idle(), ...calls]).then(() => cluster.close())
    ids.endWaits(closedError())
    return closing
  }
  const queue: Queue = {
    add: async (value, options) => await add(jobRecordOf(value, options, 'add', defaults), value, options),
    async addMany(jobs) {
      if (!Array.isArray(jobs)) throw invalid(['addMany: expected a list of objects with a value'])
      const records = jobs.map((job: unknown, index) => {
        const owner = `job ${index} of addMany`
        if (!isObject(job) || !('value' in job)) throw invalid([`${owner} must be an object with a value`])
        const { value, ...options } = job
        return jobRecordOf(value, options, owner, defaults)
      })
      // A caller that handles a failure must not have records that are still under way.
      const results = await Promise.allSettled(records.map((job, index) => add(job, jobs[index].value, jobs[index])))
      return results.map((result) => {
        if (result.status === 'rejected') throw result.reason
        return result.value
      })
    },
    cancel: (id) => changeById(id, () => ids.cancelUntracked(id, () => remove(id))),
    forget: (id) => changeById(id, () => ids.forget(id)),
    pause: (group) => setPaused(group, true),
    resume: (group) => setPaused(group, false),
    async setLimits(first: string | Limits, second?: Limits) {
      const [group, limits] = second === undefined && isObject(first) ? [undefined, first] : [first, second]
      checkGroup(group)
      checkLimits(limits)
      await call(() => limitGroup(cluster, topic, group, limits))
    },
    async counts(group) {
      checkGroup(group)
      return await call(() => lists.counts(group))
    },
    async list(state, options = {}) {
      checkListOptions(state, options)
      return await call(() => lists.list(state, options))
    },
    async find(id, group) {
      checkGroup(group)
      return await callById(id, () => lists.find(id, group))
    },
    async retry(jobs, options = {}) {
      checkJobNames(jobs, 'retry')
      checkRetryOptions(options)
      return await call(() => lists.retry(jobs, options.forGroup))
    },
    async discard(jobs) {
      checkJobNames(jobs, 'discard')
      return await call(() => lists.discard(jobs))
    },
    async clear(state, options = {}) {
      checkClearOptions(state, options)
      return await call(() => lists.clear(state, options.group))
    },
    async runNow(id, group) {
      checkGroup(group)
      return await changeById(id, () => lists.runNow(id, group))
    },
    close,
    [Symbol.asyncDispose]: close,
  }
  if (track === undefined) return Object.assign(queue, untracked)
  return {
    ...queue,
    get: (id) => callById(id, () => ids.get(id)),
    cancel: (id) => changeById(id, () => ids.cancel(id)),
    async wait(id, options = {}) {
      checkId(id)
      checkWaitOptions(options)
      return await call(() => ids.wait(id, options, inOrder(id)))
    },
  } satisfies TrackedQueue
}

/** Jobs without a key take turns among the partitions that have a leader, so that the workers share them evenly. */
function inTurn(first: number) {
  let next = first
  return ({ key }: { readonly key?: unknown }, { partitions }: TopicMetadata): number | undefined => {
    if (key !== null) return undefined
    for (let tries = 1; ; tries++) {
      const { partition, leaderId } = partitions[next++ % partitions.length]!
      if (leaderId >= 0 || tries > partitions.length) return partition
    }
  }
}
