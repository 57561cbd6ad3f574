import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { portsOfNodes } from '../../test/support/processes/cluster-processes.ts'
import { isInstalled, onceReady, requireRival, rivalPath, startServer } from './rival-servers.ts'
import {
  type Channel,
  type ChannelOptions,
  cumulativeAcknowledger,
  type Message,
  type Side,
  type Site,
  type System,
} from './system.ts'

interface Delivery {
  json(): Message
  ack(): void
}

const program = rivalPath('bin/nats-server')
const streamCount = 12

/** JetStream with a stream in files and a durable pull consumer: with its defaults, and with `sync_interval: always`. */
export const nats: System = {
  name: 'NATS',
  isInstalled: isInstalled(program, '@nats-io/jetstream'),
  start: async (site) => [...(await start(site, true)), ...(await start(site, false))],
}

async function start(site: Site, syncs: boolean): Promise<Side[]> {
  const { connect } = requireRival('@nats-io/transport-node')
  const { jetstream, jetstreamManager } = requireRival('@nats-io/jetstream')
  const ports = await portsOfNodes(site.nodeCount)
  const routes = ports.map(({ controller }) => `nats://127.0.0.1:${controller}`)
  for (const [index, { client, controller }] of ports.entries()) {
    const directory = mkdtempSync(join(site.directory, 'nats-'))
    const lines = [
      `server_name: n${index}`,
      `listen: 127.0.0.1:${client}`,
      `jetstream { store_dir: "${directory}"${syncs ? ', sync_interval: always' : ''} }`,
      ...(ports.length > 1
        ? [`cluster { name: bench, listen: 127.0.0.1:${controller}, routes: ${JSON.stringify(routes)} }`]
        : []),
    ]
    writeFileSync(join(directory, 'nats.conf'), lines.join('\n'))
    await startServer(site, program, ['--config', join(directory, 'nats.conf')])
  }
  const connectTo = (index: number) => connect({ servers: `127.0.0.1:${ports[index]!.client}`, noAsyncTraces: true })
  const admin = await onceReady(() => connectTo(0))
  site.stack.defer(() => admin.close())
  const { streams, consumers } = await onceReady(() => jetstreamManager(admin))

  const open = async (isQueue: boolean, { name, concurrency, handle }: ChannelOptions): Promise<Channel> => {
    const { cluster } = await onceReady(() => streams.add({ name, subjects: [name], num_replicas: ports.length }))
    const acknowledging = isQueue ? { ack_policy: 'explicit' } : { ack_policy: 'all', max_ack_pending: -1 }
    await onceReady(() => consumers.add(name, { durable_name: name, ...acknowledging }))
    // A connection to the stream's leader spares each message a hop.
    const connection = await connectTo(Number(cluster?.leader?.slice(1) ?? 0))
    const client = jetstream(connection, { timeout: 30_000 })
    const cumulative = cumulativeAcknowledger((last: Delivery) => last.ack())
    const consuming = await (await client.consumers.get(name, name)).consume({
      max_messages: isQueue ? concurrency : 1000,
      callback(delivery: Delivery) {
        handle(delivery.json())
        if (isQueue) delivery.ack()
        else cumulative.add(delivery)
      },
    })
    return {
      send: (message) => client.publish(name, JSON.stringify(message)),
      async close() {
        cumulative.close()
        await consuming.close()
        await connection.close()
        await streams.delete(name)
      },
    }
  }
  const name = `NATS ${admin.info.version} JetStream, ${syncs ? 'syncs' : 'no sync'}`
  const single = [false, true].map((isQueue): Side => ({ name, isQueue, open: (options) => open(isQueue, options) }))
  const twelve: Side = {
    name: name.replace('JetStream,', `JetStream, ${streamCount} streams,`),
    isQueue: false,
    open: (options) => openMany(options, (each) => open(false, each)),
  }
  return [...single, twelve]
}

/** The same work as a topic with as many partitions: each stream has its own leader, log and consumer. */
async function openMany(
  options: ChannelOptions,
  open: (options: ChannelOptions) => Promise<Channel>,
): Promise<Channel> {
  const channels: Channel[] = []
  while (channels.length < streamCount)
    channels.push(await open({ ...options, name: `${options.name}-${channels.length}` }))
  return {
    send: (message) => channels[message.sequence % streamCount]!.send(message),
    close: () => Promise.all(channels.map((channel) => channel.close())),
  }
}
