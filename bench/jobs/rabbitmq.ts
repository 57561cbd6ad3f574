import { randomUUID } from 'node:crypto'
import { globSync, mkdtempSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { freePorts } from '../../test/support/processes/free-ports.ts'
import { isInstalled, onceReady, requireRival, rivalPath, startServer } from './rival-servers.ts'
import {
  type Channel,
  type ChannelOptions,
  cumulativeAcknowledger,
  type Side,
  type Site,
  type System,
} from './system.ts'

const programs = rivalPath('rabbitmq-server/bin')

/** A quorum queue with publisher confirms. It always syncs. */
export const rabbitmq: System = {
  name: 'RabbitMQ',
  isInstalled: isInstalled(join(programs, 'rabbitmq-server'), 'amqplib'),
  start,
}

async function start(site: Site): Promise<Side[]> {
  const directory = mkdtempSync(join(site.directory, 'rabbitmq-'))
  const ports = await startNodes(site, directory)
  const connect = (port = ports[0]) => requireRival('amqplib').connect(`amqp://127.0.0.1:${port}`, { noDelay: true })
  let version = ''
  for (const port of ports) {
    const opened = await onceReady(() => connect(port))
    version = opened.connection.serverProperties.version
    await opened.close()
  }
  const replicas = () => globSync(join(directory, '*/*/quorum/*/2F_*'))

  const open = async (isQueue: boolean, { name, concurrency, handle }: ChannelOptions): Promise<Channel> => {
    // Flow control of a publisher's connection would also hold up a consumer's acknowledgements.
    const connections = [await connect(), await connect()]
    const [writer, reader] = [await connections[0].createConfirmChannel(), await connections[1].createChannel()]
    const before = new Set(replicas())
    await writer.assertQueue(name, { arguments: { 'x-queue-type': 'quorum' } })
    await onceReady(() => {
      if (replicas().filter((path) => !before.has(path)).length < ports.length)
        throw new Error(`RabbitMQ's queue ${name} lacks a replica`)
    })
    await reader.prefetch(isQueue ? concurrency : 2000)
    const cumulative = cumulativeAcknowledger((last) => reader.ack(last, true))
    await reader.consume(name, (delivery: { content: Buffer }) => {
      handle(JSON.parse(delivery.content.toString()))
      if (isQueue) reader.ack(delivery)
      else cumulative.add(delivery)
    })
    return {
      send: (message) =>
        new Promise<void>((resolve, reject) => {
          const onConfirm = (error: unknown) => (error ? reject(error) : resolve())
          writer.sendToQueue(name, Buffer.from(JSON.stringify(message)), { persistent: true }, onConfirm)
        }),
      async close() {
        cumulative.close()
        await connections[1].close()
        await writer.deleteQueue(name)
        await connections[0].close()
      },
    }
  }
  const name = `RabbitMQ ${version} quorum queue, syncs`
  return [false, true].map((isQueue) => ({ name, isQueue, open: (options) => open(isQueue, options) }))
}

/** Returns the nodes' AMQP ports. */
async function startNodes(site: Site, directory: string): Promise<number[]> {
  const write = (name: string, lines: readonly string[]) => {
    writeFileSync(join(directory, name), `${lines.join('\n')}\n`, { mode: 0o600 })
    return join(directory, name)
  }
  const [epmdPort, ...peerPorts] = await freePorts(1 + 2 * site.nodeCount)
  const ports = peerPorts.splice(site.nodeCount)
  write('.erlang.cookie', [randomUUID()])
  const env = {
    HOME: directory,
    PATH: `${programs}${delimiter}${process.env.PATH}`,
    // The script then replaces itself with the server, so that a signal ends the server.
    RUNNING_UNDER_SYSTEMD: 'true',
    ERL_EPMD_ADDRESS: '127.0.0.1',
    ERL_EPMD_PORT: epmdPort,
    RABBITMQ_ENABLED_PLUGINS_FILE: write('plugins', ['[].']),
    RABBITMQ_LOG_BASE: join(directory, 'log'),
  }
  // A node would start Erlang's name server as a daemon, which nothing stops.
  await startServer(site, join(programs, 'epmd'), [], env)
  for (const [index, port] of ports.entries()) {
    await startServer(site, join(programs, 'rabbitmq-server'), [], {
      ...env,
      RABBITMQ_NODENAME: `r${index}@localhost`,
      RABBITMQ_DIST_PORT: peerPorts[index],
      RABBITMQ_MNESIA_BASE: join(directory, `${index}`),
      RABBITMQ_CONFIG_FILE: write(`${index}.conf`, [
        `listeners.tcp.1 = 127.0.0.1:${port}`,
        'distribution.listener.interface = 127.0.0.1',
        'cluster_formation.peer_discovery_backend = classic_config',
        ...ports.map((_, each) => `cluster_formation.classic_config.nodes.${each + 1} = r${each}@localhost`),
      ]),
    })
  }
  return ports
}
