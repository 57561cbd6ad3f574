/** Workers and brokers are upgraded at different times, so each must work with the other of the previous release. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startBroker } from '../../../../src/index.ts'
import { type Job, openQueue, work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'
import { BrokerProcess } from '../../../support/processes/broker-process.ts'
import { releasedCheckout } from '../../../support/processes/released.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const checkout = await releasedCheckout('0.15')
const old: typeof import('../../../../src/queue.ts') = await import(join(checkout, 'src/queue.js'))
const group = 'workers'
const inTime = { timeoutMs: 60_000 }

async function startOldBroker() {
  const folder = await temporaryFolder()
  const broker = await BrokerProcess.start({ checkout, folder: folder.path })
  const stop = () => broker.kill().then(() => folder[Symbol.asyncDispose]())
  return { bootstrapServers: broker.bootstrapServers, [Symbol.asyncDispose]: stop }
}

test.for([
  ['this release', () => startBroker()],
  ['0.15', startOldBroker],
] as const)('workers of 0.15 and of this release share a queue on a broker of %s', async ([, start]) => {
  await using broker = await start()
  const target = { bootstrapServers: broker.bootstrapServers, topic: 'jobs' }
  const track = { group, for: '1h' }
  await using queue = await openQueue({ ...target, track })
  await using oldQueue = await old.openQueue({ ...target, track })
  await Promise.all([queue.add('a', { id: 'a', delay: 0 }), oldQueue.add('b', { id: 'b', delay: 0 })])

  // Each worker holds one job until the other has one too, so both write a letter.
  const runs: string[] = []
  const handlerOf = (release: string) => async (job: Job) => {
    runs.push(`${release} ${job.id}`)
    await until(() => runs.length >= 2, 'both workers have a job')
    return job.header('__rookery.retry') === undefined ? job.reject(`Down in ${release}`) : job.json()
  }
  const options = { ...target, group, onError: () => undefined }
  const worker = await work(options, handlerOf('new'))
  await using _oldWorker = await old.work({ ...options, deadLetters: true }, handlerOf('old'))
  await until(async () => (await queue.counts()).failed === 2, 'both jobs have failed')
  await worker.stop()
  const { jobs } = await queue.list('failed')
  expect(jobs.map(({ error }) => error).sort()).toEqual(['Down in new', 'Down in old'])

  expect((await queue.retry(jobs)).failures).toEqual([])
  expect([await queue.wait('a', inTime), await oldQueue.wait('b', inTime)]).toEqual(['a', 'b'])
  expect([runs.length, (await queue.counts()).failed, (await oldQueue.counts()).failed]).toEqual([4, 0, 0])

  await queue.add('c', { id: 'c', delay: '1d' })
  expect((await queue.list('scheduled')).jobs).toMatchObject([{ id: 'c' }])
  expect((await queue.find('c')).jobs).toMatchObject([{ state: 'scheduled' }])
  // The two releases clear in opposite orders, so a client can do that only with a broker of its own release.
  const [clearing, refused] = start === startOldBroker ? [oldQueue, queue] : [queue, oldQueue]
  await expect(refused.clear('waiting')).rejects.toMatchObject({ code: 'UNSUPPORTED_VERSION' })
  expect(await clearing.clear('waiting')).toEqual({ cleared: 0 })
  await expect(queue.pause()).rejects.toThrow('whose jobs go to workers')
  expect([await queue.cancel('c'), await oldQueue.get('c')]).toEqual(['cancelled', { state: 'cancelled', attempt: 0 }])
  await expect(oldQueue.wait('c')).rejects.toMatchObject({ code: 'JOB_CANCELLED' })
})
