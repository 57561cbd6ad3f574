import { expect, test } from 'vitest'
import { startBroker, startCluster } from '../../../../src/index.ts'
import { callConsole, write } from '../../../support/http/console.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { avroRecord } from '../../../support/schemas/registry.ts'
import { createAuthority } from '../../../support/security/certificates.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const longWait = { timeout: 60_000 }
const as = (user: string) => ({ user, password: `${user}-secret` })
const acl = {
  principal: 'User:app',
  resourceType: 'topic',
  resourceName: 'payments',
  patternType: 'literal',
  permission: 'allow',
  operation: 'read',
  host: '*',
}

test('a filter and columns see fields beyond the preview, and the filter says what it left out', async () => {
  await using broker = await startBroker({ topics: [{ name: 't', configs: { 'max.message.bytes': 3_000_000 } }] })
  const url = await broker.console()
  const search = (where: string) => callConsole(url, 'messages', { topic: 't', where, columns: 'n, list[*], pad' })
  await write(broker, 't', [{ value: { pad: 'x'.repeat(5000), n: 1, list: [1, 2] } }, { value: 'n' }, { value: null }])
  expect(await search('n = 1 or n missing')).toMatchObject({
    records: [{ cells: ['1', '[1,2]', `"${'x'.repeat(199)}…`] }],
    hasSkippedValues: false,
  })
  await write(broker, 't', [{ value: { n: 1, pad: 'x'.repeat(1_100_000) } }])
  expect(await search('n = 1')).toMatchObject({ records: [{ offset: 0 }], hasSkippedValues: true })
  await expect(search('n ~ 1')).rejects.toThrow('400 Fields, at "~ 1"')
  await expect(callConsole(url, 'deleteSchema', { subject: 'a' })).rejects.toThrow('400 The schema registry is off')
  await expect(callConsole(url, 'changeAcls', { add: [acl] })).rejects.toThrow('400 ACLs are off')
})

test('a header is found by its value as the dialog shows it', async () => {
  await using broker = await startBroker({ topics: ['t'] })
  const url = await broker.console()
  await write(broker, 't', [
    { value: 'a', headers: { ctx: '{"tenant":"acme","v":1}', n: '\0\0\0\u0003' } },
    { value: 'b' },
  ])
  const countOf = async (header: string) => (await callConsole(url, 'messages', { topic: 't', header })).records.length
  for (const header of ['ctx={   "tenant": "acme",   "v": 1 }', 'n=hex 00 00 00 03', ' n = 0x00000003', 'n'])
    expect(await countOf(header), header).toBe(1)
  for (const header of ['ctx={"tenant":"acme"}', 'n=0x03', 'ctx=0x00000003', 'n='])
    expect(await countOf(header), header).toBe(0)
})

test('old messages at the end of a partition do not push its newer matches to the end of the list', async () => {
  await using broker = await startBroker({ topics: ['t:3'] })
  const nowMs = Date.now()
  const recordOf = (n: number, partition: number, timestamp: number) => ({
    partition,
    timestamp,
    value: n % 100 === 0 ? `hit ${n}` : 'other',
  })
  await write(broker, 't', [
    ...Array.from({ length: 3000 }, (_, n) => recordOf(n, n % 3, nowMs - 1000 * (3000 - n))),
    ...Array.from({ length: 300 }, (_, n) => recordOf(3000 + n, 0, nowMs - 3 * 86_400_000)),
  ])
  const { records } = await callConsole(await broker.console(), 'messages', { topic: 't', text: 'hit' })
  const numbers = records.map(({ value }) => Number(value!.slice('hit '.length)))
  expect(numbers.filter((n) => n < 3000)).toEqual(Array.from({ length: 30 }, (_, index) => 2900 - 100 * index))
  expect(numbers.slice(numbers.indexOf(3200), numbers.indexOf(2700))).toEqual([3200, 3100, 3000])
})

test('an ACL for a list of users is refused, and one for an unknown user gets a warning', async () => {
  const users = { anna: 'secret', bob: 'secret', 'anna lee': 'secret' }
  await using broker = await startBroker({ security: { users, allow: [] } })
  const url = await broker.console()
  const preview = (fields: object) =>
    callConsole(url, 'previewAcls', { add: [{ ...acl, permission: 'deny', ...fields }] })
  for (const [fields, refusal] of [
    [{ principal: 'User:anna bob' }, 'A list would apply to none'],
    [{ principal: 'User:carl User:dora' }, 'A list would apply to none'],
    [{ principal: 'User:"anna"' }, 'without quotes'],
    [{ principal: 'User:anna', host: '0.0.0.0' }, "'*' for every host"],
  ] as const)
    expect((await preview(fields)).refusal).toContain(refusal)
  expect((await preview({ principal: 'User:Anna' })).warning).toMatch(/^No user Anna is known.* Did you mean anna\?$/)
  for (const principal of ['User:anna', 'User:anna lee', 'User:*'])
    expect(await preview({ principal })).toEqual({ refusal: null })

  await using withTokens = await startBroker({ security: { users, unsignedTokens: true, allow: [] } })
  expect(await callConsole(await withTokens.console(), 'previewAcls', { add: [acl] })).toEqual({ refusal: null })
})

test('the example of each type of schema can be sent, and a header that names a schema is left out', async () => {
  await using broker = await startBroker({ schemaRegistry: true, topics: ['t'] })
  const url = await broker.console()
  const fields = [
    { name: 'next', type: ['Node', 'null'] },
    { name: 'n', type: 'long', default: 7 },
    { name: 'price', type: { type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2 } },
    { name: 'either', type: ['int', 'double'] },
    { name: 'size', type: { type: 'enum', name: 'Size', symbols: ['S', 'M'] } },
    { name: 'hash', type: { type: 'fixed', name: 'Hash', size: 2 } },
  ]
  const cases = [
    [
      'AVRO',
      { type: 'record', name: 'Node', fields },
      { next: null, n: 7, price: 0, either: { int: 0 }, size: 'S', hash: '00' },
    ],
    ['JSON', { properties: { a: { type: 'string' }, b: { enum: [3] } } }, { a: '', b: 3 }],
    ['PROTOBUF', 'syntax = "proto3"; message A { B b = 1; int64 n = 2; } message B { string s = 1; }', { n: '0' }],
  ] as const
  for (const [offset, [type, schema, expected]] of cases.entries()) {
    const text = typeof schema === 'string' ? schema : JSON.stringify(schema)
    await callConsole(url, 'registerSchema', { subject: type, type, text })
    const { found } = await callConsole(url, 'schemaExample', { schema: type, part: 'key' })
    const headers = { __key_schema_id: '\0\0\0\0\x09', other: 'kept' }
    await callConsole(url, 'produce', { topic: 't', key: found?.json, keySchema: type, headers })
    const sent = await callConsole(url, 'message', { topic: 't', partition: 0, offset })
    expect(JSON.parse(sent.decoded?.key?.json ?? '')).toEqual(expected)
    expect(sent.headers).toEqual([{ key: 'other', value: 'kept' }])
  }
  const send = (valueSchema: string) => callConsole(url, 'produce', { topic: 't', value: '{}', valueSchema })
  await expect(send('1')).rejects.toThrow('400 The value cannot be written with schema 1. Field next is missing')
  const quoted = { topic: 't', value: '{"next":null,"price":"12"}', valueSchema: '1' }
  await expect(callConsole(url, 'produce', quoted)).rejects.toThrow(
    'Field price is "12": expected a number without quotes',
  )
  await expect(send('nope')).rejects.toThrow("400 The value's schema nope does not exist")
  expect(await broker.records('t')).toHaveLength(3)
})

test('a deletion spares a version that was registered again with another schema', async () => {
  await using broker = await startBroker({ schemaRegistry: true })
  const url = await broker.console()
  const register = (fields: string) =>
    callConsole(url, 'registerSchema', { subject: 's', type: 'AVRO', text: avroRecord(fields).schema })
  const shown = { subject: 's', shownVersion: 1, shownId: (await register('a')).id }
  for (const permanent of [false, true]) await callConsole(url, 'deleteSchema', { ...shown, permanent })
  expect(await register('b')).toMatchObject({ version: 1 })
  await expect(callConsole(url, 'deleteSchema', shown)).rejects.toThrow('no longer the schema that was shown')
})

test('schemas and ACLs are changed only with the rights of a Kafka user, on any broker', async () => {
  await using cluster = await startCluster({
    nodes: 3,
    schemaRegistry: true,
    security: {
      users: { admin: { password: 'admin-secret', superUser: true }, app: 'app-secret', ops: 'ops-secret' },
      allow: [{ user: 'app', topic: 'orders', operations: ['write'] }],
    },
  })
  const url = await cluster.console()
  const schema = { subject: 'orders-value', type: 'AVRO', text: avroRecord('a').schema }
  const calls = {
    previewSchema: schema,
    registerSchema: schema,
    setCompatibility: { subject: schema.subject, level: 'NONE' },
    deleteSchema: { subject: schema.subject },
    changeAcls: { add: [acl] },
  }
  for (const name of Object.keys(calls) as (keyof typeof calls)[]) {
    const call = (login: object, headers = {}) => callConsole(url, name, { ...calls[name], ...login }, headers)
    await expect(call({}), name).rejects.toThrow('403 Enter the name and the password')
    await expect(call({ user: 'admin', password: 'app-secret' }), name).rejects.toThrow('403 The user is unknown')
    await expect(call(as('ops')), name).rejects.toThrow('403 User:ops needs')
    await expect(call(as('admin'), { 'sec-fetch-site': 'cross-site' }), name).rejects.toThrow('403 Cross-site')
  }
  expect(await callConsole(url, 'previewSchema', { ...schema, ...as('app') })).toMatchObject({ dropsRules: false })
  expect(await callConsole(url, 'registerSchema', { ...schema, ...as('app') })).toEqual({ id: 1, version: 1 })
  await expect(callConsole(url, 'deleteSchema', { ...schema, ...as('app') })).rejects.toThrow('needs AlterConfigs')
  await expect(callConsole(url, 'produce', { topic: '_schemas' })).rejects.toThrow('400 _schemas is an internal topic')
  const everything = { subject: '', level: 'NONE', ...as('admin') }
  await expect(callConsole(url, 'setCompatibility', everything)).rejects.toThrow('400 Subject: expected a name')

  const change = (input: object, user = 'admin') => callConsole(url, 'changeAcls', { ...input, ...as(user) })
  const listed = async () => (await callConsole(url, 'acls')).rows
  const onCluster = { resourceType: 'cluster', resourceName: 'kafka-cluster', operation: 'alter' }
  await change({ add: [{ ...acl, ...onCluster, principal: 'User:ops' }] })
  await expect.poll(() => change({ add: [acl] }, 'ops'), longWait).toEqual({})
  await expect.poll(listed, longWait).toContainEqual(acl)
  const before = (await listed())!
  await expect(change({ remove: [{ ...acl, principal: undefined }] })).rejects.toThrow('400 principal')
  await expect(change({ add: [{ ...acl, host: 'example.org' }] })).rejects.toThrow('400 Host example.org')
  await expect(change({ add: [{ ...acl, resourceName: 'pay*' }] })).rejects.toThrow('400 Topic pay*')
  await expect(change({ add: [{ ...acl, operation: 'clusterAction' }] })).rejects.toThrow('400 Topic has no operation')
  await change({ remove: [{ ...acl, resourceName: '*' }, acl] }, 'ops')
  await expect.poll(listed, longWait).toEqual(before.filter(({ resourceName }) => resourceName !== 'payments'))
}, 120_000)

test('without logins, the console changes ACLs only if ANONYMOUS may', async () => {
  const config = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
  await using broker = await startBroker({ config })
  await expect(callConsole(await broker.console(), 'changeAcls', { add: [acl] })).rejects.toThrow(
    '403 User:ANONYMOUS needs Alter on the cluster',
  )
})

describeWithPeer('openssl', 'a broker that requires client certificates', () => {
  test('lets the console change no schema and no ACL', async () => {
    await using folder = await temporaryFolder()
    const authority = createAuthority(folder.path, 'ca')
    const { certificateFile: certificate, keyFile: key } = authority.issue('broker')
    const tls = { certificate, key, certificateAuthority: authority.file, clientCertificates: 'required' } as const
    await using broker = await startBroker({ schemaRegistry: true, security: { tls } })
    const url = await broker.console()
    const refusal = /^403 The listener \S+ requires client certificates/
    await expect(callConsole(url, 'changeAcls', { add: [acl] })).rejects.toThrow(refusal)
    await expect(callConsole(url, 'deleteSchema', { subject: 'a' })).rejects.toThrow(refusal)
  })
})
