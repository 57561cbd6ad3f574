import { expect, test } from 'vitest'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { readTable, type Transport, table } from '../../../jepsen/transactions/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { until } from '../../../support/condition.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { releasedCheckout } from '../../../support/processes/released.ts'

test('an old-release follower that missed a tombstone copies the whole log again from an upgraded leader', {
  tags: 'long',
}, async () => {
  const config = { 'log.cleaner.backoff.ms': 100, 'auto.leader.rebalance.enable': 'false' }
  await using cluster = await ClusterProcesses.start({ checkout: await releasedCheckout('0.2'), config })
  await cluster.upgrade(1)
  const { topic } = table
  const configs = Object.entries(table.configs).map(([name, value]) => ({ name, value }))
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 3] }]
  const topics = [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 }))
  await cluster.untilInSync([topic], [1, 3])
  const write = (key: string, value: string | null = key) => {
    const record = { timestamp: Date.now(), key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }
    return cluster.with(1, (client) => produceBatch(client, topic, 0, { records: [record] }, 1))
  }
  const rowsOn = (id: number) =>
    cluster.with(id, async (client) => {
      const transport: Pick<Transport, 'request' | 'onRefused'> = {
        request: (api, version, body) => client.request(api, version, body),
        onRefused() {},
      }
      return [...((await readTable(transport as Transport))?.rows.keys() ?? [])]
    })
  const hasTombstone = (offset: number) =>
    cluster.with(1, async (client) => {
      const partitions = [{ partition: 0, fetchOffset: offset, partitionMaxBytes: 1 }]
      const body = { maxWaitMs: 0, minBytes: 0, topics: [{ topic, partitions }], forgottenTopicsData: [], rackId: '' }
      const { responses } = await client.request(apis.Fetch, 12, body)
      const records = responses[0]?.partitions[0]?.records
      return !records?.length || Number(records.readBigInt64BE(0)) === offset
    })

  await write('deleted')
  await until(async () => (await rowsOn(3)).includes('deleted'), 'the follower has the key')
  await cluster.node(3).stop()
  const offset = await write('deleted', null)
  await until(() => write('kept').then(async () => !(await hasTombstone(offset))), 'the tombstone is removed')
  await cluster.launch(3).whenServing()
  await cluster.untilInSync([topic], [1, 3])
  await until(async () => (await rowsOn(3)).includes('kept'), 'the follower has caught up')
  expect(await rowsOn(3)).toEqual(['kept'])
})
