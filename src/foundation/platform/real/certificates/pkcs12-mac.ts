/** The password-based MAC of PKCS#12 (RFC 7292, appendix B). */
import { createHmac, hash } from 'node:crypto'

/** By object identifier. */
const digests: Readonly<Record<string, readonly [name: string, blockBytes: number]>> = {
  '1.2.840.113549.2.5': ['md5', 64],
  '1.3.14.3.2.26': ['sha1', 64],
  '2.16.840.1.101.3.4.2.1': ['sha256', 64],
  '2.16.840.1.101.3.4.2.2': ['sha384', 128],
  '2.16.840.1.101.3.4.2.3': ['sha512', 128],
  '2.16.840.1.101.3.4.2.4': ['sha224', 64],
  '2.16.840.1.101.3.4.2.5': ['sha512-224', 128],
  '2.16.840.1.101.3.4.2.6': ['sha512-256', 128],
  '2.16.840.1.101.3.4.2.7': ['sha3-224', 144],
  '2.16.840.1.101.3.4.2.8': ['sha3-256', 136],
  '2.16.840.1.101.3.4.2.9': ['sha3-384', 104],
  '2.16.840.1.101.3.4.2.10': ['sha3-512', 72],
}
const macKeyId = 3

interface MacParameters {
  readonly digestOid: string
  readonly salt: Buffer
  readonly iterations: number
}

/** Throws for an unknown digest. */
export function pkcs12Mac(content: Buffer, password: string, { digestOid, salt, iterations }: MacParameters): Buffer {
  const digest = digests[digestOid]
  if (digest === undefined) throw new Error(`The MAC algorithm ${digestOid} is not supported`)
  const [name, blockBytes] = digest
  const parts = [Buffer.of(macKeyId), salt, Buffer.from(`${password}\0`, 'utf16le').swap16()]
  let key = Buffer.concat(parts.map((part) => Buffer.alloc(Math.ceil(part.length / blockBytes) * blockBytes, part)))
  // The key is as long as one digest, so the derivation needs only its first round.
  for (let count = 0; count < iterations; count++) key = hash(name, key, 'buffer')
  return createHmac(name, key).update(content).digest()
}
