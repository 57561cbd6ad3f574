import { setTimeout as sleep } from 'node:timers/promises'
import { openQueue, work } from '../../../src/queue.ts'
import { until } from '../condition.ts'

/** Adds numbered jobs to a topic, and runs them. Every second job is delayed, and every fifth is postponed once. */
export async function startJobLoad(bootstrapServers: string, topic: string) {
  const options = { bootstrapServers, topic, timeoutMs: 60_000 }
  const added: number[] = []
  const [done, postponed] = [new Set<number>(), new Set<number>()]
  const queue = await openQueue(options)
  const worker = await work<number>(
    { ...options, group: topic, from: 'earliest', concurrency: 8, onError() {} },
    (job) => {
      if (job.json() % 5 === 0 && !postponed.has(job.json())) {
        postponed.add(job.json())
        job.retryAfter(200)
      } else done.add(job.json())
    },
  )
  let isStopping = false
  const adding = (async () => {
    for (let number = 0; !isStopping; number++) {
      await queue.add(number, number % 2 === 0 ? {} : { delay: 500 })
      added.push(number)
      await sleep(100) // leaves the processor to the nodes
    }
  })()
  // The functions below report a failure.
  adding.catch(() => {})
  const untilDone = (isDone: () => boolean, what: string) => Promise.race([until(isDone, what), worker.done])
  // Until the first delayed job has created the schedule topic, a Metadata request would create an ordinary one.
  await Promise.race([until(() => added.length >= 2, 'a delayed job is added'), adding])

  return {
    /** The numbers of the acknowledged jobs. */
    added,
    async untilProgress() {
      const target = done.size + 2
      await Promise.race([untilDone(() => done.size >= target, 'jobs run'), adding])
    },
    /** Stops adding, and waits until every acknowledged job has succeeded. */
    async drain() {
      isStopping = true
      await adding
      const missing = () => added.filter((number) => !done.has(number))
      await untilDone(() => missing().length === 0, 'every job has run').catch(async (cause: unknown) => {
        const counts = JSON.stringify(await queue.counts(topic))
        throw new Error(`Of ${added.length} jobs, these have not succeeded: ${missing()}. The queue has ${counts}`, {
          cause,
        })
      })
    },
    async [Symbol.asyncDispose]() {
      isStopping = true
      await worker.stop({ timeoutMs: 1000 })
      await queue.close()
    },
  }
}
