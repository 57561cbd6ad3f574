/** A broker loses the end of a log, behind the first record of a transaction. */
import { expect, test } from 'vitest'
import { FollowedReplica } from '../../../../src/broker/replication/follower/followed-replica.ts'
import { connectOn } from '../../../../src/client/api/client.ts'
import { noLeader } from '../../../../src/control-plane/metadata/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import type { LogDirectory } from '../../../../src/storage/log/directory/log-directory.ts'
import type { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { readServed } from '../../simulator/checkers/copy-judge.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'

const segmentFile = '/data/orders-0/00000000000000000000.log'

/** Broker 2 leads `orders`, and broker 3 follows. A record of another producer lies behind that of the transaction. */
async function withOpenTransaction() {
  const cluster = await HandRunCluster.start({ brokerIds: [1, 2, 3], voterIds: [1] })
  const { simulation } = cluster
  await cluster.createTopic('orders', [2, 3])
  const bootstrapServers = cluster.node(1)!.bootstrapServers
  const kafka = await simulation.run(connectOn(simulation.host('app').platform, { bootstrapServers }))
  const [sent, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const ended = kafka.transaction(async (transaction) => {
    await transaction.send('orders', { value: 'first' })
    sent.resolve()
    await mayEnd.promise
  })
  await simulation.run(sent.promise)
  await simulation.runFor(500)
  const { disk } = cluster.host(3)
  const keptBytes = disk.file('read', segmentFile, false).sizeBytes
  await cluster.produce('orders')

  /** Only the stored high watermark still shows that broker 3 had more. */
  const loseEnd = async () => {
    await simulation.runFor(6000)
    cluster.kill([3])
    for (const path of disk.filesUnder('/data'))
      if (/recovery-point|sync-notes|journal|\.snapshot/.test(path)) disk.loseFile(path)
    disk.cutFile(segmentFile, keptBytes)
  }
  const log = () => cluster.partsOf(3)!.logs.get('orders', 0)!
  const untilThreeLeads = () => cluster.until(() => cluster.partition('orders').leader === 3)
  const endings = () => cluster.lines.filter((line) => JSON.stringify(line).includes('transaction ended again'))
  const addJunk = () => {
    const file = disk.file('write', segmentFile, false)
    disk.write(file, segmentFile, [Buffer.alloc(4096)], file.sizeBytes)
  }
  const commit = async () => {
    mayEnd.resolve()
    await simulation.run(ended)
    await cluster.until(() => log().lastStableOffset === log().logEndOffset)
    return await simulation.run(readServed(simulation.host('app').platform, bootstrapServers, ['orders']))
  }
  return { cluster, mayEnd, ended, addJunk, commit, loseEnd, log, untilThreeLeads, endings }
}

test('a follower that has caught up again does not abort the transaction when it becomes the leader', async () => {
  const { cluster, mayEnd, ended, loseEnd, log, untilThreeLeads, endings } = await withOpenTransaction()
  await loseEnd()
  await cluster.serve([3])
  await cluster.until(() => cluster.partition('orders').isr.length === 2)
  await cluster.stop([2])
  await untilThreeLeads()
  await cluster.simulation.runFor(500)
  expect([log().lastStableOffset, endings()]).toEqual([1, []])
  mayEnd.resolve()
  await cluster.simulation.run(ended)
  await cluster.until(() => log().lastStableOffset === log().logEndOffset)
})

test('a replica that is elected without the lost marker leaves the transaction open, and does not guess', async () => {
  const { cluster, mayEnd, ended, loseEnd, log, untilThreeLeads, endings } = await withOpenTransaction()
  mayEnd.resolve()
  await cluster.simulation.run(ended)
  await loseEnd()
  cluster.kill([2])
  await cluster.serve([3])
  await cluster.until(() => cluster.partition('orders').leader === noLeader)
  const election = { electionType: 1, topicPartitions: [{ topic: 'orders', partitions: [0] }], timeoutMs: 20_000 }
  await cluster.withClient(1, (client) => client.request(apis.ElectLeaders, 2, election))
  await untilThreeLeads()
  await cluster.simulation.runFor(500)
  expect([log().lastStableOffset, endings().length]).toEqual([1, 0])
  expect(cluster.lines.map(({ message }) => message)).toContainEqual(expect.stringContaining('transaction stays open'))
})

test('a follower that a reassignment makes the leader as it joins the ISR does not abort the transaction', async () => {
  const { cluster, mayEnd, ended, loseEnd, log, untilThreeLeads, endings } = await withOpenTransaction()
  await loseEnd()
  await cluster.until(() => cluster.partition('orders').isr.length === 1)
  const { network } = cluster.simulation
  network.partition(['n2'], ['n3'])
  await cluster.serve([3])
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, replicas: [3] }] }]
  await cluster.withClient(1, (client) =>
    client.request(apis.AlterPartitionReassignments, 0, { timeoutMs: 20_000, topics }),
  )
  network.healAll()
  await untilThreeLeads()
  await cluster.simulation.runFor(500)
  expect([log().lastStableOffset, endings()]).toEqual([1, []])

  await cluster.stop([3])
  await cluster.serve([3])
  await untilThreeLeads()
  await cluster.simulation.runFor(500)
  expect([log().lastStableOffset, endings()]).toEqual([1, []])
  mayEnd.resolve()
  await cluster.simulation.run(ended)
  await cluster.until(() => log().lastStableOffset === log().logEndOffset)
})

const allValues = [{ value: 'tea' }, { value: '"first"' }, { value: 'tea' }]

test('junk behind the last batch of the last in-sync replica aborts no open transaction', async () => {
  const { cluster, addJunk, commit } = await withOpenTransaction()
  await cluster.stop([2])
  await cluster.stop([3])
  addJunk()
  await cluster.serve([2, 3])
  expect(await commit()).toMatchObject(allValues)
})

test.for(['a start', 'log repair'])(
  'after a cut by %s, a follower that leads before its first fetch is answered aborts no open transaction',
  async (cutter) => {
    const { cluster, addJunk, commit, log, untilThreeLeads } = await withOpenTransaction()
    const { producerId } = [...log().activeProducers()][0]!
    const { marks } = (log() as LocalLog).host as LogDirectory
    if (cutter === 'log repair')
      marks.noteCutTransactions('orders-0', [{ producerId, firstOffset: 1, result: 'unknown' }])
    await cluster.stop([3])
    addJunk()
    {
      using _ = replacing(FollowedReplica, 'append', (append, args, { partition }) =>
        partition.topic === 'orders' ? undefined : append(...args),
      )
      const { network } = cluster.simulation
      network.partition(['n2'], ['n3'])
      await cluster.serve([3])
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, replicas: [3] }] }]
      await cluster.withClient(1, (client) =>
        client.request(apis.AlterPartitionReassignments, 0, { timeoutMs: 20_000, topics }),
      )
      network.healAll()
      await untilThreeLeads()
    }
    expect(await commit()).toMatchObject(allValues)
  },
)
