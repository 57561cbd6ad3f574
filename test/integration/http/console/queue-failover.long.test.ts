import { expect, test } from 'vitest'
import { startCluster } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { queueBrokerConfig } from '../../../support/groups/queues.ts'
import { callConsole } from '../../../support/http/console.ts'

const longWait = { timeout: 60_000 }
const waitOptions = { timeoutMs: longWait.timeout }

test("Pause and Clear hold when the queue's leader dies during the call", { timeout: 180_000 }, async () => {
  await using cluster = await startCluster({ topics: ['emails'], config: queueBrokerConfig })
  const url = await cluster.console()
  const target = { bootstrapServers: cluster.bootstrapServers, topic: 'emails' }
  await using queue = await openQueue(target)
  const done: unknown[] = []
  await using _worker = await work({ ...target, group: 'mailers', onError() {} }, (job) => done.push(job.json()))
  await queue.add('first')
  await cluster.waitForQueue('mailers', 'emails', waitOptions)

  /** The leader is paused first, so that the call cannot end before the failover. A user repeats a call that fails. */
  const acrossFailover = async (name: 'pauseQueue' | 'clearQueue', input: object) => {
    await cluster.waitForInSync(waitOptions)
    const leader = await cluster.waitForLeader('emails', 0, waitOptions)
    leader.pause()
    const call = () => callConsole(url, name, { group: 'mailers', ...input })
    const first = call().catch(() => undefined)
    await leader.kill()
    if ((await first) === undefined) await expect.poll(call, longWait).toBeDefined()
    await leader.start()
  }

  await acrossFailover('pauseQueue', { isPaused: true })
  await expect.poll(() => callConsole(url, 'queue', { group: 'mailers' }), longWait).toMatchObject({ isPaused: true })
  await queue.addMany([1, 2, 3].map((value) => ({ value })))
  await acrossFailover('clearQueue', { state: 'waiting', topics: [{ topic: 'emails' }] })
  await callConsole(url, 'pauseQueue', { group: 'mailers', isPaused: false })
  await queue.add('last')
  await expect.poll(() => done.at(-1), longWait).toBe('last')
  expect(done).toEqual(['first', 'last'])
})
