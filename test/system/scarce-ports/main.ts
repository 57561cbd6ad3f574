// Runs in a network namespace of its own. It takes every free port while a node is down, and then starts the node.
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { checkPorts, planCluster } from '../../../src/cli/start/local-cluster/layout.ts'
import { startCluster } from '../../../src/index.ts'

/** Listens on every port that the system hands out, and keeps those among `wanted`. */
async function take(wanted: readonly number[]): Promise<number[]> {
  const taken = new Set<number>()
  for (const host of ['127.0.0.1', '::1']) {
    const others: Server[] = []
    for (;;) {
      const server = createServer().listen(0, host).unref()
      if (!(await once(server, 'listening').catch(() => false))) break
      const { port } = server.address() as AddressInfo
      if (wanted.includes(port)) taken.add(port)
      else others.push(server)
    }
    await Promise.all(others.map((server) => once(server.close(), 'close')))
  }
  return [...taken]
}

async function embedded() {
  const cluster = await startCluster({ schemaRegistry: true })
  const node = cluster.nodes[0]!
  const portsOf = () => [node.port, Number(new URL(node.schemaRegistryUrl!).port)]
  const ports = portsOf()
  const takenWhileDown: number[] = []
  for (const end of ['stop', 'kill'] as const) {
    await node[end]()
    takenWhileDown.push(...(await take(ports)))
    await node.start()
  }
  const portsAfterRestarts = portsOf()
  await cluster.stop()
  return { ports, takenWhileDown, portsAfterRestarts, takenAtEnd: await take(ports) }
}

async function commandLine() {
  const layout = await planCluster({ overrides: [] }, 3, 0, 0)
  const ports = layout.nodes.flatMap(({ ports, registries }) => [ports.client, ports.controller, registries[0]!.port])
  const takenWhileDown = await take(ports)
  await checkPorts(layout)
  return { ports, takenWhileDown }
}

console.log(JSON.stringify(await (process.argv[2] === 'embedded' ? embedded() : commandLine())))
