import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { addressText, isEveryAddress } from '../../../foundation/base/index.ts'
import { defaultPorts } from '../http.ts'
import { type ClusterLayout, LocalClusterError } from './layout.ts'

export interface ConsoleProxy {
  /** A `host:port` that this machine can connect to. */
  readonly address: string
  close(): void
}

/**
 * The one HTTP address of a local cluster. It passes each connection on to the HTTP port of a running node, so the console
 * survives the loss of any node. The nodes listen on the same host, and check the password and the origin themselves.
 */
export async function openConsoleProxy(
  { values: { httpHost }, consolePort, nodes }: ClusterLayout,
  portOfRunningNode: () => number | undefined,
): Promise<ConsoleProxy | undefined> {
  if (consolePort === -1) return undefined
  const host = isEveryAddress(httpHost) ? 'localhost' : httpHost
  const sockets = new Set<Socket>()
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const port = portOfRunningNode()
    if (port === undefined) return void client.destroy()
    const node = connect({ host, port, noDelay: true })
    sockets.add(client)
    client.pipe(node).pipe(client)
    client.on('error', () => undefined) // 'close' follows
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
  return {
    address: addressText({ host, port: (server.address() as AddressInfo).port }),
    close: () => {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
