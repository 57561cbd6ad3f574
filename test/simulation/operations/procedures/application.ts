/** A small service on the public client and queue. It starts anew after each procedure, as a real one would. */

import { connectOn } from '../../../../src/client/api/client.ts'
import type { Client } from '../../../../src/client/api/index.ts'
import type { Job, Queue, TrackedQueue } from '../../../../src/client/queue/index.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import { jobHeaders, scheduleHeaders } from '../../../../src/foundation/jobs/index.ts'
import type { Platform } from '../../../../src/foundation/platform/index.ts'
import { sleep } from '../../simulator/node/world.ts'
import { cronPeriodMs, type Judge } from './judge.ts'

const hourMs = 3_600_000
export const backlogRetentionMs = hourMs
const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '200', 'min.cleanable.dirty.ratio': '0' }

/** The topics' settings. The jobs in `backlog` are older than its retention, so only their group holds them. */
export const declaredTopics: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  in: {},
  out: {},
  quiet: {},
  table: compacted,
  jobs: {},
  backlog: { 'retention.ms': `${backlogRetentionMs}`, 'segment.ms': '200' },
  'jobs.scheduled': { ...compacted, 'schedule.target': 'jobs' },
  'dlq.workers': { 'errors.deadletterqueue.group.enable': 'true' },
}

export const limits = { running: 50, perPartition: true }
const unique = { for: '1d' }
const track = { group: 'workers', for: '1d' }

interface Connections {
  readonly client: Client
  readonly queue: Queue
  readonly tracked: TrackedQueue
}

export class Application {
  /** True once a worker has reported JOBS_SKIPPED. */
  hasSkipped = false
  /** The records of `quiet` get last month's timestamps. */
  isImporting = false
  readonly #platform: Platform
  readonly #judge: Judge
  readonly #tell: (text: string) => void
  readonly #uniqueIds: string[] = []
  #count = 0

  constructor(platform: Platform, judge: Judge, tell: (text: string) => void) {
    this.#tell = tell
    this.#platform = platform
    this.#judge = judge
  }

  /** Starts the worker and the copier. The worker has the default options. */
  async start(bootstrapServers: string) {
    const options = { bootstrapServers, timeoutMs: 20_000 }
    const onError = (error: unknown) => {
      const { code, message } = error as { code?: string; message: string }
      this.hasSkipped ||= code === 'JOBS_SKIPPED'
      if (code !== undefined) this.#tell(`${code}: ${message}`)
    }
    const onJobError = (error: unknown, job?: Job) => {
      if (job !== undefined && (error as { code?: string }).code === 'LOCK_LOST') this.#judge.onLockLost(job.json())
      onError(error)
    }
    const client = await connectOn(this.#platform, options)
    const queue = await openQueueOn(this.#platform, { ...options, topic: 'jobs' })
    const tracked = await openQueueOn(this.#platform, { ...options, topic: 'jobs', track })
    const [worker, copier] = await Promise.all([
      workOn(
        this.#platform,
        { ...options, topic: ['jobs', 'backlog'], group: 'workers', concurrency: 4, onError: onJobError },
        (job) => this.#handle(job),
      ),
      client.consume(
        { group: 'copiers', topics: 'in', from: 'earliest', exactlyOnce: true, onError },
        (record, { send }) => {
          send('out', { value: record.json() })
          this.#judge.onRun(record.json())
        },
      ),
    ])
    // Stopping the copier rejects with the same error.
    copier.done.catch(onError)
    const declare = () => queue.add('cron', { id: 'cron', repeat: `*/${cronPeriodMs / 1000} * * * * *`, missed: 'run' })
    await declare()
    const write = (steps: number) => this.#write({ client, queue, tracked }, steps)
    return {
      write,
      /** At the first offset of a topic, so that topics with one name have failed jobs at the same position. */
      addFailingJob: () => this.#addJob(client, 'bad', 0),
      /** Covers every topic and partition, because a refill cannot know one without records. */
      writeEverywhere: async () => {
        for (const step of this.#steps({ client, queue, tracked })) await step()
      },
      setLimits: () => queue.setLimits('workers', limits),
      /** Adds each unique job again. Its hold must drop it. */
      repeatUniqueJobs: () => Promise.all(this.#uniqueIds.map((id) => queue.add(id, { id, unique }))),
      retryMendedJobs: () => this.#retryMendedJobs(queue),
      statusOf: (id: string) => tracked.get(id),
      /** Leaves open jobs and uncopied records behind, unless `steps` is 0. */
      stop: async (steps: number) => {
        await Promise.all([worker.stop(), copier.stop()])
        await write(steps)
        if (steps > 0 && this.#platform.random.int(2) === 0) await this.#retryMendedJobs(queue)
        if (steps > 0 && this.#platform.random.int(2) === 0) {
          await declare()
          // A later record closes the segment, so that compaction leaves only this declaration.
          await sleep(this.#platform.timers, 250)
          await queue.cancel('none')
        }
        await Promise.all([queue.close(), tracked.close(), client.close()])
        this.#judge.onStopped()
      },
    }
  }

  /** Writes while no worker runs, at least to `partition`. */
  async produce(bootstrapServers: string, partition: number, steps: number): Promise<void> {
    const client = await connectOn(this.#platform, { bootstrapServers })
    const queue = await openQueueOn(this.#platform, { bootstrapServers, topic: 'jobs' })
    const tracked = await openQueueOn(this.#platform, { bootstrapServers, topic: 'jobs', track })
    await this.#addJob(client, 'plain', partition)
    await this.#write({ client, queue, tracked }, steps)
    await Promise.all([queue.close(), tracked.close(), client.close()])
  }

  #handle(job: Job): string | undefined {
    const value: string = job.json()
    if (value === 'cron') {
      this.#judge.onOccurrence(job.dueAt.getTime(), Number(job.header(jobHeaders.nextAt)))
      return undefined
    }
    if (value.startsWith('flaky') && job.attempt === 1) throw new Error('Once more')
    if (value.startsWith('mended') && job.header(jobHeaders.retry) === undefined) return void job.reject('Not yet')
    if (value.startsWith('bad')) job.reject('No')
    this.#judge.onRun(value)
    return value
  }

  async #write(connections: Connections, count: number): Promise<void> {
    const { random, timers } = this.#platform
    const steps = this.#steps(connections)
    for (let left = count; left > 0; left--) {
      await steps[random.int(steps.length)]!()
      await sleep(timers, random.int(250))
    }
  }

  #steps({ client, queue, tracked }: Connections): (() => Promise<unknown>)[] {
    const { random, clock } = this.#platform
    const judge = this.#judge
    const record = async (topic: string) => {
      const value = this.#valueOf(topic)
      const timestamp = clock.now() - (topic === 'quiet' && this.isImporting ? 30 * 24 * hourMs : 0)
      await client.send(topic, { key: value, value, timestamp })
      judge.onAcknowledged(value, { state: 'records', topic })
    }
    const setKey = async () => {
      const [key, value, sentMs] = [`k${random.int(3)}`, random.int(5) === 0 ? null : this.#valueOf('v'), clock.now()]
      await client.send('table', { key, value })
      judge.onTableWrite(key, value, sentMs)
    }
    const transact = async (commits: boolean) => {
      const values = Array.from(
        { length: commits ? 1 : 4 },
        () => [this.#valueOf('in'), this.#valueOf('plain'), this.#valueOf('delayed')] as const,
      )
      const delayMs = 100 + random.int(4000)
      const aborted = new Error('Aborted')
      await client
        .transaction(async ({ send }) => {
          await Promise.all(
            values.flatMap(([input, job, delayed]) => [
              send('in', { key: input, value: input }),
              send('jobs', { key: job, value: job }),
              send('jobs.scheduled', {
                key: delayed,
                value: delayed,
                headers: { [scheduleHeaders.after]: `${delayMs}ms` },
              }),
            ]),
          )
          if (!commits) throw aborted
        })
        .catch((error: unknown) => (error === aborted ? undefined : Promise.reject(error)))
      for (const [input, job, delayed] of commits ? values : []) {
        judge.onAcknowledged(delayed, { state: 'schedules', topic: 'jobs', dueMs: clock.now() + delayMs })
        judge.onAcknowledged(input, { state: 'records', topic: 'in' })
        judge.onAcknowledged(job, { state: 'jobs', topic: 'jobs' })
      }
    }
    const delay = async () => {
      const [value, delayMs] = [this.#valueOf('delayed'), 100 + random.int(4000)]
      await queue.add(value, { delay: delayMs })
      judge.onAcknowledged(value, { state: 'schedules', topic: 'jobs', dueMs: clock.now() + delayMs })
    }
    const hurry = async () => {
      const [value, dueMs] = [this.#valueOf('delayed'), clock.now()]
      const { id } = await queue.add(value, { delay: hourMs })
      if (!(await queue.runNow(id))) throw new Error(`runNow did not find ${value}`)
      judge.onAcknowledged(value, { state: 'schedules', topic: 'jobs', dueMs })
    }
    const addUnique = async () => {
      const id = this.#valueOf('unique')
      await queue.add(id, { id, unique })
      judge.onAcknowledged(id, { state: 'schedules', topic: 'jobs', dueMs: clock.now() })
      this.#uniqueIds.push(id)
    }
    const addTracked = async () => {
      const [id, delayMs] = [this.#valueOf('tracked'), random.int(2) * random.int(2000)]
      await tracked.add(id, { id, delay: delayMs })
      judge.onAcknowledged(id, { state: 'schedules', topic: 'jobs', dueMs: clock.now() + delayMs, isTracked: true })
    }
    const cancel = async () => await queue.cancel((await queue.add(this.#valueOf('cancelled'), { delay: hourMs })).id)
    const addOld = async () => {
      const value = this.#valueOf('old')
      await client.send('backlog', { value, timestamp: clock.now() - 2 * hourMs })
      judge.onAcknowledged(value, { state: 'jobs', topic: 'backlog' })
    }
    return [
      () => Promise.all([record('in'), record('in')]),
      () => record('quiet'),
      () => Promise.all([record('quiet'), setKey()]),
      () => setKey().then(setKey),
      () => transact(true),
      () => transact(false),
      () => Promise.all(['plain', 'plain', 'flaky'].map((kind) => this.#addJob(client, kind))),
      () => Promise.all(['flaky', 'bad', 'mended'].map((kind) => this.#addJob(client, kind))),
      () => Promise.all([delay(), cancel(), hurry()]),
      () => Promise.all([addUnique(), addTracked()]),
      addOld,
    ]
  }

  /** These jobs fail until an operator retries them. */
  async #retryMendedJobs(queue: Queue): Promise<void> {
    const { jobs } = await queue.list('failed', { group: 'workers', limit: 1000 })
    const mended = jobs.filter((job) => `${job.json()}`.startsWith('mended'))
    // A job whose position now has another record is refused, and stays on the list.
    const { retried } = await queue.retry(mended)
    for (const job of mended) if (retried.includes(job.name)) this.#judge.onRetried(`${job.json()}`)
  }

  async #addJob(client: Client, kind: string, partition?: number): Promise<void> {
    const value = this.#valueOf(kind)
    await client.send('jobs', { key: value, value, partition })
    this.#judge.onAcknowledged(value, { state: 'jobs', topic: 'jobs', fails: kind === 'bad' })
  }

  #valueOf(kind: string): string {
    return `${kind}${this.#count++}`
  }
}
