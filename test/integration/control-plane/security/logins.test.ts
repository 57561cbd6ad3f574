import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parseUserLines } from '../../../../src/broker/node/index.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import { apis, type SaslCredentials } from '../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { until } from '../../../support/condition.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { RookeryProcess } from '../../../support/processes/rookery-process.ts'
import { createAuthority } from '../../../support/security/certificates.ts'
import {
  connectAs,
  createIssuer,
  loginSettings,
  scramModule,
  setPassword,
  tokenModule,
  tryLogin,
} from '../../../support/security/logins.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const scram = (username: string, password: string) => ({ mechanism: 'SCRAM-SHA-512', username, password }) as const
const saslBetweenBrokers = { 'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT' }

test('first users are created once: a restart undoes no deletion and no new password', { tags: 'long' }, async () => {
  await using folder = await temporaryFolder()
  const address = `127.0.0.1:${(await freePorts(1))[0]}`
  const file = join(folder.path, 'users')
  await writeFile(file, '\uFEFF# Users\r\n\r\nfiled = pässword=\r\n')
  const run = async (hasUsers: boolean, use: () => Promise<void>) => {
    const args = ['start', '-o', `log.dirs=${folder.path}/data`, '-o', `listeners=SASL_PLAINTEXT://${address}`]
    if (hasUsers) args.push('--user', 'ops=hunter2', '--users-file', file, '--log-level', 'debug')
    const node = new RookeryProcess(args, { env: { ROOKERY_USERS: hasUsers ? 'app=hunter3' : '' } })
    await node
      .untilSays('"serving"')
      .then(use)
      .finally(() => node.signal('SIGTERM'))
    expect(node.stdout + node.stderr).not.toMatch(/hunter|pässword/)
    return node.stdout
  }

  expect(await run(false, async () => undefined)).toContain('no user can log in yet')
  await run(true, async () => {
    expect(await tryLogin(address, { ...scram('filed', 'pässword='), mechanism: 'SCRAM-SHA-256' })).toBe('ok')
    expect(await tryLogin(address, scram('app', 'hunter3'))).toBe('ok')
    using client = await connectAs(address, scram('ops', 'hunter2'))
    await setPassword(client, 'ops', 'changed')
    const deletions = [1, 2].map((mechanism) => ({ name: 'app', mechanism }))
    await client.request(apis.AlterUserScramCredentials, 0, { deletions, upsertions: [] })
  })
  const log = await run(true, async () => {
    expect(await tryLogin(address, scram('ops', 'changed'))).toBe('ok')
    expect(await tryLogin(address, scram('ops', 'hunter2'))).toContain('invalid credentials')
    expect(await tryLogin(address, scram('app', 'hunter3'))).toContain('invalid credentials')
  })
  expect(log).toMatch(/\["app"\].*first users not created/)
})

test.each(['hunter2', '=hunter2', 'app=', 'a=hunter2,b=x', 'a=hunter2 b=x'])('the user line %j is refused', (line) => {
  expect(() => parseUserLines(`ok=1\n${line}`, 'users')).toThrow(/^users line 2(?!.*hunter2)/)
})

test('a login at a listener without SASL says so', async () => {
  await using broker = await startBroker()
  await expect(connectAs(broker.bootstrapServers, scram('a', 'b'))).rejects.toMatchObject({ reason: 'no-sasl' })
})

test('a missing file of keys stops the start', async () => {
  await using folder = await temporaryFolder()
  const config = {
    ...loginSettings('SASL_PLAINTEXT', `file:${folder.path}/none`),
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
  }
  await expect(startBroker({ config })).rejects.toThrow(/jwks.endpoint.url: Cannot read .*ENOENT/)
})

test('three nodes log in to each other as a first user, and share later users', async () => {
  await using cluster = await ClusterProcesses.start({
    env: { ROOKERY_USERS: 'broker=one\nops=two' },
    config: {
      ...saslBetweenBrokers,
      'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
      'listener.name.plaintext.scram-sha-512.sasl.jaas.config': `${scramModule} username="broker" password="one";`,
    },
  })
  await expectReplication(cluster, scram('ops', 'two'))
  for (const id of cluster.ids) {
    using client = await connectAs(cluster.address(id), scram('ops', 'two'))
    await setPassword(client, `user${id}`, 'three')
    const other = cluster.address((id % 3) + 1)
    await until(async () => (await tryLogin(other, scram(`user${id}`, 'three'))) === 'ok', 'the user is known')
  }
})

describeWithPeer('openssl', 'an identity provider over https', () => {
  test('gives brokers its keys, and tokens for each other', async () => {
    await using folder = await temporaryFolder()
    const authority = createAuthority(folder.path, 'ca')
    const pem = await readFile(authority.issue('provider').keyStoreFile)
    const issuer = await createIssuer()
    const granted = JSON.stringify({ access_token: await issuer.token({ sub: 'broker' }), expires_in: 3600 })
    await using provider = createServer({ key: pem, cert: pem }, ({ url, headers }, response) => {
      if (url === '/keys') response.end(issuer.jwks)
      else if (headers.authorization === `Basic ${btoa('broker:one')}`) response.end(granted)
      else response.writeHead(401).end()
    })
    await once(provider.listen(0, '127.0.0.1'), 'listening')
    const url = `https://127.0.0.1:${(provider.address() as AddressInfo).port}`
    await using cluster = await ClusterProcesses.start({
      controllerCount: 1,
      env: { NODE_EXTRA_CA_CERTS: authority.file, ROOKERY_USERS: 'ops=two' },
      config: {
        ...saslBetweenBrokers,
        ...loginSettings('PLAINTEXT', `${url}/keys`),
        'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
        'sasl.oauthbearer.token.endpoint.url': `${url}/token`,
        'listener.name.plaintext.oauthbearer.sasl.jaas.config': `${tokenModule} clientId="broker" clientSecret="one";`,
      },
    })
    const login = { mechanism: 'OAUTHBEARER', token: issuer.token } as const
    await expectReplication(cluster, login)
    expect(await tryLogin(cluster.address(2), scram('ops', 'two'))).toBe('ok')

    const config = { ...loginSettings('SASL_PLAINTEXT', `${url}/keys`), listeners: 'SASL_PLAINTEXT://127.0.0.1:0' }
    await using distrustful = await startBroker({ config })
    expect(await tryLogin(distrustful.bootstrapServers, login), 'this process lacks the CA').toContain('invalid_token')
  })

  test('is trusted through the trust store of the JAAS entry', async () => {
    await using folder = await temporaryFolder()
    const authority = createAuthority(folder.path, 'ca')
    const pem = await readFile(authority.issue('provider').keyStoreFile)
    const issuer = await createIssuer()
    const granted = JSON.stringify({ access_token: await issuer.token() })
    await using provider = createServer({ key: pem, cert: pem }, ({ url }, response) => {
      response.end(url === '/keys' ? issuer.jwks : granted)
    })
    await once(provider.listen(0, '127.0.0.1'), 'listening')
    const url = `https://127.0.0.1:${(provider.address() as AddressInfo).port}`
    const config = {
      ...loginSettings('SASL_PLAINTEXT', `${url}/keys`),
      listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
      'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
      'sasl.oauthbearer.token.endpoint.url': `${url}/token`,
      'listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config': `${tokenModule} clientId="broker" clientSecret="one"
        ssl.truststore.location="${authority.file}" ssl.truststore.type="PEM";`,
    }
    await using broker = await startBroker({ config })
    expect(await tryLogin(broker.bootstrapServers, parseConfig({ overrides: config }).interBrokerLogin!)).toBe('ok')
  })
})

/** Writes a record that every broker must copy before it is acknowledged. */
async function expectReplication(cluster: ClusterProcesses, login: SaslCredentials): Promise<void> {
  const { brokerIds } = cluster
  using client = await connectAs(cluster.address(brokerIds[0]!), login)
  const configs = [{ name: 'min.insync.replicas', value: `${brokerIds.length}` }]
  const assignments = [{ partitionIndex: 0, brokerIds }]
  const topics = [{ name: 'orders', numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await client.request(apis.CreateTopics, 5, { topics, timeoutMs: 30_000, validateOnly: false })
  const records = [{ timestamp: Date.now(), key: null, value: Buffer.from('copied') }]
  expect(await produceBatch(client, 'orders', 0, { records })).toBe(0)
}
