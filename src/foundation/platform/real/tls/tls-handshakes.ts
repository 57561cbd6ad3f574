/** TLS handshakes over TCP sockets. */
import { isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect, TLSSocket, type TLSSocketOptions } from 'node:tls'
import { HandshakeError, systemCodeOf } from '../../errors.ts'
import type { TlsIdentity } from '../../tls.ts'
import { certificateRefusal, handshakeFailure } from '../../tls-failures.ts'
import { nativeTimers } from '../native-timers.ts'
import { markEstablished, suspendAtHello, verificationFailure } from './tls-internals.ts'

/** OpenSSL's codes for bytes that are no TLS record. */
const notTls = /^ERR_SSL_(WRONG_VERSION_NUMBER|HTTP_REQUEST|HTTPS_PROXY_REQUEST|PACKET_LENGTH_TOO_LONG)$/
/** A fatal protocol_version alert. Kafka answers plain text with an alert too, and clients recognize it. */
const plainTextAlert = Buffer.from('15030300020246', 'hex')
/** Node must not read ahead: a paused connection would hold memory that nobody counts. */
const streamOptions = { highWaterMark: 0 } as TLSSocketOptions

/** OpenSSL accepts no ClientHello near this size. */
const maxSuspendedBytes = 256 * 1024
const floodCheckMs = 25
/** The sockets whose handshakes are suspended, each with the function that fails it. */
const suspended = new Map<Socket, (error: Error) => void>()
let isCheckingFloods = false

interface Acceptance {
  /** The application protocols to offer (ALPN). */
  readonly protocols?: string[]
  /** See `SocketHandlers`. */
  readonly onClientHello?: ((respond: () => void) => void) | undefined
  onSecure(socket: TLSSocket): void
  /** If set, it gets a peer with a missing or untrusted certificate instead of `onFailure`, to tell it why. */
  onRefused?(socket: TLSSocket, reason: string): void
  /** Called once at most; the caller closes the TCP socket. No error if the peer sent nothing, as a port probe does. */
  onFailure(error: HandshakeError | undefined): void
}

/**
 * The server's side. For speed, read nothing from `tcp` before: Node sizes its input buffer by the bytes that were read
 * already, and the connection then needs four times as many system calls.
 */
export function acceptTls(tcp: Socket, identity: TlsIdentity, acceptance: Acceptance): void {
  const { secureContext, clientAuth, distrustReason } = identity
  const socket = new TLSSocket(tcp, {
    ...streamOptions,
    isServer: true,
    secureContext,
    ALPNProtocols: acceptance.protocols,
    requestCert: clientAuth !== 'none',
    rejectUnauthorized: clientAuth === 'required' && !acceptance.onRefused, // refuses only a missing certificate
  })
  let isSettled = false
  const fail = (error?: Error): void => {
    if (isSettled) return
    isSettled = true
    const wasSuspended = suspended.delete(tcp)
    if (notTls.test(systemCodeOf(error))) {
      if (tcp.writable) tcp.write(plainTextAlert)
      acceptance.onFailure(new HandshakeError('A client speaks plain text on a port that has TLS', true))
    } else
      acceptance.onFailure(tcp.bytesRead === 0 ? undefined : new HandshakeError(handshakeFailure(error, wasSuspended)))
  }
  socket.on('error', fail).on('end', fail)
  const { onClientHello } = acceptance
  if (onClientHello !== undefined) {
    suspendAtHello(socket, (resume) => {
      suspended.set(tcp, fail)
      checkFloodsSoon()
      const respond = (): void => {
        if (suspended.delete(tcp) && !tcp.destroyed) resume()
      }
      // If the client has left already, the next read shows it.
      nativeTimers.setImmediate(() =>
        nativeTimers.setImmediate(() => {
          if (!tcp.destroyed) onClientHello(respond)
        }),
      )
    })
  }
  socket.once('secure', () => {
    isSettled = true
    const failure = distrustReason ?? verificationFailure(socket)
    const refusal = certificateRefusal(clientAuth, socket.getPeerX509Certificate(), failure)
    markEstablished(socket)
    if (refusal === undefined) acceptance.onSecure(socket)
    else if (acceptance.onRefused) acceptance.onRefused(socket, refusal)
    else acceptance.onFailure(new HandshakeError(refusal))
  })
}

/** A suspended socket is still read, so that its end is seen. Node buffers those bytes without a limit or an event. */
function checkFloodsSoon(): void {
  if (isCheckingFloods || suspended.size === 0) return
  isCheckingFloods = true
  const check = (): void => {
    isCheckingFloods = false
    for (const [tcp, fail] of suspended) {
      if (tcp.destroyed) suspended.delete(tcp)
      else if (tcp.bytesRead > maxSuspendedBytes)
        fail(new Error(`more than ${maxSuspendedBytes} bytes before the ServerHello`))
    }
    checkFloodsSoon()
  }
  nativeTimers.setTimeout(check, floodCheckMs).unref()
}

/** The client's side. The result emits 'secureConnect' or 'error'. */
export function connectTls(tcp: Socket, peerHost: string, identity: TlsIdentity): TLSSocket {
  const { secureContext, checksHostNames, serverName: host = peerHost } = identity
  return connect({
    ...streamOptions,
    socket: tcp,
    secureContext,
    ...(isIP(host) === 0 ? { servername: host } : {}),
    rejectUnauthorized: true,
    checkServerIdentity: (_name, certificate) => (checksHostNames ? checkServerIdentity(host, certificate) : undefined),
  })
}
