import { randomBytes } from 'node:crypto'
import { tracingChannel } from 'node:diagnostics_channel'
import { expect, test } from 'vitest'
import { createPartitions } from '../../../src/client/engine/index.ts'
import type { NewRecord } from '../../../src/client.ts'
import { numbers, outcomeOf } from '../../support/clients/send-outcomes.ts'
import { turn, until } from '../../support/condition.ts'
import type { Stage } from './stage.ts'

export function sendingCases(stage: Stage): void {
  test('concurrent sends each get their own offset, in the order of the calls', async () => {
    const topics = [await stage.topic({ partitions: 5 }), await stage.topic({ partitions: 2 })]
    await using kafka = await stage.connect()
    const sending = []
    for (const value of numbers(4000)) {
      sending.push(kafka.send(topics[value % 2]!, { key: `key${value % 31}`, value }))
      if (value % 50 === 0) await turn()
    }
    const results = await Promise.all(sending)
    for (const [parity, topic] of topics.entries()) {
      const stored = (await stage.stored(topic)).map(({ partition, offset, value }) => ({
        partition,
        offset,
        value: Number(value),
      }))
      const expected = results.map((sent, value) => ({ ...sent, value })).filter(({ value }) => value % 2 === parity)
      expect(stored).toEqual(expected.toSorted((left, right) => left.partition - right.partition))
    }
  })

  test('keeps keys, values, headers and timestamps as they are', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    const [long, nowMs] = ['ü€😀'.repeat(500), Date.now()]
    const records: NewRecord[] = [
      { key: 'é', value: { text: long }, headers: { ü: 'ö', empty: '', none: null }, timestamp: new Date(nowMs) },
      { key: '', value: Buffer.alloc(0), timestamp: nowMs - 5000 },
      { key: new Uint8Array([0, 255, 7]).subarray(1), value: null, timestamp: nowMs + 1 },
      { value: 'text', timestamp: nowMs },
      { key: long, value: 0, timestamp: nowMs },
    ]
    await Promise.all(records.map((record) => kafka.send(topic, record)))
    const headers = [
      ['ü', 'ö'],
      ['empty', ''],
      ['none', null],
    ].map(([key, text]) => ({ key, value: text === null ? null : Buffer.from(text!) }))
    expect(await stage.stored(topic)).toMatchObject([
      { key: Buffer.from('é'), value: Buffer.from(`{"text":"${long}"}`), headers, timestamp: nowMs },
      { key: Buffer.alloc(0), value: Buffer.alloc(0), headers: [], timestamp: nowMs - 5000 },
      { key: Buffer.from([255, 7]), value: null, timestamp: nowMs + 1 },
      { key: null, value: Buffer.from('"text"') },
      { key: Buffer.from(long), value: Buffer.from('0') },
    ])
  })

  test('the caller may reuse its buffer as soon as the call returns', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    const value = Buffer.alloc(1)
    // The first round waits for the topic's metadata.
    for (const round of ['123', '456'])
      await Promise.all([...round].map((digit) => kafka.send(topic, { value: value.fill(digit) })))
    expect(await stage.values(topic)).toEqual([1, 2, 3, 4, 5, 6])
  })

  test("chooses the partition of a key as Java's producer does", async () => {
    const topic = await stage.topic({ partitions: 7 })
    await using kafka = await stage.connect()
    // The hashes are those of Kafka's own test of murmur2.
    const hashes = { '21': -973932308, foobar: -790332482, 'a-little-bit-long-string': -985981536, abc: 479470107 }
    for (const [key, hash] of Object.entries(hashes)) {
      const expected = { partition: (hash & 0x7fffffff) % 7 }
      expect(await kafka.send(topic, { key, value: 1 })).toMatchObject(expected)
      expect(await kafka.send(topic, { key: Buffer.from(key), value: 1 })).toMatchObject(expected)
    }
  })

  test('spreads records without a key over all partitions', async () => {
    const topic = await stage.topic({ partitions: 3 })
    await using kafka = await stage.connect()
    const used = new Set<number>()
    for (const value of numbers(3)) used.add((await kafka.send(topic, { value })).partition)
    expect(used.size).toBe(3)
    const burst = await Promise.all(numbers(60).map(() => kafka.send(topic, { value: Buffer.alloc(1000) })))
    expect(new Set(burst.map(({ partition }) => partition)).size).toBe(3)
  })

  test("uses the application's partitioner, and fails only the record for which it is wrong", async () => {
    const topic = await stage.topic({ partitions: 3 })
    await using kafka = await stage.connect({ partitioner: ({ key }) => Number(`${key}`) })
    expect(await kafka.send(topic, { key: '2', value: 1 })).toMatchObject({ partition: 2 })
    expect(await kafka.send(topic, { key: '2', value: 1, partition: 0 })).toMatchObject({ partition: 0 })
    const outcomes = await Promise.all(['3', 'x', '1'].map((key) => outcomeOf(kafka.send(topic, { key, value: 1 }))))
    expect(outcomes).toEqual(['PARTITIONER_FAILED false', 'PARTITIONER_FAILED false', 'ok'])
  })

  test.each(['gzip', 'snappy', 'lz4', 'zstd'] as const)('compresses with %s', async (compression) => {
    // Without compression each record would be too large.
    const topic = await stage.topic({ config: { 'max.message.bytes': 20_000 } })
    await using kafka = await stage.connect({ compression })
    const values = numbers(3).map((index) => `${index}`.repeat(100_000))
    await Promise.all(values.map((value) => kafka.send(topic, { value })))
    expect(await stage.values(topic)).toEqual(values)
  })

  test('a record that is too large fails alone, and smaller batches pass a low limit', async () => {
    const topic = await stage.topic({ config: { 'max.message.bytes': 2000 } })
    await using kafka = await stage.connect()
    const values = numbers(100).map((index) => `${index} ${randomBytes(index === 40 ? 2000 : 50).toString('hex')}`)
    const outcomes = await Promise.all(values.map((value) => outcomeOf(kafka.send(topic, { value }))))
    expect(outcomes).toEqual(values.map((_, index) => (index === 40 ? 'MESSAGE_TOO_LARGE false' : 'ok')))
    expect(await stage.values(topic)).toEqual(values.toSpliced(40, 1))
  })

  test('records that the topic refuses fail alone, and the others keep their order', async () => {
    const topic = await stage.topic({ config: { 'cleanup.policy': 'compact' } })
    await using kafka = await stage.connect()
    const isBad = (value: number) => value % 7 === 3
    const sending = []
    for (const value of numbers(60)) {
      sending.push(outcomeOf(kafka.send(topic, { key: isBad(value) ? null : `${value}`, value })))
      if (value % 10 === 0) await turn()
    }
    expect(await Promise.all(sending)).toEqual(
      numbers(60).map((value) => (isBad(value) ? 'INVALID_RECORD false' : 'ok')),
    )
    expect(await stage.values(topic)).toEqual(numbers(60).filter((value) => !isBad(value)))
  })

  test('an asynchronous serializer keeps the order of the calls, and its exception fails one record', async () => {
    const topic = await stage.topic()
    const serialize = async (value: unknown) => {
      for (let turns = 5 - Number(value); turns > 0; turns--) await turn()
      if (value === 2) throw new Error('no schema')
      return Buffer.from(`${value}`)
    }
    await using kafka = await stage.connect({ serialize })
    const outcomes = await Promise.all(numbers(5).map((value) => outcomeOf(kafka.send(topic, { value }))))
    expect(outcomes).toEqual(['ok', 'ok', 'SERIALIZE_FAILED false', 'ok', 'ok'])
    expect(await stage.values(topic)).toEqual([0, 1, 3, 4])
  })

  test('calls wait for room in a full buffer, and keep their order', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect({ maxBufferBytes: 5000 })
    await Promise.all(numbers(500).map((value) => kafka.send(topic, { value })))
    expect(await stage.values(topic)).toEqual(numbers(500))
  })

  test('writes to a partition that was added, and refuses one that does not exist', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    expect(await outcomeOf(kafka.send(topic, { value: 1, partition: 1 }))).toBe('UNKNOWN_TOPIC_OR_PARTITION false')
    using cluster = await stage.cluster()
    await cluster.retrying(() => createPartitions(cluster, [topic], 2))
    const metadata = () => cluster.retrying(() => cluster.refresh([topic]))
    await until(async () => (await metadata()).topics[0]!.partitions.length === 2, 'the partition exists')
    expect(await kafka.send(topic, { value: 1, partition: 1 })).toEqual({ partition: 1, offset: 0 })
  })

  test('goes on after its topic was deleted and created again', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    for (const value of numbers(3)) await kafka.send(topic, { value })
    await using other = await stage.connect()
    await other.deleteTopic(topic)
    await until(() => kafka.createTopic(topic), 'the topic is new')
    expect(await kafka.send(topic, { value: 'new' })).toEqual({ partition: 0, offset: 0 })
    expect(await stage.values(topic)).toEqual(['new'])
  })

  test('lets the broker create a missing topic', async () => {
    await using kafka = await stage.connect()
    expect(await kafka.send('unheard-of', { value: 1 })).toEqual({ partition: 0, offset: 0 })
  })

  test('a subscriber of the tracing channel can add a header, and sees the result', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    const results: unknown[] = []
    const channel = tracingChannel<{ record: NewRecord; result?: unknown }>('rookery.client.send')
    const ignore = () => undefined
    const subscriber: Parameters<typeof channel.subscribe>[0] = {
      start: (context) => Object.assign(context, { record: { ...context.record, headers: { traceparent: 'a' } } }),
      asyncEnd: ({ result }) => results.push(result),
      end: ignore,
      asyncStart: ignore,
      error: ignore,
    }
    channel.subscribe(subscriber)
    await kafka.send(topic, { value: 1 }).finally(() => channel.unsubscribe(subscriber))
    expect(results).toEqual([{ partition: 0, offset: 0 }])
    expect(await stage.stored(topic)).toMatchObject([{ headers: [{ key: 'traceparent', value: Buffer.from('a') }] }])
  })
}
