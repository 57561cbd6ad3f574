/** Clears a queue of tracked, unique jobs in each state and one of plain jobs, and does the same with BullMQ's `clean` if that is installed. */
import { Cluster } from '../../src/client/engine/index.ts'
import { askLeaders } from '../../src/client/jobs/index.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { openQueue, work } from '../../src/queue.ts'
import { until } from '../../test/support/condition.ts'
import { rookeryMain, runProgram } from '../../test/support/processes/programs.ts'
import { temporaryFolder } from '../../test/support/temporary-folder.ts'
import { redis, startRedis } from '../jobs/redis.ts'
import { requireRival } from '../jobs/rival-servers.ts'
import type { Figures } from '../report/rows.ts'
import { value } from './calls.ts'

/** By the name of a row and of its queue: the state of the jobs. */
export const clearedQueues = { plain: 'waiting', waiting: 'waiting', scheduled: 'scheduled', failed: 'failed' } as const
export type ClearedQueue = keyof typeof clearedQueues
type State = (typeof clearedQueues)[ClearedQueue]

const timeoutMs = 900_000
const dayMs = 86_400_000
const concurrency = 500

/** Its worker is stopped afterwards. */
export async function fillToClear(bootstrapServers: string, topic: ClearedQueue, jobCount: number): Promise<void> {
  const [target, state] = [{ bootstrapServers, topic, timeoutMs }, clearedQueues[topic]]
  await using queue = await (topic === 'plain' ? openQueue(target) : openQueue({ ...target, track: { for: '24h' } }))
  // A million tracked, unique jobs have more state records than a schedule topic takes by default.
  const limit = ['configs', 'alter', 'topic', `${topic}.scheduled`, '--set', 'schedule.max.kept=10000000']
  if (topic !== 'plain') {
    const { exitCode, output } = await runProgram(process.execPath, [rookeryMain, ...limit, '-b', bootstrapServers])
    if (exitCode !== 0) throw new Error(output)
  }
  await using _worker = await work({ ...target, concurrency, onError() {} }, (job) => job.reject('Down'))
  await queue.add(value)
  await until(async () => (await queue.counts()).failed === 1, 'the group has begun', timeoutMs)
  await queue.clear('failed')
  if (state !== 'failed') await queue.pause()
  const options = topic === 'plain' ? {} : { unique: { for: '24h' }, delay: state === 'scheduled' ? dayMs : 0 }
  await inParts(jobCount, (ids) => queue.addMany(ids.map((id) => ({ value, id, ...options }))))
  await until(async () => (await queue.counts())[state]! >= jobCount, `all jobs are ${state}`, timeoutMs)
  if (topic === 'waiting') await untilDelivered(bootstrapServers, topic)
}

/** A job counts as waiting while it is still on its way to the queue. Its delivery would be measured as a part of `clear`. */
async function untilDelivered(bootstrapServers: string, topic: string): Promise<void> {
  using stack = new DisposableStack()
  const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs })
  stack.defer(() => cluster.close())
  const schedule = [{ topic: `${topic}.scheduled`, partition: 0 }]
  const isEmpty = async () => (await askLeaders(cluster, topic, schedule, 0))[0]?.jobs?.scheduled === 0
  await until(isEmpty, 'all jobs are in the queue', timeoutMs)
}

/** Undefined unless `scripts/install-rivals.sh` has installed Redis and BullMQ. Redis syncs each write. */
export async function cleanInBullmq(state: State, jobCount: number): Promise<Figures | undefined> {
  if (!redis.isInstalled) return undefined
  await using folder = await temporaryFolder()
  await using stack = new AsyncDisposableStack()
  const { connection } = await startRedis({ nodeCount: 1, directory: folder.path, stack }, true)
  const { Queue, Worker } = requireRival('bullmq')
  const queue = stack.adopt(new Queue('jobs', { connection }), (each) => each.close())
  const delay = state === 'scheduled' ? dayMs : 0
  await inParts(jobCount, (ids) =>
    queue.addBulk(ids.map((jobId) => ({ name: 'job', data: value, opts: { jobId, delay } }))),
  )
  if (state === 'failed') {
    const worker = new Worker('jobs', () => Promise.reject(new Error('Down')), { connection, concurrency })
    await until(async () => (await queue.getFailedCount()) === jobCount, 'all jobs have failed', timeoutMs)
    await worker.close()
  }
  const startMs = performance.now()
  const { length } = await queue.clean(0, 0, { waiting: 'wait', scheduled: 'delayed', failed: 'failed' }[state])
  return { 'jobs/s': (1000 * length) / (performance.now() - startMs) }
}

async function inParts(jobCount: number, add: (ids: string[]) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < jobCount; first += 500)
    await add(Array.from({ length: 500 }, (_, index) => `job-${first + index}`))
}
