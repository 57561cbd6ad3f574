import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { nativeTimers } from '../native-timers.ts'
import { isNode } from '../runtime.ts'

export interface ReservedPort {
  readonly port: number
  release(): void
}

/** A loopback connection arrives at once, unless a firewall drops it or a library intercepts it. */
const connectTimeoutMs = 100

/**
 * A free port of localhost, for a listener that closes and opens again. Linux gives a closed port to any socket that asks
 * for a free one, unless a connection still uses that port. So the reservation is an idle connection: clients are refused
 * as usual, and a listener that names the port gets it. The connection does not keep the process alive.
 *
 * Undefined on other systems, and if the reservation fails.
 */
export async function reservePort(): Promise<ReservedPort | undefined> {
  if (process.platform !== 'linux' || !isNode) return undefined
  const sockets: Socket[] = []
  const keep = (socket: Socket): void => void sockets.push(socket.on('error', () => {}).unref())
  const release = (): void => {
    for (const socket of sockets) socket.destroy()
  }
  try {
    const port = await connectToSelf('127.0.0.1', 0, keep)
    await connectToSelf('::1', port, keep).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') throw error // any other error means a machine without IPv6
    })
    // A sandbox that only imitates Linux may not let a listener share its port with a connection.
    const trial = createServer((socket) => socket.destroy())
    await once(trial.listen({ host: '127.0.0.1', port, exclusive: true }), 'listening').finally(() => trial.close())
    return { port, release }
  } catch {
    release()
    return undefined
  }
}

/** Listens only until the connection has arrived. Returns the listener's port. */
async function connectToSelf(host: string, wanted: number, keep: (socket: Socket) => void): Promise<number> {
  const server = createServer(keep)
  const fail = (error: Error): boolean => server.listening && server.emit('error', error)
  // A busy process may run the timer before it has looked for connections.
  const giveUp = () => nativeTimers.setImmediate(() => fail(new Error('No connection arrived')))
  const timeout = nativeTimers.setTimeout(giveUp, connectTimeoutMs)
  let outgoing: Socket | undefined
  try {
    await once(server.listen({ host, port: wanted, exclusive: true }), 'listening')
    const { port } = server.address() as AddressInfo
    outgoing = connect({ host, port }).once('error', fail)
    keep(outgoing)
    await once(server, 'connection')
    return port
  } catch (error) {
    outgoing?.destroy() // while it connects, it keeps the process alive
    throw error
  } finally {
    nativeTimers.clearTimeout(timeout)
    server.close()
  }
}
