/**
 * SCRAM (RFC 5802), both ends, without channel binding. As in Kafka, passwords are plain UTF-8, without SASLprep.
 *
 *   client  n,,n=USER,r=NONCE            server  r=LONGER_NONCE,s=SALT,i=ITERATIONS
 *   client  c=biws,r=LONGER_NONCE,p=PROOF    server  v=SIGNATURE
 */
import { checkUsername, crypto, escapeName, isSameSecret, SaslError, type SaslSend, unescapeName } from './exchange.ts'

/** `id` is the mechanism's number in Kafka's protocol and in the metadata. */
export const scramMechanisms = [
  { name: 'SCRAM-SHA-256', id: 1, hash: 'sha256', keyBytes: 32 },
  { name: 'SCRAM-SHA-512', id: 2, hash: 'sha512', keyBytes: 64 },
] as const
export type ScramMechanism = (typeof scramMechanisms)[number]

/** Kafka's limits, both included. */
export const scramIterations = { min: 4096, max: 16_384 } as const
/** `kafka-storage.sh` has no upper limit, so a client accepts more than a broker stores. */
const maxClientIterations = 1_000_000

/** The server's record of a password. Texts are base64. */
export interface ScramVerifier {
  readonly salt: string
  readonly iterations: number
  readonly storedKey: string
  readonly serverKey: string
}

/** Runs PBKDF2 on the thread pool. */
export function saltPassword(
  { hash, keyBytes }: ScramMechanism,
  password: string,
  salt: Uint8Array,
  iterations: number,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    crypto().pbkdf2(password, salt, iterations, keyBytes, hash, (error, key) => (error ? reject(error) : resolve(key)))
  })
}

export function scramKeys(
  mechanism: ScramMechanism,
  saltedPassword: Uint8Array,
): Pick<ScramVerifier, 'storedKey' | 'serverKey'> {
  return {
    storedKey: digest(mechanism, hmac(mechanism, saltedPassword, 'Client Key')).toString('base64'),
    serverKey: hmac(mechanism, saltedPassword, 'Server Key').toString('base64'),
  }
}

/** The client's end. It also checks that the server knows the password. Throws `SaslError`. */
export async function proveScramPassword(
  mechanism: ScramMechanism,
  { username, password, nonce }: Readonly<Record<'username' | 'password' | 'nonce', string>>,
  send: SaslSend,
): Promise<void> {
  const first = `n=${escapeName(username)},r=${nonce}`
  const challenge = String(await send(Buffer.from(`n,,${first}`)))
  const [, fullNonce, salt = '', count] = /^r=([^,]+),s=([^,]+),i=(\d+)(?:,|$)/.exec(challenge) ?? []
  if (!fullNonce?.startsWith(nonce)) throw new SaslError("The broker's SCRAM challenge is malformed")
  const iterations = Number(count)
  if (iterations < scramIterations.min || iterations > maxClientIterations) {
    const allowed = `${scramIterations.min} to ${maxClientIterations}`
    throw new SaslError(`The broker asks for ${iterations} SCRAM iterations; expected ${allowed}`)
  }
  const salted = await saltPassword(mechanism, password, fromBase64(salt), iterations)
  const { storedKey, serverKey } = scramKeys(mechanism, salted)
  const final = `c=biws,r=${fullNonce}`
  const signed = `${first},${challenge},${final}`
  const proof = xor(hmac(mechanism, salted, 'Client Key'), hmac(mechanism, fromBase64(storedKey), signed))
  const reply = String(await send(Buffer.from(`${final},p=${proof.toString('base64')}`)))
  if (!isSameSecret(reply.split(',', 1)[0]!, serverSignature(mechanism, serverKey, signed))) {
    throw new SaslError("The broker's SCRAM signature is wrong: it does not know the password")
  }
}

/** The server's end of one login. Constructor and methods throw `SaslError` for a malformed message. */
export class ScramServer {
  readonly username: string
  readonly authorizationId: string
  /** The client asks to log in with a delegation token. */
  readonly isDelegated: boolean
  readonly #mechanism: ScramMechanism
  readonly #header: string
  readonly #first: string
  readonly #nonce: string

  constructor(mechanism: ScramMechanism, firstMessage: Buffer, ownNonce: string) {
    const match = /^([ny],(?:a=([^,]*))?,)(n=([^,]+),r=([!-+\--~]+)(,.*)?)$/.exec(firstMessage.toString())
    if (match === null) throw new SaslError('The first SCRAM message is malformed')
    const [, header = '', authorizationId = '', first = '', username = '', nonce = '', extensions = ''] = match
    this.username = unescapeName(username)
    checkUsername(this.username)
    this.authorizationId = unescapeName(authorizationId)
    this.isDelegated = extensions.toLowerCase().split(',').includes('tokenauth=true')
    this.#mechanism = mechanism
    this.#header = header
    this.#first = first
    this.#nonce = nonce + ownNonce
  }

  challenge({ salt, iterations }: ScramVerifier): Buffer {
    return Buffer.from(`r=${this.#nonce},s=${salt},i=${iterations}`)
  }

  /** Returns the server's last message, or undefined if the proof is wrong. */
  verify(finalMessage: Buffer, verifier: ScramVerifier): Buffer | undefined {
    const match = /^(c=([^,]*),r=([^,]+)(?:,.*)?),p=([^,]+)$/.exec(finalMessage.toString())
    if (match === null) throw new SaslError('The last SCRAM message is malformed')
    const [, final, binding = '', nonce = '', proof = ''] = match
    // franz-go leaves the authorization id out here. A user can act only as itself, so the id needs no protection.
    const headers = [this.#header, `${this.#header[0]},,`]
    if (!headers.includes(String(fromBase64(binding)))) {
      throw new SaslError('The GS2 header in the last SCRAM message differs from the one in the first')
    }
    // Not checking the nonce is CVE-2024-56128. Equality would lock out older librdkafka, which repeats its own part.
    if (!nonce.endsWith(this.#nonce)) throw new SaslError('The SCRAM nonce is wrong')
    const mechanism = this.#mechanism
    const signed = `${this.#first},${this.challenge(verifier)},${final}`
    const storedKey = fromBase64(verifier.storedKey)
    const clientKey = xor(fromBase64(proof), hmac(mechanism, storedKey, signed))
    if (!isSameSecret(digest(mechanism, clientKey), storedKey)) return undefined
    return Buffer.from(serverSignature(mechanism, verifier.serverKey, signed))
  }
}

/**
 * A verifier for an unknown user, which no password matches. Its challenge looks like that of `model`, a real user,
 * and is the same on every broker. So it does not show that the user is unknown.
 */
export function decoyVerifier(mechanism: ScramMechanism, username: string, model: ScramVerifier): ScramVerifier {
  const modelSalt = fromBase64(model.salt)
  const stream = crypto().createHash('shake256', { outputLength: modelSalt.length })
  // A real user has another salt for each mechanism.
  const bytes = stream.update(model.serverKey).update(mechanism.name).update(username).digest()
  // Java's clients make salts of digits in base 36.
  const isText = /^[0-9a-z]+$/.test(modelSalt.toString('latin1'))
  const salt = isText ? Buffer.from(Array.from(bytes, (byte) => (byte % 36).toString(36)).join('')) : bytes
  return { salt: salt.toString('base64'), iterations: model.iterations, storedKey: '', serverKey: '' }
}

function serverSignature(mechanism: ScramMechanism, serverKey: string, signed: string): string {
  return `v=${hmac(mechanism, fromBase64(serverKey), signed).toString('base64')}`
}

function hmac({ hash }: ScramMechanism, key: Uint8Array, text: string): Buffer {
  return crypto().createHmac(hash, key).update(text).digest()
}

function digest({ hash }: ScramMechanism, bytes: Uint8Array): Buffer {
  return crypto().createHash(hash).update(bytes).digest()
}

function xor(left: Buffer, right: Buffer): Buffer {
  return Buffer.from(left.map((byte, index) => byte ^ (right[index] ?? 0)))
}

function fromBase64(text: string): Buffer {
  return Buffer.from(text, 'base64')
}
