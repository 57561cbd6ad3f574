import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Kafka, logLevel, Partitioners, type SASLOptions } from 'kafkajs'
import { expect, test } from 'vitest'
import {
  type Broker,
  type ClusterOptions,
  type SecurityOptions,
  startBroker,
  startCluster,
} from '../../../src/index.ts'
import { rookeryGlobalSetup } from '../../../src/vitest.ts'
import { describeWithPeer } from '../../support/processes/peers.ts'
import { runPeer } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const password = `a "long\\ one"; \${x:y}, é`
const app = { mechanism: 'scram-sha-512', username: 'app', password } as const
const secured: SecurityOptions = {
  tls: 'self-signed',
  users: { app: password },
  allow: [{ user: 'app', topic: 'ord*', operations: ['write'] }],
}
const topics = ['orders', 'prices']

type Address = Pick<Broker, 'bootstrapServers'> & Partial<Pick<Broker, 'certificateAuthority'>>

async function send(
  { bootstrapServers, certificateAuthority: ca }: Address,
  sasl: SASLOptions | undefined,
  topic = 'orders',
) {
  const brokers = bootstrapServers.split(',')
  const kafka = new Kafka({
    brokers,
    ssl: ca !== undefined && { ca },
    ...(sasl && { sasl: { ...sasl } }), // kafkajs changes the object
    connectionTimeout: 30_000,
    logLevel: logLevel.NOTHING,
  })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    await producer.send({ topic, messages: [{ value: 'latte' }] })
  } finally {
    await producer.disconnect()
  }
}

test.each(['plain', 'scram-sha-256', 'scram-sha-512'] as const)(
  'a user logs in with %s under a manual clock',
  async (mechanism) => {
    await using broker = await startBroker({ topics, security: secured, clock: { startAt: 0 } })
    await send(broker, { ...app, mechanism })
    await expect(send(broker, { ...app, mechanism }, 'prices')).rejects.toThrow('Not authorized')
    await expect(send(broker, { ...app, mechanism, password: 'wrong' })).rejects.toThrow(/authentication failed/i)
    expect(await broker.records('orders')).toHaveLength(1)
  },
)

test('a restarted broker has the same CA and the passwords of its options', async () => {
  await using folder = await temporaryFolder()
  await using first = await startBroker({ topics, storage: folder.path, security: secured })
  await send(first, app)
  await first.stop()
  await using second = await startBroker({ storage: folder.path, security: { ...secured, users: { app: 'new' } } })
  expect(second.certificateAuthority).toBe(first.certificateAuthority)
  await send(second, { ...app, password: 'new' })
  await expect(send(second, app)).rejects.toThrow(/authentication failed/i)
  expect(await second.records('orders')).toHaveLength(2)
})

test.each([
  ['logins', secured, {}],
  ['only SCRAM', secured, { 'sasl.enabled.mechanisms': 'SCRAM-SHA-512' }],
  ['SCRAM between brokers', secured, { 'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256' }],
  ['no logins', { tls: 'self-signed', allow: [{ user: '*', topic: 'orders', operations: ['write'] }] }, {}],
] satisfies [string, SecurityOptions, object][])(
  'a cluster with %s replicates, also after a restart',
  async (_name, security: SecurityOptions, config) => {
    await using cluster = await startCluster({ topics, security, config: { ...config, 'min.insync.replicas': 3 } })
    const login = security.users && app
    await send(cluster, login)
    await cluster.node(2).stop()
    await cluster.node(2).start()
    await cluster.waitForInSync({ timeoutMs: 60_000 })
    await send(cluster, login)
    await expect(send(cluster, login, 'prices')).rejects.toThrow('Not authorized')
  },
)

test("vitest's global setup provides the CA", async () => {
  const provided: Address[] = []
  const setUp = rookeryGlobalSetup({ topics, security: secured })
  const stop = await setUp({ provide: (_key, value) => provided.push(value), onTestsRerun: () => undefined })
  await send(provided[0]!, app).finally(stop)
})

test('a second listener in config may be open', async () => {
  const listeners = 'HOST://127.0.0.1:0,OPEN://127.0.0.1:0'
  const config = { listeners, 'listener.security.protocol.map': 'HOST:SASL_SSL,OPEN:PLAINTEXT' }
  await using broker = await startBroker({ topics, security: secured, config })
  await send(broker, { ...app, mechanism: 'plain' })
})

test('listeners in config must have the protocol of the option', async () => {
  const listeners = 'HOST://127.0.0.1:0'
  const start = (map: string) =>
    startBroker({ topics, security: secured, config: { listeners, 'listener.security.protocol.map': map } })
  await expect(start('HOST:PLAINTEXT')).rejects.toThrow('the option security needs SASL_SSL')
  await using broker = await start('HOST:SASL_SSL')
  await send(broker, { ...app, mechanism: 'plain' })
})

const rule = { user: '*', topic: 'orders', operations: ['read'] }
test.each([
  [true, 'security: expected an object'],
  [{ user: { app: 'x' } }, 'did you mean users?'],
  [{ tls: true }, "expected 'self-signed'"],
  [{ tls: { cert: 'a', key: 'b' } }, 'cert is not an option of security.tls'],
  [{ tls: { certificate: 'a.pem', key: 'b.pem' } }, 'security.tls.key: b.pem is neither PEM nor a readable file'],
  [{ tls: { certificate: 'a', key: 'b', clientCertificates: 'required' } }, 'certificateAuthority is missing'],
  [{ users: {} }, 'expected passwords by name'],
  [{ users: { app: undefined } }, 'security.users.app: expected a password'],
  [{ users: { app: { password: 'x', superuser: true } } }, 'did you mean superUser?'],
  [{ allow: rule }, 'expected a list'],
  [{ allow: [{ ...rule, user: 'app' }] }, 'app is not in security.users'],
  [{ allow: [{ ...rule, topic: undefined }] }, 'names no resource'],
  [{ allow: [{ ...rule, groups: 'a' }] }, 'did you mean group?'],
  [{ allow: [{ ...rule, operations: ['writ'] }] }, 'did you mean write?'],
])('security: %j is refused', async (given, sentence) => {
  const options = { security: given as SecurityOptions }
  const refusal = { code: 'CONFIG_INVALID', message: expect.stringContaining(sentence) }
  await expect(startBroker(options)).rejects.toMatchObject(refusal)
  await expect(startCluster(options)).rejects.toMatchObject(refusal)
})

describeWithPeer('kcat', 'librdkafka', (peer) => {
  test('accepts the self-signed certificate', async () => {
    await using folder = await temporaryFolder()
    await using broker = await startBroker({ topics, security: { tls: 'self-signed' } })
    const ca = join(folder.path, 'ca.pem')
    await writeFile(ca, broker.certificateAuthority!)
    const settings = ['security.protocol=ssl', `ssl.ca.location=${ca}`, 'ssl.endpoint.identification.algorithm=https']
    const { output } = await runPeer(peer, [
      '-L',
      '-b',
      broker.bootstrapServers,
      ...settings.flatMap((each) => ['-X', each]),
    ])
    expect(output).toContain('topic "orders"')
  })
})

test.each([
  ['a broker', (options: ClusterOptions) => startBroker(options)],
  ['a cluster', (options: ClusterOptions) => startCluster(options)],
])('%s accepts unsigned tokens if the test allows them', async (_name, start) => {
  const allow = [{ user: 'anna', topic: 'orders', operations: ['write'] }] as const
  await using broker = await start({ topics, security: { unsignedTokens: true, allow } })
  const login = (claims: object, alg = 'none'): SASLOptions => {
    const parts = [{ alg }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    return { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: `${parts.join('.')}.` }) }
  }
  await send(broker, login({ sub: 'anna' }))
  await send(broker, login({ sub: 'anna', exp: Date.now() / 1000 + 3600 }))
  await expect(send(broker, login({ sub: 'ben' }))).rejects.toThrow('Not authorized')
  for (const invalid of [login({ sub: 'anna', exp: 1 }), login({}), login({ sub: 'anna' }, 'RS256')]) {
    await expect(send(broker, invalid)).rejects.toThrow('invalid_token')
  }
})
