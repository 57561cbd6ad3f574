/** The disks of three nodes are full, and the operator removes a partition's folder to make room. */
import { expect, test } from 'vitest'
import { noLeader } from '../../../../src/control-plane/metadata/index.ts'
import { FileError } from '../../../../src/foundation/platform/index.ts'
import { StorageError } from '../../../../src/storage/log/index.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

/** `orders` has one record, and no leader. Returns the node that led last, and a function that gives a node room. */
async function fullCluster() {
  const cluster = await HandRunCluster.start({ settings: ['min.insync.replicas=2'] })
  await cluster.createTopic('orders')
  const frees = new Map<number, () => void>()
  const lastId = cluster.partition('orders').leader
  for (const id of [...cluster.ids.filter((each) => each !== lastId), lastId]) {
    const fault = {
      operation: 'write',
      code: 'ENOSPC',
      path: /rookery-probe/,
      times: Number.POSITIVE_INFINITY,
    } as const
    frees.set(id, cluster.host(id).disk.failNext(fault))
    const cause = new FileError('write', '/data', 'ENOSPC')
    cluster.partsOf(id)!.logs.failDirectory('/data', new StorageError('The test has filled it', '/data', { cause }))
    await cluster.simulation.runFor(3000)
  }
  expect(cluster.partition('orders').leader).toBe(noLeader)
  return { cluster, lastId, giveRoom: (id: number) => frees.get(id)!() }
}

test('the replica that lost its folder does not lead, and copies the records once the others have room', async () => {
  const { cluster, lastId, giveRoom } = await fullCluster()
  cluster.host(lastId).disk.removeTree('/data/orders-0')
  giveRoom(lastId)
  await cluster.simulation.runFor(10_000)
  for (const id of cluster.ids) giveRoom(id)
  await cluster.until(() => cluster.partition('orders').isr.length === 3)
  expect(await cluster.produce('orders')).toBe(1)
})

test('a partition that lost its folder on all nodes goes on empty, and each node says what it lost', async () => {
  const { cluster, giveRoom } = await fullCluster()
  for (const id of cluster.ids) {
    cluster.host(id).disk.removeTree('/data/orders-0')
    giveRoom(id)
  }
  await cluster.until(() => cluster.partition('orders').isr.length === 3)
  expect(await cluster.produce('orders')).toBe(0)
  expect(
    cluster.lines.filter((line) => JSON.stringify(line).includes('goes on without its removed files')),
  ).toHaveLength(3)
})
