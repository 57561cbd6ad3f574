import { UnsecuredJWT } from 'jose'
import { expect, test } from 'vitest'
import { CredentialCheck, openAuthenticators } from '../../../../src/control-plane/security/index.ts'
import type { MechanismConfig } from '../../../../src/foundation/config/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { Metrics, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'
import { createIssuer } from '../../../support/security/logins.ts'
import { imageWithUser } from './scram-users.ts'

const time = new ManualTime()
const nowSeconds = Math.floor(time.now() / 1000)
const image = await imageWithUser('carol', 'c')
const maxSessionMs = Number.POSITIVE_INFINITY

/** Each mechanism gets a listener of its own. `jwks` is the content of every address of keys. */
async function checkOf(mechanisms: readonly MechanismConfig[], jwks = ''): Promise<CredentialCheck> {
  const listeners = mechanisms.map(
    (each, index) =>
      [
        `L${index}`,
        { mechanisms: new Map([[each.name, each]]), failureDelayMs: index, maxMessageBytes: 4096 },
      ] as const,
  )
  const platform = { ...createRealPlatform(), clock: time, timers: time }
  const rest = { logger: silentLogger, metrics: new Metrics(), signal: new AbortController().signal }
  return new CredentialCheck(
    await openAuthenticators(new Map(listeners), { platform, image: () => image, readUrl: async () => jwks, ...rest }),
  )
}

function signedBy(jwksUrl: string): MechanismConfig[] {
  const claims = { audiences: ['kafka'], issuer: 'issuer', subjectClaim: 'sub', clockSkewSeconds: 30 }
  return [{ name: 'OAUTHBEARER', maxSessionMs, tokens: { jwksUrl, jwksRefreshMs: 3_600_000, ...claims } }]
}

test('a password is accepted if the PLAIN or SCRAM users of any listener have it', async () => {
  const plain = (user: string) => ({ name: 'PLAIN', maxSessionMs, passwords: new Map([[user, user[0]!]]) }) as const
  const check = await checkOf([plain('alice'), { name: 'SCRAM-SHA-256', maxSessionMs }, plain('bob')])
  for (const username of ['alice', 'bob', 'carol']) {
    expect(await check.accept({ username, password: username[0]! }, 'nonce')).toMatchObject({ user: username })
    expect(await check.accept({ username, password: 'wrong' }, 'nonce')).toBeUndefined()
  }
  expect(await check.accept({ token: 'a' }, 'nonce')).toBeUndefined()
  expect([check.needsLogin, check.failureDelayMs, (await checkOf([])).needsLogin]).toEqual([true, 2, false])
})

test.each([
  [{ sub: 'app' }, Number.POSITIVE_INFINITY],
  [{ sub: 'app', exp: nowSeconds + 5 }, 5000],
  [{ sub: 'app', exp: nowSeconds - 5 }, undefined],
  [{ sub: ' ' }, undefined],
  [{}, undefined],
])('an unsigned token with %j gives a session of %s ms', async (claims, lifetimeMs) => {
  const check = await checkOf([{ name: 'OAUTHBEARER', maxSessionMs, tokens: 'unsigned' }])
  expect((await check.accept({ token: new UnsecuredJWT(claims).encode() }, 'nonce'))?.lifetimeMs).toBe(lifetimeMs)
})

test.each([
  [{ exp: nowSeconds + 5 }, 5000],
  [{ exp: nowSeconds }, 30_000],
  [{ exp: nowSeconds - 31 }, undefined],
  [{ aud: 'other' }, undefined],
  [{ iss: 'other' }, undefined],
  [{ sub: ' ' }, undefined],
])("a provider's token with %j gives a session of %s ms", async (claims, lifetimeMs) => {
  const issuer = await createIssuer('key', () => time.now())
  const check = await checkOf(signedBy('https://provider/keys'), issuer.jwks)
  expect((await check.accept({ token: await issuer.token(claims) }, 'nonce'))?.lifetimeMs).toBe(lifetimeMs)
})

test("unreadable keys stop the start if they are a file's, and admit nobody if they are a provider's", async () => {
  await expect(checkOf(signedBy('file:/keys'))).rejects.toThrow('sasl.oauthbearer.jwks.endpoint.url')
  const token = await (await createIssuer('key', () => time.now())).token()
  expect(await (await checkOf(signedBy('https://provider/keys'))).accept({ token }, 'nonce')).toBeUndefined()
})
