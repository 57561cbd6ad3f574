/** The requests and delays of a producer and of workers, with twelve partitions on three nodes. */
import { afterEach, describe, expect, test, vi } from 'vitest'
import { BrokerConnection } from '../../../../src/client/engine/connection.ts'
import { Producer } from '../../../../src/client/engine/index.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { storeError } from '../../../../src/storage/tiered/errors.ts'
import { numbers } from './consumer-stage.ts'
import { type CutStage, onCutStage } from './cut-stage.ts'

afterEach(() => void vi.restoreAllMocks())

const median = (values: readonly number[]) => values.toSorted((a, b) => a - b)[values.length >> 1]!

function spyOnRequests({ key }: { readonly key: number }) {
  const { mock } = vi.spyOn(BrokerConnection.prototype, 'call')
  return () => mock.calls.filter(([api]) => api.key === key).map(([, body]) => body as Record<string, number>)
}

async function openJobs({ client, wait }: CutStage) {
  const kafka = await client()
  await kafka.createTopic('jobs', { partitions: 12 })
  await wait(500)
  let count = 0
  return (value: unknown) => kafka.send('jobs', { key: `${count++}`, value })
}

/** Lets time pass for one host at once. */
function skipTime({ clock }: { readonly clock: { monotonic(): number } }, skippedMs: number) {
  const monotonic = clock.monotonic.bind(clock)
  vi.spyOn(clock, 'monotonic').mockImplementation(() => monotonic() + skippedMs)
}

describe('a producer', () => {
  test('joins the records of 100 callers into few requests to near brokers', () =>
    onCutStage(async (stage) => {
      const send = await openJobs(stage)
      const call = async () => {
        for (let i = 0; i < 60; i++) await send(i)
      }
      await Promise.all(numbers(100).map(call))
      const requests = spyOnRequests(apis.Produce)
      await Promise.all(numbers(100).map(call))
      expect(6000 / requests().length).toBeGreaterThan(12)
    }))

  test('lets no record wait for an earlier response from a far broker', () =>
    onCutStage(async (stage) => {
      for (const node of ['s1', 's2', 's3']) stage.network.delay('app', node, 50)
      const send = await openJobs(stage)
      const timed = async (delayMs: number) => {
        await stage.wait(delayMs)
        const startMs = stage.simulation.nowMs
        await send(0)
        return stage.simulation.nowMs - startMs
      }
      await Promise.all(numbers(100).map(send))
      const aloneMs = median(await Promise.all(numbers(9).map((i) => timed(100 * i))))
      const busyMs = median(await Promise.all(numbers(300).map((i) => timed(5 * i))))
      expect(busyMs).toBeLessThan(1.1 * aloneMs)
    }))

  test('does not hold a record back while an earlier request waits for a follower that is cut off', () =>
    onCutStage(async ({ create, client, network, wait, read }) => {
      await create('news', [1, 2])
      const kafka = await client()
      const call = async (caller: number) => {
        for (let i = 0; i < 60; i++) await wait(caller + 1).then(() => kafka.send('orders', { value: i }))
      }
      await Promise.all(numbers(10).map(call))
      await kafka.send('news', { value: 1 })
      network.partition(['s1'], ['s3'])
      const sends = [kafka.send('orders', { value: 0 }), wait(10).then(() => kafka.send('news', { value: 2 }))]
      await wait(150)
      expect(await read('news')).toBe('12')
      await Promise.all(sends)
    }))

  test('forgets an idle topic, and loses no record when it returns to it', () =>
    onCutStage(async ({ tool, create, wait, read }) => {
      await create('news', [2, 3])
      const cluster = await tool()
      const found: string[] = []
      const findTopic = (name: string) => cluster.topic(name).finally(() => found.push(name))
      const producer = new Producer(cluster, { findTopic })
      await producer.send('orders', { value: 'a' })
      await producer.send('news', { value: 'x' })
      await wait(1000)
      skipTime(cluster.platform, 3_600_000)
      await producer.send('news', { value: 'x' })
      await wait(100)
      expect(cluster.lastKnownTopic('orders')).toBeUndefined()
      await producer.send('orders', { value: 'b' })
      expect([await read(), found]).toEqual(['ab', ['orders', 'news', 'orders']])
    }))

  test.each(['send', 'transaction'])('uses the partitions that an idle topic has gained, in its next %s', (call) =>
    onCutStage(async ({ client, create, wait, admin, platformOf }) => {
      await create('news', [2, 3])
      const kafka = await client()
      const sendKeys = ({ send }: Pick<typeof kafka, 'send'>) =>
        Promise.all(numbers(20).map((key) => send('orders', { key: `${key}`, value: 0 })))
      const write = () => (call === 'send' ? sendKeys(kafka) : kafka.transaction(sendKeys))
      await kafka.send('news', { value: 0 })
      await write()
      const topics = [{ name: 'orders', count: 2, assignments: null }]
      await (await admin.any()).call(apis.CreatePartitions, { topics, timeoutMs: 5000, validateOnly: false })
      await wait(1000)
      await kafka.send('news', { value: 0 })
      await wait(1000)
      skipTime(platformOf('app'), 360_000)
      await kafka.send('news', { value: 0 })
      expect(new Set((await write()).map(({ partition }) => partition)).size).toBe(2)
    }),
  )
})

describe('workers with one slot each', () => {
  async function startWorkers(stage: CutStage, count: number, jobMs = 0) {
    const send = await openJobs(stage)
    const runs: { worker: number; delayMs: number }[] = []
    const errors: unknown[] = []
    const options = {
      bootstrapServers: 's1',
      topic: 'jobs',
      group: 'mailers',
      from: 'earliest',
      onError: (error: unknown) => void errors.push(error),
    } as const
    for (const worker of numbers(count)) {
      await workOn(stage.platformOf(`w${worker}`), options, async (job) => {
        runs.push({ worker, delayMs: stage.simulation.nowMs - job.json() })
        if (jobMs > 0) await stage.wait(jobMs)
      })
    }
    await stage.wait(3000)
    const add = async (jobCount: number, intervalMs: number) => {
      const total = runs.length + jobCount
      await Promise.all(
        numbers(jobCount).map((i) => stage.wait(i * intervalMs).then(() => send(stage.simulation.nowMs))),
      )
      await stage.until(() => runs.length === total)
      return Math.max(...runs.slice(-jobCount).map(({ delayMs }) => delayMs))
    }
    return { runs, errors, send, add }
  }

  test('get a job from any leader at once', () =>
    onCutStage(async (stage) => {
      const { add } = await startWorkers(stage, 1)
      expect(await add(40, 73)).toBeLessThan(30)
    }))

  test('do not all fetch for one job', () =>
    onCutStage(async (stage) => {
      const { add } = await startWorkers(stage, 20)
      const requests = spyOnRequests(apis.ShareFetch)
      await add(20, 73)
      expect(requests().filter(({ maxRecords }) => maxRecords! > 0).length).toBeLessThanOrEqual(25)
    }))

  test.each([0, 37])('each get one of as many slow jobs, which come every %i ms', (intervalMs) =>
    onCutStage(async (stage) => {
      const { add, runs } = await startWorkers(stage, 10, 5000)
      expect(await add(10, intervalMs)).toBeLessThan(40)
      expect(new Set(runs.map(({ worker }) => worker)).size).toBe(10)
    }),
  )

  test('report a job that the broker cannot read, ask less and less often, and run it in the end', () =>
    onCutStage(async (stage) => {
      const { send, runs, errors } = await startWorkers(stage, 1)
      const { read } = LocalLog.prototype
      const failing = vi.spyOn(LocalLog.prototype, 'read').mockImplementation(function (this: LocalLog, options) {
        if (this.topic === 'jobs' && options.withAborted === true) throw storeError('The store is down')
        return read.call(this, options)
      })
      const requests = spyOnRequests(apis.ShareFetch)
      await send(0)
      await stage.wait(10_000)
      expect.soft(errors).toHaveLength(1)
      expect.soft(requests().length).toBeLessThan(80)
      failing.mockRestore()
      await stage.until(() => runs.length === 1)
    }))

  test('take over the call of one that has fallen silent', () =>
    onCutStage(async (stage) => {
      const { add } = await startWorkers(stage, 2)
      stage.network.partition(['w0'], ['s1', 's2', 's3'])
      expect(await add(10, 20)).toBeLessThan(150)
    }))
})
