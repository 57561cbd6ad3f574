/** The same login conversations with Rookery and with Apache Kafka. Each returns what the broker answered. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Api, apis, proveScramPassword, scramMechanisms } from '../../src/foundation/protocol/index.ts'
import { startBroker } from '../../src/index.ts'
import { until } from '../support/condition.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { startKafkaBroker } from '../support/processes/kafka-broker.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { bareFrame, LoginWire } from '../support/security/login-wire.ts'
import { connectAs, createIssuer, loginSettings, setPassword, tryLogin } from '../support/security/logins.ts'
import { securityRequests } from '../support/security/security-requests.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

type Step = (wire: LoginWire) => Promise<unknown>

const issuer = await createIssuer()
const app = { mechanism: 'PLAIN', username: 'app', password: 'secret' } as const

const handshake =
  (mechanism: string, version = 1): Step =>
  async (wire) => {
    const answer = await wire.handshake(mechanism, version)
    return answer && { ...answer, mechanisms: answer.mechanisms.toSorted() }
  }
/** The lifetime is rounded, because that of a token runs down. */
const summaryOf = (answer: Awaited<ReturnType<LoginWire['authenticate']>>) =>
  answer && [
    answer.errorCode,
    answer.errorMessage,
    `${answer.authBytes}`,
    Math.round(answer.sessionLifetimeMs / 600_000),
  ]
const say =
  (message: string, version = 2): Step =>
  async (wire) =>
    summaryOf(await wire.authenticate(message, version))
const bare =
  (message: string): Step =>
  (wire) =>
    wire.exchange(bareFrame(Buffer.from(message)))
/** Returns only the end: Kafka announces a refusal with a challenge, which the client must acknowledge. */
const bearer =
  (claims = {}, extension = ''): Step =>
  async (wire) => {
    const answer = await wire.authenticate(`n,,\u0001auth=Bearer ${await issuer.token(claims)}\u0001${extension}\u0001`)
    return summaryOf(answer?.authBytes.length ? await wire.authenticate('\u0001') : answer)
  }
/** Returns only the end: Kafka refuses an unknown user one step earlier, which shows that it is unknown. */
const scram =
  (username: string, password: string, version = 1): Step =>
  async (wire) => {
    await wire.handshake('SCRAM-SHA-512', version)
    const send = async (message: Buffer) => {
      if (version === 0) return (await wire.exchange(bareFrame(message))) ?? Promise.reject('closed')
      const answer = await wire.authenticate(message)
      return answer?.errorCode === 0 ? answer.authBytes : Promise.reject(answer)
    }
    return await proveScramPassword(scramMechanisms[1], { username, password, nonce: 'n' }, send).catch(
      (error) => error,
    )
  }

const plain = [handshake('PLAIN'), say('\0app\0secret')]
const withToken = handshake('OAUTHBEARER')
const credential = {
  name: 'new',
  mechanism: 1,
  iterations: 4096,
  salt: Buffer.from('s'),
  saltedPassword: Buffer.alloc(32),
}
const alter =
  (upsertions: object[], deletions: { name: string; mechanism: number }[] = []): Step =>
  async (wire) => {
    const request = { upsertions: upsertions.map((each) => ({ ...credential, ...each })), deletions }
    const { results } = (await wire.ask(apis.AlterUserScramCredentials, 0, request))!
    return results.map(({ user, errorCode }) => `${user} ${errorCode}`).sort()
  }
const describeUsers =
  (names: string[] | null): Step =>
  async (wire) => {
    const { results } = (await wire.ask(apis.DescribeUserScramCredentials, 0, {
      users: names?.map((name) => ({ name })) ?? null,
    }))!
    return results
      .map((each) => `${each.user} ${each.errorCode} ${each.credentialInfos.map(Object.values).sort()}`)
      .sort()
  }
const delegation = Object.entries(securityRequests)
  .filter(([name]) => name.endsWith('DelegationToken'))
  .map(
    ([name, request]): Step =>
      (wire) =>
        wire.ask(apis[name as keyof typeof apis] as Api, 2, request),
  )

/** Title, whether the connection is served afterwards, and the steps. Sessions of PLAIN expire; the others do not. */
const conversations: [string, boolean, Step[]][] = [
  ['no login', false, []],
  ['SaslAuthenticate first', false, [say('\0app\0secret')]],
  ['GSSAPI', false, [handshake('GSSAPI')]],
  ['a mechanism in lower case', false, [handshake('plain', 0)]],
  ['PLAIN', true, plain],
  ['PLAIN in version 0, with an authorization id', true, [handshake('PLAIN'), say('app\0app\0secret', 0)]],
  ...['\0app\0wrong', '\0nobody\0secret', 'ops\0app\0secret', '\0app\0', '\0\0secret', 'app', '\0a\0b\0c\0d', ''].map(
    (text): [string, boolean, Step[]] => [`PLAIN with ${JSON.stringify(text)}`, false, [handshake('PLAIN'), say(text)]],
  ),
  ['PLAIN in bare frames', true, [handshake('PLAIN', 0), bare('\0app\0secret')]],
  ['a wrong password in bare frames', false, [handshake('PLAIN', 0), bare('\0app\0wrong')]],
  ['SCRAM', true, [scram('app', 'secret')]],
  ['SCRAM in bare frames', true, [scram('app', 'secret', 0)]],
  ['SCRAM with a wrong password', false, [scram('app', 'wrong')]],
  ['SCRAM with an unknown user', false, [scram('nobody', 'secret')]],
  ['malformed SCRAM', false, [handshake('SCRAM-SHA-256'), say('hello')]],
  ['SCRAM with a delegation token', false, [handshake('SCRAM-SHA-256'), say('n,,n=app,r=x,tokenauth=true')]],
  ['a second login without expiry', true, [scram('app', 'secret'), ...plain]],
  ['a renewal', true, [...plain, ...plain]],
  ['a renewal as another user', false, [...plain, handshake('PLAIN'), say('\0ops\0secret')]],
  ['a renewal with another mechanism', false, [...plain, handshake('SCRAM-SHA-256')]],
  ['a token', true, [withToken, bearer()]],
  ['a token with an extension', true, [withToken, bearer({}, 'cluster=a\u0001')]],
  ...[{ exp: 1000 }, { aud: 'other' }, { iss: 'other' }, { sub: '' }, { iat: undefined }].map(
    (claims): [string, boolean, Step[]] => [
      `a token with a bad ${Object.keys(claims)}`,
      false,
      [withToken, bearer(claims)],
    ],
  ),
  ['malformed OAUTHBEARER', false, [withToken, say('hello')]],
  ['delegation token APIs', true, [...plain, ...delegation]],
  ['describing users', true, [...plain, ...[null, [], ['app', 'nobody'], ['app', 'app']].map(describeUsers)]],
  [
    'changing users',
    true,
    [
      ...plain,
      ...[{ name: '' }, { mechanism: 0 }, { mechanism: 3 }, { iterations: 4095 }, { iterations: 16_385 }].map((each) =>
        alter([each]),
      ),
      alter([{}, {}]),
      alter([{ iterations: 16_384 }], [{ name: 'nobody', mechanism: 1 }]),
      alter([{}], [{ name: 'new', mechanism: 1 }]),
      ...[0, 2, 1, 1].map((mechanism) => alter([], [{ name: 'new', mechanism }])),
    ],
  ],
]

describeWithPeer('kafka', 'Rookery answers logins as Apache Kafka does', (peer) => {
  const started: AsyncDisposable[] = []
  const ports: number[] = []

  beforeAll(async () => {
    const folder = await temporaryFolder()
    started.push(folder)
    const jwksUrl = await issuer.writeKeys(folder.path)
    const config = {
      ...loginSettings('SASL_PLAINTEXT', jwksUrl),
      'connection.failed.authentication.delay.ms': 0,
      'listener.name.sasl_plaintext.plain.connections.max.reauth.ms': 1_200_000,
    }
    const [saslPort = 0] = await freePorts(1)
    const args = [...peer.args, `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${jwksUrl}`]
    started.push(await startKafkaBroker({ ...peer, args }, { config, saslPort }))
    const ours = await startBroker({ config: { ...config, listeners: 'SASL_PLAINTEXT://127.0.0.1:0' } })
    started.push(ours)
    ports.push(saslPort, Number(ours.bootstrapServers.split(':')[1]))
    for (const address of ports.map((port) => `127.0.0.1:${port}`)) {
      await until(async () => (await tryLogin(address, app)) === 'ok', 'the listener is open')
      using client = await connectAs(address, app)
      await setPassword(client, 'app', 'secret')
      await until(async () => (await tryLogin(address, { ...app, mechanism: 'SCRAM-SHA-512' })) === 'ok', 'app exists')
    }
  })

  afterAll(async () => {
    for (const each of started.reverse()) await each[Symbol.asyncDispose]()
  })

  test.each(conversations)('%s', async (_, isServed, steps) => {
    const [theirs, ours] = await Promise.all(
      ports.map(async (port) => {
        using wire = new LoginWire(port)
        const answers: unknown[] = []
        for (const step of steps) answers.push(await step(wire))
        return { answers, isServed: await wire.isServed() }
      }),
    )
    expect(ours).toEqual(theirs)
    expect(ours?.isServed).toBe(isServed)
  })
})
