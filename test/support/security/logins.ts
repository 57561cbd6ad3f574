import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { KafkaClient } from '../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, type SaslCredentials, saltPassword, scramMechanisms } from '../../../src/foundation/protocol/index.ts'

const modules = 'org.apache.kafka.common.security'
export const plainModule = `${modules}.plain.PlainLoginModule required`
export const scramModule = `${modules}.scram.ScramLoginModule required`
export const tokenModule = `${modules}.oauthbearer.OAuthBearerLoginModule required`
export const passwordMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
export const allMechanisms = [...passwordMechanisms, 'OAUTHBEARER'] as const

/** An identity provider with one signing key. Its tokens are for user `app` and last an hour, unless claims say otherwise. */
export async function createIssuer(keyId: string | null = 'first', now = () => Date.now()) {
  const alg = 'ES256'
  const kid = keyId === null ? {} : { kid: keyId }
  const { publicKey, privateKey } = await generateKeyPair(alg)
  const jwks = JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), ...kid, alg, use: 'sig' }] })
  return {
    jwks,
    /** Returns the file's address. */
    async writeKeys(folder: string): Promise<string> {
      await writeFile(join(folder, 'jwks.json'), jwks)
      return pathToFileURL(join(folder, 'jwks.json')).href
    },
    token(claims: Readonly<Record<string, unknown>> = {}): Promise<string> {
      const iat = Math.floor(now() / 1000)
      const payload = { sub: 'app', aud: 'kafka', iss: 'issuer', iat, exp: iat + 3600, ...claims }
      return new SignJWT(payload).setProtectedHeader({ alg, ...kid }).sign(privateKey)
    },
  }
}

/** All four mechanisms on a listener, for Rookery or Kafka. PLAIN has `app` and `ops`, with the password `secret`. */
export function loginSettings(listener: string, jwksUrl: string): Record<string, string> {
  const prefix = `listener.name.${listener.toLowerCase()}`
  return {
    'sasl.enabled.mechanisms': allMechanisms.join(),
    [`${prefix}.plain.sasl.jaas.config`]: `${plainModule} user_app="secret" user_ops="secret";`,
    [`${prefix}.scram-sha-256.sasl.jaas.config`]: `${scramModule};`,
    [`${prefix}.scram-sha-512.sasl.jaas.config`]: `${scramModule};`,
    [`${prefix}.oauthbearer.sasl.jaas.config`]: `${tokenModule};`,
    [`${prefix}.oauthbearer.sasl.server.callback.handler.class`]: `${modules}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
    'sasl.oauthbearer.jwks.endpoint.url': jwksUrl,
    'sasl.oauthbearer.expected.audience': 'kafka',
    'sasl.oauthbearer.expected.issuer': 'issuer',
  }
}

export async function connectAs(address: string, login: SaslCredentials, platform = createRealPlatform()) {
  const [host = '', port] = address.split(/:(\d+)$/)
  const options = { platform, host, port: Number(port), clientId: 'test', timeoutMs: 30_000, security: { login } }
  const client = await KafkaClient.connect(options)
  return Object.assign(client, { [Symbol.dispose]: () => client.close() })
}

/** Returns 'ok', or the message of the error. */
export async function tryLogin(address: string, login: SaslCredentials): Promise<string> {
  try {
    using client = await connectAs(address, login)
    await client.request(apis.Metadata, 5, { topics: [] })
    return 'ok'
  } catch (error) {
    return (error as Error).message
  }
}

/** Sets a password for both SCRAM mechanisms, with one request for each, as Kafka requires. */
export async function setPassword(client: KafkaClient, name: string, password: string): Promise<void> {
  for (const mechanism of scramMechanisms) {
    const salt = Buffer.from(`salt of ${name}`)
    const saltedPassword = await saltPassword(mechanism, password, salt, 4096)
    const upsertions = [{ name, mechanism: mechanism.id, iterations: 4096, salt, saltedPassword }]
    const { results } = await client.request(apis.AlterUserScramCredentials, 0, { deletions: [], upsertions })
    if (results[0]?.errorCode !== 0) throw new Error(`User ${name} was refused: ${results[0]?.errorMessage}`)
  }
}
