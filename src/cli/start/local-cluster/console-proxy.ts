import { once } from 'node:events'
import { get } from 'node:http'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { addressText, Coalesced, isEveryAddress } from '../../../foundation/base/index.ts'
import { defaultPorts } from '../http.ts'
import { type ClusterLayout, LocalClusterError } from './layout.ts'

export interface ConsoleProxy {
  /** A `host:port` that this machine can connect to. */
  readonly address: string
  close(): void
}

/** A node that takes longer to respond counts as hung. */
const responseTimeoutMs = 2000
const checkIntervalMs = 1000

/**
 * The one HTTP address of a local cluster. It passes each connection on to the HTTP port of a node that responds, so the console
 * survives the loss of any node. The nodes listen on the same host, and check the password and the origin themselves.
 */
export async function openConsoleProxy(
  { values: { httpHost }, consolePort, nodes }: ClusterLayout,
  portsOfRunningNodes: () => readonly number[],
): Promise<ConsoleProxy | undefined> {
  if (consolePort === -1) return undefined
  const host = isEveryAddress(httpHost) ? 'localhost' : httpHost
  const sockets = new Set<Socket>()
  let nodePort: number | undefined
  // A session of the console is known to one node, so the proxy stays with that node while it responds.
  const choice = new Coalesced(async () => {
    const ports = portsOfRunningNodes()
    for (const candidate of ports.toSorted((left, right) => Number(right === nodePort) - Number(left === nodePort))) {
      if (!(await responds(host, candidate))) continue
      // A browser would send its next requests on these connections to the hung node.
      if (candidate !== nodePort) for (const socket of sockets) socket.destroy()
      nodePort = candidate
      return
    }
  })
  const server = createServer({ allowHalfOpen: true, noDelay: true }, async (client) => {
    client.on('error', () => undefined) // 'close' follows
    await choice.run()
    if (nodePort === undefined || client.destroyed || !server.listening) return void client.destroy()
    const node = connect({ host, port: nodePort, noDelay: true })
    sockets.add(client)
    client.pipe(node).pipe(client)
    client.on('close', () => {
      sockets.delete(client)
      node.destroy()
    })
    node.on('error', () => client.destroy())
    node.on('close', () => client.destroySoon())
  })
  const kafkaPorts = nodes.flatMap(({ ports }) => [ports.client, ports.controller])
  if (consolePort !== null && kafkaPorts.includes(consolePort)) {
    throw new LocalClusterError(`HTTP port ${consolePort} is one of the nodes' ports: change --http-port or --port`)
  }
  const ports = consolePort === null ? defaultPorts.filter((port) => !kafkaPorts.includes(port)) : [consolePort]
  for (const port of ports) {
    try {
      await once(server.listen(httpHost === '' || httpHost === '::' ? { port } : { host: httpHost, port }), 'listening')
      break
    } catch (error) {
      if (port !== ports.at(-1)) continue
      const { code } = error as NodeJS.ErrnoException
      const reason = code === 'EADDRINUSE' ? 'in use by another program' : code
      const address = addressText({ host: httpHost, port })
      throw new LocalClusterError(`Cannot listen for HTTP on ${address} (${reason}): change --http-port or http.host`)
    }
  }
  server.on('error', () => undefined) // a connection that was not accepted
  const watch = setInterval(() => sockets.size > 0 && choice.run(), checkIntervalMs)
  return {
    address: addressText({ host, port: (server.address() as AddressInfo).port }),
    close: () => {
      clearInterval(watch)
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

/** Any status will do. The system accepts connections for a process that is stopped, so a connection proves nothing. */
function responds(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    get({ host, port, path: '/livez', agent: false, signal: AbortSignal.timeout(responseTimeoutMs) }, (response) => {
      response.resume()
      resolve(true)
    }).on('error', () => resolve(false))
  })
}
