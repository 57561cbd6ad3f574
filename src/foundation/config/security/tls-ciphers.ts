import type { TlsVersion } from '../../platform/index.ts'

interface CipherSuite {
  readonly opensslName: string
  readonly version: TlsVersion
}

const tls13Suites = ['TLS_AES_128_GCM_SHA256', 'TLS_AES_256_GCM_SHA384', 'TLS_CHACHA20_POLY1305_SHA256']
const tls12Suite =
  /^TLS_(?:RSA|(ECDHE_ECDSA|ECDHE_RSA|DHE_RSA))_WITH_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|AES_(?:128|256)_CBC_SHA(?:256|384)?|CHACHA20_POLY1305_SHA256)$/

/** Translates a suite's IANA name, which Java uses. Undefined for an unknown or obsolete suite. */
export function cipherSuiteOf(name: string): CipherSuite | undefined {
  if (tls13Suites.includes(name)) return { opensslName: name, version: 'TLSv1.3' }
  const [, exchange, cipher] = tls12Suite.exec(name) ?? []
  if (cipher === undefined) return undefined
  const short = cipher.replace('AES_', 'AES').replace('_CBC', '').replace('1305_SHA256', '1305')
  return { opensslName: (exchange ? `${exchange}_${short}` : short).replaceAll('_', '-'), version: 'TLSv1.2' }
}
