import { expect, onTestFinished, test, vi } from 'vitest'
import { checkLoad } from '../../../src/cli/doctor/load.ts'
import { type Cluster, type ClusterLoad, describeLoad } from '../../../src/client/engine/index.ts'
import { LoopClient } from '../../../src/foundation/network/scheduling/loop-client.ts'
import { apis, batchHeaderBytes, buildBatch, compress } from '../../../src/foundation/protocol/index.ts'
import { startCluster } from '../../../src/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { inlineDataThreads, startThreadedNode } from '../../support/in-process/threaded-node.ts'
import { runRunbook } from '../../support/manual/runbook.ts'
import { withPackedRecords } from '../../support/storage/compressed-forms.ts'

test('the runbook for a slow cluster lists a client, sets its quota and moves leaders', async () => {
  await using cluster = await startCluster({ nodes: 3, topics: [{ name: 'orders', partitions: 6 }] })
  const { bootstrapServers } = cluster
  const run = async (line: string) => (await rookeryInProcess(...line.split(' '), '-b', bootstrapServers)).stdout
  const leaders = () => [0, 1, 2, 3, 4, 5].map((partition) => cluster.leaderOf('orders', partition)).sort()
  const client = await connect(`127.0.0.1:${cluster.node(3).port}`)
  await client.request(apis.Metadata, 12, { topics: null })
  expect(await runRunbook('slow', bootstrapServers)).toMatch(/^ +3 +\d+% +0% +ANONYMOUS +test +127.0.0.1 /m)
  client.close()

  await runRunbook('limit', bootstrapServers)
  await expect.poll(() => run('quotas list')).toMatch(/user reports, client-id exporter .* request_percentage=10/)
  await runRunbook('unlimit', bootstrapServers)
  await expect.poll(() => run('quotas list')).toBe('No quotas\n')

  expect(await run('leaders demote 2')).toContain('can move off broker 2')
  expect(leaders()).toContain(2)
  await runRunbook('demote', bootstrapServers)
  await expect.poll(leaders).toEqual([1, 1, 1, 3, 3, 3])
  await run('rebalance --execute')
  await expect.poll(leaders).toEqual([1, 1, 2, 2, 3, 3])
})

test('rookery clients adds up the connections of all data threads', async () => {
  const { node, open } = await startThreadedNode('orders', inlineDataThreads(3))
  for (let i = 0; i < 6; i++) await (await open()).request(apis.Metadata, 12, { topics: null })
  const { code, stdout } = await rookeryInProcess('clients', '--json', '-b', node.bootstrapServers)
  const { loops, clients } = JSON.parse(stdout) as ClusterLoad
  expect([code, loops.map(({ thread }) => thread)]).toEqual([0, [0, 1, 2]])
  expect(clients.filter(({ clientId }) => clientId === 'test')).toMatchObject([{ user: 'ANONYMOUS', connections: 6 }])
  expect(clients.find(({ clientId }) => clientId === 'rookery-cli')?.software).toBe('rookery-client 1')
})

test("a worker's time shows in rookery clients, whichever data thread has the partition", async () => {
  const { node, open } = await startThreadedNode('orders', inlineDataThreads(2))
  const plain = buildBatch({ records: [{ timestamp: Date.now(), value: Buffer.alloc(2_000_000) }] })
  const records = withPackedRecords(plain, 'gzip', compress('gzip', plain.subarray(batchHeaderBytes)))
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
  const charged = vi.spyOn(LoopClient.prototype, 'chargeWorker')
  onTestFinished(() => charged.mockRestore())
  // Connections are dealt to the threads in turn.
  for (let i = 0; i < 4; i++) await (await open()).request(apis.Produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
  expect(charged).toHaveBeenCalledTimes(4)
  const { stdout } = await rookeryInProcess('clients', '--json', '-b', node.bootstrapServers)
  expect((JSON.parse(stdout) as ClusterLoad).clients.filter(({ workerShare }) => workerShare > 0)).toMatchObject([
    { clientId: 'test' },
  ])
})

test('doctor names the costliest client of an overloaded node, also beside an older node', async () => {
  const clients = [
    { user: 'ui', clientId: 'poll-*', clientIdCount: 30, address: '::1', loopShare: 0.7, costliestApi: 'Metadata' },
  ]
  const loop = { busyShare: 0.95, throttledShare: 0, clientShare: 0.8 }
  const loopsByNode = [[], [loop], [{ ...loop, throttledShare: 0.8 }], [{ ...loop, busyShare: 0.8 }]]
  const cluster = {
    any: () => ({ call: () => ({ brokers: loopsByNode.map((_, nodeId) => ({ nodeId, port: nodeId })) }) }),
    withTimeout: (_ms: number, work: (cluster: Cluster) => unknown): unknown => work(cluster),
    at: ({ port }: { port: number }) => ({
      serves: () => true,
      call: () => ({ errorCode: 0, load: { loops: loopsByNode[port], clients } }),
    }),
  } as unknown as Cluster
  expect((await describeLoad(cluster)).problems).toEqual([expect.stringMatching(/^Node 0 does not report its clients/)])
  expect((await checkLoad(cluster)).map(({ message, advice }) => `${message}. ${advice}`)).toEqual([
    expect.stringMatching(/^Node 1: .* full: .* 70%.* user ui, 30 client ids like "poll-\*".*leaders demote 1/),
    expect.stringMatching(/^Node 2: .* short of CPU: .* 80%.*CPU limit.*leaders demote 2/),
  ])
})
