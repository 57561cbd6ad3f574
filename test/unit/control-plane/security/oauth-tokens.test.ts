import { expect, test, vi } from 'vitest'
import { TokenVerifier } from '../../../../src/control-plane/security/oauth-tokens.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { until } from '../../../support/condition.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'
import { createIssuer } from '../../../support/security/logins.ts'

const hourMs = 3_600_000
type Issuer = Awaited<ReturnType<typeof createIssuer>>
const keySetOf = (...issuers: Issuer[]) =>
  JSON.stringify({ keys: issuers.flatMap(({ jwks }) => JSON.parse(jwks).keys) })

async function start(jwksUrl: string, readsKeys = true) {
  const time = new ManualTime()
  const issuerOf = (kid: string | null) => createIssuer(kid, () => time.now())
  const first = await issuerOf('first')
  const provider = { keys: first.jwks as string | Promise<string>, reads: 0 }
  const readUrl = async () => {
    provider.reads++
    return await provider.keys
  }
  const rules = {
    jwksUrl,
    jwksRefreshMs: hourMs,
    audiences: [],
    issuer: null,
    subjectClaim: 'sub',
    clockSkewSeconds: 0,
  }
  const stopping = new AbortController()
  const warn = vi.fn()
  const surroundings = {
    clock: time,
    timers: time,
    logger: { ...silentLogger, warn },
    readUrl,
    signal: stopping.signal,
  }
  const verifier = new TokenVerifier(rules, surroundings)
  if (readsKeys) await verifier.refreshKeys()
  const accepts = async (issuer: Issuer) =>
    await verifier.verify(await issuer.token()).then(
      () => true,
      () => false,
    )
  return { verifier, time, provider, first, issuerOf, accepts, stopping, warn }
}

test.each(['first', 'second'])('a JWKS file key stops working 2 s after key id %s replaces it', async (kid) => {
  const { time, provider, first, issuerOf, accepts } = await start('file:/keys')
  const next = await issuerOf(kid)
  provider.keys = 'half-written'
  time.advance(2000)
  expect(await accepts(first)).toBe(true)
  provider.keys = next.jwks
  time.advance(2000)
  expect([await accepts(first), await accepts(next)]).toEqual([false, true])
})

test('a login does not wait for an identity provider that hangs during a JWKS refresh', async () => {
  const { time, provider, first, accepts } = await start('https://provider/keys')
  provider.keys = Promise.withResolvers<string>().promise
  time.advance(hourMs)
  expect(await accepts(first)).toBe(true)
  expect(provider.reads).toBe(2)
})

test('the JWKS is refreshed in the background, also after a failure, until the node stops', async () => {
  const { time, provider, first, accepts, stopping } = await start('https://provider/keys')
  for (const [keys, afterMs] of [
    ['Bad gateway', hourMs],
    [keySetOf(), 5000],
  ] as const) {
    provider.keys = keys
    time.advance(afterMs)
    await until(() => time.pendingCount === 1, 'the next refresh is set')
  }
  expect(provider.reads).toBe(3)
  expect(await accepts(first)).toBe(false)
  stopping.abort()
  expect(time.pendingCount).toBe(0)
})

test('tokens with a retired key id do not delay the acceptance of a new signing key', async () => {
  const { provider, issuerOf, accepts } = await start('https://provider/keys')
  const [retired, next] = [await issuerOf('retired'), await issuerOf('next')]
  for (let i = 0; i < 20; i++) expect(await accepts(retired)).toBe(false)
  expect(provider.reads).toBe(2)
  provider.keys = next.jwks
  expect(await accepts(next)).toBe(true)
})

test('tokens with many unknown key ids cause a limited number of JWKS requests', async () => {
  const { time, provider, issuerOf, accepts } = await start('https://provider/keys')
  for (let i = 0; i < 30; i++) await accepts(await issuerOf(`unknown-${i}`))
  expect(provider.reads).toBe(1 + 10)
  const next = await issuerOf('next')
  provider.keys = next.jwks
  expect(await accepts(next)).toBe(false)
  time.advance(6000)
  expect(await accepts(next)).toBe(true)
})

test('a token without a key id is checked against every key, and the JWKS is read again for it', async () => {
  const { provider, first, issuerOf, accepts } = await start('https://provider/keys')
  const [unnamed, stranger] = [await issuerOf(null), await issuerOf(null)]
  provider.keys = keySetOf(first, unnamed)
  expect([await accepts(unnamed), await accepts(stranger)]).toEqual([true, false])
})

test('a key id that was unknown is looked for again after a minute', async () => {
  const { time, provider, issuerOf, accepts } = await start('https://provider/keys')
  const early = await issuerOf('early')
  expect(await accepts(early)).toBe(false)
  provider.keys = early.jwks
  time.advance(59_999)
  expect(await accepts(early)).toBe(false)
  time.advance(1)
  expect(await accepts(early)).toBe(true)
})

test('a JWKS that stays unreadable is reported once, not at every login', async () => {
  const { time, provider, first, accepts, warn } = await start('file:/keys')
  provider.keys = 'half-written'
  for (let i = 0; i < 3; i++) {
    time.advance(1000)
    await accepts(first)
  }
  expect([provider.reads, warn.mock.calls.length]).toEqual([4, 1])
})

test('a JWKS file is not read again within a second, or in the background', async () => {
  const { time, provider, first, accepts } = await start('file:/keys')
  time.advance(999)
  expect([await accepts(first), provider.reads, time.pendingCount]).toEqual([true, 1, 0])
})

test('a login waits for the first JWKS while it is being read, and otherwise names its address', async () => {
  const { verifier, provider, first } = await start('https://provider/keys', false)
  const token = await first.token()
  await expect(verifier.verify(token)).rejects.toThrow('the keys at https://provider/keys could not be read')
  provider.keys = first.token().then(() => first.jwks)
  void verifier.refreshKeys()
  expect(await verifier.verify(token)).toMatchObject({ user: 'app' })
})

test('an expired token, or a wrong signature under a known key id, causes no JWKS request', async () => {
  const { verifier, provider, first, issuerOf, accepts } = await start('https://provider/keys', false)
  const unnamed = await issuerOf(null)
  provider.keys = keySetOf(first, unnamed)
  await verifier.refreshKeys()
  await expect(verifier.verify(await unnamed.token({ exp: 1 }))).rejects.toThrow('"exp"')
  expect([await accepts(await issuerOf('first')), provider.reads]).toEqual([false, 1])
})

test.each([
  [['sign', 'verify'], true],
  [['encrypt'], false],
])('a key with the key_ops %j verifies tokens: %s', async (operations, isAccepted) => {
  const { verifier, provider, first, accepts } = await start('file:/keys', false)
  provider.keys = JSON.stringify({ keys: [{ ...JSON.parse(first.jwks).keys[0], key_ops: operations }] })
  await verifier.refreshKeys()
  expect(await accepts(first)).toBe(isAccepted)
})
