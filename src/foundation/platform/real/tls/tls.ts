import { constants } from 'node:crypto'
import { createSecureContext, getCACertificates, type SecureContextOptions } from 'node:tls'
import type { Files } from '../../ports.ts'
import { subjectOf, type TlsConfig, type TlsIdentity, withoutExpiredEnd } from '../../tls.ts'
import { readKeyStore, readTrustStore, type Store, storeError } from '../certificates/tls-stores.ts'

/** Extended key usages (RFC 5280, 4.2.1.12), by their names in openssl. */
const purposes = {
  clientAuth: '1.3.6.1.5.5.7.3.2',
  serverAuth: '1.3.6.1.5.5.7.3.1',
} as const
const anyPurpose = '2.5.29.37.0'

interface Surroundings {
  readonly files: Pick<Files, 'readFile'>
  readonly nowMs: number
  /** The identity serves a listener. */
  readonly listens: boolean
  /** The identity opens connections. True by default. */
  readonly connects?: boolean
}

/** Reads the files that the settings name. Throws `TlsError` if one is unusable or has expired. */
export async function readTls(
  config: TlsConfig,
  { files, nowMs, listens, connects = true }: Surroundings,
): Promise<TlsIdentity> {
  const { clientAuth, checksHostNames, ciphers } = config
  const trusted = config.trustStore && (await readTrustStore(config.trustStore, files))
  if (trusted !== undefined) checkTrusted(trusted, nowMs)
  const stored = config.keyStore && (await readKeyStore(config.keyStore, files, nowMs))
  const own = stored && {
    ...stored,
    certificates: withoutExpiredEnd(stored.certificates, trusted?.certificates ?? [], nowMs),
  }
  const expired = stored?.certificates.slice(own?.certificates.length) ?? []
  if (own !== undefined) {
    checkDates(own, nowMs)
    if (listens) checkPurpose(own, 'serverAuth')
    if (connects && clientAuth !== 'none') checkPurpose(own, 'clientAuth')
  }
  const versions = config.versions.toSorted()
  const context: SecureContextOptions = {
    ca: trusted?.certificates.map(String) ?? (connects ? systemAuthorities() : []),
    // As in Java, every certificate of a trust store is an anchor, not only a root.
    allowPartialTrustChain: trusted !== undefined,
    ...(own && { key: own.privateKey.export({ type: 'pkcs8', format: 'pem' }), cert: own.certificates.join('') }),
    ...(ciphers && { ciphers: ciphers.join(':'), dhparam: 'auto' }),
    minVersion: versions[0],
    maxVersion: versions.at(-1),
    honorCipherOrder: true,
    // A resumed session would skip the check of the certificate, and a renegotiation could change it.
    secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  }
  const certificates = {
    chain: own?.certificates ?? [],
    trusted: trusted?.certificates ?? [],
    untrusted: trusted?.leftOut ?? [],
    expired,
  }
  try {
    return { context, secureContext: createSecureContext(context), ...certificates, clientAuth, checksHostNames }
  } catch (error) {
    if (own === undefined) throw error
    checkKeySizes(own)
    throw storeError(own.origin, 'OpenSSL rejects it', error)
  }
}

/** Names the cause after OpenSSL has refused the store. */
function checkKeySizes({ certificates, origin }: Store): void {
  for (const certificate of certificates) {
    const bits = certificate.publicKey.asymmetricKeyDetails?.modulusLength
    if (bits === undefined || bits >= 2048) continue
    const problem = `its certificate ${subjectOf(certificate)} has an RSA key of ${bits} bits`
    throw storeError(origin, `${problem}; expected 2048 bits or more`)
  }
}

/** Node's own list with NODE_EXTRA_CA_CERTS, and the operating system's. */
function systemAuthorities(): string[] {
  return [...new Set([...getCACertificates('default'), ...getCACertificates('system')])]
}

/** Some may have expired, because CAs are rotated one at a time. */
function checkTrusted({ certificates, origin }: Store, nowMs: number): void {
  if (certificates.some(({ validToDate }) => validToDate.getTime() > nowMs)) return
  const subjects = certificates.map(subjectOf).join(', ')
  throw storeError(origin, `all its certificates have expired: ${subjects}; expected valid ones`)
}

function checkDates({ certificates, origin }: Store, nowMs: number): void {
  for (const certificate of certificates) {
    const { validFromDate, validToDate } = certificate
    if (validToDate.getTime() <= nowMs) {
      const what = `its certificate ${subjectOf(certificate)} has expired, on ${validToDate.toISOString()}`
      throw storeError(origin, `${what}; expected one that is valid`)
    }
    if (validFromDate.getTime() > nowMs) {
      const what = `its certificate ${subjectOf(certificate)} is not valid before ${validFromDate.toISOString()}`
      throw storeError(origin, `${what}; expected one that is valid now, or is the clock of this machine wrong?`)
    }
  }
}

function checkPurpose({ certificates, origin }: Store, purpose: keyof typeof purposes): void {
  const leaf = certificates[0]!
  const named = leaf.keyUsage ?? [] // Node's name for the extended one
  if (named.length === 0 || named.includes(anyPurpose) || named.includes(purposes[purpose])) return
  const what = `its certificate ${subjectOf(leaf)} is not for ${purpose}`
  throw storeError(origin, `${what}; expected one with extendedKeyUsage=serverAuth,clientAuth, or without it`)
}
