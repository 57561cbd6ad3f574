/** SASL PLAIN (RFC 4616): one message with an optional authorization id, the user and the password. */
import { checkUsername, SaslError } from './exchange.ts'

export function encodePlain(username: string, password: string): Buffer {
  return Buffer.from(`\0${username}\0${password}`)
}

/** Throws `SaslError`. */
export function decodePlain(message: Buffer): { authorizationId: string; username: string; password: string } {
  const parts = message.toString().split('\0', 4)
  const [authorizationId = '', username, password] = parts
  if (parts.length !== 3) throw new SaslError(`Invalid SASL/PLAIN response: expected 3 tokens, got ${parts.length}`)
  if (!username) throw new SaslError('Authentication failed: username not specified')
  checkUsername(username)
  if (!password) throw new SaslError('Authentication failed: password not specified')
  return { authorizationId, username, password }
}
