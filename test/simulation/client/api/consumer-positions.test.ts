import { describe, expect, test } from 'vitest'
import { commitOffsets, createPartitions, deleteRecords, deleteTopics } from '../../../../src/client/engine/index.ts'
import { collect } from '../../../support/collect.ts'
import { consumerStage, numbers, protocols } from './consumer-stage.ts'

// Positions that no longer exist, and reading without a group.

const topicPartition = { topic: 'orders', partition: 0 }

describe('an offset out of range', () => {
  async function stageWithGap() {
    const stage = await consumerStage()
    await stage.send(10)
    await stage.run(commitOffsets(stage.admin, 'billing', [{ ...topicPartition, offset: 2, metadata: null }]))
    await stage.run(deleteRecords(stage.admin, [{ ...topicPartition, beforeOffset: 5 }]))
    return stage
  }

  test('stops the consumer, and leaves the offset as it is', async () => {
    const { run, start, committed } = await stageWithGap()
    const { seen, failure } = await start('a')
    const message = expect.stringMatching(/^Offset 2 of orders-0 is out of range.*onLostPosition/)
    expect([await run(failure), seen, await committed()]).toMatchObject([
      { code: 'OFFSET_OUT_OF_RANGE', message },
      [],
      [2],
    ])
  })

  test.each([
    ['earliest', numbers(5, 5)],
    ['latest', []],
  ] as const)('is reported before the consumer goes on at %s', async (onLostPosition, expected) => {
    const { simulation, start, committed } = await stageWithGap()
    const { seen, errors } = await start('a', { onLostPosition })
    await simulation.runFor(2000)
    expect([seen, errors, await committed()]).toMatchObject([expected, [{ code: 'OFFSET_OUT_OF_RANGE' }], [10]])
  })

  test('ends a read', async () => {
    const { kafka, run } = await stageWithGap()
    const reading = collect(kafka.read('orders', { partition: 0, from: 2 }))
    await expect(run(reading)).rejects.toMatchObject({ name: 'ClientError', code: 'OFFSET_OUT_OF_RANGE' })
  })
})

describe('a log that was truncated and has grown past the position again', () => {
  /** The leader alone stores 3 to 5, and the consumer reads them. Then a stale follower leads, and stores 6 to 10 there. */
  async function truncate(onLostPosition: 'stop' | 'earliest', restarts: boolean) {
    const stage = await consumerStage({ nodes: 3 })
    const { simulation, site, admin, kafka, run, until, send, start } = stage
    const config = { 'unclean.leader.election.enable': true, 'min.insync.replicas': 1 }
    await run(kafka.createTopic('risky', { replicationFactor: 2, config }))
    await send(3, undefined, 'risky')
    const options = { topics: 'risky', onLostPosition }
    const first = await start('a', options)
    const [leader, follower] = (await run(admin.topic('risky'))).partitions[0]!.replicas.map(
      (id) => site.servers[id - 1]!,
    )
    follower!.end(false)
    await send(3, undefined, 'risky')
    await until(() => first.seen.length === 6)
    await simulation.runFor(5000)
    if (restarts) await run(first.consumer.stop())
    else first.host.pause()
    leader!.end(false)
    follower!.start()
    await simulation.runFor(10_000)
    await send(5, undefined, 'risky')
    leader!.start()
    await simulation.runFor(5000)
    if (!restarts) first.host.resume()
    return { ...stage, ...(restarts ? await start('b', options) : first) }
  }

  test('stops a consumer that starts from the committed offset', async () => {
    const { run, seen, failure } = await truncate('stop', true)
    const message = expect.stringContaining('Offset 6 of risky-0 is gone: the log was truncated to offset 3')
    expect([await run(failure), seen]).toMatchObject([{ code: 'LOG_TRUNCATED', message }, []])
  })

  test('is read on from the point of divergence', async () => {
    const { until, seen, errors } = await truncate('earliest', false)
    await until(() => seen.includes(10))
    expect(seen).toEqual(numbers(11))
    expect(errors).toContainEqual(expect.objectContaining({ code: 'LOG_TRUNCATED' }))
  })
})

describe.each(protocols)('a topic that is created again, with the %s protocol', (protocol) => {
  async function recreate(onLostPosition: 'stop' | 'earliest', gapMs: number) {
    const stage = await consumerStage({ protocol })
    const { simulation, admin, kafka, run, until, send, start } = stage
    await send(3)
    const instance = await start('a', { onLostPosition })
    await until(() => instance.seen.length === 3)
    await run(deleteTopics(admin, ['orders']))
    await simulation.runFor(gapMs)
    await run(kafka.createTopic('orders'))
    await send(5)
    return { ...stage, ...instance }
  }

  test.each([0, 10_000])('after %i ms stops the consumer', async (gapMs) => {
    const { run, seen, failure } = await recreate('stop', gapMs)
    expect([await run(failure), seen]).toMatchObject([{ code: 'TOPIC_RECREATED' }, numbers(3)])
  })

  test.each([0, 10_000])('after %i ms is reported once, and read from its beginning', async (gapMs) => {
    const { simulation, seen, errors, committed } = await recreate('earliest', gapMs)
    await simulation.runFor(15_000)
    expect([seen, await committed()]).toEqual([numbers(8), [5]])
    expect(errors.filter(({ code }) => code === 'TOPIC_RECREATED')).toHaveLength(1)
  })

  test.each(['stop', 'earliest'] as const)(
    'gets no offset of the deleted topic from a transaction, with onLostPosition %s',
    async (onLostPosition) => {
      const { simulation, admin, kafka, run, until, send, start, values } = await consumerStage({ protocol })
      await send(3)
      const recreated = Promise.withResolvers<void>()
      const copier = (host: string) =>
        start(host, { onLostPosition, exactlyOnce: true } as object, async (record, { send }) => {
          if (record.json() === 2) await recreated.promise
          void send('invoices', { value: record.json() })
        })
      const { seen, failure } = await copier('a')
      await until(() => seen.length === 3)
      await run(deleteTopics(admin, ['orders']))
      await run(kafka.createTopic('orders'))
      await send(5)
      recreated.resolve()
      if (onLostPosition === 'stop') {
        expect(await run(failure)).toMatchObject({ code: 'TOPIC_RECREATED' })
        await copier('b')
      }
      await simulation.runFor(15_000)
      expect((await values('invoices')).filter((value) => value > 2)).toEqual(numbers(5, 3))
    },
  )
})

describe('read()', () => {
  test('starts at an offset, a time or the end', async () => {
    const { kafka, run } = await consumerStage()
    for (const value of numbers(4)) await run(kafka.send('orders', { value, timestamp: 1_000_000_000_000 + value }))
    const valuesFrom = async (from: number | Date | 'latest') =>
      (await run(collect(kafka.read('orders', { partition: 0, from, until: 'end' })))).map((each) => each.json())
    expect(await valuesFrom(1)).toEqual([1, 2, 3])
    expect(await valuesFrom(new Date(1_000_000_000_002))).toEqual([2, 3])
    expect([await valuesFrom(new Date(1_000_000_000_009)), await valuesFrom('latest')]).toEqual([[], []])
  })

  test('follows new partitions, and ends with its signal', async () => {
    const { simulation, admin, kafka, connect, run, until } = await consumerStage()
    const controller = new AbortController()
    const seen: number[] = []
    const reading = (async () => {
      for await (const record of kafka.read('orders', { signal: controller.signal })) seen.push(record.json())
    })().catch((error: unknown) => error)
    await simulation.runFor(1000)
    await run(createPartitions(admin, ['orders'], 2))
    await simulation.runFor(100)
    await run((await connect('shop')).send('orders', { value: 7, partition: 1 }))
    await until(() => seen.length === 1)
    controller.abort('enough')
    expect(await run(reading)).toBe('enough')
  })

  test('names a missing topic or partition, and gives up on a dead cluster', async () => {
    const { simulation, site, kafka, run } = await consumerStage()
    await expect(run(collect(kafka.read('order')))).rejects.toThrow('There is no topic order. Did you mean orders?')
    await expect(run(collect(kafka.read('orders', { partition: 1 })))).rejects.toThrow('has partitions 0 to 0')
    const reading = collect(kafka.read('orders')).catch((error: unknown) => error)
    await simulation.runFor(1000)
    site.servers[0]!.end(false)
    expect(await run(reading)).toMatchObject({ code: 'CLUSTER_UNREACHABLE' })
  })
})
