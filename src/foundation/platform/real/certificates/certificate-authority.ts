/**
 * The certificates of `rookery init`. Node makes the keys, and node-forge the certificates, which it can sign only with RSA.
 * Keys and certificates are PEM.
 */
import { createPublicKey, generateKeyPairSync, randomBytes, sign } from 'node:crypto'
import { createRequire } from 'node:module'
import { isIP } from 'node:net'
import type Forge from 'node-forge'
import { ipAddressOf } from '../../../base/index.ts'

export interface KeyAndCertificate {
  readonly key: string
  readonly certificate: string
}

/** A machine whose clock is behind must accept a new certificate too. */
const backdatedMs = 86_400_000

export function createAuthority(name: string, validMs: number): KeyAndCertificate {
  const key = newKey(3072)
  const certificate = draft(name, key, Date.now() + validMs)
  const extensions = [
    { name: 'basicConstraints', critical: true, cA: true, pathLenConstraint: 0 },
    { name: 'keyUsage', critical: true, keyCertSign: true, cRLSign: true },
  ]
  return { key, certificate: signed(certificate, extensions, certificate, key) }
}

/** A certificate for one host name or IP address. It ends no later than the authority's. Without `key`, it has a new one. */
export function issueCertificate(
  authority: KeyAndCertificate,
  host: string,
  validMs: number,
  key: string = newKey(2048),
): KeyAndCertificate {
  const issuer = forge().pki.certificateFromPem(authority.certificate)
  // A common name has at most 64 characters. Clients check only the alternative name.
  const certificate = draft(host.slice(0, 64), key, Math.min(Date.now() + validMs, issuer.validity.notAfter.getTime()))
  const extensions = [
    { name: 'basicConstraints', critical: true, cA: false },
    { name: 'keyUsage', critical: true, digitalSignature: true, keyEncipherment: true },
    { name: 'extKeyUsage', serverAuth: true, clientAuth: true },
    { name: 'subjectAltName', altNames: [alternativeName(host)] },
  ]
  return { key, certificate: signed(certificate, extensions, issuer, authority.key) }
}

/** The types are those of GeneralName in RFC 5280. */
function alternativeName(host: string): { type: number; value: string } {
  if (isIP(host) === 0) return { type: 2, value: host }
  const hex = ipAddressOf(host)!
    .toString(16)
    .padStart(32, '0')
    .slice(isIP(host) === 4 ? -8 : -32)
  return { type: 7, value: Buffer.from(hex, 'hex').toString('latin1') }
}

function newKey(modulusLength: number): string {
  return generateKeyPairSync('rsa', { modulusLength }).privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
}

function draft(commonName: string, key: string, endMs: number): Forge.pki.Certificate {
  const { pki, asn1 } = forge()
  const certificate = pki.createCertificate()
  certificate.publicKey = pki.publicKeyFromPem(createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString())
  certificate.serialNumber = `01${randomBytes(15).toString('hex')}` // it must be positive
  certificate.validity = { notBefore: new Date(Date.now() - backdatedMs), notAfter: new Date(endMs) }
  certificate.setSubject([{ name: 'commonName', value: commonName, valueTagClass: asn1.Type.UTF8 as number }])
  return certificate
}

function signed(
  certificate: Forge.pki.Certificate,
  extensions: readonly object[],
  issuer: Forge.pki.Certificate,
  issuerKey: string,
): string {
  const { pki, asn1 } = forge()
  // Strict verifiers require the key identifiers. The issuer's is any value that it has chosen, so it is copied.
  const { subjectKeyIdentifier } = (issuer.getExtension('subjectKeyIdentifier') ?? {}) as {
    subjectKeyIdentifier?: string
  }
  const keyIdentifier = Buffer.from(subjectKeyIdentifier ?? issuer.generateSubjectKeyIdentifier().toHex(), 'hex')
  certificate.setExtensions([
    ...extensions,
    { name: 'subjectKeyIdentifier' },
    { name: 'authorityKeyIdentifier', keyIdentifier: keyIdentifier.toString('latin1') },
  ])
  certificate.signatureOid = certificate.siginfo.algorithmOid = pki.oids.sha256WithRSAEncryption!
  const body = bodyOf(certificate)
  // node-forge would encode the issuer's name anew, and so change one that has umlauts or a part with several values.
  const issuerBody = issuer === certificate ? body : issuer.tbsCertificate
  partsOf(body).splice(issuerIndex, 1, partsOf(issuerBody)[issuer.version === 0 ? subjectIndex - 1 : subjectIndex]!)
  certificate.tbsCertificate = body
  certificate.signature = sign('sha256', Buffer.from(asn1.toDer(body).getBytes(), 'latin1'), issuerKey).toString(
    'latin1',
  )
  return pki.certificateToPem(certificate).replaceAll('\r\n', '\n')
}

/** Places in a TBSCertificate (RFC 5280). Version 1 lacks the first part, which is the version. */
const [issuerIndex, subjectIndex] = [3, 5]

function bodyOf(certificate: Forge.pki.Certificate): Forge.asn1.Asn1 {
  return partsOf(forge().pki.certificateToAsn1(certificate))[0]!
}

function partsOf(sequence: Forge.asn1.Asn1): Forge.asn1.Asn1[] {
  return sequence.value as Forge.asn1.Asn1[]
}

/** Loaded late, because a broker does not need it. */
function forge(): typeof Forge {
  return createRequire(import.meta.url)('node-forge') as typeof Forge
}
