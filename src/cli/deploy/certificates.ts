/** Compares the certificates in PEM files. */
import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'

/** Damaged certificates are left out. */
export function certificatesIn(text: string): X509Certificate[] {
  return (text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? []).flatMap((block) => {
    try {
      return new X509Certificate(block)
    } catch {
      return []
    }
  })
}

/** The certificates of `text` that none of `others` has. */
export function certificatesOnlyIn(text: string, ...others: readonly string[]): X509Certificate[] {
  const known = new Set(others.flatMap(certificatesIn).map(({ fingerprint256 }) => fingerprint256))
  return certificatesIn(text).filter(({ fingerprint256 }) => !known.has(fingerprint256))
}

export function haveSameCertificates(left: string, right: string): boolean {
  return certificatesOnlyIn(left, right).length + certificatesOnlyIn(right, left).length === 0
}

export function isForHost(certificate: X509Certificate, host: string): boolean {
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined
}

export function isTrustedBy(chainText: string, authoritiesText: string): boolean {
  const authorities = certificatesIn(authoritiesText)
  return certificatesIn(chainText).some((each) =>
    authorities.some((authority) => authority.raw.equals(each.raw) || each.verify(authority.publicKey)),
  )
}
