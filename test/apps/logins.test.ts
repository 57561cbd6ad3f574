/** Six clients log in with each mechanism and write a record. Each function returns the errors that its client reported. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { Producer } from '@platformatic/kafka'
import { Kafka, logLevel, Partitioners, type SASLOptions } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { apis } from '../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../src/index.ts'
import { ToolHost } from '../interop/java/tool-host.ts'
import { builtApps, describeWithPeer } from '../support/processes/peers.ts'
import { type RunOptions, runProgram } from '../support/processes/programs.ts'
import {
  allMechanisms,
  connectAs,
  createIssuer,
  loginSettings,
  passwordMechanisms,
  plainModule,
  scramModule,
  setPassword,
  tokenModule,
  tryLogin,
} from '../support/security/logins.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

type Mechanism = (typeof allMechanisms)[number]
/** `secret` is the password or the token of user `app`. */
type Write = (mechanism: Mechanism, secret: string, topic: string) => Promise<string>

const issuer = await createIssuer()
let folder: Awaited<ReturnType<typeof temporaryFolder>>
let broker: Broker
let tools: ToolHost

const tokenFile = () => join(folder.path, 'token')
const errorText = (error: unknown) => inspect(error, { depth: 10 })
const stderrOf = async (command: string, args: string[], options?: RunOptions) =>
  (await runProgram(command, args, options)).stderr

async function javaOptions(mechanism: Mechanism, user: string, secret: string): Promise<string[]> {
  const lines = ['security.protocol=SASL_PLAINTEXT', `sasl.mechanism=${mechanism}`]
  if (mechanism === 'OAUTHBEARER') {
    await writeFile(tokenFile(), secret)
    lines.push(
      `sasl.jaas.config=${tokenModule};`,
      'sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler',
      `sasl.oauthbearer.token.endpoint.url=file:${tokenFile()}`,
    )
  } else {
    lines.push(
      `sasl.jaas.config=${mechanism === 'PLAIN' ? plainModule : scramModule} username="${user}" password="${secret}";`,
    )
  }
  const file = join(folder.path, 'client.properties')
  await writeFile(file, lines.join('\n'))
  return ['--bootstrap-server', broker.bootstrapServers, '--command-config', file]
}

const clients: Record<string, Write> = {
  async Java(mechanism, secret, topic) {
    const args = [...(await javaOptions(mechanism, 'app', secret)), '--topic', topic, '--num-records', '1']
    return (
      await tools.run('org.apache.kafka.tools.ProducerPerformance', [
        ...args,
        '--record-size',
        '5',
        '--throughput',
        '-1',
      ])
    ).output
  },
  kcat(mechanism, secret, topic) {
    const settings = [
      'security.protocol=SASL_PLAINTEXT',
      `sasl.mechanism=${mechanism}`,
      ...(mechanism === 'OAUTHBEARER'
        ? ['enable.sasl.oauthbearer.unsecure.jwt=true', 'sasl.oauthbearer.config=principal=app']
        : ['sasl.username=app', `sasl.password=${secret}`]),
    ]
    const args = ['-P', '-b', broker.bootstrapServers, '-t', topic, ...settings.flatMap((each) => ['-X', each])]
    return stderrOf('kcat', args, { input: 'hello\n' })
  },
  kafkajs(mechanism, secret, topic) {
    const oauthBearerProvider = async () => ({ value: secret })
    const sasl = { mechanism: mechanism.toLowerCase(), username: 'app', password: secret, oauthBearerProvider }
    const options = { logLevel: logLevel.NOTHING, retry: { retries: 0 }, connectionTimeout: 30_000 }
    const kafka = new Kafka({ ...options, brokers: [broker.bootstrapServers], sasl: sasl as SASLOptions })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    const sent = producer.connect().then(() => producer.send({ topic, messages: [{ value: 'hello' }] }))
    return sent.then(() => '', errorText).finally(() => producer.disconnect())
  },
  '@platformatic/kafka'(mechanism, secret, topic) {
    const sasl = { mechanism, username: 'app', password: secret, token: secret }
    const producer = new Producer({ clientId: 'test', bootstrapBrokers: [broker.bootstrapServers], sasl, retries: 0 })
    const sent = producer.send({ messages: [{ topic, value: Buffer.from('hello') }] })
    return sent.then(() => '', errorText).finally(() => producer.close())
  },
  'kafka-python': (mechanism, secret, topic) =>
    stderrOf('python3', [
      join(builtApps, 'kafka-python/main.py'),
      broker.bootstrapServers,
      mechanism,
      'app',
      secret,
      topic,
    ]),
  'franz-go': (mechanism, secret, topic) =>
    stderrOf(join(builtApps, 'franz-go/main'), [broker.bootstrapServers, mechanism, 'app', secret, topic]),
}

describeWithPeer('apps', 'logins of clients', (peer) => {
  beforeAll(async () => {
    folder = await temporaryFolder()
    const allowToken = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:${tokenFile()}`
    tools = new ToolHost({ ...peer, args: [...peer.args, allowToken] })
    const config = {
      ...loginSettings('SASL_PLAINTEXT', await issuer.writeKeys(folder.path)),
      listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
      'connections.max.reauth.ms': 600_000,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ops',
    }
    broker = await startBroker({ topics: ['open', 'closed'], config })
    using ops = await connectAs(broker.bootstrapServers, { mechanism: 'PLAIN', username: 'ops', password: 'secret' })
    await setPassword(ops, 'app', 'secret')
    const allowWrite = { resourceType: 2, resourcePatternType: 3, operation: 4, permissionType: 3 }
    await ops.request(apis.CreateAcls, 3, {
      creations: [{ ...allowWrite, resourceName: 'open', principal: 'User:app', host: '*' }],
    })
  })

  afterAll(async () => {
    for (const each of [tools, broker, folder]) await each?.[Symbol.asyncDispose]()
  })

  describe.each(Object.entries(clients))('%s', (name, write) => {
    async function attempt(...args: Parameters<Write>) {
      const before = (await broker.records(args[2])).length
      const errors = await write(...args)
      return { errors, written: (await broker.records(args[2])).length - before }
    }
    // kcat gets signed tokens only by OIDC, which Debian's librdkafka is built without.
    const mechanisms: readonly Mechanism[] = name === 'kcat' ? passwordMechanisms : allMechanisms

    test.each(mechanisms)('logs in with %s', async (mechanism) => {
      const { errors, written } = await attempt(
        mechanism,
        mechanism === 'OAUTHBEARER' ? await issuer.token() : 'secret',
        'open',
      )
      expect(written, errors).toBe(1)
    })

    test.each(mechanisms)('reports a wrong secret with %s', async (mechanism) => {
      const secret = mechanism === 'OAUTHBEARER' ? await issuer.token({ aud: 'other' }) : 'wrong'
      const errors = expect.stringMatching(/authentication.?failed|invalid_token/i)
      expect(await attempt(mechanism, secret, 'open')).toEqual({ errors, written: 0 })
    })

    test('reports a missing permission', async () => {
      const errors = expect.stringMatching(/topic.?authorization/i)
      expect(await attempt('SCRAM-SHA-512', 'secret', 'closed')).toEqual({ errors, written: 0 })
    })
  })

  test('kcat reports that its unsigned token is refused', async () => {
    expect(await clients.kcat!('OAUTHBEARER', '', 'open')).toContain('invalid_token')
  })

  test('kafka-configs.sh creates, describes and deletes a user', async () => {
    const configs = async (...args: string[]) => {
      const options = [
        ...(await javaOptions('PLAIN', 'ops', 'secret')),
        '--entity-type',
        'users',
        '--entity-name',
        'new',
      ]
      const { exitCode, stdout, output } = await tools.run('org.apache.kafka.tools.ConfigCommand', [
        ...options,
        ...args,
      ])
      expect(exitCode, output).toBe(0)
      return stdout
    }
    const logIn = (mechanism: 'SCRAM-SHA-256' | 'SCRAM-SHA-512', password: string) =>
      tryLogin(broker.bootstrapServers, { mechanism, username: 'new', password })
    await configs(
      '--alter',
      '--add-config',
      'SCRAM-SHA-256=[iterations=8192,password=one],SCRAM-SHA-512=[password=two]',
    )
    expect(await configs('--describe')).toContain('SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096')
    expect(await logIn('SCRAM-SHA-256', 'one')).toBe('ok')
    await configs('--alter', '--delete-config', 'SCRAM-SHA-256')
    expect(await logIn('SCRAM-SHA-256', 'one')).toContain('invalid credentials')
    expect(await logIn('SCRAM-SHA-512', 'two')).toBe('ok')
  })
})
