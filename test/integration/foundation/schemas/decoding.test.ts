/** Records of real clients are in apps/schema-decoding.test.ts. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { guidOf } from '../../../../src/foundation/schemas/topic/index.ts'
import { type Broker, startBroker, startCluster } from '../../../../src/index.ts'
import { type RookeryContext, rookeryGlobalSetup, sharedBroker } from '../../../../src/vitest.ts'
import { callConsole } from '../../../support/http/console.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { RegistryClient } from '../../../support/schemas/registry.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const longWait = { timeoutMs: 60_000 }
const orderSchema = JSON.stringify({
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'item', type: 'string' },
  ],
})
const hex = (digits: string) => Buffer.from(digits.replaceAll(' ', ''), 'hex')

/** Records of `_schemas`, as a registry beside the broker would write them. */
const stored = (id: number, subject: string, schema: string, schemaType?: string) => ({
  key: { keytype: 'SCHEMA', subject, version: 1, magic: 1 },
  value: { subject, version: 1, id, schemaType, schema, deleted: false },
})
const schemas = [
  stored(1, 'orders-value', orderSchema),
  stored(2, 'orders-key', '"string"'),
  stored(
    3,
    'events',
    'syntax = "proto3"; message Placed { int32 id = 1; } message Paid { int32 cents = 1; }',
    'PROTOBUF',
  ),
  stored(4, 'nulls', '{"type":"array","items":"null"}'),
]
const guid = guidOf({ type: 'AVRO', text: orderSchema, references: [] })
const tea = { key: hex('00 00000002 08 616e6e61'), value: hex('00 00000001 8280808080808020 06 746561') }
const records = [
  tea,
  { key: 'bob', value: hex('54 06 6a616d'), headers: { __value_schema_id: hex(`01${guid.replaceAll('-', '')}`) } },
  { key: tea.key, value: null },
  { value: hex('00 00000009 ff') },
  { value: hex('00 00000001 02 06 74') },
]

describe('a broker that has _schemas but no registry', () => {
  let broker: Broker
  const run = (...args: string[]) => rookeryInProcess(...args, '-b', broker.bootstrapServers)
  const formats = ['--key-format', 'schema', '--value-format', 'schema']
  async function produce(topic: string, lines: string, ...args: string[]) {
    await using folder = await temporaryFolder()
    await writeFile(join(folder.path, 'lines'), lines)
    return await run('produce', topic, '--file', join(folder.path, 'lines'), ...args)
  }

  beforeAll(async () => {
    broker = await startBroker()
    await broker.produce('_schemas', schemas, longWait)
    await broker.produce('orders', records, longWait)
  })
  afterAll(() => broker.stop())

  test('decodes the records of the test helpers, and leaves their fields as they were', async () => {
    const found = await broker.records('orders', longWait)
    expect(found.map(({ keyDecoded, valueDecoded }) => [keyDecoded, valueDecoded])).toEqual([
      ['anna', { id: 9007199254740993n, item: 'tea' }],
      [undefined, { id: 42, item: 'jam' }],
      ['anna', null],
      [null, undefined],
      [null, undefined],
    ])
    expect(Object.keys(found[0]!)).toEqual(['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers'])
    expect(inspect(found[0])).toContain("item: 'tea'")
    expect(await broker.produce('copies', tea, longWait)).toMatchObject([{ keyDecoded: 'anna' }])
    await expect(broker.waitForRecords('copies', 2, { timeoutMs: 1 })).rejects.toThrow('"item":"tea"')
  })

  test('decodes a record whose schema is registered during a wait', async () => {
    await broker.produce('late', tea, longWait)
    const seen: unknown[] = []
    const waiting = broker.waitForRecords('late', ({ valueDecoded }) => seen.push(valueDecoded) === 2, longWait)
    await expect.poll(() => seen, { timeout: 60_000 }).toHaveLength(1)
    await broker.produce('_schemas', stored(5, 'late-value', '"int"'), longWait)
    await broker.produce('late', { value: hex('00 00000005 0e') }, longWait)
    expect(await waiting).toMatchObject([{ valueDecoded: 7 }])
  })

  test('prints JSON with consume, and says why a record stays undecoded', async () => {
    const { code, stdout, stderr } = await run('consume', 'orders', '--exit', '-k', ' ', ...formats)
    expect(stdout.split('\n')).toEqual([
      '"anna" {"id":9007199254740993,"item":"tea"}',
      '"bob" {"id":42,"item":"jam"}',
      '"anna" null',
      'null "0x0000000009ff"',
      'null "0x0000000001020674"',
      '',
    ])
    expect(stderr).toContain('The key of orders-0@1 is not decoded. It is text without a schema id')
    expect(stderr).toContain('The value of orders-0@3 is not decoded. Schema 9 is not in the topic _schemas')
    expect(stderr).toContain('@4 is not decoded. Avro schema 1: The data does not fit its schema at field item')
    expect(code).toBe(0)
    const filtered = await run('consume', 'orders', '--last', '9', '--key', ' "anna"', '--format', '%o %k', ...formats)
    expect(filtered.stdout).toBe('0 "anna"\n2 "anna"\n')
  })

  test('adds the decoded parts to the lines of consume --json, which produce takes in both ways', async () => {
    const plain = await run('consume', 'orders', '--exit', '--json', '-n', '1')
    const { stdout } = await run('consume', 'orders', '--exit', '--json', '-n', '1', ...formats)
    expect(stdout).toBe(
      plain.stdout.replace(/}\n/, ',"keyDecoded":"anna","valueDecoded":{"id":9007199254740993,"item":"tea"}}\n'),
    )
    await produce('again', stdout, '--json')
    const subjects = ['--key-schema', 'orders-key', '--value-schema', '1']
    await produce('again', stdout.replace('"item":"tea"', '"item":"pie"'), '--json', ...formats, ...subjects)
    expect(await broker.records('again', longWait)).toMatchObject([
      tea,
      { key: tea.key, valueDecoded: { item: 'pie' } },
    ])
    expect((await produce('again', '{"valueDecoded":1}', '--json')).stderr).toContain(
      'valueDecoded needs --value-format schema',
    )
  })

  test('encodes lines with produce, and writes nothing of a file with a bad line', async () => {
    const args = ['--value-format', 'schema', '--value-schema', 'events', '--value-message', 'Paid', '--null', '-']
    expect((await produce('events', '\uFEFF{"cents":5}\r\n\r\n-\r\n', ...args)).code).toBe(0)
    const refused = await produce('events', '{"cents":6}\n{"cents":"all"}\n', ...args)
    expect(refused.stderr).toMatch(/The value of .*line 2.* cannot be written with schema 3\. .*Paid\.cents/i)
    expect((await broker.records('events', longWait)).map(({ value }) => value)).toEqual([
      hex('00 00000003 0202 0805'),
      null,
    ])
  })

  test.for([
    [
      ['--value-format', 'schema'],
      'has no subject order-value: register a schema, or choose one with --value-schema. Did you mean orders-value?',
    ],
    [
      ['--value-format', 'schema', '--value-schema', '1', '--value-message', 'A'],
      '--value-message is only for Protobuf',
    ],
    [['--key-schema', '1'], '--key-schema and --key-message require --key-format schema'],
  ] as const)('refuses produce %j', async ([args, message]) => {
    expect(await produce('order', '{}', ...args)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) })
  })

  test('shows and searches decoded records in the console', async () => {
    const url = await broker.console()
    const search = async (input: object) => (await callConsole(url, 'messages', { topic: 'orders', ...input })).records
    expect(await search({ text: '"ID":42' })).toMatchObject([
      { offset: 1, match: { field: 'value', text: '"id":42' }, decoded: { value: { json: '{"id":42,"item":"jam"}' } } },
    ])
    expect((await search({ key: 'anna' })).map(({ offset }) => offset)).toEqual([2, 0])
    expect(await callConsole(url, 'message', { topic: 'orders', partition: 0, offset: 0 })).toMatchObject({
      valueBase64: tea.value.toString('base64'),
      decoded: { key: { schema: 'Avro schema 2', json: '"anna"' }, value: { schema: 'Avro schema 1' } },
    })
  })

  test('decodes the records after one that exceeds a limit', async () => {
    const values = ['04 00', '80b48913 00', '02 00'].map((payload) => ({ value: hex(`00 00000004 ${payload}`) }))
    const written = await broker.produce('nulls', values, longWait)
    expect(written.map(({ valueDecoded }) => valueDecoded)).toEqual([[null, null], undefined, [null]])
  })
})

test('the test helpers of a cluster decode records', async () => {
  await using cluster = await startCluster({ schemaRegistry: true })
  await new RegistryClient(cluster.schemaRegistryUrl).register('orders-value', { schema: orderSchema })
  await cluster.produce('orders', { value: tea.value }, longWait)
  expect(await cluster.records('orders', longWait)).toMatchObject([{ valueDecoded: { item: 'tea' } }])
})

test('the shared broker of rookery/vitest decodes records, also for a predicate', async () => {
  let context: RookeryContext | undefined
  const provide = (_key: string, value: RookeryContext) => {
    context = value
  }
  const stop = await rookeryGlobalSetup()({ provide, onTestsRerun: () => {} })
  try {
    const broker = sharedBroker(context!)
    await broker.produce('_schemas', schemas, longWait)
    await broker.produce('orders', records, longWait)
    const found = await broker.waitForRecords('orders', ({ valueDecoded }) => valueDecoded?.item === 'tea', longWait)
    expect(found).toMatchObject([{ offset: 0, keyDecoded: 'anna', valueDecoded: { id: 9007199254740993n } }])
  } finally {
    await stop()
  }
})
