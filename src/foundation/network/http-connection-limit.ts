import type { Server } from 'node:http'
import type { Socket } from 'node:net'

/** Fits into the open files that a node keeps in reserve. */
const defaultMaxConnections = 32

/**
 * Closes the oldest connection at the limit, an idle one if possible. Refusing the newest would let idle clients fail a
 * liveness probe.
 */
export function limitConnections(server: Server, maxConnections: number = defaultMaxConnections): void {
  const sockets = new Set<Socket>()
  const busy = new WeakSet<Socket>()
  server.on('request', ({ socket }, response) => {
    busy.add(socket)
    response.once('close', () => busy.delete(socket))
  })
  server.on('connection', (socket) => {
    if (sockets.size >= maxConnections) {
      const open = [...sockets]
      // The newer half is spared: a probe looks idle until its request arrives.
      const closing = open.slice(0, maxConnections / 2).find((each) => !busy.has(each)) ?? open[0]!
      sockets.delete(closing)
      closing.destroy()
    }
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  })
}
