/** A queue `jobs` whose jobs the group `workers` tracks. Queues and workers end with the test. */
import { onTestFinished } from 'vitest'
import { type JobHandler, openQueue, type QueueOptions, type WorkOptions, work } from '../../../src/queue.ts'
import { until } from '../condition.ts'

export const aDay = { for: '24h' } as const
export const inTime = { timeoutMs: 60_000 }

export function trackedJobs(connection: Omit<QueueOptions, 'topic'>) {
  const target = { ...connection, topic: 'jobs' }
  /** The value of each job whose handler was called. */
  const runs: unknown[] = []
  const errors: { code?: string; message: string }[] = []
  const closing = <T extends AsyncDisposable>(queue: T) => {
    onTestFinished(() => queue[Symbol.asyncDispose]() as Promise<void>)
    return queue
  }
  return {
    runs,
    errors,
    open: async () => closing(await openQueue({ ...target, track: { group: 'workers', ...aDay } })),
    openPlain: async () => closing(await openQueue(target)),
    async work(handler: JobHandler = (job) => job.json(), options: Partial<WorkOptions> = {}) {
      const onError = (error: unknown) => errors.push(error as Error)
      const worker = await work({ ...target, group: 'workers', from: 'earliest', onError, ...options }, (job) => {
        runs.push(job.json())
        return handler(job)
      })
      onTestFinished(() => worker.stop({ timeoutMs: 0 }))
      return worker
    },
    untilRun: (value: unknown) => until(() => runs.includes(value), `job ${value} has run`),
  }
}
