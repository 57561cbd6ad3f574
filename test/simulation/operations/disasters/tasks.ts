/** A queue with default options, and every kind of job that stores something. */
import { connectOn } from '../../../../src/client/api/client.ts'
import { type Cluster, latest, tryListOffsets } from '../../../../src/client/engine/index.ts'
import type { AddOptions } from '../../../../src/client/queue/index.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import { partitionName } from '../../../../src/foundation/base/index.ts'
import { scheduleHeaders } from '../../../../src/foundation/jobs/index.ts'
import type { Served } from '../../simulator/checkers/copy-judge.ts'
import type { Stage } from './stage.ts'
import type { TimedWrite } from './writer.ts'

const [topic, group] = ['tasks', 'workers']
const [schedule, letters] = [`${topic}.scheduled`, `dlq.${group}`]

/** In the order that `readServed` needs. */
export const taskTopics = [schedule, topic, letters]

const kinds = [
  'delayed',
  'unique',
  'tracked',
  'repeated',
  'flaky',
  'failed',
  'cancelled',
  'committed',
  'aborted',
] as const

/** True for the queue's own records about its jobs, which no writer has written. */
export function isKeptRecord(record: Served): boolean {
  return record.topic === schedule && record.value !== null && !record.value.startsWith('"task')
}

/** Starts a worker, and returns the function that adds one more job to `writes`. */
export async function openTasks(stage: Stage, cluster: Cluster, writes: TimedWrite[]) {
  const { platform } = stage.simulation.host('application')
  const options = { bootstrapServers: stage.source.address, topic }
  const client = await connectOn(platform, { bootstrapServers: options.bootstrapServers })
  const queue = await openQueueOn(platform, options)
  const tracked = await openQueueOn(platform, { ...options, track: { group, for: '1d' } })
  const letterWrites: TimedWrite[] = []
  const worker = await workOn(platform, { ...options, group, onError() {} }, (job) => {
    const write = writes.find(({ value }) => value === job.valueText)!
    write.delivery ??= { partition: job.partition, offset: job.offset }
    if (job.json().includes('flaky') && job.attempt < 3) throw new Error('Once more')
    if (!job.json().includes('failed')) return 'done'
    job.reject('No')
    const letter = {
      topic: letters,
      target: letters,
      dueMs: undefined,
      ackMs: Infinity,
      minOffset: 0,
      offset: Infinity,
    }
    letterWrites.push({ ...write, ...letter, outcome: 'unknown' })
    writes.push(letterWrites.at(-1)!)
    return undefined
  })
  await queue.setLimits(group, { running: 50, perPartition: true })
  // The schedule topic begins with its first record.
  await queue.add('none', { id: 'none', delay: '1d' }).then(() => queue.cancel('none'))
  const place = { topic: schedule, partition: 0 }
  const endOffset = () =>
    cluster.retrying(async () => {
      const answer = (await tryListOffsets(cluster, [place], latest, 0)).get(partitionName(place))!
      if (typeof answer !== 'number') throw answer
      return answer
    })

  const send = async (kind: (typeof kinds)[number], id: string, delay: number) => {
    const choices: Partial<Record<typeof kind, AddOptions>> = {
      unique: { unique: { for: '1h' } },
      repeated: { repeat: '*/5 * * * * *' },
    }
    if (kind !== 'committed' && kind !== 'aborted')
      return void (await (kind === 'tracked' ? tracked : queue).add(id, { id, ...(choices[kind] ?? { delay }) }))
    const aborted = new Error('Aborted')
    await client
      .transaction(async (transaction) => {
        await transaction.send(schedule, { key: id, value: id, headers: { [scheduleHeaders.after]: `${delay}ms` } })
        if (kind === 'aborted') throw aborted
      })
      .catch((error: unknown) => (error === aborted ? undefined : Promise.reject(error)))
    // The markers follow the answer.
    await stage.pass(50)
  }

  const drawDelay = (kind: (typeof kinds)[number]) => {
    if (kind === 'unique' || kind === 'repeated') return 0
    return stage.pick([1 + stage.random.int(3000), ['flaky', 'failed', 'tracked'].includes(kind) ? 0 : 3_600_000])
  }

  return {
    async add(): Promise<void> {
      const kind = stage.pick(kinds)
      const id = `task${writes.length}-${kind}`
      const delay = drawDelay(kind)
      const write: TimedWrite = {
        ...{ ...place, kind: 'task', target: topic, key: id, value: JSON.stringify(id) },
        ...{ minOffset: await endOffset(), offset: -1, ackMs: Infinity, dueMs: stage.nowMs + delay },
        timeMs: stage.nowMs,
        outcome: kind === 'aborted' ? 'aborted' : 'unknown',
      }
      writes.push(write)
      await send(kind, id, delay)
      const ackMs = stage.nowMs
      write.offset = (await endOffset()) - 1
      if (kind === 'cancelled') await queue.cancel(id)
      else if (kind !== 'aborted') Object.assign(write, { outcome: 'committed', ackMs })
    },
    async close(): Promise<void> {
      await worker.stop()
      for (const write of letterWrites) Object.assign(write, { outcome: 'committed', ackMs: stage.nowMs })
      await Promise.all([queue.close(), tracked.close(), client.close()])
    },
  }
}
