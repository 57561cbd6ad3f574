/** An operator, or a job that cleans up old files, has removed or emptied small files in the log directories of all nodes. */
import { describe, expect, test } from 'vitest'
import { noLeader } from '../../../../src/control-plane/metadata/index.ts'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { executeRepair, planRepair } from '../../../../src/storage/log/index.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

const idFile = '/data/orders-0/partition.metadata'
const segmentFile = '/data/orders-0/00000000000000000000.log'
const checkpoints = /-checkpoint$|sync-notes/
const checkpointsAndIntegrity = /-checkpoint$|sync-notes|-integrity$/

/** `idText` replaces `partition.metadata`. Undefined removes it. */
async function clusterWithout(
  pattern: RegExp,
  idText: string | undefined,
  end: 'stop' | 'kill',
  brokerIds: readonly number[],
) {
  const cluster = await HandRunCluster.start({ brokerIds })
  await cluster.createTopic('orders')
  const { topicId } = cluster.parts.coordination.image.topics.byName('orders')!
  await cluster[end](cluster.ids)
  for (const id of cluster.ids) {
    const { disk } = cluster.host(id)
    for (const path of disk.filesUnder('/data')) if (pattern.test(path)) disk.loseFile(path)
    if (idText === undefined) disk.loseFile(idFile)
    else {
      const file = disk.file('write', idFile, false)
      disk.cutFile(idFile, 0)
      disk.write(file, idFile, [Buffer.from(idText)], 0)
    }
  }
  return { cluster, topicId }
}

const segmentsOn = (cluster: HandRunCluster, id: number) =>
  cluster
    .host(id)
    .disk.filesUnder('/data')
    .filter((path) => /orders-0.*\.log$/.test(path))

async function repair(cluster: HandRunCluster, id: number, topicId: Uuid) {
  const platform = cluster.host(id).restart()
  const plan = await cluster.simulation.run(planRepair(platform.files, '/data', ['orders-0']))
  expect(plan.partitions).toMatchObject([{ action: 'none' }])
  const choices = { topicIds: new Map([['orders', topicId]]) }
  await cluster.simulation.run(executeRepair({ platform, logger: silentLogger }, '/data', ['orders-0'], choices))
}

const faults: [fault: string, idText: string | undefined][] = [
  ['missing', undefined],
  ['empty', ''],
  ['cut short', 'version: 0\ntopic_id: AAAA'],
  ['a blank line', '\n'],
  ['all zeros', '\0'.repeat(44)],
]
const cases = [[1], [1, 2, 3]].flatMap((ids) => faults.map((fault) => [ids, ...fault] as const))

describe.each(cases)('nodes %j without checkpoints, whose partition.metadata is %s,', (ids, _, idText) => {
  test.each(['stop', 'kill'] as const)('after a %s keep their logs, which a repair brings back', async (end) => {
    const { cluster, topicId } = await clusterWithout(checkpoints, idText, end, ids)
    for (let start = 0; start < 2; start++) {
      await cluster.serve(ids)
      await cluster.stop(ids)
      for (const id of ids) expect(segmentsOn(cluster, id)).toEqual([segmentFile])
    }
    for (const id of ids) await repair(cluster, id, topicId)
    await cluster.serve(ids)
    expect(await cluster.produce('orders')).toBe(1)
  })

  test('keep their records in cut-records if nothing else shows that they were synced', async () => {
    const { cluster } = await clusterWithout(checkpointsAndIntegrity, idText, 'kill', ids)
    await cluster.serve(ids)
    for (const id of ids) expect(segmentsOn(cluster, id)).toEqual([expect.stringContaining('/data/cut-records/')])
  })
})

test('a log whose partition.metadata is all spaces stays in place, since no crash leaves such a file', async () => {
  const { cluster } = await clusterWithout(checkpointsAndIntegrity, ' '.repeat(44), 'kill', [1])
  await cluster.serve([1])
  expect(segmentsOn(cluster, 1)).toEqual([segmentFile])
})

test('an empty replica does not lead while the other logs lack their topic id and their high watermark', async () => {
  const { cluster, topicId } = await clusterWithout(checkpoints, undefined, 'kill', [1, 2, 3])
  const { disk } = cluster.host(3)
  for (const path of disk.filesUnder('/data/orders-0')) disk.loseFile(path)
  await cluster.serve([1, 2, 3])
  expect(cluster.partition('orders').leader).toBe(noLeader)
  await cluster.stop([1, 2, 3])
  for (const id of [1, 2]) await repair(cluster, id, topicId)
  await cluster.serve([1, 2, 3])
  expect(await cluster.produce('orders')).toBe(1)
})
