/**
 * One broker has `min.insync.replicas=1` in its file, while the others derive 2. It then commits alone, so the follower that has
 * left its ISR last must not count as eligible. The cluster's watch judges that.
 */
import { untilWhole } from '../../cluster/assembly.ts'
import type { OwnFault } from '../../cluster/nemesis.ts'
import { nodeIdOf } from '../../cluster/world.ts'
import { createTopic, deleteTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import type { Server } from '../../node/server.ts'
import { Ledger } from './ledger.ts'
import { throttle, until } from './moves.ts'

export const minimumInOneFile: OwnFault = async (nemesis) => {
  const { world } = nemesis
  const { watch, servers, scenario } = world
  if (scenario.setsMinInSync || watch.hasDamage || !(await nemesis.untilSpare(nemesis.victim))) return
  const admin = new Client(world, 'minimum-admin', 1000)
  const name = `lonely${nemesis.faults}`
  const configs = { 'follower.replication.throttled.replicas': '*' }
  const plan = { name, partitionCount: 1, isDurable: true, hasRetention: false, isCompacted: false, configs }
  const { topicId } = await createTopic(admin, plan)
  const ledger = new Ledger(world, name)
  await ledger.write(2)
  const partition = () => watch.newest!.topics.byName(name)!.partitions[0]!
  const serverOf = (id: number) => servers.find(({ host }) => nodeIdOf(host.name) === id)!
  const [careless, slow, last] = partition().replicas.map(serverOf) as [Server, Server, Server]
  const bringBack = async (server: Server, settings: readonly string[]) => {
    server.slip = settings.length === 0 ? undefined : { settings, onRefusal: () => server.start() }
    server.start()
    await server.whenUp()
  }
  const bringDown = async (server: Server) => {
    await server.stop()
    server.end(false)
  }

  nemesis.tell(`${careless.host.name} gets min.insync.replicas=1, and is left alone in the ISR of ${name}`)
  await bringDown(careless)
  await bringBack(careless, ['min.insync.replicas=1'])
  await untilWhole(world)
  // The first follower has to come back for the quorum's sake, so a throttle keeps it out of the ISR.
  await throttle(admin, nodeIdOf(slow.host.name), '1')
  await bringDown(slow)
  await ledger.write(8)
  await bringBack(slow, ['replica.fetch.max.bytes=500'])
  await bringDown(last)
  await until(nemesis, () => partition().isr.length === 1)
  await ledger.write(3)

  await bringBack(last, [])
  await throttle(admin, nodeIdOf(slow.host.name), null)
  for (const server of [slow, careless]) {
    await untilWhole(world)
    await bringDown(server)
    await bringBack(server, [])
  }
  await untilWhole(world)
  await ledger.checkServed()
  await deleteTopic(admin, topicId)
}
