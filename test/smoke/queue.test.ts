import { expect, test } from 'vitest'
import { startBroker } from '../../src/index.ts'
import { openQueue, work } from '../../src/queue.ts'

test('a delayed job runs at its time and is retried, unless it was replaced or cancelled', async () => {
  const groups = { mailers: { 'share.isolation.level': 'read_committed' } }
  await using broker = await startBroker({ topics: ['emails'], groups, clock: 'manual' })
  const target = { bootstrapServers: broker.brokers, topic: 'emails' }
  await using queue = await openQueue<string>(target)
  await queue.add('old', { id: 'anna', delay: '1h' })
  await queue.add('new', { id: 'anna', key: 'a', delay: '1d' })
  await queue.cancel((await queue.add('cancelled', { delay: '1h' })).id)
  await broker.clock.advance(24 * 3600 * 1000)

  const seen: string[] = []
  await using _worker = await work<string>({ ...target, group: 'mailers', onError: () => undefined }, (job) => {
    seen.push(`${job.id} ${job.keyText} ${job.json()} ${job.deliveryCount}`)
    if (job.deliveryCount === 1) throw new Error('The mail server is down')
  })
  await broker.waitForQueue('mailers', 'emails', { timeoutMs: 60_000 })
  expect(seen).toEqual(['anna a new 1', 'anna a new 2'])
})
