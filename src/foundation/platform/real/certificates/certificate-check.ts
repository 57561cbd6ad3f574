import { duplexPair } from 'node:stream'
import { connect, createSecureContext, TLSSocket } from 'node:tls'
import { messageOf } from '../../../base/index.ts'

/**
 * The reason why a client that trusts `trusted` would reject a server's certificate, if any. Both are PEM, and `keyAndChain`
 * holds the private key too. Only a handshake applies all rules for a chain, such as name constraints, so one runs in memory.
 * The host name is not compared.
 */
export async function handshakeProblem(keyAndChain: string, trusted: string): Promise<string | undefined> {
  const [serverSide, socket] = duplexPair()
  try {
    const secureContext = createSecureContext({ key: keyAndChain, cert: keyAndChain })
    await new Promise<void>((resolve, reject) => {
      new TLSSocket(serverSide, { isServer: true, secureContext }).on('error', reject)
      const options = { socket, ca: trusted, rejectUnauthorized: true, checkServerIdentity: () => undefined }
      connect(options, resolve).on('error', reject)
    })
    return undefined
  } catch (error) {
    return messageOf(error)
  } finally {
    socket.destroy()
    serverSide.destroy()
  }
}
