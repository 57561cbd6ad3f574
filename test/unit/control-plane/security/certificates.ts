/** Certificates for tests that may not start openssl. They all share one key. */
import { generateKeyPairSync, sign, X509Certificate } from 'node:crypto'
import forge from 'node-forge'

const keys = generateKeyPairSync('rsa', {
  modulusLength: 2048,
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
})

export const { privateKey } = keys

/** A string as `subject` is the common name. The issuer is `CN=ca`, and the certificate of that name is a CA's. */
export function certificateOf(
  subject: string | forge.pki.CertificateField[],
  { from = '2020-01-01', until = '2021-01-01', hosts = [] as string[] } = {},
): X509Certificate {
  const certificate = forge.pki.createCertificate()
  certificate.publicKey = forge.pki.publicKeyFromPem(keys.publicKey)
  certificate.validity = { notBefore: new Date(from), notAfter: new Date(until) }
  certificate.setSubject(typeof subject === 'string' ? [{ shortName: 'CN', value: subject }] : subject)
  certificate.setIssuer([{ shortName: 'CN', value: 'ca' }])
  const names =
    hosts.length > 0 ? [{ name: 'subjectAltName', altNames: hosts.map((value) => ({ type: 2, value })) }] : []
  certificate.setExtensions([{ name: 'basicConstraints', cA: subject === 'ca' }, ...names])
  // Node signs far faster than forge.
  const signed = () => Buffer.from(forge.asn1.toDer(certificate.tbsCertificate).getBytes(), 'binary')
  certificate.sign(
    { sign: () => sign('sha256', signed(), privateKey).toString('binary') } as never,
    forge.md.sha256.create(),
  )
  return new X509Certificate(forge.pki.certificateToPem(certificate))
}
