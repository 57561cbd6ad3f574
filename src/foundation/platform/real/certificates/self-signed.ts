/**
 * Certificates for tests (RFC 5280). Node cannot issue certificates, and node-forge issues only RSA ones, whose keys take
 * longer to make than a broker takes to start.
 */
import { createHash, generateKeyPairSync, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto'
import { isIPv4 } from 'node:net'

/** All in PEM. */
export interface SelfSigned {
  readonly key: string
  readonly certificate: string
  readonly certificateAuthority: string
}

interface Party {
  /** The distinguished name, in DER. */
  readonly name: Buffer
  readonly publicKey: Buffer
  readonly keyId: Buffer
  readonly privateKey: KeyObject
}

/** One for the process, so that clients still trust a broker after its restart. Its key never leaves this module. */
let authority: (Party & { readonly certificate: string }) | undefined

/** A new key with a certificate for the loopback addresses and `hosts`, which are names or IPv4 addresses. */
export function issueSelfSigned(hosts: readonly string[]): SelfSigned {
  authority ??= createAuthority()
  const server = createParty('localhost')
  const names = [...new Set(['localhost', '127.0.0.1', ...hosts])].map((host) =>
    isIPv4(host) ? der('ipAddress', Buffer.from(host.split('.').map(Number))) : der('dnsName', Buffer.from(host)),
  )
  const ipv6Loopback = der('ipAddress', Buffer.alloc(15), Buffer.of(1))
  return {
    key: server.privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    certificate: certify(server, authority, [
      extension('subjectAltName', der('sequence', ...names, ipv6Loopback)),
      extension('extendedKeyUsage', der('sequence', oid('serverAuth'), oid('clientAuth'))),
    ]),
    certificateAuthority: authority.certificate,
  }
}

function createAuthority(): NonNullable<typeof authority> {
  const party = createParty('Rookery test CA')
  const keyCertSign = Buffer.of(2, 0b100) // the first byte counts the unused bits
  const certificate = certify(party, party, [
    extension('basicConstraints', der('sequence', derTrue), { isCritical: true }),
    extension('keyUsage', der('bitString', keyCertSign), { isCritical: true }),
  ])
  return { ...party, certificate }
}

function createParty(commonName: string): Party {
  const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const publicKey = pair.publicKey.export({ type: 'spki', format: 'der' })
  const attribute = der('sequence', oid('commonName'), der('utf8String', Buffer.from(commonName)))
  const keyId = createHash('sha256').update(publicKey).digest().subarray(0, 20)
  return { name: der('sequence', der('set', attribute)), publicKey, keyId, privateKey: pair.privateKey }
}

function certify(subject: Party, issuer: Party, extensions: readonly Buffer[]): string {
  const algorithm = der('sequence', oid('ecdsaWithSha256'))
  // Valid at any time that a manual or faked clock can show.
  const validity = [der('utcTime', Buffer.from('700101000000Z')), der('fullTime', Buffer.from('99991231235959Z'))]
  // Strict verifiers, such as Python's, require the key identifiers.
  const keyIds = [
    extension('subjectKeyId', der('octetString', subject.keyId)),
    extension('authorityKeyId', der('sequence', der('keyId', issuer.keyId))),
  ]
  const content = der(
    'sequence',
    der('version', der('integer', Buffer.of(2))),
    der('integer', Buffer.of(1), randomBytes(15)), // the serial number must be positive
    algorithm,
    issuer.name,
    der('sequence', ...validity),
    subject.name,
    subject.publicKey,
    der('extensions', der('sequence', ...extensions, ...keyIds)),
  )
  const signature = der('bitString', Buffer.of(0), sign('sha256', content, issuer.privateKey))
  return new X509Certificate(der('sequence', content, algorithm, signature)).toString()
}

function extension(name: keyof typeof oids, value: Buffer, { isCritical = false } = {}): Buffer {
  return der('sequence', oid(name), ...(isCritical ? [derTrue] : []), der('octetString', value))
}

/** Object identifiers, encoded. */
const oids = {
  commonName: '550403',
  subjectKeyId: '551d0e',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  authorityKeyId: '551d23',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
  clientAuth: '2b06010505070302',
  ecdsaWithSha256: '2a8648ce3d040302',
}

function oid(name: keyof typeof oids): Buffer {
  return der('oid', Buffer.from(oids[name], 'hex'))
}

const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  fullTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  keyId: 0x80,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
}

const derTrue = der('boolean', Buffer.of(0xff))

/** Tag, length and content. The content is below 64 KiB. */
function der(tag: keyof typeof tags, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const longForm = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.of(tags[tag], ...(length < 0x80 ? [length] : longForm)), content])
}
