import { tracingChannel } from 'node:diagnostics_channel'
import { isObject, scheduleSuffix } from '../../foundation/base/index.ts'
import { type ClientPlatform, createClientPlatform } from '../../foundation/platform/index.ts'
import {
  type Cluster,
  checkNodeVersion,
  ensureScheduleTopic,
  knownOrCreated,
  Producer,
  type TopicMetadata,
} from '../engine/index.ts'
import { connect } from './connect.ts'
import { QueueError, queueErrorOf } from './errors.ts'
import { countJobs } from './job-counts.ts'
import { checkId, type JobRecord, jobRecordOf, withHeaders } from './job-record.ts'
import { checkQueueOptions, invalid } from './options.ts'
import { ScheduleWatch } from './schedule-watch.ts'
import type { AddedJob, AddOptions, Queue, QueueOptions } from './types.ts'

const sendChannel = tracingChannel('rookery.client.send')

/** Opens a topic for adding jobs. Rejects with a `QueueError` if no broker answers, or the topic cannot be had. */
export async function openQueue<Value = unknown>(options: QueueOptions): Promise<Queue<Value>> {
  checkNodeVersion()
  return await openQueueOn(createClientPlatform(), options)
}

/** @internal `openQueue` on any platform. */
export async function openQueueOn(platform: ClientPlatform, options: QueueOptions): Promise<Queue> {
  checkQueueOptions(options)
  return await connect(platform, options, (cluster) => open(cluster, options.topic))
}

async function open(cluster: Cluster, topic: string): Promise<Queue> {
  const { clock, random } = cluster.platform
  const watch = new ScheduleWatch(cluster, topic)
  const findTopic = async (name: string) => {
    // A new cluster lacks the queue's topic too, and a delayed job would never reach it.
    const target = (await knownOrCreated(cluster, topic)).topic
    if (name === topic) return target
    const scheduleTopic = await cluster.retrying(() => ensureScheduleTopic(cluster, topic))
    watch.confirm()
    return await cluster.topic(scheduleTopic)
  }
  const producer = new Producer(cluster, { findTopic, partitioner: inTurn(random.int(2 ** 16)) })
  await producer.open(topic)
  // A counter is much cheaper than a UUID for each job.
  const idPrefix = random.uuid()
  let idCount = 0
  const defaults = { newId: () => `${idPrefix}.${idCount++}`, now: () => clock.now() }
  let closing: Promise<void> | undefined

  const requireOpen = () => {
    if (closing !== undefined) throw new QueueError('QUEUE_CLOSED', `The queue ${topic} is closed`)
  }
  /** The producer keeps the place of a promised record, so a cancellation cannot overtake its job. */
  const checked = (record: JobRecord['record']) => {
    // A cancellation is right even while nothing is delivered.
    if (!record.value) return record
    const check = watch.maybeCheck()
    if (check === undefined) return record
    // The caller may change the value's bytes during the check.
    const copy = { ...record, value: Buffer.from(record.value) }
    return check.then(() => copy)
  }
  const send = async ({ id, record, isScheduled }: JobRecord): Promise<AddedJob> => {
    requireOpen()
    try {
      await (isScheduled ? producer.send(topic + scheduleSuffix, checked(record)) : producer.send(topic, record))
      return { id }
    } catch (error) {
      throw queueErrorOf(error)
    }
  }
  /** A subscriber may replace the record, to add a header with its trace. Only its headers are taken. */
  const add = (job: JobRecord, value: unknown, options: AddOptions | undefined): Promise<AddedJob> => {
    if (!sendChannel.hasSubscribers) return send(job)
    const { key, headers = {} } = options ?? {}
    const message = { topic, record: { key, value, headers: { ...headers } } }
    return sendChannel.tracePromise(async () => await send(withHeaders(job, headers, message.record.headers)), message)
  }
  const close = () => {
    closing ??= producer.idle().then(() => cluster.close())
    return closing
  }
  return {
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
    async cancel(id) {
      checkId(id)
      await send({ id, record: { timestamp: clock.now(), key: Buffer.from(id), value: null }, isScheduled: true })
    },
    async counts(group) {
      requireOpen()
      return await countJobs(cluster, topic, group).catch((error: unknown) => Promise.reject(queueErrorOf(error)))
    },
    close,
    [Symbol.asyncDispose]: close,
  }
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
