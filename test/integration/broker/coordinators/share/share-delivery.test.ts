import { describe, expect, onTestFinished, test } from 'vitest'
import { type BrokerParts, parseTopicList, raftStorageOnDisk } from '../../../../../src/broker/node/index.ts'
import type { Uuid } from '../../../../../src/foundation/base/index.ts'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import type { KafkaClient } from '../../../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../../../src/foundation/platform/index.ts'
import {
  apis,
  type BatchOptions,
  buildBatch,
  coordinatorKeyTypes,
  ErrorCode,
  resourceTypes,
} from '../../../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { type BrokerOptions, type BrokerWithClock, startBroker } from '../../../../../src/index.ts'
import { connect, readPartition } from '../../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../../support/clients/producing.ts'
import { until } from '../../../../support/condition.ts'
import {
  all,
  batchesFor,
  type Delivered,
  deliveredIn,
  ShareMember,
  type Verdicts,
} from '../../../../support/groups/share-member.ts'
import { startLoggedBroker } from '../../../../support/in-process/logged-broker.ts'
import { startNode } from '../../../../support/in-process/start-node.ts'
import { quotaEntry } from '../../../../support/security/acls.ts'
import { temporaryFolder } from '../../../../support/temporary-folder.ts'

const groupId = 'workers'
const strict = (maxRecords: number) => ({ maxRecords, shareAcquireMode: 1 })
const waiting = { maxWaitMs: 120_000 }
const offsetsOf = ({ records }: { records: readonly Delivered[] }) => records.map(({ offset }) => offset)
const countsOf = ({ records }: { records: readonly Delivered[] }) => records.map(({ deliveryCount }) => deliveryCount)
const range = (first: number, count: number) => Array.from({ length: count }, (_, i) => first + i)
const fewPartitions = { 'share.coordinator.state.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 1 }

async function open(address: string): Promise<KafkaClient> {
  const client = await connect(address, 150_000)
  onTestFinished(() => client.close())
  return client
}

/** The topic `jobs` of a running broker. */
async function jobsAt(address: string) {
  const admin = await open(address)
  const { topics } = await admin.request(apis.Metadata, 12, { topics: [{ name: 'jobs' }] })
  const topicId = topics[0]!.topicId as Uuid
  const ofGroup = <Fields>(fields: Fields, partitions = [0]) => ({
    groupId,
    topics: [{ topicId, partitions: partitions.map((partition) => ({ partition, ...fields })) }],
  })
  let produced = 0
  return {
    admin,
    topicId,
    ofGroup,
    async initialize(stateEpoch = 1, startOffset = -1, partitions = [0]) {
      await until(async () => {
        const coordinatorKeys = [`${groupId}:${topicId}:0`]
        await admin.request(apis.FindCoordinator, 6, { keyType: coordinatorKeyTypes.share, coordinatorKeys })
        const body = ofGroup({ stateEpoch, startOffset }, partitions)
        const { results } = await admin.request(apis.InitializeShareGroupState, 0, body)
        return results[0]!.partitions.every(({ errorCode }) => errorCode === 0)
      }, 'the share partitions are initialized')
    },
    async configure(
      settings: Record<string, string | number>,
      resourceName = groupId,
      type: 'group' | 'topic' = 'group',
    ) {
      const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value: `${value}` }))
      const resources = [{ resourceType: resourceTypes[type], resourceName, configs }]
      const { responses } = await admin.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
      expect(responses[0]).toMatchObject({ errorCode: 0 })
    },
    produce(
      count: number,
      { bytes = 0, partition = 0, timestamp = Date.now(), codec = 'none' as BatchOptions['codec'] } = {},
    ) {
      const records = range(produced, count).map((i) => ({
        timestamp,
        key: Buffer.from(`k${i}`),
        value: Buffer.from(`v${i}`.padEnd(bytes)),
      }))
      produced += count
      return produceBatch(admin, 'jobs', partition, { records, codec: codec! })
    },
    async summary() {
      const { results } = await admin.request(apis.ReadShareGroupStateSummary, 1, ofGroup({ leaderEpoch: 0 }))
      return results[0]!.partitions[0]!
    },
    async member(memberId: string) {
      const client = await open(address)
      return Object.assign(new ShareMember(client, groupId, memberId, topicId), { client })
    },
  }
}

async function start(settings: Record<string, string | number> = {}, options: BrokerOptions = {}) {
  const logged = await startLoggedBroker({
    storage: 'memory',
    topics: ['jobs:2'],
    clock: 'manual',
    ...options,
    config: { ...fewPartitions, ...options.config },
  })
  onTestFinished(() => logged[Symbol.asyncDispose]() as Promise<void>)
  const jobs = await jobsAt(logged.bootstrapServers)
  await jobs.initialize(1, -1, [0, 1])
  if (Object.keys(settings).length > 0) await jobs.configure(settings)
  const [a, b] = [await jobs.member('a'), await jobs.member('b')]
  return { ...jobs, a, b, broker: logged.broker as BrokerWithClock, logged }
}

describe('a share partition', () => {
  test('gives each record to one member, and a released one again', async () => {
    const { a, b, produce, summary } = await start()
    await produce(6)
    expect((await a.fetch(strict(3))).records).toEqual(
      range(0, 3).map((i) => ({ offset: i, deliveryCount: 1, value: `v${i}` })),
    )
    expect(offsetsOf(await b.fetch())).toEqual([3, 4, 5])
    expect(await b.acknowledge(all('accept', [2, 3]))).toBe('INVALID_RECORD_STATE')
    expect(await b.acknowledge(all('accept', [3, 4, 5]))).toBe('NONE')
    const again = b.fetch(waiting)
    expect(await a.acknowledge([...all('accept', [0]), ...all('release', [1]), ...all('reject', [2])])).toBe('NONE')
    expect((await again).records).toEqual([{ offset: 1, deliveryCount: 2, value: 'v1' }])
    expect(await summary()).toMatchObject({ startOffset: 1, deliveryCompleteCount: 4 })
    expect(await b.fetch({}, all('accept', [1]))).toMatchObject({ acknowledgeError: 'NONE', records: [] })
    expect(await summary()).toMatchObject({ startOffset: 6, deliveryCompleteCount: 0 })
    expect(await a.acknowledge(all('accept', [0]))).toBe('NONE')
  })

  test('refuses overlapping acknowledgements of a partition that is listed twice', async () => {
    const { a, produce, topicId } = await start()
    await produce(2)
    await a.fetch(waiting)
    const listed = (...verdicts: Verdicts[]) => {
      const partitions = verdicts.map((each) => ({ partitionIndex: 0, acknowledgementBatches: batchesFor(each) }))
      return a.fetch({ topics: [{ topicId, partitions }], isRenewAck: true, maxBytes: 0, minBytes: 0, maxRecords: 0 })
    }
    expect((await listed(all('renew', [0, 1]), all('renew', [0, 1]))).acknowledgeError).toBe('INVALID_REQUEST')
    expect((await listed(all('renew', [0]), all('accept', [1]))).acknowledgeError).toBe('NONE')
  })

  test('ends a long poll with a new record, but not below min bytes', async () => {
    const { a, produce } = await start()
    await a.fetch()
    const fetched = a.fetch({ ...waiting, minBytes: 1500 })
    for (let i = 0; i < 2; i++) await produce(1, { bytes: 1000 })
    expect(offsetsOf(await fetched)).toEqual([0, 1])
  })

  test('ends locks by the manual clock, except renewed ones', async () => {
    const { a, b, broker, produce } = await start()
    await produce(2)
    await a.fetch()
    await broker.clock.advance(20_000)
    expect(await a.acknowledge(all('renew', [1]))).toBe('NONE')
    await broker.clock.advance(9_999)
    expect(offsetsOf(await b.fetch())).toEqual([])
    await broker.clock.advance(1)
    expect((await b.fetch()).records).toMatchObject([{ offset: 0, deliveryCount: 2 }])
    expect(await a.acknowledge(all('accept', [0]))).toBe('INVALID_RECORD_STATE')
    await broker.clock.advance(20_000)
    expect(offsetsOf(await b.fetch())).toEqual([1])
  })

  test('releases the records of a closed session or connection at once', async () => {
    const { a, b, produce } = await start()
    await produce(2)
    await a.fetch()
    expect(await a.acknowledge(all('accept', [0]), { closes: true })).toBe('NONE')
    expect((await b.fetch()).records).toMatchObject([{ offset: 1, deliveryCount: 2 }])
    b.client.close()
    expect((await a.fetch(waiting)).records).toMatchObject([{ offset: 1, deliveryCount: 3 }])
  })

  test('archives only the record that fails every delivery that it is part of', async () => {
    const { a, produce, summary } = await start()
    await produce(40)
    const accepted: number[] = []
    let deliveries = 0
    for (let fetched = await a.fetch(); fetched.records.length > 0;) {
      const crashes = offsetsOf(fetched).includes(17)
      if (crashes) deliveries++
      else accepted.push(...offsetsOf(fetched))
      fetched = await a.fetch({}, all(crashes ? 'release' : 'accept', fetched.records))
    }
    expect(deliveries).toBe(5)
    expect(accepted.sort((x, y) => x - y)).toEqual(range(0, 40).filter((offset) => offset !== 17))
    expect(await summary()).toMatchObject({ startOffset: 40 })
  })

  test('limits unfinished records, so one slow record blocks no others', async () => {
    const { a, b, produce } = await start({ 'share.partition.max.record.locks': 100 })
    await produce(400)
    await a.fetch(strict(1))
    let fetched = await b.fetch(strict(500))
    expect(offsetsOf(fetched)).toEqual(range(1, 99))
    expect(offsetsOf(await a.fetch())).toEqual([])
    fetched = await b.fetch(strict(500), all('accept', fetched.records))
    expect(offsetsOf(fetched)).toEqual(range(100, 99))
  })

  test('sends only the acquired part of a large batch, unless it is compressed', async () => {
    const { a, produce } = await start()
    await produce(100, { bytes: 1000 })
    await a.fetch(strict(50))
    const part = await a.fetch(strict(2))
    expect(part.records.map(({ value }) => value?.trim())).toEqual(['v50', 'v51'])
    expect(part.answer?.records?.length).toBeLessThan(2200)
    await a.fetch()
    await produce(100, { bytes: 1000, codec: 'gzip' })
    expect((await a.fetch(strict(2))).records.map(({ value }) => value?.trim())).toEqual(['v100', 'v101'])
  })

  test('takes turns between the partitions of a session', async () => {
    const { a, produce, topicId } = await start()
    const partitions = [0, 1].map((partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] }))
    for (const partition of [0, 1]) await produce(100, { partition })
    const served: number[] = []
    await until(async () => {
      const { response } = await a.fetch({ ...strict(1), topics: [{ topicId, partitions }] })
      const giving = response.responses[0]!.partitions.filter((each) => deliveredIn(each).length > 0)
      return (
        served.push(...giving.map(({ partitionIndex }) => partitionIndex)) >= 6 &&
        new Set(served.slice(0, -3)).size === 2
      )
    }, 'both partitions are loaded')
    expect(served.slice(-4).sort()).toEqual([0, 0, 1, 1])
  })

  test.each([
    ['latest', [3]],
    ['by_duration:PT1H', [2, 3]],
  ])('starts by share.auto.offset.reset=%s', async (reset, expected) => {
    const { a, produce } = await start({ 'share.auto.offset.reset': reset })
    await produce(2, { timestamp: Date.now() - 2 * 3_600_000 })
    await produce(1)
    const first = offsetsOf(await a.fetch())
    await produce(1)
    expect([...first, ...offsetsOf(await a.fetch())]).toEqual(expected)
  })

  test.each([
    ['read_committed', [], [2]],
    ['read_uncommitted', [0], [2]],
  ])('passes markers, and with %s gives %j of an aborted transaction', async (level, whileOpen, afterwards) => {
    const { a, admin, produce, summary } = await start({ 'share.isolation.level': level })
    const transactionalId = 't'
    await admin.request(apis.FindCoordinator, 3, { key: transactionalId, keyType: 1 })
    const { producerId, producerEpoch } = await admin.request(apis.InitProducerId, 4, {
      transactionalId,
      transactionTimeoutMs: 60_000,
    })
    const producer = { producerId, producerEpoch }
    const records = buildBatch({
      records: [{ timestamp: Date.now() }],
      ...producer,
      baseSequence: 0,
      transactional: true,
    })
    const topicData = [{ name: 'jobs', partitionData: [{ index: 0, records }] }]
    await admin.request(apis.Produce, 12, { transactionalId, acks: -1, timeoutMs: 30_000, topicData })
    const first = await a.fetch()
    expect(offsetsOf(first)).toEqual(whileOpen)
    await admin.request(apis.EndTxn, 5, { transactionalId, ...producer, committed: false })
    await until(async () => {
      await a.fetch({}, all('accept', first.records.splice(0)))
      return (await summary()).startOffset === 2
    }, 'the marker is passed')
    await produce(1)
    expect(offsetsOf(await a.fetch())).toEqual(afterwards)
  })

  test('passes deleted records, and leaves acquired ones to their holder', async () => {
    const { a, b, admin, produce, summary } = await start()
    await produce(6)
    await a.fetch(strict(1))
    const topics = [{ name: 'jobs', partitions: [{ partitionIndex: 0, offset: 4 }] }]
    await admin.request(apis.DeleteRecords, 2, { topics, timeoutMs: 30_000 })
    expect(offsetsOf(await b.fetch())).toEqual([4, 5])
    expect(await a.acknowledge(all('accept', [0]))).toBe('NONE')
    expect(await summary()).toMatchObject({ startOffset: 4 })
  })

  test('follows a reset of its offsets, and a group that was deleted and created again', async () => {
    const { a, b, admin, produce, initialize, ofGroup } = await start()
    await produce(3)
    await a.acknowledge(all('accept', (await a.fetch(strict(2))).records))
    await a.fetch()
    await initialize(2, 1)
    expect(await a.acknowledge(all('accept', [2]))).toBe('NOT_LEADER_OR_FOLLOWER')
    expect(offsetsOf(await a.fetch())).toEqual([1, 2])
    await admin.request(apis.DeleteShareGroupState, 0, ofGroup({}))
    await initialize(2, -1)
    expect(offsetsOf(await b.fetch())).toEqual([0, 1, 2])
  })

  test('keeps acknowledgements and delivery counts across a restart', async () => {
    await using folder = await temporaryFolder()
    const options = { storage: folder.path, topics: ['jobs'], config: fewPartitions }
    {
      await using broker = await startBroker(options)
      const jobs = await jobsAt(broker.bootstrapServers)
      await jobs.initialize()
      await jobs.produce(4)
      const a = await jobs.member('a')
      await a.fetch({ ...strict(3), ...waiting })
      await a.acknowledge([...all('release', [0, 2]), ...all('accept', [1])])
    }
    await using broker = await startBroker(options)
    const fetched = await (await (await jobsAt(broker.bootstrapServers)).member('a')).fetch(waiting)
    expect([offsetsOf(fetched), countsOf(fetched)]).toEqual([
      [0, 2, 3],
      [2, 2, 1],
    ])
  })

  test('loses its stored state with its topic, and the state topic cannot be deleted', async () => {
    const { admin, broker } = await start({}, { config: { 'share.coordinator.state.topic.num.partitions': 1 } })
    const topicNames = ['jobs', '__share_group_state']
    const { responses } = await admin.request(apis.DeleteTopics, 5, { topicNames, timeoutMs: 30_000 })
    expect(responses.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.NONE, ErrorCode.INVALID_REQUEST])
    const reader = await open(broker.bootstrapServers)
    await until(async () => {
      const records = (await readPartition(reader, '__share_group_state', 0)).flatMap((batch) => batch.records)
      return records.filter(({ value }) => value === null).length === 2
    }, 'both share partitions have a tombstone')
  })
})

describe('ShareFetch', () => {
  test('acquires nothing above the quota', async () => {
    const { a, b, admin, produce, member } = await start()
    for (let i = 0; i < 2; i++) await produce(1, { bytes: 8000 })
    const entry = (rate: number | null) => [quotaEntry({ 'client-id': null }, { consumer_byte_rate: rate })]
    await admin.request(apis.AlterClientQuotas, 1, { entries: entry(100), validateOnly: false })
    expect(offsetsOf(await a.fetch())).toEqual([0])
    const withheld = await b.fetch(waiting)
    expect([withheld.records, withheld.response.throttleTimeMs > 0]).toEqual([[], true])
    await admin.request(apis.AlterClientQuotas, 1, { entries: entry(null), validateOnly: false })
    expect((await (await member('c')).fetch()).records).toMatchObject([{ offset: 1, deliveryCount: 1 }])
  })

  test('leaves records and session intact when a fault is injected for its topic', async () => {
    const { a, broker, produce } = await start()
    await produce(2)
    await a.fetch(strict(1))
    broker.faults.failNext({ api: 'ShareFetch', topic: 'jobs', error: 'KAFKA_STORAGE_ERROR', times: 2 })
    const failed = { error: 'KAFKA_STORAGE_ERROR', records: [] }
    expect(await a.fetch({}, all('accept', [0]))).toMatchObject({ ...failed, acknowledgeError: failed.error })
    expect(await a.fetch({ topics: [] })).toMatchObject(failed)
    expect(await a.fetch({}, all('accept', [0]))).toMatchObject({
      acknowledgeError: 'NONE',
      records: [{ offset: 1, deliveryCount: 1 }],
    })
  })

  test('refuses sessions above the limit, and one with too many unknown partitions', async () => {
    const { a, b, topicId } = await start(
      {},
      { config: { 'group.share.max.share.sessions': 1, 'group.share.max.size': 1 } },
    )
    await a.fetch()
    expect((await b.fetch()).error).toBe('SHARE_SESSION_LIMIT_REACHED')
    const partitions = range(0, 1003).map((partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] }))
    expect((await a.fetch({ topics: [{ topicId, partitions }] })).error).toBe('INVALID_REQUEST')
    expect((await b.fetch()).error).toBe('NONE')
  })

  test('names the command that enables share groups', async () => {
    await using broker = await startBroker({ topics: ['jobs'] })
    const { admin, member } = await jobsAt(broker.bootstrapServers)
    const featureUpdates = [{ feature: 'share.version', maxVersionLevel: 0, upgradeType: 2 }]
    expect(await admin.request(apis.UpdateFeatures, 2, { featureUpdates })).toMatchObject({ errorCode: 0 })
    const { error, response } = await (await member('a')).fetch()
    expect([error, response.errorMessage]).toEqual([
      'UNSUPPORTED_VERSION',
      expect.stringContaining('rookery features upgrade'),
    ])
  })
})

test('a node counts the records of its share partitions, and manages their state', async () => {
  await using folder = await temporaryFolder()
  let share!: BrokerParts['share']
  const node = await startNode({
    config: parseConfig({
      overrides: { ...fewPartitions, 'log.dirs': folder.path, listeners: 'PLAINTEXT://127.0.0.1:0' },
    }),
    platform: createRealPlatform(),
    logger: silentLogger,
    openRaftStorage: raftStorageOnDisk,
    topics: parseTopicList('jobs:1', 'the test'),
    beforeServing: async (parts) => {
      share = parts.share
    },
  })
  await using _ = { [Symbol.asyncDispose]: () => node.stop() }
  const { topicId, produce, member } = await jobsAt(node.bootstrapServers)
  const key = { groupId, topicId, partition: 0 }
  expect(await share.state.initialize([{ ...key, stateEpoch: 1, startOffset: 0 }])).toEqual([{ ok: true }])
  let watched = share.counts()
  share.watch(() => {
    watched = share.counts()
  })
  await produce(6)
  const a = await member('a')
  await a.fetch({ ...strict(4), ...waiting })
  await a.acknowledge([...all('accept', [0, 2]), ...all('reject', [3])])
  await until(() => watched[0]?.accepted === 2, 'the listener sees the acknowledgements')
  expect(watched).toEqual([
    {
      ...key,
      topic: 'jobs',
      startOffset: 1,
      lag: 3,
      acquired: 1,
      longestLockMs: expect.any(Number),
      accepted: 2,
      archived: 1,
      deadLettered: 0,
      done: 2,
      failed: 1,
      cancelled: 0,
      skipped: 0,
    },
  ])
  expect(await share.state.summaries([key])).toMatchObject([{ startOffset: 1, deliveryCompleteCount: 2 }])
  expect(await share.state.delete([key, { ...key, partition: 9 }])).toEqual([{ ok: true }, { ok: true }])
  expect(share.counts()).toEqual([])
})

test('reset() forgets share sessions, locks and stored state', async () => {
  const { a, broker, produce, initialize, summary } = await start()
  await produce(2)
  await a.fetch()
  await a.acknowledge(all('accept', [0]))
  await broker.reset()
  expect((await a.fetch()).error).toBe('SHARE_SESSION_NOT_FOUND')
  expect((await a.fetch()).error).toBe('UNKNOWN_TOPIC_OR_PARTITION')
  expect(await summary()).toMatchObject({ errorCode: 0, startOffset: -1 })
  await initialize()
  await produce(1)
  expect((await a.fetch()).records).toEqual([{ offset: 0, deliveryCount: 1, value: 'v2' }])
})

describe('dead letters', () => {
  const enabled = { 'errors.deadletterqueue.group.enable': 'true' }
  const settings = { 'errors.deadletterqueue.topic.name': 'dlq.jobs', 'share.delivery.count.limit': 2 }

  async function lettersAt(admin: KafkaClient) {
    return (await readPartition(admin, 'dlq.jobs', 0)).flatMap(({ records }) =>
      records.map(({ key, value, headers }) => ({
        record: [key, value].map((bytes) => bytes?.toString().trim()),
        ...Object.fromEntries([...headers].map((each) => [each.key.replace('__dlq.errors.', ''), String(each.value)])),
      })),
    )
  }

  test.each([false, true])('name rejected and exhausted records; copy.record.enable=%s', async (copies) => {
    const config = { 'errors.deadletterqueue.auto.create.topics.enable': true }
    const copy = { 'errors.deadletterqueue.copy.record.enable': `${copies}` }
    const { a, admin, produce, summary } = await start({ ...settings, ...copy }, { config })
    await produce(3, { codec: 'lz4' })
    await a.fetch()
    await a.fetch({}, [...all('accept', [0]), ...all('reject', [1]), ...all('release', [2])])
    await a.acknowledge(all('release', [2]))
    await until(async () => (await summary()).startOffset === 3, 'the records are archived')
    const letter = (offset: number, count: number, message: string) => ({
      record: copies ? [`k${offset}`, `v${offset}`] : [undefined, undefined],
      ...{ topic: 'jobs', partition: '0', offset: `${offset}`, group: groupId, 'delivery.count': `${count}`, message },
      'topic.id': expect.stringMatching(/^[\w-]{22}$/),
      ...(copies && { timestamp: expect.stringMatching(/^\d{13}$/) }),
    })
    expect(await lettersAt(admin)).toEqual([
      letter(1, 1, 'Offset rejected by client.'),
      letter(2, 2, 'Offset delivery count exceeded the threshold.'),
    ])
  })

  test('wait until their topic accepts them, and lose only a value that is too large for it', async () => {
    const topics = ['jobs:2', { name: 'dlq.jobs', configs: { 'max.message.bytes': 2000 } }]
    const copy = { 'errors.deadletterqueue.copy.record.enable': 'true' }
    const { a, admin, produce, summary, configure, logged } = await start({ ...settings, ...copy }, { topics })
    for (const bytes of [1000, 3000, 1000]) await produce(1, { bytes })
    expect(await a.acknowledge(all('reject', (await a.fetch()).records))).toBe('NONE')
    const warning = () => logged.complaints().find(({ message }) => message === 'dead letters cannot be written')
    await until(() => warning() !== undefined, 'the broker warns')
    expect(warning()?.fields.problem).toContain('group.enable=true')
    expect([(await summary()).startOffset, await lettersAt(admin)]).toEqual([0, []])
    await configure(enabled, 'dlq.jobs', 'topic')
    await until(async () => (await summary()).startOffset === 3, 'the records are archived')
    expect((await lettersAt(admin)).map(({ record }) => record[1])).toEqual(['v0', undefined, 'v2'])
  })
})
