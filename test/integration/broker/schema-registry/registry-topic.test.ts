/** The Kafka side of the schema registry: conditional appends, the topic `_schemas`, and validated topics. */
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Interceptor } from '../../../../src/broker/api/index.ts'
import { memoryRaftStorage } from '../../../../src/broker/node/index.ts'
import { openSchemaRegistry } from '../../../../src/broker/schema-registry/index.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { createMemoryFiles, createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import {
  apis,
  type BatchOptions,
  buildBatch,
  ErrorCode,
  type RecordInput,
} from '../../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { type Broker, type BrokerOptions, startBroker } from '../../../../src/index.ts'
import { connect, readPartition } from '../../../support/clients/kafka-connection.ts'
import { until } from '../../../support/condition.ts'
import { Scraped } from '../../../support/http/scraped.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { startNode } from '../../../support/in-process/start-node.ts'
import { BrokerProcess } from '../../../support/processes/broker-process.ts'
import { avroRecord, RegistryClient, withSchemaId } from '../../../support/schemas/registry.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

async function start(options: BrokerOptions) {
  const broker = await startBroker(options)
  const client = await connect(broker.bootstrapServers)
  const stop = () => {
    client.close()
    return broker.stop()
  }
  onTestFinished(stop)
  return { broker, client, stop, registry: new RegistryClient(broker.schemaRegistryUrl) }
}

type Content = Omit<RecordInput, 'timestamp'>

async function produce(
  client: KafkaClient,
  name: string,
  contents: readonly Content[],
  { expectedEndOffset = -1, ...options }: Partial<BatchOptions> & { expectedEndOffset?: number } = {},
) {
  const records = buildBatch({ records: contents.map((each) => ({ timestamp: Date.now(), ...each })), ...options })
  const topicData = [{ name, partitionData: [{ index: 0, records, expectedEndOffset }] }]
  const { responses } = await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
  return responses[0]!.partitionResponses[0]!
}

const pair = { key: Buffer.from('k'), value: Buffer.from('v') }

async function rookery({ bootstrapServers }: Broker, line: string): Promise<string> {
  const { stdout, stderr } = await rookeryInProcess(...line.split(' '), '-b', bootstrapServers)
  return stdout + stderr
}

describe('a conditional append', () => {
  test('is rejected with the end of the log unless the log ends at its offset', async () => {
    const { client } = await start({ topics: ['t'] })
    expect(await produce(client, 't', [pair, pair], { expectedEndOffset: 0 })).toMatchObject({ errorCode: 0 })
    for (const expectedEndOffset of [0, 1, 3]) {
      const response = await produce(client, 't', [pair], { expectedEndOffset })
      expect(response).toMatchObject({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE, baseOffset: 2 })
    }
    expect(await produce(client, 't', [pair], { expectedEndOffset: 2 })).toMatchObject({ errorCode: 0, baseOffset: 2 })
  })

  test('wins alone, also when the batches wait for decompression', async () => {
    const { client } = await start({ topics: [{ name: 't', configs: { 'cleanup.policy': 'compact' } }] })
    const large = { ...pair, value: Buffer.alloc(1_000_000) }
    const race = Array.from({ length: 5 }, () => produce(client, 't', [large], { codec: 'gzip', expectedEndOffset: 0 }))
    expect((await Promise.all(race)).map(({ errorCode }) => errorCode)).toEqual([0, 1, 1, 1, 1])
  })
})

describe('_schemas', () => {
  test('cannot be written, deleted, widened or reconfigured while the registry is on, and can afterwards', async () => {
    await using folder = await temporaryFolder()
    const { broker, client, registry, stop } = await start({ schemaRegistry: true, storage: folder.path })
    await registry.register('s', avroRecord('a'))
    expect(await produce(client, '_schemas', [pair])).toMatchObject({ errorCode: ErrorCode.POLICY_VIOLATION })
    expect(await rookery(broker, 'topics delete _schemas --yes')).toContain('cannot be deleted')
    const topics = [{ name: '_schemas', count: 2, assignments: null }]
    const { results } = await client.request(apis.CreatePartitions, 3, {
      topics,
      timeoutMs: 30_000,
      validateOnly: false,
    })
    expect(results[0]?.errorMessage).toContain('one partition')
    const alter = async (name: string, value: string) => {
      const configs = [{ name, configOperation: 0, value }]
      const resources = [{ resourceType: 2, resourceName: '_schemas', configs }]
      const { responses } = await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
      return responses[0]?.errorMessage
    }
    expect(await alter('cleanup.policy', 'compact,delete')).toContain('must be compact')
    expect(await alter('schema.registry.store', 'false')).toContain('must keep')
    expect(await alter('segment.ms', '100000')).toBeNull()
    await stop()
    const without = await start({ storage: folder.path })
    expect(await produce(without.client, '_schemas', [pair])).toMatchObject({ errorCode: 0 })
    await without.stop()
  })

  test('of another registry is continued, and gives the same answers after compaction and a restart', async () => {
    await using folder = await temporaryFolder()
    const config = { 'log.cleaner.backoff.ms': 10 }
    const configs = { 'segment.ms': 1, 'delete.retention.ms': 0, 'min.cleanable.dirty.ratio': 0 }
    const topics = [{ name: '_schemas', configs }]
    const before = await start({ storage: folder.path, topics })
    const spaced = JSON.stringify(JSON.parse(avroRecord('a').schema), null, 1)
    const stored = (subject: string, id: number, schema: string) => ({
      key: { subject, version: 1, magic: 0, keytype: 'SCHEMA' },
      value: { subject, version: 1, id, schema },
    })
    await before.broker.produce('_schemas', [
      { key: { keytype: 'NOOP', magic: 0 }, value: null },
      stored('kept', 21, spaced),
      stored('gone', 41, '"int"'),
      { key: { keytype: 'CONFIG', subject: null, magic: 0 }, value: { compatibilityLevel: 'FULL' } },
    ])
    await before.stop()

    const { registry, client, stop } = await start({ storage: folder.path, schemaRegistry: true, config })
    expect(await registry.register('kept', avroRecord('a'))).toBe(21)
    await registry.call('DELETE /subjects/gone/versions/1')
    await registry.call('DELETE /subjects/gone/versions/1?permanent=true')
    let isNormalizing = false
    await until(async () => {
      isNormalizing = !isNormalizing
      await registry.call('PUT /config/filler', { normalize: isNormalizing }) // rolls a segment
      const records = (await readPartition(client, '_schemas', 0)).flatMap((batch) => batch.records)
      return records.every(({ value }) => !String(value).includes('gone'))
    }, 'compaction has removed the deleted schema')
    await stop()

    const after = await start({ storage: folder.path, schemaRegistry: true })
    expect(await after.registry.call('GET /schemas?deleted=true')).toMatchObject([{ id: 21, schema: spaced }])
    expect(await after.registry.call('GET /config')).toEqual({ compatibilityLevel: 'FULL' })
    expect(await after.registry.register('new', avroRecord('b'))).toBe(42)
    await after.stop()
  })

  test('with several partitions is named in the error, and is replaced once it is deleted', async () => {
    const { broker, registry } = await start({ schemaRegistry: true, topics: ['_schemas:3'] })
    expect(await registry.error('GET /subjects')).toMatch(/^50001 Topic _schemas has 3 partitions/)
    await rookery(broker, 'topics delete _schemas --yes')
    expect(await registry.register('s', avroRecord('a'))).toBe(1)
  })
})

test.for(['before', 'after'])(
  'a change whose connection breaks %s its append is stored once and succeeds',
  async (when) => {
    let produceCount = 0
    const interceptor: Interceptor = {
      isActive: true,
      intercept: async (served, request, context) => {
        const handle = () => served.handle(request as never, context)
        if (served.api !== apis.Produce || produceCount++ !== 1) return await handle()
        if (when === 'after') await handle()
        return { close: 'Closed by the test' }
      },
    }
    const overrides = { listeners: 'PLAINTEXT://localhost:0', 'log.dirs': '/memory' }
    const node = await startNode({
      config: parseConfig({ overrides: { ...overrides, 'schema.registry.listeners': 'http://localhost:0' } }),
      platform: { ...createRealPlatform(), files: createMemoryFiles() },
      logger: silentLogger,
      openRaftStorage: memoryRaftStorage,
      openSchemaRegistry,
      interceptor,
    })
    onTestFinished(() => node.stop())
    const registry = new RegistryClient(node.schemaRegistryUrl)
    await registry.register('s', avroRecord('a'))
    // Decided again after its own append, this would be "soft-deleted already".
    expect(await registry.call('DELETE /subjects/s')).toEqual([1])
    expect(produceCount).toBeGreaterThanOrEqual(when === 'before' ? 3 : 2)
  },
)

describe('a topic with schema validation', () => {
  const topic = (...parts: string[]) => ({
    name: 'orders',
    configs: Object.fromEntries(parts.map((part) => [`confluent.${part}.schema.validation`, 'true'])),
  })

  test.for(['none', 'gzip'] as const)('names the records at fault in a batch with codec %s', async (codec) => {
    const { broker, client, registry } = await start({ schemaRegistry: true, topics: [topic('key', 'value')] })
    const { id, guid } = await registry.call('POST /subjects/orders-value/versions', avroRecord('a'))
    const keyId = await registry.register('orders-key', { schema: '"string"' })
    const header = { key: '__value_schema_id', value: Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex') }
    const valid = [
      { key: withSchemaId(keyId), value: withSchemaId(id) },
      { key: withSchemaId(keyId), value: null },
      { value: Buffer.from('unframed'), headers: [header] },
    ]
    const invalid = [{ value: withSchemaId(keyId) }, { value: Buffer.from('{}') }, { key: withSchemaId(99) }]
    // A starved registry may not catch up in time, and producers retry that.
    const send = async (contents: readonly Content[]): ReturnType<typeof produce> => {
      const response = await produce(client, 'orders', contents, { codec })
      return response.errorCode === ErrorCode.NOT_ENOUGH_REPLICAS ? await send(contents) : response
    }
    const response = await send([...valid, ...invalid])
    expect(response.errorCode).toBe(ErrorCode.INVALID_RECORD)
    expect(response.recordErrors.map((each) => `${each.batchIndex} ${each.batchIndexErrorMessage}`)).toEqual([
      '3 The value has schema 2, which is not a version of subject orders-value',
      '4 The value has no schema id: serialize it with a schema of subject orders-value',
      '5 The key has schema 99, which is not a version of subject orders-key',
    ])
    expect(await send(valid)).toMatchObject({ errorCode: 0, baseOffset: 0 })
    await registry.call('DELETE /subjects/orders-value')
    expect(await send(valid)).toMatchObject({ errorCode: ErrorCode.INVALID_RECORD })

    const scraped = await Scraped.from(new URL(await broker.console()).host)
    const metric = (name: string, labels = {}) => scraped.sum(`rookery_schema_registry_${name}`, labels)
    expect(['subjects', 'versions', 'schemas', 'rejected_batches_total'].map((name) => metric(name))).toEqual([
      2, 2, 2, 2,
    ])
    expect([metric('responses_total', { status: 200 }), metric('request_duration_seconds_count')]).toEqual([3, 3])
    expect(['up_to_date', 'write_conflicts_total', 'failed_logins_total'].map((name) => metric(name))).toEqual([
      1, 0, 0,
    ])
  })

  test("takes kafkajs's first record after a restart, and fails its send of plain text", async () => {
    await using folder = await temporaryFolder()
    const options = { schemaRegistry: true, storage: folder.path, topics: [topic('value')] } as const
    const first = await start(options)
    const id = await first.registry.register('orders-value', avroRecord('a'))
    await first.stop()
    const { broker, stop } = await start(options)
    const kafka = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    const send = (value: Buffer | string) => producer.send({ topic: 'orders', messages: [{ key: 'any', value }] })
    await send(withSchemaId(id))
    await expect(send('text')).rejects.toMatchObject({ type: 'INVALID_RECORD' })
    await producer.disconnect()
    expect(await broker.records('orders')).toHaveLength(1)
    await stop()
  })

  test('gets a retriable error while the schemas cannot be read', async () => {
    const { client } = await start({ schemaRegistry: true, topics: [topic('value'), '_schemas:2'] })
    const response = await produce(client, 'orders', [{ value: withSchemaId(1) }])
    expect(response.errorCode).toBe(ErrorCode.NOT_ENOUGH_REPLICAS)
  })

  test('rejects every record on a broker without a registry, and says why', async () => {
    const { client } = await start({ topics: [topic('value')] })
    expect(await produce(client, 'orders', [{ value: withSchemaId(1) }])).toMatchObject({
      errorCode: ErrorCode.INVALID_RECORD,
      errorMessage: expect.stringContaining('schema.registry.listeners'),
    })
  })
})

test('a port that is taken fails the start with a message that names the setting', async () => {
  const { broker } = await start({ schemaRegistry: true })
  const port = Number(new URL(broker.schemaRegistryUrl!).port)
  await expect(startBroker({ schemaRegistry: { port } })).rejects.toThrow(/in use.*schema\.registry\.listeners/)
})

test('rookery start --schema-registry logs its address, and keeps an acknowledged schema through kill -9', async () => {
  await using folder = await temporaryFolder()
  for (const fields of ['a', 'a b?']) {
    await using broker = await BrokerProcess.start({ folder: folder.path, args: ['--schema-registry', '0'] })
    const serving = () => broker.logLines().find(({ msg }) => msg === 'serving')
    await until(() => serving() !== undefined, 'the broker has logged its addresses')
    const registry = new RegistryClient(serving()?.schemaRegistry as string)
    const { version } = await registry.call('POST /subjects/s/versions', avroRecord(fields))
    expect(version).toBe(fields.split(' ').length)
  }
})
