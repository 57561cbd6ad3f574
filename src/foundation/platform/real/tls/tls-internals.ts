/**
 * Every use of undocumented parts of Node's TLS sockets. Each function has a safe result if its part is missing.
 *
 * The documented way to accept TLS is `tls.Server`. It takes no ready context, ignores `allowPartialTrustChain`, has no
 * `onread`, and does not say which TCP socket a handshake belongs to.
 */
import type { TLSSocket } from 'node:tls'
import { messageOf } from '../../../base/index.ts'
import { systemCodeOf } from '../../errors.ts'

interface Internals {
  readonly _handle?: {
    verifyError?(): unknown
    useUserBuffer?(memory: Buffer): void
    enableCertCb?(): void
    oncertcb?(): void
    certCbDone?(): void
  } | null
  _releaseControl?(): void
  secureConnecting?: boolean
  [field: symbol]: unknown
}

/** OpenSSL's reason to distrust the peer's certificate, or undefined if it is trusted. No verdict means no trust. */
export function verificationFailure(socket: TLSSocket): string | undefined {
  const verdict = (socket as unknown as Internals)._handle?.verifyError?.()
  // Node has no code for OpenSSL's newer reasons, such as a weak key.
  if (verdict) return systemCodeOf(verdict) === 'UNSPECIFIED' ? messageOf(verdict) : systemCodeOf(verdict)
  return verdict === null || socket.authorized ? undefined : `Node ${process.version} does not say if it is trusted`
}

/**
 * Suspends an accepted handshake after the ClientHello, before the key exchange and the signature. `SNICallback` is the
 * documented way, but Node skips it for a client that dials an IP address. If this is impossible, the handshake runs on.
 */
export function suspendAtHello(socket: TLSSocket, onHello: (resume: () => void) => void): void {
  const handle = (socket as unknown as Internals)._handle
  if (!handle?.enableCertCb || !handle.certCbDone) return
  handle.oncertcb = () => onHello(() => handle.certCbDone?.())
  handle.enableCertCb()
}

/**
 * Finishes an accepted handshake as `tls.Server` does: later TLS errors become 'error' events, and HTTP/2 may begin.
 * Without it a broken connection delivers nothing more, and is closed when idle.
 */
export function markEstablished(socket: TLSSocket): void {
  const internals = socket as unknown as Internals
  internals._releaseControl?.()
  internals.secureConnecting = false
}

/**
 * Turns on the `onread` option, which Node ignores for TLS over an existing socket. If that is impossible, the socket
 * goes on emitting 'data', with an allocation for each record.
 */
export function maybeReadInto(socket: TLSSocket, memory: Buffer, onRead: (bytes: number) => void): void {
  const internals = socket as unknown as Internals
  const unset = Object.getOwnPropertySymbols(socket).filter((field) => internals[field] === null)
  const [buffer, callback] = ['kBuffer', 'kBufferCb'].map((name) => unset.find((field) => field.description === name))
  if (!buffer || !callback || !internals._handle?.useUserBuffer || socket.readableLength > 0) return
  internals[buffer] = memory
  internals[callback] = onRead
  internals._handle.useUserBuffer(memory)
}
