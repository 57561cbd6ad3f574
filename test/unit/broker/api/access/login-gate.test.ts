import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Dispatcher, type Interceptor, servedApis } from '../../../../../src/broker/api/index.ts'
import { openAuthenticators } from '../../../../../src/control-plane/security/index.ts'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import { KafkaServer } from '../../../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../../../src/foundation/platform/index.ts'
import {
  apis,
  ErrorCode,
  proveScramPassword,
  type SaslCredentials,
  saltPassword,
  scramKeys,
  scramMechanisms,
} from '../../../../../src/foundation/protocol/index.ts'
import { type LogFields, type Logger, Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { until } from '../../../../support/condition.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { bareFrame, LoginWire, requestFrame } from '../../../../support/security/login-wire.ts'
import {
  allMechanisms,
  connectAs,
  createIssuer,
  loginSettings,
  passwordMechanisms,
  tryLogin,
} from '../../../../support/security/logins.ts'
import { imageOf } from '../../../control-plane/metadata/support.ts'
import { harness } from '../harness.ts'

const real = createRealPlatform()
const salt = Buffer.from('Sixteen of salt!')
const credentials = await Promise.all(
  scramMechanisms.map(async (each) => ({
    type: 'UserScramCredential' as const,
    name: 'app',
    mechanism: each.id,
    salt: salt.toString('base64'),
    iterations: 4096,
    ...scramKeys(each, await saltPassword(each, 'secret', salt, 4096)),
  })),
)
const app = { mechanism: 'PLAIN', username: 'app', password: 'secret' } as const
const metadata = requestFrame(apis.Metadata, 5, { topics: [] })
const handshake = requestFrame(apis.SaslHandshake, 1, { mechanism: 'PLAIN' })
const authenticate = (text: string) => requestFrame(apis.SaslAuthenticate, 1, { authBytes: Buffer.from(text) })
const bearing = (token: string): SaslCredentials => ({ mechanism: 'OAUTHBEARER', token: async () => token })

/** A SASL listener on a real socket. Logins run on a manual clock. */
async function listen(settings: Record<string, number | string> = {}) {
  const time = new ManualTime()
  const issuer = await createIssuer('first', () => time.now())
  const world = { image: imageOf(...credentials), jwks: issuer.jwks, keyReads: 0 }
  const warnings: LogFields[] = []
  const note = (fields: LogFields) => void warnings.push(fields)
  const logger: Logger = { child: () => logger, debug: () => undefined, info: note, warn: note, error: note }
  const name = 'SASL_PLAINTEXT'
  const overrides = { listeners: `${name}://:0`, 'connection.failed.authentication.delay.ms': 0 }
  const config = parseConfig({ overrides: { ...overrides, ...loginSettings(name, 'file:/keys'), ...settings } })
  const set = (ms: number, run: () => void) => (ms === 0 ? real.timers : time).set(ms, run)
  const platform = { ...real, clock: time, timers: { ...real.timers, set } }
  const metrics = new Metrics()
  const readUrl = () => {
    world.keyReads++
    return Promise.resolve(world.jwks)
  }
  const options = { platform, logger, metrics, readUrl, signal: new AbortController().signal, image: () => world.image }
  const authenticators = await openAuthenticators(config.saslListeners, options)
  /** `user API` for each request that reached a handler. */
  const handled: string[] = []
  const intercept: Interceptor['intercept'] = (served, request, context) => {
    handled.push(`${context.session.principal.name} ${served.api.name}`)
    return served.handle(request as never, context)
  }
  const server = new KafkaServer({
    platform: real,
    handler: new Dispatcher({ ...harness().services, authenticators }, servedApis, { isActive: true, intercept }),
    log: logger,
    metrics,
    maxRequestBytes: 1 << 20,
    maxQueuedBytes: 1 << 24,
    maxIdleMs: -1,
    connectionLimits: { max: 1000, maxPerAddress: 1000, overrides: new Map() },
  })
  const { port } = await server.listen({ name, host: '127.0.0.1', port: 0 })
  const address = `127.0.0.1:${port}`
  const expectNothingLeft = async () => {
    await until(() => server.statistics.connections === 0, 'all connections have closed')
    expect(server.statistics).toEqual({ connections: 0, requestBytes: 0, responseBytes: 0 })
    expect(time.pendingCount).toBe(0)
  }
  const parts = { time, issuer, world, warnings, handled, server, platform, port, address, expectNothingLeft }
  return { ...parts, [Symbol.asyncDispose]: () => server.close(0) }
}

describe('before the login', () => {
  test('every other API closes the connection, also after the handshake', async () => {
    await using broker = await listen()
    for (const { api, versions } of servedApis.filter(({ api }) => !/^(ApiVersions|Sasl)/.test(api.name))) {
      const frame = Buffer.from(metadata)
      frame.writeInt16BE(api.key, 4)
      frame.writeInt16BE(versions.min, 6)
      using fresh = new LoginWire(broker.port)
      expect(await fresh.exchange(frame)).toBeUndefined()
      expect(broker.warnings.at(-1)?.reason).toContain(`${api.name} was sent before authentication`)
      using halfway = new LoginWire(broker.port)
      await halfway.handshake('PLAIN')
      expect(await halfway.exchange(frame)).toBeUndefined()
    }
    expect(broker.handled).toEqual([])
    await broker.expectNothingLeft()
  })

  test.each([
    ['a refused request', [metadata, handshake]],
    ['a wrong password', [handshake, authenticate('\0app\0wrong')]],
    ['a second handshake', [handshake, handshake]],
    ['no handshake', []],
  ])('the right password is too late in the same packet as %s', async (_, frames) => {
    await using broker = await listen()
    using wire = new LoginWire(broker.port)
    let answer = await wire.exchange(...frames, authenticate('\0app\0secret'), metadata)
    while (answer !== undefined) answer = await wire.exchange()
    expect(broker.handled).toEqual([])
  })

  test('malformed messages never get in, and leave nothing behind', async () => {
    await using broker = await listen()
    const piece = fc.constantFrom(
      'n,,',
      'n=app',
      ',r=x',
      ',p=',
      'c=biws',
      '=',
      ',',
      '\0',
      '\u0001',
      'auth=Bearer ',
      'app',
    )
    const text = fc.array(piece).map((pieces) => Buffer.from(pieces.join('')))
    const message = fc.oneof(fc.uint8Array(), text, fc.constant(Buffer.from('n,,n=app,r=x')))
    const parts = [fc.constantFrom(...allMechanisms), fc.nat(1), fc.array(message, { maxLength: 3 })] as const
    const property = fc.property(...parts, async (mechanism, version, messages) => {
      using wire = new LoginWire(broker.port)
      await wire.handshake(mechanism, version)
      for (const each of messages)
        await (version === 0 ? wire.exchange(bareFrame(each)) : wire.authenticate(Buffer.from(each)))
      expect(await wire.isServed()).toBe(false)
    })
    await fc.assert(property, { numRuns: 300 })
    expect(broker.warnings.filter(({ error }) => error !== undefined)).toEqual([])
    expect(broker.handled).toEqual([])
    await broker.expectNothingLeft()
  })

  test('a large frame is refused by its length; after the login it is served', async () => {
    await using broker = await listen()
    const body = {
      topics: ['a', 'b', 'c'].map((letter) => ({ name: letter.repeat(15_000) })),
      allowAutoTopicCreation: false,
    }
    using wire = new LoginWire(broker.port)
    expect(await wire.exchange(requestFrame(apis.Metadata, 5, body).subarray(0, 4))).toBeUndefined()
    expect(broker.warnings[0]?.reason).toContain('sasl.server.max.receive.size=32768')
    using client = await connectAs(broker.address, app)
    expect((await client.request(apis.Metadata, 5, body)).topics).toHaveLength(3)
  })

  test('ApiVersions is answered only a few times', async () => {
    await using broker = await listen()
    using wire = new LoginWire(broker.port)
    for (let i = 0; i < 10; i++) await wire.ask(apis.ApiVersions, 0, {})
    expect(broker.handled).toHaveLength(4)
  })

  test('silent and half-finished logins are closed after 30 s', async () => {
    await using broker = await listen()
    using client = await connectAs(broker.address, app)
    const wires = [0, 1, 2].map(() => new LoginWire(broker.port))
    await wires[1]!.handshake('SCRAM-SHA-256')
    await wires[1]!.authenticate('n,,n=app,r=x')
    const ends = [wires[0]!.exchange(), wires[1]!.exchange(), wires[2]!.exchange(handshake.subarray(0, 9))]
    await until(() => broker.server.statistics.connections === 4, 'all are accepted')
    broker.time.advance(29_999)
    expect(broker.warnings).toEqual([])
    broker.time.advance(1)
    expect(await Promise.all(ends)).toEqual([undefined, undefined, undefined])
    await client.request(apis.Metadata, 5, { topics: [] })
    client.close()
    await broker.expectNothingLeft()
  })
})

describe('passwords', () => {
  test.each(passwordMechanisms)('%s answers an unknown user like a wrong password', async (mechanism) => {
    await using broker = await listen()
    const wrong = await tryLogin(broker.address, { ...app, mechanism, password: 'hunter2' })
    const unknown = await tryLogin(broker.address, { ...app, mechanism, username: 'nobody' })
    expect(wrong).toContain('Authentication failed')
    expect(unknown.replace('nobody', 'app')).toBe(wrong)
    expect(await tryLogin(broker.address, { ...app, mechanism })).toBe('ok')
    expect(broker.handled).toEqual(['app Metadata'])
    expect(JSON.stringify(broker.warnings)).not.toMatch(/hunter2|secret/)
  })

  test('an unknown SCRAM user gets a stable salt of its own for each mechanism', async () => {
    await using broker = await listen()
    const saltOf = async (user: string, mechanism = 'SCRAM-SHA-512') => {
      using wire = new LoginWire(broker.port)
      await wire.handshake(mechanism)
      return String((await wire.authenticate(`n,,n=${user},r=x`))?.authBytes).split(',s=')[1]!
    }
    const salt = await saltOf('x')
    expect(salt).toHaveLength((await saltOf('app')).length)
    expect(await saltOf('x')).toBe(salt)
    expect(await saltOf('y')).not.toBe(salt)
    expect(await saltOf('x', 'SCRAM-SHA-256')).not.toBe(salt)
  })

  test('a user that is deleted after the challenge does not get in', async () => {
    await using broker = await listen()
    using wire = new LoginWire(broker.port)
    await wire.handshake('SCRAM-SHA-256')
    const login = proveScramPassword(scramMechanisms[0], { ...app, nonce: 'x' }, async (message) => {
      const reply = await wire.authenticate(message)
      broker.world.image = imageOf()
      return reply!.authBytes
    })
    await expect(login).rejects.toThrow()
    expect(await wire.isServed()).toBe(false)
  })

  test('a failure is answered after the delay', async () => {
    await using broker = await listen({ 'connection.failed.authentication.delay.ms': 500 })
    const failed = connectAs(broker.address, { ...app, password: 'wrong' }).catch((error: unknown) => error)
    await until(() => broker.warnings.length > 0, 'the password is checked')
    broker.time.advance(499)
    expect(await Promise.race([failed, tryLogin(broker.address, app)])).toBe('ok')
    broker.time.advance(1)
    expect(await failed).toMatchObject({ code: 'LOGIN_FAILED', reason: 'credentials' })
  })

  test('a refused connection is closed a second after its answer', async () => {
    await using broker = await listen()
    using wire = new LoginWire(broker.port)
    await wire.handshake('PLAIN')
    await wire.authenticate('\0app\0wrong')
    const end = wire.exchange()
    expect(await Promise.race([end, tryLogin(broker.address, app)])).toBe('ok')
    broker.time.advance(1000)
    expect(await end).toBeUndefined()
    await broker.expectNothingLeft()
  })

  test('a client that retries gets one log line a minute', async () => {
    await using broker = await listen()
    for (let i = 0; i < 12; i++) {
      await tryLogin(broker.address, { ...app, password: 'wrong' })
      broker.time.advance(10_000)
    }
    expect(broker.warnings).toMatchObject([{ user: 'app' }, { user: 'app' }])
  })

  test('a mechanism that is off is refused with those that are on', async () => {
    await using broker = await listen({ 'sasl.enabled.mechanisms': 'SCRAM-SHA-512' })
    const message = expect.stringContaining('offers only SCRAM-SHA-512')
    await expect(connectAs(broker.address, app)).rejects.toMatchObject({ reason: 'mechanism', message })
  })
})

describe('connections.max.reauth.ms', () => {
  const expiring = { 'connections.max.reauth.ms': 10_000 }

  test('closes a connection that does not log in again', async () => {
    await using broker = await listen(expiring)
    using wire = new LoginWire(broker.port)
    await wire.handshake('PLAIN', 0)
    await wire.exchange(bareFrame(Buffer.from('\0app\0secret')))
    broker.time.advance(9999)
    expect(await wire.isServed()).toBe(true)
    broker.time.advance(1)
    expect(await wire.isServed()).toBe(false)
  })

  test.each([
    ['user', 'PLAIN', '\0ops\0secret'],
    ['mechanism', 'SCRAM-SHA-256', 'n,,n=app,r=x'],
  ])('a renewal cannot change the %s', async (_, mechanism, message) => {
    await using broker = await listen(expiring)
    using wire = new LoginWire(broker.port)
    await wire.handshake('PLAIN')
    await wire.authenticate('\0app\0secret')
    await wire.handshake(mechanism)
    expect(await wire.authenticate(message)).toMatchObject({ errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED })
    expect(await wire.isServed()).toBe(false)
  })

  test('KafkaClient renews its login and keeps the order of requests, until the user is deleted', async () => {
    await using broker = await listen(expiring)
    using client = await connectAs(broker.address, { ...app, mechanism: 'SCRAM-SHA-512' }, broker.platform)
    const ask = () => client.request(apis.Metadata, 5, { topics: [] })
    for (let round = 0; round < 3; round++) {
      const inFlight = ask()
      broker.time.advance(9000)
      await Promise.all([inFlight, client.request(apis.ApiVersions, 0, {}), ask()])
      expect(broker.handled.splice(0)).toEqual(['app Metadata', 'app ApiVersions', 'app Metadata'])
    }
    broker.time.advance(600_000)
    await ask()
    broker.world.image = imageOf()
    broker.time.advance(9000)
    await expect(ask()).rejects.toThrow('Authentication failed during re-authentication')
    expect(client.isOpen).toBe(false)
  })
})

describe('tokens', () => {
  test('invalid ones are refused, and the log says why', async () => {
    await using broker = await listen()
    const { token } = broker.issuer
    const seconds = broker.time.now() / 1000
    const payload = (await token()).split('.')[1]
    const withAlgorithm = (alg: string) => `${Buffer.from(JSON.stringify({ alg })).toString('base64url')}.${payload}.`
    const stranger = await createIssuer('first', () => broker.time.now())
    const cases = [
      ['"exp"', await token({ exp: seconds - 31 })],
      ['"exp"', await token({ exp: undefined })],
      ['"nbf"', await token({ nbf: seconds + 3000 })],
      ['"aud"', await token({ aud: 'other' })],
      ['"iss"', await token({ iss: 'other' })],
      ['"sub"', await token({ sub: ' ' })],
      ['signature', await stranger.token()],
      ['"alg"', withAlgorithm('none')],
      ['"alg"', `${withAlgorithm('HS256')}AAAA`],
      ['Compact JWS', 'text'],
    ] as const
    for (const [reason, each] of cases) {
      expect(await tryLogin(broker.address, bearing(each))).toContain('invalid_token')
      expect(broker.warnings.pop()?.reason).toContain(reason)
      broker.time.advance(60_000)
    }
    expect(broker.handled).toEqual([])
  })

  test('the session has the user of the claim, and ends with the token', async () => {
    await using broker = await listen({
      'sasl.oauthbearer.sub.claim.name': 'azp',
      'connections.max.reauth.ms': 7_200_000,
    })
    using client = await connectAs(broker.address, bearing(await broker.issuer.token({ azp: 'billing' })))
    broker.time.advance(3_599_999)
    await client.request(apis.Metadata, 5, { topics: [] })
    broker.time.advance(1)
    await expect(client.request(apis.Metadata, 5, { topics: [] })).rejects.toThrow('closed')
    expect(broker.handled).toEqual(['billing Metadata'])
  })

  test('an unknown key id has the keys read again, at most once a minute', async () => {
    await using broker = await listen()
    const next = await createIssuer('second', () => broker.time.now())
    const login = bearing(await next.token())
    for (let i = 0; i < 3; i++) expect(await tryLogin(broker.address, login)).toContain('invalid_token')
    expect(broker.world.keyReads).toBe(2)
    broker.world.jwks = next.jwks
    broker.time.advance(60_000)
    expect(await tryLogin(broker.address, login)).toBe('ok')
  })

  test.each([
    ['a withdrawn key stops working', '{"keys":[]}', 'invalid_token'],
    ['an unreadable key set leaves the old one in use', 'Bad gateway', /^ok$/],
  ])('after an hour %s', async (_, jwks, outcome) => {
    await using broker = await listen()
    broker.world.jwks = jwks
    broker.time.advance(3_600_000)
    expect(await tryLogin(broker.address, bearing(await broker.issuer.token()))).toMatch(outcome)
  })
})
