/** All brokers of a mirrored partition crash, and broker 2's log can no longer be opened. */
import { expect, test } from 'vitest'
import { noLeader } from '../../../../src/control-plane/metadata/index.ts'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

const mirrorSource = 'cluster/topic'
const brokerIds = [2, 3, 4] as BrokerId[]
const limit = { timeoutMs: 20_000 }

/** The partition has a record at offset 0, and one at `lastOffset`. */
async function afterCrash(lastOffset: number): Promise<HandRunCluster> {
  const cluster = await HandRunCluster.start({ brokerIds, voterIds: [1], settings: ['min.insync.replicas=2'] })
  const [assignments, configs] = [new Map([[0, brokerIds]]), new Map([['mirror.source', mirrorSource]])]
  const topic = { name: 'copy', partitionCount: -1, replicationFactor: -1, assignments, configs }
  await cluster.simulation.run(cluster.parts.coordination.admin.createTopics([topic], limit))
  await cluster.simulation.runFor(500)
  for (const [expectedEndOffset, baseOffset] of [0, lastOffset].entries()) {
    const timestamp = cluster.host(2).platform.clock.now()
    const records = buildBatch({ baseOffset, records: [{ value: Buffer.from('tea'), timestamp }] })
    const topicData = [{ name: 'copy', partitionData: [{ index: 0, records, expectedEndOffset, mirrorSource }] }]
    const { responses } = await cluster.withClient(cluster.partition('copy').leader, (client) =>
      client.request(apis.Produce, 9, { acks: -1, timeoutMs: 1000, topicData }),
    )
    expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(ErrorCode.NONE)
    if (baseOffset > 0) break
    // A clean stop stores a recovery point. Without one, a log that has no topic id counts as half made.
    await cluster.stop(brokerIds)
    await cluster.serve(brokerIds)
    await expectWhole(cluster, 1)
  }
  cluster.kill(brokerIds)
  // Sync notes would vouch for the last batch, but they are never synced themselves.
  for (const id of brokerIds)
    for (const name of cluster.entries(id, /^sync-notes/)) cluster.host(id).disk.loseFile(`/data/${name}`)
  cluster.host(2).disk.loseFile('/data/copy-0/partition.metadata')
  await cluster.serve(brokerIds)
  return cluster
}

async function expectWhole(cluster: HandRunCluster, endOffset: number): Promise<void> {
  await cluster.until(() => cluster.partition('copy').leader !== noLeader && cluster.partition('copy').isr.length === 3)
  expect(cluster.parts.logs.get('copy', 0)?.logEndOffset).toBe(endOffset)
}

test('an intact replica leads if the last batch follows no gap', async () => {
  await expectWhole(await afterCrash(1), 2)
})

test('after a gap the partition says that it waits for an operator, whose unclean election loses nothing', async () => {
  const cluster = await afterCrash(2)
  const waiting = await cluster.simulation.run(cluster.parts.coordination.admin.listWaitingPartitions(limit))
  expect(waiting).toMatchObject([{ topic: 'copy', reason: 'records-at-risk', brokerIds: [2] }])
  const election = { electionType: 1, topicPartitions: [{ topic: 'copy', partitions: [0] }], timeoutMs: 2000 }
  await cluster.withClient(3, (client) => client.request(apis.ElectLeaders, 2, election))
  await expectWhole(cluster, 3)
})
