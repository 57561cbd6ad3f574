import { describe, expect, test } from 'vitest'
import type { ConsumeBatchesOptions } from '../../../../src/client.ts'
import { consumerStage, numbers, protocols } from './consumer-stage.ts'

// `status()`, and batches that wait to fill.

describe.each(protocols)('status() with the %s protocol', (protocol) => {
  test('follows a pause, an outage and a stop', async () => {
    const { simulation, site, run, until, send, start } = await consumerStage({ protocol })
    await send(3)
    const { consumer, seen } = await start('a')
    await until(() => seen.length === 3)
    const partitions = [{ topic: 'orders', partition: 0, offset: 3, lag: 0 }]
    expect(consumer.status()).toEqual({ state: 'running', lag: 0, partitions })
    consumer.pause()
    await send(4)
    await simulation.runFor(1000)
    expect(consumer.status()).toMatchObject({ state: 'paused', lag: 4 })
    consumer.resume()
    await simulation.runFor(1000)
    site.servers[0]!.end(false)
    await until(() => consumer.status().state === 'disconnected', 5000)
    site.servers[0]!.start()
    await until(() => consumer.status().state === 'running')
    const stopping = consumer.stop()
    expect(consumer.status().state).toBe('stopping')
    await run(stopping)
    expect(consumer.status()).toEqual({ state: 'stopped', lag: 0, partitions: [] })
  })

  test('is disconnected while a topic is missing, so that a readiness check fails', async () => {
    const { kafka, run, until } = await consumerStage({ protocol })
    const consumer = await run(kafka.consume({ group: 'billing', topics: 'refunds', onError: () => {} }, () => {}))
    await until(() => consumer.status().state === 'disconnected', 5000)
    await run(kafka.createTopic('refunds'))
    await until(() => consumer.status().state === 'running' && consumer.status().partitions.length > 0, 30_000)
  })

  test('shows a rebalance that waits for a handler, and a broker that is silent', async () => {
    const { simulation, kafka, until, send, start, wait } = await consumerStage({ protocol, partitions: 2 })
    await send(2)
    const { consumer, seen } = await start('a', { concurrency: 2 }, () => wait(20_000))
    await until(() => seen.length === 2)
    void kafka.consume({ group: 'billing', topics: 'orders', onError: () => {} }, () => {})
    await until(() => consumer.status().state === 'rebalancing', 10_000)
    await until(() => consumer.status().state === 'running' && consumer.status().partitions.length === 1, 30_000)
    simulation.network.cut('s1', 'a')
    await until(() => consumer.status().state === 'disconnected', 16_000)
  })
})

test('the lag goes on growing while the buffer is full', async () => {
  const { simulation, kafka, run, start } = await consumerStage()
  const { consumer } = await start('a')
  consumer.pause()
  for (const _ of numbers(6)) await run(kafka.send('orders', { value: Buffer.alloc(900_000) }))
  await simulation.runFor(6000)
  expect(consumer.status().lag).toBe(6)
})

describe('consumeBatches with maxWaitMs', () => {
  async function batching(options: Partial<ConsumeBatchesOptions>) {
    const stage = await consumerStage()
    const batches: number[][] = []
    const all = { group: 'billing', topics: 'orders', from: 'earliest', ...options } as const
    const consumer = await stage.run(
      stage.kafka.consumeBatches(all, (records) => batches.push(records.map((record) => record.json()))),
    )
    return { ...stage, consumer, batches }
  }

  test('starts a full batch at once, and another when its first record has waited', async () => {
    const { simulation, send, batches } = await batching({ maxRecords: 3, maxWaitMs: 2000 })
    for (const _ of numbers(5)) {
      await send(1)
      await simulation.runFor(100)
    }
    await simulation.runFor(1500)
    expect(batches).toEqual([[0, 1, 2]])
    await simulation.runFor(500)
    expect(batches).toEqual([
      [0, 1, 2],
      [3, 4],
    ])
  })

  test('commits no record that still waits, also at a stop', async () => {
    const { simulation, run, send, consumer, committed, batches } = await batching({ maxWaitMs: 60_000 })
    await send(2)
    await simulation.runFor(1000)
    await send(1)
    await simulation.runFor(1000)
    expect(consumer.status().lag).toBe(3)
    await run(consumer.stop())
    expect([batches, await committed()]).toEqual([[], [0]])
  })
})
