/** Explains failed handshakes to the operator of a listener. "It" is the peer. */
import type { X509Certificate } from 'node:crypto'
import { messageOf } from '../base/index.ts'
import { systemCodeOf } from './errors.ts'
import { subjectOf, type TlsIdentity } from './tls.ts'

const noCertificate = 'The client sent no certificate, but ssl.client.auth=required'
const distrust =
  "The client ended the handshake: it may not trust this node's certificate, or the certificate may lack the host name"
const leftEarly =
  "The client left before this node responded: the node is busy, or the client's connection timeout is too short"
const unknownAuthority = 'it was not issued by a CA in the trust store'

/** By OpenSSL's verification code, or its text where Node has no code. */
const verdicts: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'it has expired',
  CERT_NOT_YET_VALID: 'it is not valid yet',
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority,
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority,
  INVALID_PURPOSE: 'it is not for clients (extendedKeyUsage=clientAuth)',
  'EE certificate key too weak': 'key too weak; expected RSA with 2048 bits or more',
  'CA certificate key too weak': 'key of a CA too weak; expected RSA with 2048 bits or more',
}

/** The reason to refuse a client after its handshake, if any. `failureCode` is undefined for a trusted certificate. */
export function certificateRefusal(
  clientAuth: TlsIdentity['clientAuth'],
  certificate: X509Certificate | undefined,
  failureCode: string | undefined,
): string | undefined {
  if (clientAuth === 'none') return undefined
  if (certificate === undefined) return clientAuth === 'required' ? noCertificate : undefined
  if (failureCode === undefined) return undefined
  return `The client's certificate, ${subjectOf(certificate)}, is not accepted: ${verdicts[failureCode] ?? failureCode}`
}

/** `error` is undefined if the peer just closed the connection. A suspended handshake has not sent the certificate. */
export function handshakeFailure(error: Error | undefined, wasSuspended: boolean): string {
  const code = systemCodeOf(error)
  if (/ALERT_(UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE)/.test(code)) return distrust
  if (error === undefined || /ECONNRESET|EPIPE/.test(code)) {
    return wasSuspended ? leftEarly : `${distrust}, or the client's connection timeout ran out`
  }
  if (code === 'ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE') return noCertificate
  if (code === 'ERR_SSL_UNSUPPORTED_PROTOCOL') return 'The client offers no TLS version of ssl.enabled.protocols'
  if (code === 'ERR_SSL_NO_SHARED_CIPHER')
    return "The client offers no cipher that fits ssl.cipher.suites and this node's key"
  return `TLS error: ${tlsText(error)}`
}

/** OpenSSL's text without its address in memory and the line of its source. */
export function tlsText(error: unknown): string {
  return messageOf(error)
    .replace(/[0-9A-F]+:error:[0-9A-F]+:([^:]*):[^:]*:([^:]*):[^\n]*\n?/g, '$1: $2')
    .trim()
}
