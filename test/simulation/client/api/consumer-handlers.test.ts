import { describe, expect, test } from 'vitest'
import { Alarm } from '../../../../src/client/engine/alarm.ts'
import { Feed } from '../../../../src/client/engine/consumer/feed.ts'
import { TransactionWriter } from '../../../../src/client/engine/producer/index.ts'
import { ClientError, type ExactlyOnceContext } from '../../../../src/client.ts'
import { watchRejections } from '../../../support/vitest/unhandled-rejections.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { consumerStage, never, numbers, protocols, sorted } from './consumer-stage.ts'

// Order, retries and commits of one consumer of `rookery/client`, in virtual time.

function fail(): never {
  throw new Error('The bank is down')
}

describe('concurrency', () => {
  test('keys run side by side up to the limit, each in order', async () => {
    const { until, send, start, wait } = await consumerStage({ partitions: 2 })
    await send(400, (value) => `key${value % 20}`)
    const running = new Set<string | null>()
    let most = 0
    const { seen, errors } = await start('a', { concurrency: 8 }, async ({ keyText, offset }) => {
      expect(running.has(keyText)).toBe(false)
      most = Math.max(most, running.add(keyText).size)
      await wait((offset * 7) % 30)
      running.delete(keyText)
    })
    await until(() => seen.length === 400)
    for (const own of Map.groupBy(seen, (value) => value % 20).values()) expect(own).toEqual(sorted(own))
    expect([most, errors]).toEqual([8, []])
  })

  test('the commit waits for a slow record, and the window past it is bounded', async () => {
    const { simulation, until, send, start, committed } = await consumerStage()
    await send(3000, (value) => `key${value}`)
    const slow = Promise.withResolvers<void>()
    const { seen } = await start('a', { concurrency: 10 }, ({ offset }) => offset === 5 && slow.promise)
    await simulation.runFor(5000)
    expect([seen.length, await committed()]).toEqual([1005, [5]])
    slow.resolve()
    await until(() => seen.length === 3000)
  })

  test('a blocked consumer stops fetching', async () => {
    const { simulation, kafka, run, start } = await consumerStage()
    await run(Promise.all(numbers(60).map(() => kafka.send('orders', { value: 'x'.repeat(100_000) }))))
    let fetchedBytes = 0
    using _counting = replacing(Feed, 'append', (append, [bytes, aborted]) => {
      fetchedBytes += bytes.length
      return append(bytes, aborted)
    })
    await start('a', {}, never)
    await simulation.runFor(5000)
    expect(fetchedBytes).toBeLessThan(2.2 * 1024 * 1024)
  })

  test('a partition with a backlog does not wait for the long poll of an idle one', async () => {
    const { simulation, kafka, run, until, start, wait } = await consumerStage({ partitions: 2 })
    await run(Promise.all(numbers(100).map(() => kafka.send('orders', { value: 'x'.repeat(100_000), partition: 0 }))))
    const { seen } = await start('a', {}, () => wait(2))
    const startMs = simulation.nowMs
    await until(() => seen.length === 100)
    expect(simulation.nowMs - startMs).toBeLessThan(500)
  })

  test('batches that exceed the fetch size are read, in every partition', async () => {
    const { kafka, connect, run, until, start } = await consumerStage({ settings: ['message.max.bytes=5000000'] })
    const big = await connect('big')
    await run(kafka.createTopic('scans', { partitions: 3 }))
    await run(Promise.all(numbers(6).map((i) => big.send('scans', { value: 'x'.repeat(1_500_000), partition: i % 3 }))))
    const partitions: number[] = []
    await start('a', { topics: 'scans' }, ({ partition }) => partitions.push(partition))
    await until(() => partitions.length === 6)
    // The fetch that opens a session does not change the order, so its partition is served twice.
    expect(new Set(partitions.slice(0, 4))).toEqual(new Set([0, 1, 2]))
  })

  test('a batch handler gets consecutive records of one partition, and a failed batch again', async () => {
    const { kafka, run, until, send } = await consumerStage({ partitions: 2 })
    await send(10)
    const batches: number[][] = []
    const options = { group: 'billing', topics: 'orders', from: 'earliest', maxRecords: 3, onError: () => {} } as const
    await run(
      kafka.consumeBatches(options, (records, { attempt }) => {
        batches.push(records.map((record) => record.json()))
        if (attempt === 1 && records[0]!.json() === 0) fail()
      }),
    )
    await until(() => batches.length === 5)
    expect(batches).toEqual([
      [0, 2, 4],
      [1, 3, 5],
      [7, 9],
      [0, 2, 4],
      [6, 8],
    ])
  })
})

describe('a handler that throws', () => {
  test('holds back its whole partition at a concurrency of 1, and no other', async () => {
    const { until, send, start } = await consumerStage({ partitions: 2 })
    await send(6, (value) => `key${value}`)
    const { seen } = await start('a', {}, (record, { attempt }) => record.json() === 0 && attempt < 3 && fail())
    await until(() => seen.length === 8)
    expect(seen).toEqual([0, 1, 3, 5, 0, 0, 2, 4])
  })

  test('holds back only its key at a higher concurrency', async () => {
    const { until, send, start } = await consumerStage()
    await send(4, (value) => `key${value % 2}`)
    const { seen } = await start(
      'a',
      { concurrency: 2 },
      ({ offset }, { attempt }) => offset === 0 && attempt < 2 && fail(),
    )
    await until(() => seen.length === 5)
    expect(seen).toEqual([0, 1, 3, 0, 2])
  })

  test('stops the consumer after five attempts in 3 s, and its record is not skipped', async () => {
    const { simulation, run, send, start, committed, group } = await consumerStage()
    await send(3)
    const { seen, errors, failure } = await start('a', {}, ({ offset }) => offset === 1 && fail())
    const startMs = simulation.nowMs
    expect(await run(failure)).toMatchObject({
      code: 'HANDLER_FAILED',
      message: 'The handler of orders-0@1 has failed 5 times: The bank is down',
      cause: errors[4],
    })
    expect(simulation.nowMs - startMs).toSatisfy((elapsedMs: number) => elapsedMs > 2400 && elapsedMs < 3200)
    expect([seen, await committed(), (await group()).members]).toEqual([[0, 1, 1, 1, 1, 1], [1], []])
  })

  test.each([{}, { exactlyOnce: true }])('leaves a dead letter with %j', async (mode) => {
    const { simulation, send, start, committed, read } = await consumerStage()
    await send(3, () => 'anna')
    const options = { ...mode, topics: /^(orders|dlq)/, attempts: 2, deadLetters: true }
    await start('a', options, ({ offset }) => offset === 1 && fail())
    await simulation.runFor(7000)
    const letters = await read('dlq.billing')
    expect([letters, await committed()]).toMatchObject([[{ keyText: 'anna', valueText: '1' }], [3]])
    const fields = ['topic', 'offset', 'group', 'delivery.count', 'message']
    const texts = fields.map((name) => letters[0]!.header(`__dlq.errors.${name}`))
    expect(texts).toEqual(['orders', '1', 'billing', '2', 'The bank is down'])
  })

  test('stops the consumer if its dead letter is refused', async () => {
    const { kafka, run, send, start, committed } = await consumerStage()
    await run(kafka.createTopic('dlq.billing', { config: { 'max.message.bytes': 100 } }))
    await send(1)
    const { failure } = await start('a', { attempts: 1, deadLetters: true }, fail)
    expect([await run(failure), await committed()]).toMatchObject([{ code: 'MESSAGE_TOO_LARGE' }, [0]])
  })

  test('waits with its dead letter for the end of an outage', async () => {
    const { simulation, site, until, send, start, committed, values, wait } = await consumerStage()
    await send(1)
    const { seen, failure } = await start('a', { attempts: 1, deadLetters: true }, () => wait(500).then(fail))
    await until(() => seen.length === 1)
    site.servers[0]!.end(false)
    await simulation.runFor(35_000)
    site.servers[0]!.start()
    await simulation.runFor(10_000)
    expect(await Promise.race([failure, 'running'])).toBe('running')
    expect([await values('dlq.billing'), await committed()]).toEqual([[0], [1]])
  })

  test('is not retried while the consumer is paused', async () => {
    const { simulation, until, send, start } = await consumerStage()
    await send(2)
    const { consumer, seen } = await start('a', {}, ({ offset }, { attempt }) => {
      if (offset > 0 || attempt > 1) return
      consumer.pause()
      fail()
    })
    await simulation.runFor(5000)
    expect(seen).toEqual([0])
    consumer.resume()
    await until(() => seen.length === 3)
    expect(seen).toEqual([0, 0, 1])
  })

  test('is not retried with atMostOnce', async () => {
    const { run, send, start, committed } = await consumerStage()
    await send(2)
    const { seen, failure } = await start('a', { atMostOnce: true }, fail)
    expect([await run(failure), seen, await committed()]).toMatchObject([{ code: 'HANDLER_FAILED' }, [0], [1]])
  })
})

describe('stop', () => {
  test('commits a handler that has called it', async () => {
    const { run, send, start, committed, wait } = await consumerStage()
    await send(3)
    const { consumer, seen } = await start('a', {}, async () => {
      void consumer.stop()
      await wait(100)
    })
    await run(consumer.done)
    expect([seen, await committed()]).toEqual([[0], [1]])
  })

  test('does not commit a handler that returns after its signal was aborted', async () => {
    const { run, until, send, start, committed } = await consumerStage()
    await send(1)
    const { consumer, seen } = await start(
      'a',
      {},
      (_, { signal }) => new Promise((end) => signal.addEventListener('abort', end)),
    )
    await until(() => seen.length === 1)
    await run(consumer.stop({ timeoutMs: 100 }))
    expect(await committed()).toEqual([0])
  })

  test('by close() lets a running handler send', async () => {
    const { run, until, send, start, committed, values, wait } = await consumerStage()
    await send(1)
    const { client, seen } = await start('a', {}, () => wait(100).then(() => client.send('invoices', { value: 7 })))
    await until(() => seen.length === 1)
    await run(client.close())
    expect([await values('invoices'), await committed()]).toEqual([[7], [1]])
  })

  test('by a handler that awaits close() ends after 30 s, and the signal says why', async () => {
    const { simulation, run, send, start, committed } = await consumerStage()
    await send(1)
    let reason: unknown
    const { client, consumer } = await start('a', {}, async (_, { signal }) => {
      signal.addEventListener('abort', () => (reason = signal.reason))
      await client.close()
    })
    const startMs = simulation.nowMs
    await run(consumer.done)
    expect(simulation.nowMs - startMs).toBeCloseTo(30_000, -3)
    expect([`${reason}`, await committed()]).toEqual([expect.stringContaining('must not await stop() or close()'), [0]])
  })

  test('by a signal during the start rejects consume, and leaves nothing running', async () => {
    const { simulation, connect, run } = await consumerStage()
    const client = await connect('a')
    const controller = new AbortController()
    const starting = client.consume({ group: 'billing', topics: 'orders', signal: controller.signal }, () => {})
    controller.abort('enough')
    await expect(run(starting)).rejects.toBe('enough')
    using _watching = replacing(Alarm, 'sleep', () => expect.fail('A loop of the consumer still runs'))
    await simulation.runFor(10_000)
  })

  test("by the client's signal aborts the handlers at once", async () => {
    const { connect, run, until, send, committed } = await consumerStage()
    await send(1)
    const controller = new AbortController()
    const client = await connect('a', { signal: controller.signal })
    let signal: AbortSignal | undefined
    const consumer = await run(
      client.consume({ group: 'billing', topics: 'orders', from: 'earliest' }, (_, context) => {
        signal = context.signal
        return never()
      }),
    )
    await until(() => signal !== undefined)
    controller.abort()
    expect(signal?.aborted).toBe(true)
    await run(consumer.done)
    expect(await committed()).not.toContain(1)
  })
})

test('the commit passes markers and aborted records, but no record that is unread', async () => {
  const { simulation, kafka, run, start, committed } = await consumerStage()
  const write = (value: number, isAborted = false) =>
    run(kafka.transaction(async ({ send }) => (await send('orders', { value })) && isAborted && fail()).catch(() => {}))
  await write(0)
  await write(1)
  await write(2, true)
  const second = Promise.withResolvers<void>()
  const { seen } = await start('a', {}, (record) => record.json() === 1 && second.promise)
  await simulation.runFor(1000)
  expect((await committed())[0]).toBeLessThanOrEqual(2)
  second.resolve()
  await simulation.runFor(1000)
  expect([seen, await committed()]).toEqual([[0, 1], [6]])
})

test("startOffset replaces the group's offset, and undefined falls back to it", async () => {
  const { run, until, send, start } = await consumerStage({ partitions: 2 })
  await send(6)
  const { seen, consumer } = await start('a', { startOffset: async ({ partition }) => [2][partition] })
  await until(() => seen.length === 4)
  expect(sorted(seen)).toEqual([1, 3, 4, 5])
  await run(consumer.stop())
  await expect(start('b', { startOffset: () => 1.5 })).rejects.toThrow(
    /^The result of startOffset for orders-\d must be/,
  )
  await expect(start('c', { startOffset: fail })).rejects.toThrow('The bank is down')
})

describe.each(protocols)('exactly once with the %s protocol', (protocol) => {
  const copy = (record: { json(): number }, { send }: Pick<ExactlyOnceContext, 'send'>) =>
    void send('invoices', { value: record.json() })

  test('drops the sends of a failed attempt, and writes outputs in the order of their inputs', async () => {
    const { simulation, send, start, values, wait } = await consumerStage({ protocol })
    await send(20)
    await start('a', { exactlyOnce: true, concurrency: 5 }, async (record, context) => {
      copy(record, context)
      await wait(100 - 5 * record.offset)
      if (context.attempt === 1 && record.offset % 3 === 0) fail()
    })
    await simulation.runFor(3000)
    expect(await values('invoices')).toEqual(numbers(20))
  })

  test('stops reading while its outputs wait for a transaction', async () => {
    const { simulation, send, start, values } = await consumerStage({ protocol })
    await send(40)
    const stalled = Promise.withResolvers<void>()
    using _stalling = replacing(TransactionWriter, 'commit', async (commit, args) => {
      if (args[0].length > 0) await stalled.promise
      await commit(...args)
    })
    const value = 'x'.repeat(500_000)
    const { seen } = await start('a', { exactlyOnce: true }, (_, { send }) => void send('invoices', { value }))
    await simulation.runFor(2000)
    expect(seen.length).toBeLessThan(36)
    stalled.resolve()
    await simulation.runFor(5000)
    expect(await values('invoices')).toHaveLength(40)
  })

  test('holds no transaction open while a handler is slow', async () => {
    const { simulation, send, start, values, wait } = await consumerStage({ protocol })
    await send(3)
    const { errors } = await start('a', { exactlyOnce: true }, async (record, context) => {
      copy(record, context)
      if (record.offset === 1) await wait(30_000)
    })
    await simulation.runFor(1000)
    expect(await values('invoices')).toEqual([0])
    await simulation.runFor(30_000)
    expect([await values('invoices'), errors]).toEqual([[0, 1, 2], []])
  })

  test.each(['before', 'after'])('writes each output once if a commit fails %s it is stored', async (when) => {
    const { simulation, send, start, values } = await consumerStage({ protocol })
    await send(5)
    let failureCount = 0
    using _failing = replacing(TransactionWriter, 'commit', async (commit, args) => {
      if (args[0].length === 0 || failureCount++ > 0) return await commit(...args)
      if (when === 'after') await commit(...args)
      throw new ClientError('TIMED_OUT', 'The commit was not answered', { mayBeStored: true })
    })
    await start('a', { exactlyOnce: true }, copy)
    await simulation.runFor(3000)
    expect([failureCount > 0, await values('invoices')]).toEqual([true, numbers(5)])
  })

  test('fences an instance that wakes up after its partition has moved', async () => {
    const { simulation, until, send, start, values, wait } = await consumerStage({ protocol })
    await send(50)
    const zombie = await start('a', { exactlyOnce: true }, (record, context) =>
      wait(10).then(() => copy(record, context)),
    )
    await until(() => zombie.seen.length === 20)
    zombie.host.pause()
    const heir = await start('b', { exactlyOnce: true }, copy)
    await until(() => heir.seen.includes(49), 70_000)
    zombie.host.resume()
    await simulation.runFor(15_000)
    expect(await values('invoices')).toEqual(numbers(50))
    expect(await Promise.race([zombie.failure, 'running'])).toBe('running')
  })

  test('stops if an output is refused, and commits none of its transaction', async () => {
    const { kafka, run, send, start, committed } = await consumerStage({ protocol })
    await run(kafka.createTopic('small', { config: { 'max.message.bytes': 100 } }))
    await send(1)
    const { failure } = await start(
      'a',
      { exactlyOnce: true },
      (_, { send }) => void send('small', { value: 'x'.repeat(200) }),
    )
    expect(await run(failure)).toMatchObject({ code: 'MESSAGE_TOO_LARGE' })
    expect(await committed()).not.toContain(1)
  })
})

test('exactly once reports a missing output topic, also while other partitions go on', async () => {
  const settings = ['auto.create.topics.enable=false']
  const { simulation, kafka, run, send, start, values, wait } = await consumerStage({ partitions: 2, settings })
  await send(1)
  const { errors } = await start('a', { exactlyOnce: true }, (record, { send }) => {
    void send(record.partition === 0 ? 'later' : 'invoices', { value: record.json() })
    return record.partition === 0 && wait(1200)
  })
  for (const value of numbers(20)) {
    await run(kafka.send('orders', { value, partition: 1 }))
    await simulation.runFor(1000)
  }
  expect(errors.map(({ code }) => code)).toEqual(['TOPIC_UNKNOWN'])
  await run(kafka.createTopic('later'))
  await simulation.runFor(8000)
  expect([await values('later'), await values('invoices')]).toEqual([[0], numbers(20)])
})

test.each([{ exactlyOnce: true }, { attempts: 1, deadLetters: true }])(
  'a partitioner that throws stops a consumer with %j',
  async (mode) => {
    const { simulation, connect, run, send } = await consumerStage()
    await send(1)
    const client = await connect('a', { partitioner: fail })
    const options = { group: 'billing', topics: 'orders', from: 'earliest', onError() {}, ...mode } as const
    const { done } = await run(
      client.consume(options, (_, context) => (context as ExactlyOnceContext).send('invoices', { value: 1 })),
    )
    await expect(simulation.run(done, { maxVirtualMs: 2000 })).rejects.toMatchObject({ code: 'PARTITIONER_FAILED' })
  },
)

test('a deserializer that both rejects and throws within a batch leaves no rejection unhandled', async () => {
  const { connect, run, send } = await consumerStage()
  await send(2)
  const unhandled = watchRejections()
  const client = await connect('a', {
    deserialize: (bytes) => (`${bytes}` === '0' ? Promise.reject(new Error('No schema')) : fail()),
  })
  const options = { group: 'billing', topics: 'orders', from: 'earliest', attempts: 1, onError() {} } as const
  const { done } = await run(client.consumeBatches(options, () => {}))
  await expect(run(done)).rejects.toMatchObject({ code: 'HANDLER_FAILED' })
  expect(await unhandled()).toEqual([])
})

test('a send after the end of its handler throws', async () => {
  const { until, send, start } = await consumerStage()
  await send(1)
  let late: (() => unknown) | undefined
  await start('a', { exactlyOnce: true }, (_, { send }) => {
    late = () => send('invoices', { value: 1 })
  })
  await until(() => late !== undefined)
  expect(late).toThrow('Is an await missing?')
})
