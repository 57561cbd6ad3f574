/** Commands that meet a move at its worst moment: one new replica is in sync, one is not, and the old one is dead. */
import { apis, ErrorCode, resourceTypes } from '../../../../../src/foundation/protocol/index.ts'
import { untilWhole } from '../../cluster/assembly.ts'
import { reassign } from '../../cluster/mover.ts'
import type { ClusterNemesis, OwnFault } from '../../cluster/nemesis.ts'
import { nodeIdOf, nodeNames } from '../../cluster/world.ts'
import { configure, createTopic, deleteTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import { Ledger } from './ledger.ts'

const throttleKey = 'follower.replication.throttled.rate'
const patienceMs = 6000

export const slipInMove: OwnFault = async (nemesis) => {
  const { world } = nemesis
  const { watch, servers } = world
  // The only replica of a partition must not be on a damaged disk.
  if (watch.hasDamage || !(await nemesis.untilSpare(nemesis.victim))) return
  const admin = new Client(world, 'slip-admin', 1000)
  const name = `moved${nemesis.faults}`
  const topicPartition = { topic: name, partition: 0 }
  const configs = { 'min.insync.replicas': nemesis.pick(['1', '2', '2']), 'internal.segment.bytes': '1024' }
  const plan = { name, partitionCount: 1, isDurable: true, hasRetention: false, isCompacted: false, configs }
  const { topicId } = await createTopic(admin, { ...plan, replicationFactor: 1 })
  const ledger = new Ledger(world, name)
  await ledger.write(8)
  const partition = () => watch.newest!.topics.byName(name)!.partitions[0]!
  const first: number = partition().replicas[0]!
  const dead = servers.find(({ host }) => nodeIdOf(host.name) === first)!
  const others = nemesis.shuffled(servers.filter((each) => each !== dead && nodeNames.includes(each.host.name)))
  const [quick, slow] = others.map(({ host }) => nodeIdOf(host.name)) as [number, number]

  await throttle(admin, slow, '1')
  await configure(admin, 'topic', name, { 'follower.replication.throttled.replicas': `0:${slow}` })
  // A throttle lets the first fetch pass, and that would bring all records.
  for (const replicas of [[first, slow], [first]]) {
    await reassign(admin, topicPartition, replicas)
    await until(nemesis, () => partition().isr.length === replicas.length)
  }
  await reassign(admin, topicPartition, nemesis.chance(0.7) ? [first, quick, slow] : [quick, slow])
  await until(nemesis, () => partition().isr.some((id) => id === quick))
  await ledger.write(2)
  dead.end(nemesis.chance(0.5))
  if (await until(nemesis, () => partition().leader === quick)) {
    await ledger.write(2)
    const commands = {
      'the move is cancelled': () => reassign(admin, topicPartition, null),
      'the partition is assigned to the dead broker': () => reassign(admin, topicPartition, [first]),
      'the partition is assigned to the broker that lags': () => reassign(admin, topicPartition, [slow]),
      'the dead broker is removed': () => admin.request(apis.UnregisterBroker, 0, { brokerId: first }),
    }
    for (let count = nemesis.pick([1, 2, 3]); count > 0; count--) {
      const [command, run] = nemesis.pick(Object.entries(commands))
      nemesis.tell(`${name} has the ISR ${partition().isr} of ${partition().replicas}, and ${command}`)
      await run()
      await nemesis.pass(50, 500)
    }
    ledger.checkFiles(others, `while ${dead.host.name} is dead`)
  }
  dead.start()
  await throttle(admin, slow, null)
  await untilWhole(world)
  await ledger.checkServed()
  await deleteTopic(admin, topicId)
}

export async function until(nemesis: ClusterNemesis, isReached: () => boolean): Promise<boolean> {
  for (let leftMs = patienceMs; leftMs > 0 && !isReached(); leftMs -= 20) await nemesis.pass(20, 20)
  return isReached()
}

/** Null lifts the throttle. */
export async function throttle(admin: Client, brokerId: number, bytesPerSecond: string | null): Promise<void> {
  const configs = [{ name: throttleKey, configOperation: bytesPerSecond === null ? 1 : 0, value: bytesPerSecond }]
  const resources = [{ resourceType: resourceTypes.broker, resourceName: String(brokerId), configs }]
  for (; ; await admin.sleep(50)) {
    const response = await admin.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
    if (response?.responses[0]?.errorCode === ErrorCode.NONE) return
    admin.onRefused('anything')
  }
}
