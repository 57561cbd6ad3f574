import { maxNameLength, RookeryError } from '../../base/index.ts'

/** A SASL message is malformed or its proof is wrong. The message never holds a secret. */
export class SaslError extends RookeryError {
  readonly code = 'SASL_FAILED'
}

/** Sends one message of a client's login and returns the server's reply. */
export type SaslSend = (message: Buffer) => Promise<Buffer>

/** Loaded on first use, because short commands without a login start faster without it. */
export function crypto(): typeof import('node:crypto') {
  return process.getBuiltinModule('node:crypto')
}

/** Compares in a time that does not depend on where the secrets differ. */
export function isSameSecret(left: Uint8Array | string, right: Uint8Array | string): boolean {
  const digest = (secret: Uint8Array | string) => crypto().createHash('sha256').update(secret).digest()
  return crypto().timingSafeEqual(digest(left), digest(right))
}

/** Throws `SaslError`. The name is looked up before anybody has logged in, and a longer one would slow all later lookups. */
export function checkUsername(username: string): void {
  if (username.length > maxNameLength)
    throw new SaslError(`Authentication failed: the username has over ${maxNameLength} characters`)
}

/** Escapes a name for a GS2 header or a SCRAM attribute (RFC 5801). */
export function escapeName(name: string): string {
  return name.replaceAll('=', '=3D').replaceAll(',', '=2C')
}

export function unescapeName(text: string): string {
  if (/=(?!2C|3D)/.test(text)) throw new SaslError('A name has an unescaped "="')
  return text.replaceAll('=2C', ',').replaceAll('=3D', '=')
}
