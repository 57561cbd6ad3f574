import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, test } from 'vitest'
import { type SecurityOptions, startBroker, startCluster } from '../../../../src/index.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { avroRecord, RegistryClient } from '../../../support/schemas/registry.ts'
import { createAuthority } from '../../../support/security/certificates.ts'
import { connectAs, createIssuer, loginSettings, setPassword } from '../../../support/security/logins.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

describe('a registry beside a listener with logins', () => {
  test('accepts PLAIN users, SCRAM users and tokens, and nobody else', async () => {
    await using folder = await temporaryFolder()
    const issuer = await createIssuer()
    const logins = loginSettings('SASL_PLAINTEXT', await issuer.writeKeys(folder.path))
    const config = { listeners: 'SASL_PLAINTEXT://localhost:0', ...logins }
    await using broker = await startBroker({ schemaRegistry: true, config })
    const statusOf = async (options: object) =>
      (await new RegistryClient(broker.schemaRegistryUrl, options).send('GET /subjects')).status
    const statusesOf = (...pairs: string[]) => Promise.all(pairs.map((auth) => statusOf({ auth })))
    const bearer = async (token: Promise<string>) => statusOf({ headers: { authorization: `Bearer ${await token}` } })
    using client = await connectAs(broker.bootstrapServers, { mechanism: 'PLAIN', username: 'ops', password: 'secret' })
    await setPassword(client, 'a=b,c', 'größe:1')

    expect(await statusOf({})).toBe(401)
    expect(await statusesOf('app:secret', 'a=b,c:größe:1')).toEqual([200, 200])
    expect(await statusesOf('app:wrong', 'app:', 'a=b,c:secret', 'nobody:secret')).toEqual([401, 401, 401, 401])
    expect(await Promise.all([issuer.token(), issuer.token({ aud: 'other' })].map(bearer))).toEqual([200, 401])
    await setPassword(client, 'a=b,c', 'new')
    expect(await statusesOf('a=b,c:größe:1', 'a=b,c:new')).toEqual([401, 200])
  })

  test("applies the ACLs of a subject's topic", async () => {
    const security: SecurityOptions = {
      users: { admin: { password: 'pw', superUser: true }, writer: 'pw', reader: 'pw', owner: 'pw' },
      allow: [
        { user: 'writer', topic: 'orders', operations: ['write'] },
        { user: 'reader', topic: 'orders', operations: ['read'] },
        { user: 'owner', topic: 'orders', operations: ['alterConfigs'] },
      ],
    }
    await using broker = await startBroker({ schemaRegistry: true, security })
    const as = (user: string) => new RegistryClient(broker.schemaRegistryUrl, { auth: `${user}:pw` })
    const [admin, writer, reader, owner] = [as('admin'), as('writer'), as('reader'), as('owner')]
    const hidden = await admin.register('salaries-value', avroRecord('salary', 'Salary'))
    const id = await writer.register('orders-value', avroRecord('a'))
    await admin.register('salaries-key', avroRecord('a'))

    expect(await reader.call('GET /subjects')).toEqual(['orders-value'])
    expect(await reader.call('GET /schemas')).toMatchObject([{ id }])
    expect(await reader.call(`GET /schemas/ids/${id}?subject=salaries-key`)).toMatchObject({ subject: 'orders-value' })
    expect(await reader.call(`GET /schemas/ids/${id}/subjects`)).toEqual(['orders-value'])
    expect(await reader.call('GET /config')).toEqual({ compatibilityLevel: 'BACKWARD' })
    expect(await reader.error(`GET /schemas/ids/${hidden}`)).toMatch(/^40301 /)
    for (const topic of ['salaries', 'missing']) {
      const error = await reader.error(`GET /subjects/${topic}-value/versions/1`)
      expect(error).toBe(`40301 User:reader needs Describe on topic '${topic}'`)
    }
    expect(await reader.error('POST /subjects/orders-key/versions', avroRecord('a'))).toContain('needs Write')
    const references = [{ name: 'Salary', subject: 'salaries-value', version: 1 }]
    expect(await writer.error('POST /subjects/orders-key/versions', { schema: '"Salary"', references })).toMatch(
      /^40301 /,
    )
    expect(await writer.call('PUT /config/orders-value', { compatibility: 'BACKWARD' })).toEqual({
      compatibility: 'BACKWARD',
    })
    expect(await admin.error('GET /config/orders-value'), 'the writer has stored nothing').toMatch(/^40408 /)
    expect(await reader.error('PUT /config/orders-value', { compatibility: 'BACKWARD' })).toMatch(/^40301 /)
    expect(await writer.error('PUT /config/orders-value', { compatibility: 'BACKWARD', normalize: true })).toMatch(
      /^40301 /,
    )
    const changes = [
      ['PUT /config/orders-value', { compatibility: 'NONE' }],
      ['PUT /mode/orders-value', { mode: 'READWRITE' }],
      ['DELETE /subjects/orders-value/versions/1'],
      ['DELETE /subjects/orders-value?permanent=true'],
    ] as const
    for (const [line, body] of changes) {
      expect(await writer.error(line, body), line).toContain("needs AlterConfigs on topic 'orders'")
      await owner.call(line, body)
    }
    expect(await owner.error('PUT /config', { compatibility: 'NONE' })).toContain('AlterConfigs on the cluster')
    // An import chooses ids, which all subjects share.
    expect(await owner.error('PUT /mode/orders-value', { mode: 'IMPORT' })).toContain('AlterConfigs on the cluster')
    await admin.call('PUT /mode/orders-value', { mode: 'IMPORT' })
    expect(await owner.error('DELETE /mode')).toContain('AlterConfigs on the cluster')
  })
})

test.for([
  ['TLS and logins', { tls: 'self-signed', users: { app: 'pw' } }, 'app'],
  ['no logins', {}, '*'],
] as const)('every broker of a cluster with ACLs and %s takes a registration', async ([, security, user]) => {
  const allow = [{ user, topic: 'orders*', operations: ['write'] }] as const
  await using cluster = await startCluster({ nodes: 2, schemaRegistry: true, security: { ...security, allow } })
  expect(cluster.schemaRegistryUrl).toMatch('tls' in security ? /^https:/ : /^http:/)
  for (const { id, schemaRegistryUrl } of cluster.nodes) {
    const registry = new RegistryClient(schemaRegistryUrl, { auth: 'app:pw', ca: cluster.certificateAuthority })
    expect(await registry.register(`orders${id}-value`, avroRecord(`a${id}`))).toBe(id)
  }
})

test('a client that sends many requests without reading gets a limited number of schemas', async () => {
  await using broker = await startBroker({ schemaRegistry: true })
  const id = await new RegistryClient(broker.schemaRegistryUrl).register('s', avroRecord('a'))
  const { hostname, port } = new URL(broker.schemaRegistryUrl!)
  const request = `GET /schemas/ids/${id} HTTP/1.1\r\nHost: a\r\n`
  const socket = connect(Number(port), hostname)
  socket.write(`${`${request}\r\n`.repeat(29)}${request}Connection: close\r\n\r\n`)
  const statuses = (await text(socket)).match(/(?<=HTTP\/1\.1 )\d+/g)
  expect(statuses).toEqual([...Array(16).fill('200'), ...Array(14).fill('429')])
})

describeWithPeer('openssl', 'a registry beside a listener with client certificates', () => {
  test('requires a certificate, and takes its subject as the user', async () => {
    await using folder = await temporaryFolder()
    const authority = createAuthority(folder.path, 'ca')
    const [own, app] = [authority.issue('broker'), authority.issue('app')]
    const security: SecurityOptions = {
      tls: {
        certificate: own.certificateFile,
        key: own.keyFile,
        certificateAuthority: authority.file,
        clientCertificates: 'required',
      },
      allow: [{ user: 'CN=app', topic: 'orders', operations: ['write'] }],
    }
    await using broker = await startBroker({ schemaRegistry: true, security })
    const ca = readFileSync(authority.file)
    const identity = { cert: readFileSync(app.certificateFile), key: readFileSync(app.keyFile) }
    const registry = new RegistryClient(broker.schemaRegistryUrl, { ca, ...identity })
    expect(await registry.register('orders-value', avroRecord('a'))).toBe(1)
    expect(await registry.error('GET /subjects/other/versions')).toContain('User:CN=app needs Describe')
    await expect(new RegistryClient(broker.schemaRegistryUrl, { ca }).send('GET /subjects')).rejects.toThrow()
  })
})
