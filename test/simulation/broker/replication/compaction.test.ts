import { describe, expect, onTestFinished, test } from 'vitest'
import { MissedDeletions } from '../../../../src/broker/replication/follower/missed-deletions.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { readTable, TransactionalProducer, TransactionHistory, table } from '../../../jepsen/transactions/index.ts'
import { assembleCluster, untilWhole } from '../../simulator/cluster/assembly.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { nodeIdOf } from '../../simulator/cluster/world.ts'
import { Client } from '../../simulator/node/client.ts'
import { createTable, simulatedTransport, transactionSettings } from '../coordinators/transaction/workload.ts'

const timeout = 3_600_000
const place = { topic: table.topic, partition: 0 }

/** A replica stops with an open transaction and a key. The others abort, delete the key, and compact both away. */
async function afterLongAbsence(moreSettings: readonly string[] = []) {
  const settings = [
    ...transactionSettings,
    'log.cleaner.backoff.ms=200',
    'auto.leader.rebalance.enable=false',
    ...moreSettings,
  ]
  const { world } = await assembleCluster({ seed: 1, separateRoles: false, faults: [], settings })
  const { simulation, servers, watch } = world
  const run = <T>(work: Promise<T>) => simulation.run(work)
  const admin = new Client(world, 'admin')
  const transport = simulatedTransport(world, 'writer')
  const options = { transactionalId: 'writer', version: 2, timeoutMs: 60_000, topic: table.topic } as const
  const producer = new TransactionalProducer(transport, new TransactionHistory(), options)
  const commit = async (deletedKeys: string[] = []) => {
    const transaction = producer.begin()
    expect(await run(producer.write(transaction, 0, deletedKeys))).toBe(true)
    expect(await run(producer.end(transaction, 'commit'))).toBe(true)
    await simulation.runFor(300)
  }
  const elect = async (node: string) => {
    const replicas = [...new Set([nodeIdOf(node), 1, 2, 3])]
    const topics = [{ name: table.topic, partitions: [{ partitionIndex: 0, replicas }] }]
    await run(admin.request(apis.AlterPartitionReassignments, 0, { timeoutMs: 3000, topics }))
    const topicPartitions = [{ topic: table.topic, partitions: [0] }]
    await run(admin.request(apis.ElectLeaders, 2, { electionType: 0, topicPartitions }))
    await simulation.runUntil(() => watch.leaderOf(place)?.leaderId === nodeIdOf(node))
    await simulation.runFor(1000)
  }
  const read = async () => {
    const found = (await run(readTable(transport))) ?? (await run(readTable(transport)))
    return [...(found?.rows.keys() ?? [])]
  }

  for (const server of servers) server.start()
  await run(untilWhole(world))
  await run(createTable(admin))
  await run(untilWhole(world))
  await elect('n1')
  await run(producer.init())
  await commit()
  const aborted = producer.begin()
  await run(producer.write(aborted, 0))
  await run(untilWhole(world))
  await run(servers[2]!.stop())
  await run(producer.end(aborted, 'abort'))
  await commit(['0.0'])
  for (let i = 0; i < 8; i++) await commit()
  const keys = await read()
  expect(keys.slice(0, 3)).toEqual(['0.1', '2.0', '2.1'])
  return { world, run, commit, elect, read, keys, comeBack: () => servers[2]!.start() }
}

describe('a replica that missed tombstones and transaction markers of a compacted topic', { timeout }, () => {
  test.each(['the same', 'another'])("has the leader's records after copying from %s leader", async (leader) => {
    const { world, run, elect, read, keys, comeBack } = await afterLongAbsence()
    if (leader === 'another') await elect('n2')
    comeBack()
    await run(untilWhole(world))
    await elect('n3')
    expect(await read()).toEqual(keys)
    await run(world.watch.compareLogs())
  })

  test("fails the simulation's comparison of replicas if it does not copy the log again", async () => {
    onTestFinished(replacing(MissedDeletions, 'wouldMiss', () => false))
    const { world, run, comeBack } = await afterLongAbsence()
    comeBack()
    await run(untilWhole(world))
    await expect(run(world.watch.compareLogs())).rejects.toThrow('replicas are equal: table-0 differs')
  })

  test('finishes a slow copy of the log while the leader keeps compacting', async () => {
    const { world, run, commit, comeBack } = await afterLongAbsence(['replica.fetch.max.bytes=1'])
    let restarts = 0
    const counting = replacing(MissedDeletions, 'wouldMiss', (wouldMiss, args) => wouldMiss(...args) && ++restarts > 0)
    onTestFinished(counting)
    for (let i = 0; i < 20; i++) await commit()
    world.simulation.network.delay('n3', 'n1', 30)
    comeBack()
    for (let i = 0; world.watch.leaderOf(place)?.inSync?.has(3 as never) !== true; i++) {
      expect(i, 'transactions during the copy').toBeLessThan(100)
      await commit([`${12 + i}.0`])
    }
    await run(untilWhole(world))
    await run(world.watch.compareLogs())
    expect(restarts).toBe(1)
  })
})
