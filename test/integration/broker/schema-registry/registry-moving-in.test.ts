/** Schemas and requests that come with a move from another registry. */

import { expect, test } from 'vitest'
import { startBroker } from '../../../../src/index.ts'
import { avroRecord, RegistryClient } from '../../../support/schemas/registry.ts'
import { engine, resultOf, sourceOf } from '../../../support/schemas/schemas.ts'

const withBadDefault = (name: string) => ({
  schema: JSON.stringify({ type: 'record', name, fields: [{ name: 'a', type: 'string', default: null }] }),
})
const withBadRef = (name: string) => ({ schemaType: 'JSON', schema: JSON.stringify({ $ref: `#/definitions/${name}` }) })

test.for([
  ['an Avro default of the wrong type', withBadDefault],
  ['a $ref without a target', withBadRef],
] as const)('a schema with %s can be imported and is then found, but a new one is refused', async ([, schemaOf]) => {
  await using broker = await startBroker({ schemaRegistry: true })
  const registry = new RegistryClient(broker.schemaRegistryUrl)
  const [stored, other] = [schemaOf('Stored'), schemaOf('Other')]
  expect(await registry.error('POST /subjects/a/versions', stored)).toMatch(/^42201 /)
  await registry.call('PUT /mode/a', { mode: 'IMPORT' })
  expect(await registry.register('a', { ...stored, id: 7, version: 1 })).toBe(7)
  await registry.call('PUT /mode/a', { mode: 'READWRITE' })

  const spaced = { ...stored, schema: JSON.stringify(JSON.parse(stored.schema), null, 2) }
  expect(await registry.call('POST /subjects/a', spaced)).toMatchObject({ id: 7, version: 1 })
  expect([await registry.register('a', spaced), await registry.register('b', spaced)]).toEqual([7, 7])
  expect(await registry.call('POST /compatibility/subjects/a/versions', spaced)).toEqual({ is_compatible: true })
  for (const path of ['/subjects/a', '/subjects/a/versions', '/compatibility/subjects/a/versions']) {
    expect(await registry.error(`POST ${path}`, other), path).toMatch(/^42201 /)
  }
})

test('the latest version with given metadata is found, as use.latest.with.metadata asks for it', async () => {
  await using broker = await startBroker({ schemaRegistry: true })
  const registry = new RegistryClient(broker.schemaRegistryUrl)
  const versions = [
    ['a', { major: '1', team: 'shop' }],
    ['a b?', { major: '1' }],
    ['a b? c?', { major: '2' }],
  ] as const
  for (const [fields, properties] of versions)
    await registry.register('s', { ...avroRecord(fields), metadata: { properties } })
  const versionOf = async (query: string) => (await registry.call(`GET /subjects/s/metadata?${query}`)).version
  expect(await versionOf('deleted=False&key=major&value=1')).toBe(2)
  expect(await versionOf('key=major&key=team&value=1&value=shop')).toBe(1)
  await registry.call('DELETE /subjects/s/versions/2')
  expect([await versionOf('key=major&value=1'), await versionOf('key=major&value=1&deleted=true')]).toEqual([1, 2])
  expect(await registry.error('GET /subjects/s/metadata?key=major&value=3')).toMatch(/^40403 /)
  expect(await registry.error('GET /subjects/t/metadata?key=major&value=1')).toMatch(/^40401 /)
  expect(await registry.error('GET /subjects/s/metadata?key=major')).toMatch(/^400 Each key needs a value/)
})

const avro = (field: object) => (more: boolean) => ({
  schemaType: 'AVRO',
  schema: JSON.stringify({
    type: 'record',
    name: 'A',
    fields: [field, ...(more ? [{ name: 'more', type: 'int', default: 1 }] : [])],
  }),
})
const json = (a: object) => (more: boolean) => ({
  schemaType: 'JSON',
  schema: JSON.stringify({ additionalProperties: false, properties: { ...(more && { more: { type: 'string' } }), a } }),
})
const proto =
  (body: string, head = '') =>
  (more: boolean) => ({
    schemaType: 'PROTOBUF',
    schema: `syntax = "proto3"; ${head} message A { ${more ? 'int32 more = 9;\n' : ''} ${body} }`,
  })

test('a schema that only Confluent tolerates can be imported, looked up, decoded and given a next version', async () => {
  await using broker = await startBroker({ schemaRegistry: true })
  const registry = new RegistryClient(broker.schemaRegistryUrl)
  const cases = [
    [avro({ name: 'a', type: 'string', default: null }), { a: 'x' }],
    [avro({ name: '1st-a', type: 'int' }), { '1st-a': 1 }],
    [avro({ name: 'a', type: { type: 'enum', name: 'E-1', symbols: ['a b'], default: 'c' } }), { a: 'a b' }],
    [json({ type: 'string', required: true, examples: 'x' }), { a: 'x' }],
    [json({ type: 'number', minimum: 0, exclusiveMinimum: true }), { a: 1 }],
    [proto('int32 order-id = 1; int32 2nd = 2;'), { order_id: 1, '2nd': 2 }],
    [proto('message B-1 {} B-1 a = 1;', 'package shop-db;'), { a: {} }],
    [proto('enum E { X = 1; Y = 1; Z = 2; } E a = 1;'), { a: 'Z' }],
    [proto('reserved 1; reserved "a"; int32 a = 1; int32 b = 19000;'), { a: 1, b: 2 }],
    [proto('int32 a = 1 [default = 5];'), { a: 1 }],
    [proto('int32 a = 1 [nullable = true];'), { a: 1 }],
    [proto('int32 a = 1 [(gogoproto.nullable) = false];', 'import "gogo.proto";'), { a: 1 }],
  ] as const
  for (const [index, [schemaOf, value]] of cases.entries()) {
    const [subject, id, first] = [`s${index}`, 100 * (index + 1), schemaOf(false)]
    expect(await registry.error(`POST /subjects/${subject}/versions`, first)).toMatch(/^42201 /)
    await registry.call(`PUT /mode/${subject}`, { mode: 'IMPORT' })
    await registry.register(subject, { ...first, id, version: 1 })
    await registry.call(`PUT /mode/${subject}`, { mode: 'READWRITE' })
    const found = await registry.call(`POST /subjects/${subject}`, first)
    const source = sourceOf(first.schemaType as 'AVRO', found.schema)
    const payload = await resultOf(engine.encode({ source, json: JSON.stringify(value) }))
    expect([found.id, JSON.parse(await resultOf(engine.decode({ source, payload })))]).toEqual([id, value])
    expect(await registry.register(subject, schemaOf(true))).toBe(id + 1)
  }
  const worse = json({ type: 'string', required: true, examples: 'x', anyOf: [{ type: 'text' }] })(true)
  expect(await registry.error('POST /subjects/s3/versions', worse)).toMatch(/^42201 .*"text"/)
  // Debezium registers such a package for each new table.
  await registry.register('new-table', proto('.shop-db.2024.A next = 1;', 'package shop-db.2024;')(false))

  expect(await registry.call('GET /subjects?limit=0')).toHaveLength(cases.length + 1)
  expect(await registry.call('GET /v1/metadata/version')).toMatchObject({ version: expect.stringMatching(/^\d/) })
})
