import { failedReader, QueueStats, retryJobs } from '../../../../src/client/jobs/index.ts'
import type { JobHandler } from '../../../../src/client/queue/index.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { setUp } from './stage.ts'

export const untilFinished = { id: 'sync', unique: { for: '24h', until: 'finished' } } as const
export const reject: JobHandler = (job) => job.reject('Down')
export const hang: JobHandler = () => new Promise(() => undefined)

/** An empty queue, with a second handle that tracks its jobs. */
export async function setUpTracked(options?: Parameters<typeof setUp>[1]) {
  const stage = await setUp(0, options)
  const { simulation, platform, cluster, target, calls } = stage
  const run = <T>(work: Promise<T>) => simulation.run(work, { maxVirtualMs: 600_000 })
  const tracked = await run(openQueueOn(platform, { ...target, track: { group: 'workers', for: '24h' } }))
  const survey = () => new QueueStats(cluster, failedReader(cluster), 100)
  const failedJobs = () => run(survey().failedJobs('workers'))
  /** Runs a worker until the queue is idle. */
  const workOff = async (handler: JobHandler, group = 'workers') => {
    const worker = await stage.start(handler, { group })
    await simulation.runFor(3000)
    await run(worker.stop())
  }
  const retryAll = async () => await run(retryJobs(cluster, 'workers', await failedJobs(), 'always'))
  const values = () => calls.map(({ job }) => job.json())
  return { ...stage, run, tracked, survey, failedJobs, workOff, retryAll, values }
}
