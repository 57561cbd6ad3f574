import { connect } from 'node:net'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { avroRecord, RegistryClient } from '../../../support/schemas/registry.ts'

let broker: Broker
let registry: RegistryClient

beforeAll(async () => {
  broker = await startBroker({ schemaRegistry: true })
  registry = new RegistryClient(broker.schemaRegistryUrl)
})
beforeEach(() => broker.reset({ schemas: true }))
afterAll(() => broker.stop())

const customer = avroRecord('id', 'Customer')
const orderOf = (version: number) => ({
  schema: JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'customer', type: 'Customer' }] }),
  references: [{ name: 'Customer', subject: 'customer', version }],
})

describe('registering a schema', () => {
  test('makes it readable by id, guid, version and content', async () => {
    const { schema } = avroRecord('a')
    const registered = await registry.call('POST /subjects/orders-value/versions', { schema })
    const { id, guid } = registered
    expect(registered).toEqual({ subject: 'orders-value', version: 1, id, guid, schemaType: 'AVRO', schema })
    const versions = '/subjects/orders-value/versions'
    for (const path of [`/schemas/ids/${id}`, `/schemas/guids/${guid}`, `${versions}/1`, `${versions}/latest`]) {
      expect(await registry.call(`GET ${path}`), path).toEqual(registered)
    }
    expect(await registry.call('POST /subjects/orders-value?normalize=False', { schema })).toEqual(registered)
    expect(await registry.call('GET /schemas')).toEqual([registered])
    expect((await registry.send(`GET ${versions}/-1/schema`)).text).toBe(schema)
    expect((await registry.send(`GET /schemas/ids/${id}/schema`)).text).toBe(schema)
    expect(await registry.call(`GET /schemas/guids/${guid}/ids`)).toEqual([{ context: '.', id }])
  })

  test('again, in any spelling and in any subject, gives the same id', async () => {
    const id = await registry.register('a', avroRecord('x'))
    const spaced = { schema: `\ufeff${JSON.stringify(JSON.parse(avroRecord('x').schema), null, 2)}\r\n` }
    expect([await registry.register('a', spaced), await registry.register('b', spaced)]).toEqual([id, id])
    expect(await registry.register('a', avroRecord('x y?'))).toBe(id + 1)
    expect(await registry.call('GET /subjects/a/versions')).toEqual([1, 2])
    expect(await registry.call(`GET /schemas/ids/${id}/subjects`)).toEqual(['a', 'b'])
    expect(await registry.call(`GET /schemas/ids/${id}/versions?offset=1`)).toEqual([{ subject: 'b', version: 1 }])
  })

  test('with normalize ignores the order of JSON keys, by the query or by the setting', async () => {
    const bodyOf = (schema: object) => ({ schemaType: 'JSON', schema: JSON.stringify(schema) })
    const id = await registry.register('a', bodyOf({ type: 'string', title: 'Name' }))
    const reordered = bodyOf({ title: 'Name', type: 'string' })
    expect(await registry.error('POST /subjects/a', reordered)).toMatch(/^40403 /)
    expect(await registry.call('POST /subjects/a?normalize=true', reordered)).toMatchObject({ id, schemaType: 'JSON' })
    await registry.call('PUT /config', { normalize: true })
    expect(await registry.register('a', reordered)).toBe(id)
    expect(await registry.error('POST /subjects/a/versions', avroRecord('x'))).toMatch(/^409 .*type JSON, not AVRO/)
  })

  test('as Protobuf text makes it readable as a descriptor, which names the same version', async () => {
    const schemaType = 'PROTOBUF'
    const id = await registry.register('a', { schemaType, schema: 'syntax = "proto3"; message A { int32 x = 1; }' })
    const { schema } = await registry.call(`GET /schemas/ids/${id}?format=serialized`)
    expect(schema).toMatch(/^[\w+/]+=*$/)
    const found = await registry.call('POST /subjects/a', { schemaType, schema })
    expect(found).toMatchObject({ id, schema: expect.stringContaining('int32 x = 1;') })
  })

  test('from many clients at once makes one version', async () => {
    const ids = await Promise.all(Array.from({ length: 30 }, () => registry.register('a', avroRecord('x'))))
    expect(new Set(ids).size).toBe(1)
    expect(await registry.call('GET /subjects/a/versions')).toEqual([1])
  })

  test.each(['a/b', '..', 'sp ace?#%', 'größe ✓', ':a:'])('works under the subject %s', async (subject) => {
    await registry.register(subject, avroRecord('x'))
    expect(await registry.call('GET /subjects')).toEqual([subject])
  })

  test('with other metadata makes a new version, and returns the metadata', async () => {
    const metadata = { properties: { owner: 'shop' } }
    const plain = await registry.register('a', { ...avroRecord('x'), metadata: null, ruleSet: null, id: -1 })
    const id = await registry.register('a', { ...avroRecord('x'), metadata })
    expect(id).not.toBe(plain)
    expect(await registry.call(`GET /schemas/ids/${id}`)).toMatchObject({ version: 2, metadata })
  })
})

describe('metadata and rules', () => {
  const ruleSet = { domainRules: [{ name: 'mask', tags: ['PII'] }] }
  const metadata = { properties: { owner: 'shop' } }
  const add = (body: object) => registry.call('POST /subjects/a/versions', body)

  test('pass to a new version, which the same request finds again', async () => {
    const plainId = await registry.register('other', avroRecord('x y?'))
    await add({ ...avroRecord('x'), ruleSet, metadata })
    const second = await add(avroRecord('x y?'))
    expect(second).toMatchObject({ version: 2, ruleSet, metadata })
    expect(second.id).not.toBe(plainId)
    const third = await add({ ...avroRecord('x z?'), ruleSet: {} })
    expect([third.ruleSet, third.metadata]).toEqual([{}, metadata])
    expect(await add(avroRecord('x y?'))).toEqual(second)
    expect(await registry.call('POST /subjects/a', avroRecord('x y?'))).toEqual(second)
  })

  test('can be changed without a schema', async () => {
    expect(await registry.error('POST /subjects/a/versions', { ruleSet })).toMatch(/^42201 schema must be/)
    await add({ ...avroRecord('x'), ruleSet })
    await add({ ruleSet: {} })
    for (const _attempt of [1, 2])
      expect(await add({ ruleSet })).toMatchObject({ ...avroRecord('x'), version: 3, ruleSet })
  })

  test('do not pass to an imported version', async () => {
    const { id } = await add({ ...avroRecord('x'), ruleSet })
    await registry.call('PUT /mode/a?force=true', { mode: 'IMPORT' })
    expect(await add({ ...avroRecord('y'), id: id + 1 })).not.toHaveProperty('ruleSet')
  })

  test('refuse propagateSchemaTags only if a new version would lose tags', async () => {
    const tagged = { schema: '{"type":"string","confluent:tags":["PII"]}', propagateSchemaTags: true }
    await add({ schema: '"string"' })
    for (const _attempt of [1, 2]) expect(await add(tagged)).toMatchObject({ version: 2 })
    expect(await registry.error('POST /subjects/a/versions', { ...tagged, schema: '"bytes"' })).toMatch(
      /tags of version 2/,
    )
  })

  test('match a request that leaves out confluent:version', async () => {
    const first = await add({
      ...avroRecord('x'),
      metadata: { properties: { owner: 'shop', 'confluent:version': '1' } },
    })
    expect(await add({ ...avroRecord('x'), metadata })).toEqual(first)
  })

  test('are not left without the tags that a request asks for', async () => {
    const body = { ...avroRecord('x'), schemaTagsToAdd: [{ tags: ['PII'] }] }
    expect(await registry.error('POST /subjects/a/versions', body)).toMatch(/^42201 schemaTagsToAdd must be left out/)
  })
})

describe('a descriptor with tags', () => {
  const user = (tag?: string) => ({
    schemaType: 'PROTOBUF',
    schema: `syntax = "proto3"; import "confluent/meta.proto"; message User { string card = 1 ${tag ? `[(confluent.field_meta).tags = "${tag}"]` : ''}; }`,
  })
  const descriptorOf = async (tag: string) => {
    const { schemaType, schema } = await registry.call('POST /subjects/other/versions?format=serialized', user(tag))
    return { schemaType, schema }
  }

  test('finds the version that 0.7.0 stored without them, until its text is registered', async () => {
    const [tagged, retagged] = [await descriptorOf('PII'), await descriptorOf('PCI')]
    // An import stores the same record as 0.7.0 did.
    await registry.call('PUT /mode/a', { mode: 'IMPORT' })
    await registry.call('POST /subjects/a/versions', { ...user(), id: 900 })
    await registry.call('DELETE /mode/a')
    expect(await registry.register('a', tagged)).toBe(900)
    const newId = await registry.register('a', user('PII'))
    expect(newId).not.toBe(900)
    expect(await registry.register('a', tagged)).toBe(newId)
    expect(await registry.call('POST /subjects/a/versions', retagged)).toMatchObject({ version: 3 })
  })

  test('becomes a new version of a schema that never had them', async () => {
    const tagged = await descriptorOf('PII')
    await registry.register('a', user())
    expect(await registry.call('POST /subjects/a', tagged)).toMatchObject({ version: 1 })
    expect(await registry.call('POST /subjects/a/versions', tagged)).toMatchObject({
      version: 2,
      schema: expect.stringContaining('PII'),
    })
  })
})

test('the test helpers refuse a decimal in quotes, and keep NaN', async () => {
  const price = { name: 'price', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 } }
  const fields = [price, { name: 'rate', type: ['null', 'double'] }]
  await registry.register('sales-value', { schema: JSON.stringify({ type: 'record', name: 'Sale', fields }) })
  const produce = (value: object) => broker.produce('sales', [{ value }], { valueSchema: true })
  await expect(produce({ price: '12', rate: 1 })).rejects.toThrow('a number without quotes')
  await produce({ price: 12, rate: Number.NaN })
  expect(await broker.records('sales')).toMatchObject([{ valueDecoded: { price: 12, rate: 'NaN' } }])
})

test('lists are filtered by prefix and paged', async () => {
  for (const subject of ['b-2', 'a', 'b-1']) await registry.register(subject, avroRecord('x'))
  await registry.register('b-1', avroRecord('x y?'))
  expect(await registry.call('GET /subjects?subjectPrefix=:*:')).toEqual(['a', 'b-1', 'b-2'])
  expect(await registry.call('GET //subjects/?subjectPrefix=b&offset=1&limit=1')).toEqual(['b-2'])
  expect(await registry.call('GET /schemas?subjectPrefix=b&latestOnly=true')).toMatchObject([
    { subject: 'b-1', version: 2 },
    { subject: 'b-2', version: 1 },
  ])
})

test('the registry describes itself', async () => {
  expect(await registry.call('GET /schemas/types')).toEqual(['AVRO', 'JSON', 'PROTOBUF'])
  expect(await registry.call('GET /contexts')).toEqual(['.'])
  expect(await registry.call('GET /associations/resources/-/orders?associationType=value')).toEqual([])
  expect((await registry.call('GET /v1/metadata/id')).scope.clusters['kafka-cluster']).toBe(broker.clusterId)
})

describe('compatibility', () => {
  // Version 1 has a field that version 2 lacks, and the reverse. Only transitive levels look at version 1.
  const candidates = ['b', 'b c', 'c?', 'b a', 'a? b']
  test.each([
    ['NONE', [true, true, true, true, true]],
    ['BACKWARD', [true, false, true, false, true]],
    ['BACKWARD_TRANSITIVE', [false, false, true, false, false]],
    ['FORWARD', [true, true, false, true, true]],
    ['FORWARD_TRANSITIVE', [false, false, false, true, true]],
    ['FULL', [true, false, false, false, true]],
    ['FULL_TRANSITIVE', [false, false, false, false, false]],
  ])('%s gives the verdicts %j', async (compatibility, verdicts) => {
    await registry.call('PUT /config', { compatibility: 'NONE' })
    for (const fields of ['a', 'b']) await registry.register('s', avroRecord(fields))
    expect(await registry.call('PUT /config/s', { compatibility })).toEqual({ compatibility })
    const check = (fields: string) => registry.call('POST /compatibility/subjects/s/versions', avroRecord(fields))
    expect(await Promise.all(candidates.map(check))).toEqual(verdicts.map((each) => ({ is_compatible: each })))
  })

  test('rejects a registration with a message that names the level, the version and the field', async () => {
    await registry.register('s', avroRecord('a'))
    const candidate = avroRecord('a price')
    expect(await registry.error('POST /subjects/s/versions', candidate)).toMatch(/^409 .*BACKWARD.*version 1.*price/)
    const { messages } = await registry.call('POST /compatibility/subjects/s/versions/1?verbose=true', candidate)
    expect(messages).toEqual([expect.stringContaining('price')])
  })

  test('ignores deleted versions, and holds for the first schema of a subject', async () => {
    const check = () => registry.call('POST /compatibility/subjects/s/versions/latest', avroRecord('b'))
    expect(await check()).toEqual({ is_compatible: true })
    await registry.register('s', avroRecord('a'))
    expect(await check()).toEqual({ is_compatible: false })
    await registry.call('DELETE /subjects/s/versions/1')
    expect(await check()).toEqual({ is_compatible: true })
  })

  test('of a subject falls back to that of the registry', async () => {
    expect(await registry.call('GET /config')).toEqual({ compatibilityLevel: 'BACKWARD' })
    await registry.call('PUT /config', { compatibility: 'full' })
    expect(await registry.error('GET /config/s')).toMatch(/^40408 /)
    await registry.call('PUT /config/s', { compatibility: 'NONE' })
    expect(await registry.call('DELETE /config/s')).toEqual({ compatibilityLevel: 'NONE' })
    expect(await registry.call('GET /config/s?defaultToGlobal=True')).toEqual({ compatibilityLevel: 'FULL' })
  })
})

describe('deleting', () => {
  test('a version hides it first, and only a permanent delete removes its id', async () => {
    await registry.register('s', avroRecord('a'))
    const id = await registry.register('s', avroRecord('a b?'))
    expect(await registry.error('DELETE /subjects/s/versions/2?permanent=true')).toMatch(/^40407 /)
    expect(await registry.call('DELETE /subjects/s/versions/latest')).toBe(2)
    expect(await registry.error('DELETE /subjects/s/versions/2')).toMatch(/^40406 /)
    expect(await registry.error('GET /subjects/s/versions/2')).toMatch(/^40402 /)
    expect(await registry.error('POST /subjects/s', avroRecord('a b?'))).toMatch(/^40403 /)
    expect(await registry.call('GET /subjects/s/versions?deleted=true')).toEqual([1, 2])
    expect(await registry.call(`GET /schemas/ids/${id}`)).toMatchObject(avroRecord('a b?'))
    expect(await registry.call('DELETE /subjects/s/versions/2?permanent=true')).toBe(2)
    expect(await registry.error(`GET /schemas/ids/${id}`)).toMatch(/^40403 /)
    expect(await registry.register('s', avroRecord('a c?'))).toBe(id + 1)
  })

  test('a subject removes its settings, and its version numbers go on', async () => {
    const id = await registry.register('s', avroRecord('a'))
    await registry.call('PUT /config/s', { compatibility: 'NONE' })
    expect(await registry.error('DELETE /subjects/s?permanent=true')).toMatch(/^40405 /)
    expect(await registry.call('DELETE /subjects/s')).toEqual([1])
    expect(await registry.error('DELETE /subjects/s')).toMatch(/^40404 /)
    expect(await registry.error('GET /config/s')).toMatch(/^40408 /)
    expect([await registry.call('GET /subjects'), await registry.call('GET /subjects?deleted=true')]).toEqual([
      [],
      ['s'],
    ])
    expect(await registry.call('POST /subjects/s/versions', avroRecord('a'))).toMatchObject({ id, version: 2 })
    await registry.call('DELETE /subjects/s')
    expect(await registry.call('DELETE /subjects/s?permanent=true')).toEqual([1, 2])
    expect(await registry.error('DELETE /subjects/s')).toMatch(/^40401 /)
  })
})

describe('a reference', () => {
  test('must exist, and -1 is stored as the latest version', async () => {
    expect(await registry.error('POST /subjects/order/versions', orderOf(1))).toMatch(/^42201 .*version 1 of subject/)
    await registry.register('customer', customer)
    const id = await registry.register('order', orderOf(-1))
    expect(await registry.call(`GET /schemas/ids/${id}`)).toMatchObject({ references: orderOf(1).references })
    expect(await registry.register('order', orderOf(1))).toBe(id)
    expect(await registry.call('GET /subjects/customer/versions/1/referencedby')).toEqual([id])
  })

  test('takes part in the comparison', async () => {
    await registry.call('PUT /config/customer', { compatibility: 'NONE' })
    for (const body of [customer, avroRecord('id rank', 'Customer')]) await registry.register('customer', body)
    await registry.register('order', orderOf(1))
    expect(await registry.error('POST /subjects/order/versions', orderOf(2))).toMatch(/^409 .*rank/)
  })

  test('keeps its target for as long as the referring id can be read', async () => {
    await registry.register('customer', customer)
    await registry.register('order', orderOf(1))
    expect(await registry.error('DELETE /subjects/customer/versions/1')).toMatch(/^42206 .*subject 'order'/)
    for (const subject of ['order', 'customer']) await registry.call(`DELETE /subjects/${subject}`)
    expect(await registry.error('POST /subjects/other/versions', orderOf(1))).toMatch(/^42201 /)
    expect(await registry.error('DELETE /subjects/customer?permanent=true')).toMatch(/^42206 /)
    for (const subject of ['order', 'customer']) await registry.call(`DELETE /subjects/${subject}?permanent=true`)
  })
})

describe('the mode', () => {
  test('READONLY rejects every change but that of the mode, and still finds known schemas', async () => {
    const id = await registry.register('s', avroRecord('a'))
    expect(await registry.call('PUT /mode', { mode: 'READONLY' })).toEqual({ mode: 'READONLY' })
    expect(await registry.register('s', avroRecord('a'))).toBe(id)
    expect(await registry.error('POST /subjects/s/versions', avroRecord('a b?'))).toMatch(/^42205 /)
    expect(await registry.error('PUT /config/s', { compatibility: 'NONE' })).toMatch(/^42205 /)
    expect(await registry.error('DELETE /subjects/s')).toMatch(/^42205 /)
    expect(await registry.error('GET /mode/s')).toMatch(/^40409 /)
    await registry.call('PUT /mode/s', { mode: 'READWRITE' })
    await registry.register('s', avroRecord('a b?'))
    await registry.call('PUT /mode', { mode: 'READONLY_OVERRIDE' })
    expect(await registry.error('DELETE /subjects/s')).toMatch(/^42205 /)
  })

  test('IMPORT takes ids and versions without a comparison, but never changes their meaning', async () => {
    const taken = await registry.register('old', avroRecord('z'))
    const id = taken + 100
    const path = 'POST /subjects/s/versions'
    expect(await registry.error(path, { ...avroRecord('a'), id })).toMatch(/^42205 .*IMPORT/)
    expect(await registry.error('PUT /mode', { mode: 'IMPORT' })).toMatch(/^42205 .*force/)
    await registry.call('PUT /mode?force=true', { mode: 'IMPORT' })
    for (const _again of [1, 2]) await registry.call(path, { ...avroRecord('a'), id, version: 5 })
    await registry.call(path, { ...avroRecord('b'), id: id - 1, version: 3 })
    expect(await registry.error(path, avroRecord('c'))).toMatch(/^42205 .*needs an id/)
    expect(await registry.error(path, { ...avroRecord('c'), id: taken })).toMatch(/^42205 .*another schema/)
    expect(await registry.error(path, { ...avroRecord('c'), id: id + 1, version: 5 })).toMatch(/^42205 Version 5/)
    expect(await registry.call('DELETE /mode')).toEqual({ mode: 'IMPORT' })
    expect(await registry.call(path, avroRecord('a c?'))).toMatchObject({ id: id + 1, version: 6 })
    expect(await registry.call('GET /subjects/s/versions')).toEqual([3, 5, 6])
  })
})

const deep = (open: string, close: string) => `${open.repeat(20_000)}"int"${close.repeat(20_000)}`
const register = 'POST /subjects/s/versions'

test.each([
  ['an unknown subject', 'GET /subjects/s/versions', undefined, /^40401 Subject 's' not found/],
  ['an unknown id', 'GET /schemas/ids/999999', undefined, /^40403 /],
  ['version 0', 'GET /subjects/s/versions/0', undefined, /^42202 .*latest, got '0'/],
  ['an unknown path', 'GET /subjects/a/b/versions', undefined, /^404 .*%2F/],
  ['a wrong method', 'PUT /subjects', {}, /^405 .*GET/],
  ['broken percent-encoding', 'GET /subjects/%zz/versions', undefined, /^400 /],
  ['a misspelled flag', 'DELETE /subjects/s?permanent=yes', undefined, /^400 permanent must be true or false/],
  ['another context', 'POST /subjects/:.other:s/versions', avroRecord('a'), /^42208 /],
  ['a body that is not JSON', register, '{"schema":', /^400 The body is not JSON/],
  ['a schema that is not a string', register, { schema: { type: 'int' } }, /^42201 schema must be .*JSON string/],
  ['an unknown schema type', register, { schema: '{}', schemaType: 'XML' }, /^42201 schemaType must be one of/],
  ['an invalid schema', register, { schema: '{"type":"nteger"}' }, /^42201 .*nteger/],
  ['a malformed reference', register, { schema: '"int"', references: [{}] }, /^42201 references\[0\]\.name/],
  ['a deep schema', register, { schema: deep('{"type":"array","items":', '}') }, /^42201 .*deep/],
  ['deep metadata', register, `{"schema":"\\"int\\"","metadata":${deep('{"a":', '}')}}`, /^42201 metadata/],
  ['a large schema', register, { schema: `"int"${' '.repeat(2 ** 20)}` }, /^42201 .*1048576/],
  ['a large body', register, ' '.repeat(5 * 2 ** 20), /^413 /],
  ['an unknown level', 'PUT /config', { compatibility: 'SOME' }, /^42203 .*BACKWARD/],
  ['an unsupported setting', 'PUT /config/s', { alias: 't' }, /^42203 .*alias/],
  ['an unknown mode', 'PUT /mode', { mode: 'FORWARD' }, /^42204 .*READWRITE/],
])('%s gets its error code, and the registry goes on', async (_title, line, body, error) => {
  expect(await registry.error(line, body)).toMatch(error)
  expect(await registry.call('GET /subjects')).toEqual([])
})

test('a page of another site is rejected, and any host name is accepted', async () => {
  const withHeaders = (headers: Record<string, string>) => new RegistryClient(broker.schemaRegistryUrl, { headers })
  expect(await withHeaders({ origin: 'https://example.org' }).error(register, avroRecord('a'))).toMatch(/^40301 /)
  expect(await withHeaders({ host: 'schema-registry:8081' }).call('GET /subjects')).toEqual([])
})

test.each([
  [400, 'is not HTTP/1.1', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'],
  [431, 'has too large headers', `GET /subjects HTTP/1.1\r\nHost: r\r\nCookie: ${'x'.repeat(20_000)}\r\n\r\n`],
])('the status %i reaches a client whose request %s', async (status, _what, request) => {
  const { hostname, port } = new URL(broker.schemaRegistryUrl!)
  let received = ''
  const socket = connect(Number(port), hostname).on('error', () => undefined)
  socket.on('data', (chunk) => (received += chunk)).write(request)
  await new Promise((closed) => socket.once('close', closed))
  expect(received).toContain(`HTTP/1.1 ${status} `)
})

/** Sends the headers of a page that calls its own site. */
function pageAt(origin: string): RegistryClient {
  return new RegistryClient(broker.schemaRegistryUrl, { headers: { host: new URL(origin).host, origin } })
}

test('a page whose own name leads to loopback is rejected', async () => {
  const { port } = new URL(broker.schemaRegistryUrl!)
  expect(await pageAt(`http://other.example:${port}`).error(register, avroRecord('a'))).toMatch(
    new RegExp(`^40301 Host 'other.example'.* a port other than ${port}$`),
  )
  expect(await pageAt(`http://localhost:${port}`).call('GET /subjects')).toEqual([])
})

test.each(['http://ui.dev.test', 'http://ui.dev.test:81', 'https://ui.example.org'])(
  'a page behind a reverse proxy at %s is served',
  async (origin) => {
    expect(await pageAt(origin).register('s', avroRecord('a'))).toBeGreaterThan(0)
  },
)

test('reset() keeps the schemas, and reset({ schemas: true }) removes them without reusing their ids', async () => {
  const id = await registry.register('s', avroRecord('a'))
  await registry.call('PUT /mode', { mode: 'READONLY' })
  await broker.reset()
  expect(await registry.call('GET /subjects')).toEqual(['s'])
  await broker.reset({ schemas: true })
  expect(await registry.error(`GET /schemas/ids/${id}`)).toMatch(/^40403 /)
  expect(await registry.register('s', avroRecord('b'))).toBe(id + 1)
})
