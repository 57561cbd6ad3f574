import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { ZooKeeperServer } from '../../src/control-plane/coordination/zookeeper/client/server-connection.ts'
import type { ZooKeeperSession } from '../../src/control-plane/coordination/zookeeper/client/session.ts'
import { openZooKeeperSession } from '../../src/control-plane/coordination/zookeeper/client/zookeeper-client.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { silentLogger } from '../../src/foundation/telemetry/index.ts'
import { OldConsumer } from '../../test/support/zookeeper/old-consumer.ts'
import { type Ensemble, startEnsemble } from '../../test/support/zookeeper/real-ensemble.ts'
import type { Group, Groups, Member } from './group.ts'

const platform = createRealPlatform()

/** Groups of Kafka 0.8's consumers on three ZooKeeper servers. */
export async function zooKeeperGroups(): Promise<Groups> {
  const ensemble = await startEnsemble()
  let count = 0
  return {
    create: (partitionCount) => createGroup(ensemble, `group-${count++}`, partitionCount),
    [Symbol.asyncDispose]: () => ensemble.stop(),
  }
}

async function createGroup(ensemble: Ensemble, groupId: string, partitionCount: number): Promise<Group> {
  const admin = await openSession(ensemble.servers[0]!)
  const offsetPath = `/${groupId}-offset`
  await admin.create(offsetPath, null)
  const members = new Set<Member>()
  const links: Link[] = []
  const consumers: OldConsumer[] = []
  let ownWriteCount = 0

  async function join(): Promise<Member> {
    const index = consumers.length
    const link = await openLink(ensemble.servers[index % ensemble.servers.length]!)
    const session = await openSession(link.address)
    const id = `consumer-${String(index).padStart(3, '0')}`
    const consumer = new OldConsumer(session, platform.timers, id, partitionCount, groupId)
    links.push(link)
    consumers.push(consumer)
    await consumer.start()
    const member: Member = {
      partitions: consumer.owned,
      get revokedCount() {
        return consumer.releaseCount
      },
      pause: async () => link.pause(),
      resume: () => link.resume(),
      leave: () => {
        members.delete(member)
        return session.close()
      },
      expire: () => {
        members.delete(member)
        return ensemble.expireSession(session.id)
      },
      // Kafka 0.8 wrote the znode without a condition, and its client replaced an expired session by itself.
      commit: async (offset) => void (await admin.setData(offsetPath, Buffer.from(String(offset)))),
    }
    members.add(member)
    return member
  }

  return {
    partitionCount,
    get members() {
      return [...members]
    },
    join,
    // Every transaction raises the zxid by one.
    writeCount: async () => (await admin.setData(offsetPath, null)).mzxid - ownWriteCount++,
    committedOffset: async () => Number((await admin.getData(offsetPath))?.data?.toString()),
    async [Symbol.asyncDispose]() {
      for (const link of links) link.resume()
      await Promise.all([admin.close(), ...consumers.map(({ session }) => session.close())])
      for (const link of links) link.close()
    },
  }
}

function openSession(server: ZooKeeperServer): Promise<ZooKeeperSession> {
  const options = { platform, servers: [server], logger: silentLogger, onState: () => undefined }
  return openZooKeeperSession({ ...options, sessionTimeoutMs: 45_000 })
}

/** A proxy that can delay all that a server sends. */
interface Link {
  readonly address: ZooKeeperServer
  pause(): void
  resume(): void
  close(): void
}

async function openLink({ host, port }: ZooKeeperServer): Promise<Link> {
  const upstreams: Socket[] = []
  const proxy = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host, port, noDelay: true })
    upstreams.push(upstream)
    client.pipe(upstream)
    upstream.on('data', (bytes) => client.write(bytes)).on('close', () => client.destroy())
    for (const socket of [client, upstream]) socket.on('error', () => upstream.destroy())
  }).listen(0, host)
  await once(proxy, 'listening')
  return {
    address: { host, port: (proxy.address() as AddressInfo).port },
    pause: () => upstreams.at(-1)?.pause(),
    resume: () => upstreams.at(-1)?.resume(),
    close: () => proxy.close(),
  }
}
