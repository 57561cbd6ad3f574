import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { BrokerConnection } from '../../../src/client/engine/connection.ts'
import { alterConfigs, commitOffsets, deleteRecords, describeTopic } from '../../../src/client/engine/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../src/index.ts'
import { readGroups } from '../../../src/operations/copy/group-offsets.ts'
import { Clients, messagesOf } from '../../smoke/clients.ts'
import { until } from '../../support/condition.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { clientOf, startMirror } from '../../support/storage/mirrors.ts'

type ProduceBody = { topicData: { partitionData: { index: number; expectedEndOffset?: number }[] }[] }

const inTime = { timeoutMs: 60_000 }

async function start(options: Parameters<typeof startBroker>[0] = {}): Promise<Broker> {
  const broker = await startBroker(options)
  onTestFinished(() => broker.stop())
  return broker
}

function kafkajsOf(broker: Broker): Clients {
  const clients = new Clients(broker)
  onTestFinished(() => clients[Symbol.asyncDispose]())
  return clients
}

const mirror = (command: string, from: Broker, to: Broker, ...args: string[]) =>
  rookeryInProcess('mirror', command, '--from', from.bootstrapServers, '-b', to.bootstrapServers, ...args)

async function contents(broker: Broker, topic: string, isolationLevel = 'read_committed' as 'read_uncommitted') {
  const records = await broker.records(topic, { isolationLevel, ...inTime })
  return records.map(({ partition, offset, timestamp, valueText }) => [partition, offset, timestamp, valueText])
}

const values = async (broker: Broker, topic: string) => (await contents(broker, topic)).map((record) => record[3])
const write = (broker: Broker, topic: string, ...texts: string[]) =>
  broker.produce(
    topic,
    texts.map((value) => ({ partition: 0, key: value, value })),
    inTime,
  )
const commit = async (broker: Broker, groupId: string, topic: string, offset: number) =>
  commitOffsets(await clientOf(broker), groupId, [{ topic, partition: 0, offset, metadata: 'stream time' }])
const committed = async (broker: Broker, topic: string) =>
  (await readGroups(await clientOf(broker), new Set([topic]))).map(({ groupId, commits }) => [
    groupId,
    commits[0]!.offset,
  ])
const cut = async (broker: Broker, topic: string, beforeOffset: number) =>
  deleteRecords(await clientOf(broker), [{ topic, partition: 0, beforeOffset }])
const rangeOf = async (broker: Broker, topic: string) => {
  const { firstOffset, endOffset } = (await describeTopic(await clientOf(broker), topic, { allConfigs: false }))
    .partitions[0]!
  return [firstOffset, endOffset]
}

async function transaction(clients: Clients, transactionalId: string, topic: string, ...texts: string[]) {
  const open = await (
    await clients.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  ).transaction()
  await open.send({ topic, messages: texts.map((value) => ({ partition: 0, value })) })
  return open
}

async function rawProduce(broker: Broker, topic: string, fields: object = {}) {
  const records = buildBatch({ records: [{ timestamp: Date.now(), value: Buffer.from('x') }] })
  const topicData = [{ name: topic, partitionData: [{ index: 0, records, ...fields }] }]
  const connection = await (await clientOf(broker)).any()
  const { responses } = await connection.call(apis.Produce, { acks: -1, timeoutMs: 30_000, topicData })
  return responses[0]!.partitionResponses[0]!
}

describe('mirror copy', () => {
  test('keeps offsets, transactions, settings and groups, and aborts an open transaction', async () => {
    const topics = [{ name: 'orders', partitions: 2, configs: { 'segment.ms': 3_600_000, 'min.insync.replicas': 1 } }]
    const source = await start({ topics: [...topics, 'other'], config: { 'message.max.bytes': 2_000_000 } })
    const target = await start()
    const clients = kafkajsOf(source)
    await write(source, 'orders', 'deleted', 'first')
    const [kept, dropped] = [
      await transaction(clients, 'a', 'orders', 'a'),
      await transaction(clients, 'b', 'orders', 'b'),
    ]
    await dropped.abort()
    await kept.commit()
    await source.waitForRecords('orders', ({ valueText }) => valueText === 'a', inTime)
    await transaction(clients, 'c', 'orders', 'open')
    await cut(source, 'orders', 1)
    await commit(source, 'billing', 'orders', 2)

    const { code, stdout, stderr } = await mirror('copy', source, target, 'orders')
    expect(code, stderr).toBe(0)
    expect(stdout).toContain('Aborted a transaction that was open in orders-0 from offset 6')
    expect(stderr).toBe('')
    expect(await contents(target, 'orders', 'read_uncommitted')).toEqual(
      await contents(source, 'orders', 'read_uncommitted'),
    )
    expect(await rangeOf(target, 'orders')).toEqual([1, 8])
    const { configs, partitions } = await describeTopic(await clientOf(target), 'orders', { allConfigs: false })
    expect(partitions).toHaveLength(2)
    expect(configs).toMatchObject({
      'segment.ms': '3600000',
      'max.message.bytes': '2000000',
      'retention.ms': '-1',
      'min.insync.replicas': '1',
    })
    expect(await readGroups(await clientOf(target), new Set(['orders']))).toMatchObject([
      { groupId: 'billing', commits: [{ offset: 2, metadata: 'stream time' }] },
    ])
    await expect(target.records('other')).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC' })

    // The first producer here gets the id and the sequence that the source's first producer had.
    await (await transaction(kafkajsOf(target), 'a', 'orders', 'local')).commit()
    await target.waitForRecords('orders', 3, inTime)
    expect(await values(target, 'orders')).toEqual(['first', 'a', 'local'])
    expect((await mirror('copy', source, target, 'orders')).stderr).toContain('Topic orders was copied before')
  })

  test('copies a backlog in more partitions than one fetch asks for', async () => {
    const [source, target] = [await start({ topics: ['orders:150'] }), await start()]
    const records = Array.from({ length: 150 }, (_, partition) => ({
      partition,
      value: `${partition} `.repeat(25_000),
    }))
    await source.produce('orders', records, inTime)
    expect(await mirror('copy', source, target)).toMatchObject({ code: 0 })
    const copied = await target.records('orders', inTime)
    expect(copied.filter(({ partition, valueText }) => valueText === records[partition]!.value)).toHaveLength(150)
  })

  test('sends a large chunk in requests of at most 1 MiB, and keeps its offsets', async () => {
    const [source, target] = [await start({ topics: ['orders:2'] }), await start()]
    for (let index = 0; index < 12; index++)
      await source.produce('orders', { partition: index % 2, value: `${index} `.padEnd(300_000) }, inTime)
    const call = vi.spyOn(BrokerConnection.prototype, 'call')
    onTestFinished(() => call.mockRestore())
    expect(await mirror('copy', source, target)).toMatchObject({ code: 0 })
    const sent = call.mock.calls.filter(([api]) => api === apis.Produce).map(([, body]) => body as ProduceBody)
    const pieces = sent.flatMap(({ topicData }) => topicData[0]!.partitionData).filter(({ index }) => index >= 0)
    const starts = new Set(pieces.map(({ index, expectedEndOffset }) => `${index}: ${expectedEndOffset}`))
    // Offset 6 is the barrier of the promotion.
    expect([...starts].sort()).toEqual(['0: 0', '0: 3', '0: 6', '1: 0', '1: 3', '1: 6'])
    expect((await contents(target, 'orders')).sort()).toEqual((await contents(source, 'orders')).sort())
  })

  test('with --since leaves out old records, except those of a compacted topic', async () => {
    const source = await start({
      topics: ['events', 'quiet', { name: 'prices', configs: { 'cleanup.policy': 'compact' } }],
    })
    const target = await start()
    const old = { key: 'k', value: 'old', timestamp: Date.now() - 7_200_000 }
    for (const topic of ['events', 'prices']) await source.produce(topic, [old, { key: 'l', value: 'new' }], inTime)
    await source.produce('quiet', [old, old, old], inTime)
    expect(await mirror('copy', source, target, '--since', '1h')).toMatchObject({ code: 0 })
    expect(await contents(target, 'events')).toEqual((await contents(source, 'events')).slice(1))
    expect(await values(target, 'prices')).toEqual(['old', 'new'])
    expect(await rangeOf(target, 'quiet')).toEqual([3, 3])
    expect(await write(target, 'quiet', 'next')).toMatchObject([{ offset: 3 }])
  })

  test('names the cause of a failure before it changes anything', async () => {
    const source = await start({ topics: ['a', 'orders'] })
    const target = await start({ topics: ['orders'] })
    await write(target, 'orders', 'own')
    expect((await mirror('copy', source, target)).stderr).toContain('Topic orders of the target has records of its own')
    expect((await mirror('copy', source, target, '--adopt')).code).toBe(2)
    expect((await mirror('run', source, target, '--adopt')).stderr).toContain('orders-0 cannot be adopted')
    expect((await mirror('copy', source, target, 'a', 'order')).stderr).toContain('Did you mean orders?')
    expect((await mirror('copy', source, target, 'a', '--acls')).stderr).toContain('SECURITY_DISABLED')
    expect((await mirror('copy', source, source)).stderr).toContain('the same cluster')
    expect(await mirror('copy', source, target, '--since', '5')).toMatchObject({ code: 2 })
    expect((await rookeryInProcess('mirror', 'copy')).stderr).toContain('--from is missing')
    await source.stop()
    expect((await mirror('copy', source, target)).stderr).toMatch(/Nothing is listening on .* with --from\n/)
    await expect(target.records('a')).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC' })
  })
})

describe('a running mirror', () => {
  test('is the only writer, follows new topics, partitions and groups, and keeps a deleted topic', async () => {
    const [source, target] = [await start({ topics: ['orders'] }), await start()]
    const { notices } = await startMirror(source, target)
    await startMirror(source, target)
    await write(source, 'orders', 'a', 'b')
    await target.waitForRecords('orders', 2, inTime)
    expect(await rawProduce(target, 'orders')).toMatchObject({
      errorCode: ErrorCode.POLICY_VIOLATION,
      errorMessage: expect.stringContaining('rookery mirror promote'),
    })
    const foreign = { mirrorSource: 'other/cluster', expectedEndOffset: 2 }
    expect(await rawProduce(target, 'orders', foreign)).toMatchObject({ errorCode: ErrorCode.POLICY_VIOLATION })

    const admin = await kafkajsOf(source).admin()
    await admin.createTopics({ topics: [{ topic: 'late' }] })
    await admin.createPartitions({ topicPartitions: [{ topic: 'orders', count: 2 }] })
    await source.produce('orders', { partition: 1, value: 'c' }, inTime)
    await write(source, 'late', 'd')
    await commit(source, 'ahead', 'late', 100)
    await target.waitForRecords('orders', 3, inTime)
    await until(async () => (await committed(target, 'late')).some(([, offset]) => offset === 1), 'the group is copied')
    await admin.deleteTopics({ topics: ['late'] })
    await until(() => notices.some((text) => text.includes('no topic late any more')), 'the deletion is noticed')
    expect(await values(target, 'late')).toEqual(['d'])

    await admin.createTopics({ topics: [{ topic: 'late' }] })
    await write(source, 'late', 'e', 'f')
    const { code, stdout } = await mirror('status', source, target)
    expect([code, stdout]).toEqual([1, expect.stringMatching(/late +recreated/)])
    expect(await values(target, 'late')).toEqual(['d'])
    await (await kafkajsOf(target).admin()).deleteTopics({ topics: ['late'] })
    await target.waitForRecords('late', ({ valueText }) => valueText === 'f', inTime)
  })

  test('stops a partition that retention has overtaken, and with --skip-deleted ends its open transaction', async () => {
    const [source, target] = [await start({ topics: ['orders', 'other'] }), await start()]
    const open = await transaction(kafkajsOf(source), 'a', 'orders', 'a')
    const first = await startMirror(source, target)
    await target.waitForRecords('orders', 1, { isolationLevel: 'read_uncommitted', ...inTime })
    await first.stop()
    await open.commit()
    await source.waitForRecords('orders', 1, inTime)
    await write(source, 'orders', 'lost')
    await write(source, 'orders', 'kept')
    await cut(source, 'orders', 3)

    const second = await startMirror(source, target)
    await write(source, 'other', 'x')
    await target.waitForRecords('other', 1, inTime)
    expect(second.notices).toEqual([expect.stringMatching(/orders-0 has stopped.* offsets 1 to 2 .*--skip-deleted/)])
    expect(await mirror('status', source, target)).toMatchObject({ code: 1, stdout: expect.stringContaining('1 to 2') })
    await second.stop()

    const { notices } = await startMirror(source, target, { skipsDeleted: true })
    await target.waitForRecords('orders', ({ offset }) => offset === 3, inTime)
    await until(async () => (await rangeOf(target, 'orders'))[0] === 3, 'the log start has moved')
    expect(notices).toEqual(['orders-0: the source deleted offsets 1 to 2 first'])
  })

  test('stops a partition whose source has other records than the copy', async () => {
    const [source, target] = [await start({ topics: ['orders'] }), await start()]
    await write(source, 'orders', 'a')
    const first = await startMirror(source, target)
    await target.waitForRecords('orders', 1, inTime)
    await first.stop()
    await source.reset() // keeps the topic's id
    await write(source, 'orders', 'other')
    await write(source, 'orders', 'more')
    const { notices } = await startMirror(source, target)
    await until(() => notices.length > 0, 'the partition stops')
    expect(notices[0]).toContain('different records at offset 0')
    expect(await values(target, 'orders')).toEqual(['a'])
  })

  test('stops a compacted partition after an absence in which tombstones may have gone', async () => {
    const config = {
      'cleanup.policy': 'compact',
      'segment.ms': 1,
      'min.cleanable.dirty.ratio': 0,
      'delete.retention.ms': 1,
    }
    const source = await start({
      topics: [{ name: 'prices', configs: config }],
      config: { 'log.cleaner.backoff.ms': 10 },
    })
    const target = await start()
    await write(source, 'prices', 'tea')
    const first = await startMirror(source, target)
    await target.waitForRecords('prices', 1, inTime)
    await first.stop()
    await source.produce('prices', { key: 'tea', value: null }, inTime)
    await until(async () => {
      await write(source, 'prices', 'coffee')
      return (await source.records('prices')).every(({ keyText }) => keyText !== 'tea')
    }, 'the tombstone is gone')
    const { notices } = await startMirror(source, target)
    await until(() => notices.length > 0, 'the partition stops')
    expect(notices[0]).toContain('longer than delete.retention.ms')
  })
})

describe('mirror promote', () => {
  test('holds back moved clients until the source is unused, and mirror back returns the new records', async () => {
    const [source, target] = [await start({ topics: ['orders'] }), await start()]
    const running = await startMirror(source, target)
    const before = new Clients(source)
    await write(source, 'orders', 'a')
    await before.readUntil('orders', 'a', 'billing')
    await source.waitForCatchUp('billing', inTime)

    const promoting = mirror('promote', source, target)
    const stateOf = async () =>
      (await describeTopic(await clientOf(target), 'orders', { allConfigs: false })).configs['mirror.state']
    await until(async () => (await stateOf()) === 'promoting', 'the promotion has begun', 60_000, 100)
    expect(await rawProduce(target, 'orders')).toMatchObject({ errorCode: ErrorCode.NOT_ENOUGH_REPLICAS })
    const after = new Clients(target)
    const following = after.follow('orders', 'billing')
    const sending = (await after.producer()).send({ topic: 'orders', messages: messagesOf('c') })
    await write(source, 'orders', 'b')
    await source.waitForCatchUp('billing', inTime)
    await before[Symbol.asyncDispose]()
    const promoted = await promoting
    expect(promoted, promoted.stderr).toMatchObject({ code: 0, stdout: expect.stringContaining('offsets: billing') })
    await sending
    await running.ended
    const read = await following
    await until(() => read.length > 0, 'the moved group reads')
    expect(read).toEqual(['c'])

    await (await transaction(after, 'a', 'orders', 'aborted')).abort()
    await (await transaction(after, 'a', 'orders', 'd')).commit()
    await until(() => read.length > 1, 'the moved group reads the transaction')
    await after[Symbol.asyncDispose]()
    await commit(target, 'billing', 'orders', 6)
    await write(target, 'orders', 'e')
    const back = () =>
      rookeryInProcess('mirror', 'back', '--to', source.bootstrapServers, '-b', target.bootstrapServers)
    for (const _ of ['first', 'repeated']) {
      expect(await back()).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('Offsets differ in orders-0 from 5 on'),
      })
      expect(await values(source, 'orders')).toEqual([...'abcde'])
      expect(await committed(source, 'orders')).toEqual([['billing', 4]])
    }
    await write(source, 'orders', 'late')
    expect((await back()).stderr).toContain('has a record at offset 5 in the cluster of --to that this cluster lacks')
    expect((await mirror('status', source, target)).stdout).toContain('from after the promotion')
  })

  test('with --force needs no source, and a forgotten mirror can append no more', async () => {
    const [source, target] = [await start({ topics: ['orders'] }), await start()]
    const running = await startMirror(source, target)
    const open = await transaction(kafkajsOf(source), 'a', 'orders', 'open')
    await target.waitForRecords('orders', 1, { isolationLevel: 'read_uncommitted', ...inTime })
    const { stdout } = await rookeryInProcess('mirror', 'promote', '--force', '--json', '-b', target.bootstrapServers)
    expect(JSON.parse(stdout)).toMatchObject({
      topics: [{ name: 'orders', endOffsets: [1] }],
      abortedTransactions: [{ startOffset: 0 }],
    })
    await open.commit()
    await write(source, 'orders', 'late')
    await running.ended
    await write(target, 'orders', 'own')
    expect(await values(target, 'orders')).toEqual(['own'])
  })

  test('with --adopt returns to a former Rookery source with equal offsets', async () => {
    const [former, current] = [await start({ topics: ['orders'] }), await start()]
    await (await transaction(kafkajsOf(former), 'a', 'orders', 'a')).commit()
    await using reader = new Clients(former)
    await reader.readUntil('orders', 'a', 'billing')
    await reader[Symbol.asyncDispose]()
    await mirror('copy', former, current)
    await (await transaction(kafkajsOf(current), 'a', 'orders', 'b')).commit()
    await commit(current, 'billing', 'orders', 3)
    expect(await mirror('promote', current, former, '--adopt')).toMatchObject({ code: 0 })
    expect(await contents(former, 'orders')).toEqual(await contents(current, 'orders'))
    expect(await committed(former, 'orders')).toEqual([['billing', 3]])
  })
})

test('a leader appends copied batches only if all are intact, in order, and continue its log', async () => {
  const target = await start({ topics: [{ name: 'orders', configs: { 'mirror.source': 'a/b' } }] })
  const batchAt = (baseOffset: number) =>
    buildBatch({ baseOffset, records: [{ timestamp: 1, value: Buffer.from('x') }] })
  const copied = (expectedEndOffset: number, ...batches: Buffer[]) =>
    rawProduce(target, 'orders', { mirrorSource: 'a/b', expectedEndOffset, records: Buffer.concat(batches) })
  expect(await copied(0, batchAt(0), batchAt(1).fill(9, 65, 66))).toMatchObject({
    errorCode: ErrorCode.CORRUPT_MESSAGE,
  })
  expect(await copied(0, batchAt(1), batchAt(0))).toMatchObject({ errorCode: ErrorCode.CORRUPT_MESSAGE })
  expect(await copied(-1, batchAt(0))).toMatchObject({ errorCode: ErrorCode.INVALID_RECORD })
  expect(await copied(0, batchAt(2 ** 33), batchAt(2 ** 33 + 5))).toMatchObject({ errorCode: 0 })
  expect(await copied(0, batchAt(0))).toMatchObject({
    errorCode: ErrorCode.OFFSET_OUT_OF_RANGE,
    baseOffset: 2 ** 33 + 6,
  })
  expect((await target.records('orders')).map(({ offset }) => offset)).toEqual([2 ** 33, 2 ** 33 + 5])
  await alterConfigs(
    await clientOf(target),
    { kind: 'topic', name: 'orders' },
    [{ operation: 'delete', key: 'mirror.source', value: null }],
    false,
  )
  expect(await copied(2 ** 33 + 6, batchAt(2 ** 34))).toMatchObject({ errorCode: ErrorCode.POLICY_VIOLATION })
})
