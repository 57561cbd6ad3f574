import { expect, test } from 'vitest'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'

async function failuresAt(address: string) {
  const { stdout } = await rookeryInProcess('doctor', '--json', '-b', address)
  const findings = JSON.parse(stdout) as { check: string; status: string; message: string }[]
  return findings
    .filter(({ check, status }) => check === 'replication' && status === 'fail')
    .map(({ message }) => message)
}

test('with two brokers, doctor fails only for a replication factor that keeps an internal topic from being created', {
  tags: 'long',
}, async () => {
  // The factor for transactions stays at its default of 3, which Rookery lowers by itself.
  await using cluster = await ClusterProcesses.start({
    nodeCount: 2,
    config: { 'offsets.topic.replication.factor': 3, 'default.replication.factor': 2 },
  })
  expect(await failuresAt(cluster.address(1))).toEqual([
    'offsets.topic.replication.factor=3 with 2 brokers: consumer groups or transactions cannot start',
  ])

  const topics = [{ name: '__consumer_offsets', numPartitions: 1, replicationFactor: 2, assignments: [], configs: [] }]
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 }))
  await cluster.untilInSync(['__consumer_offsets'])
  expect(await failuresAt(cluster.address(1))).toEqual([])
})
