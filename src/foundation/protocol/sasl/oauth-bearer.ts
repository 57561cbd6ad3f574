/**
 * SASL OAUTHBEARER (RFC 7628). The server accepts a token with an empty reply. Kafka refuses one with a JSON reply, which
 * the client must acknowledge before the login fails.
 */
import { SaslError, type SaslSend, unescapeName } from './exchange.ts'

const separator = '\u0001'

/** The client's end. Throws `SaslError`. */
export async function sendBearerToken(
  token: string,
  send: SaslSend,
  extensions: Readonly<Record<string, string>> = {},
): Promise<void> {
  const pairs = Object.entries(extensions).map(([key, value]) => `${key}=${value}`)
  const reply = await send(Buffer.from(['n,,', `auth=Bearer ${token}`, ...pairs, '', ''].join(separator)))
  if (reply.length === 0) return
  await send(Buffer.from(separator))
  throw new SaslError('The token was rejected')
}

/** Extensions (KIP-342) are ignored. Throws `SaslError`. */
export function decodeBearerToken(message: Buffer): { authorizationId: string; token: string } {
  const [first = '', ...pairs] = message.toString().split(separator)
  const header = /^n,(?:a=([^,]*))?,$/.exec(first)
  const token = /^auth=bearer +(\S+)$/i.exec(pairs.find((pair) => pair.startsWith('auth=')) ?? '')?.[1]
  if (header === null || token === undefined) throw new SaslError('The OAUTHBEARER message is malformed')
  return { authorizationId: unescapeName(header[1] ?? ''), token }
}
