/**
 * Slips that hit all nodes, or all of the metadata. The cluster that comes out may have new ids, which the other checkers
 * could not follow. So such a slip is the last act of its seed, and meets whatever the seed has left on the disks.
 */
import { metadataLogDirectory } from '../../../../../src/foundation/config/index.ts'
import { PropertyViolation } from '../../checkers/checker.ts'
import { untilWhole } from '../../cluster/assembly.ts'
import type { ClusterNemesis } from '../../cluster/nemesis.ts'
import type { LastAct } from '../../cluster/run.ts'
import { nodeName, nodeNames } from '../../cluster/world.ts'
import { ensembleHost, type SimulatedZooKeeper } from '../../cluster/zookeeper.ts'
import { createTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import { logDirectory } from '../../node/directory-watch.ts'
import type { Server } from '../../node/server.ts'
import { Ledger } from './ledger.ts'
import { bringDown, pickSettingsSlip } from './settings.ts'
import { followRunbook, type WayBack } from './way-back.ts'

const topic = 'last'
const metadataLog = `${logDirectory}/${metadataLogDirectory}`

/** A slip, and the way to take it back. */
interface Slip extends Pick<WayBack, 'isMetadataLost'> {
  readonly name: string
  /** The nodes that are down while `make` runs. The others go on. */
  readonly servers: readonly Server[]
  readonly make?: () => unknown
  readonly settings?: (server: Server) => readonly string[]
  /** Runs while all nodes are down. */
  readonly undo?: () => void
  /** No node can know of the cluster that it had, or the metadata itself is older. */
  readonly mayLackTopic?: boolean
}

/** It is called before the last topic is created. */
type DrawSlip = (nemesis: ClusterNemesis, zookeeper: SimulatedZooKeeper | undefined) => Slip

export const wrongSettings: DrawSlip = (nemesis) => {
  const { servers } = nemesis.world
  if (nemesis.chance(0.15)) {
    const swap = () => {
      const [one, other] = servers.map(({ host }) => host.disk)
      const snapshot = one!.snapshot()
      one!.rollBack(other!.snapshot())
      other!.rollBack(snapshot)
    }
    return { name: 'two volumes are swapped', servers, make: swap, undo: swap }
  }
  const [name, { settings, hides }] = pickSettingsSlip(nemesis)
  return { name: `all nodes get ${name}`, servers, settings, mayLackTopic: hides === 'everything' }
}

export const lostMetadata: DrawSlip = (nemesis, zookeeper) => {
  const { servers, watch } = nemesis.world
  const controllers = servers.filter(({ host }) => !nodeNames.includes(host.name))
  if (zookeeper !== undefined) {
    const clusterId = watch.newest!.clusterId
    const make = async () => {
      await zookeeper.empty()
      // A broker without a cluster id of its own is the first to register.
      if (nemesis.chance(0.7)) servers[0]!.host.disk.wipe()
    }
    const settings = () => [`cluster.id=${clusterId}`]
    return { name: 'ZooKeeper is emptied', servers, make, settings, isMetadataLost: true, mayLackTopic: true }
  }
  if (controllers.length > 0 && nemesis.chance(0.7)) {
    const make = () => controllers.map(({ host }) => host.disk.wipe())
    return { name: 'all controllers lose their disks', servers: controllers, make, isMetadataLost: true }
  }
  if (nemesis.chance(0.6)) {
    const make = () => servers.map(({ host }) => host.disk.loseFile(metadataLog))
    // Controllers without partitions are left with nothing that makes them members.
    return {
      name: 'all metadata logs are removed',
      servers,
      make,
      isMetadataLost: true,
      mayLackTopic: controllers.length > 0,
    }
  }
  const snapshots = servers.map(({ host }) => host.disk.snapshot())
  const make = () => servers.map(({ host }, index) => host.disk.restore(snapshots[index]!, metadataLog))
  return { name: 'older metadata logs are restored', servers, make, mayLackTopic: true }
}

export async function slipOnAllNodes(
  { nemesis, zookeeper, stopWatching }: Parameters<LastAct>[0],
  draw: DrawSlip,
  openStore: WayBack['openStore'],
): Promise<object> {
  const { world } = nemesis
  const { servers } = world
  for (const server of servers) if (!server.host.isUp) server.start()
  await untilWhole(world)
  // A damaged node may have got its new disk only at this start. Without its vote, a cut would leave no majority.
  if (zookeeper === undefined) await nemesis.operator.run()
  const slip = draw(nemesis, zookeeper)
  const earlier = await adoptRecords(nemesis)
  const ledger = await writeLastRecords(nemesis)

  await bringDown(nemesis, slip.servers)
  world.simulation.network.healAll()
  stopWatching()
  nemesis.tell(slip.name)
  await slip.make?.()
  for (const server of servers) {
    const onRefusal = ({ message }: Error) => nemesis.tell(`${server.host.name} ends: ${message}`)
    server.slip = { settings: slip.settings?.(server) ?? [], onRefusal }
  }
  for (const server of slip.servers) {
    server.start()
    await nemesis.pass(0, 300)
  }
  await nemesis.pass(4000, 4000)
  ledger.checkFiles(servers, 'after the slip')
  const founder = servers.find(({ image }) => image !== undefined && image.topics.byName(topic) === undefined)
  if (founder !== undefined && slip.mayLackTopic !== true) {
    throw new PropertyViolation('only a command replaces a cluster', `${founder.host.name} serves a new cluster`)
  }

  await bringDown(nemesis, servers)
  slip.undo?.()
  for (const server of servers) server.slip = undefined
  const refilled = await followRunbook(nemesis, { ...slip, openStore })
  for (const each of [ledger, ...earlier]) await each.checkServed()
  return { slips: 1, refilled, recordsAfterSlips: earlier.reduce((sum, { size }) => sum + size, ledger.size) }
}

/** The records of the seed's topics, except of those that lose records by themselves. */
async function adoptRecords({ world }: ClusterNemesis): Promise<Ledger[]> {
  const { topics, configs } = world.watch.newest!
  const ledgers = [...topics.all()].flatMap(({ name, partitions }) => {
    const isLasting = ![...configs.of('topic', name).keys()].some((key) => /^(retention|cleanup|schedule)\./.test(key))
    return isLasting && !name.startsWith('__') ? partitions.map((_, index) => new Ledger(world, name, index)) : []
  })
  for (const ledger of ledgers) await ledger.adopt()
  // A partition without records has no directory, and may not come back.
  return ledgers.filter(({ size }) => size > 0)
}

/** At times the first leader is cut off, and is left with the longest log, whose end nobody else has. */
async function writeLastRecords(nemesis: ClusterNemesis): Promise<Ledger> {
  const { world } = nemesis
  const plan = { name: topic, partitionCount: 1, isDurable: true, hasRetention: false, isCompacted: false }
  await createTopic(new Client(world, 'last-admin'), { ...plan, configs: { 'internal.segment.bytes': '2000' } })
  const ledger = new Ledger(world, topic)
  while (ledger.size < 5) await ledger.write(1)
  if (nemesis.chance(0.5)) return ledger
  const leader = nodeName(world.watch.newest!.topics.byName(topic)!.partitions[0]!.leader)
  const others = world.servers.map(({ host }) => host.name).filter((name) => name !== leader)
  world.simulation.network.partition([leader], [...others, ensembleHost])
  await Promise.all([1, 2, 3].map(() => ledger.write(1)))
  while (ledger.size < 7) await ledger.write(1)
  return ledger
}
