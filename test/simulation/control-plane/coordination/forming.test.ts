import { describe, expect, test } from 'vitest'
import { formAnew } from '../../../../src/control-plane/coordination/index.ts'
import { replaceFile } from '../../../../src/foundation/platform/index.ts'
import { listStrayLogs } from '../../../../src/storage/log/index.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'
import { simulatedNode } from '../../simulator/node/server.ts'

const log = '__cluster_metadata-0'
const givenId = 'cluster.id=b3BlcmF0b3ItY2FzZXMtMQ'

async function stoppedCluster(...options: Parameters<typeof HandRunCluster.start>): Promise<HandRunCluster> {
  const cluster = await HandRunCluster.start(...options)
  await cluster.createTopic('orders')
  await cluster.stop(cluster.ids)
  return cluster
}

describe('nodes with data of a cluster', () => {
  test.each([
    ['metadata.log.dir=/metadata', [1, 2, 3]],
    ['log.dirs=/new,/data', [1, 2, 3]],
    ['log.dirs=/new,/data', [1]],
  ])('refuse %s on nodes %j, and keep their records', async (setting, ids) => {
    const cluster = await stoppedCluster({ brokerIds: ids })
    cluster.launch(ids, [setting])
    await cluster.until(() => ids.every((id) => cluster.refusalOf(id)))
    expect(cluster.refusalOf(1)).toContain('Set metadata.log.dir=/data')
    await cluster.serve(ids)
    expect(await cluster.produce('orders')).toBe(1)
  })

  test('form no cluster while their metadata volumes are not mounted, and keep their votes', async () => {
    const cluster = await stoppedCluster({ settings: ['metadata.log.dir=/metadata'] })
    cluster.launch(cluster.ids, ['metadata.log.dir=/bare'])
    await cluster.simulation.runFor(10_000)
    expect(cluster.ids.filter((id) => cluster.node(id))).toEqual([])
    expect(cluster.lines.at(-1)).toMatchObject({
      level: 'error',
      fields: { reason: expect.stringContaining('/data/orders-0') },
    })
    cluster.kill(cluster.ids)
    await cluster.serve(cluster.ids)
    expect(await cluster.produce('orders')).toBe(1)
  })

  test('keep an empty node from forming one with them', async () => {
    const cluster = await stoppedCluster()
    cluster.host(1).disk.wipe()
    for (const id of [2, 3]) cluster.host(id).disk.removeTree(`/data/${log}`)
    cluster.lines.length = 0
    cluster.launch(cluster.ids)
    await cluster.simulation.runFor(10_000)
    expect(cluster.lines.map(({ message }) => message)).not.toContain('new cluster formed')
    expect(cluster.entries(2, /^orders/)).toEqual(['orders-0'])
  })

  test('move their metadata logs as the runbook says, and are told of a forgotten step', async () => {
    const cluster = await stoppedCluster()
    const moved = ['metadata.log.dir=/metadata']
    for (const id of cluster.ids) {
      const { files } = cluster.host(id).restart()
      cluster.host(id).disk.makeDirectory('/metadata')
      cluster.host(id).disk.rename(`/data/${log}`, `/metadata/${log}`)
      cluster.launch([id], moved)
      await cluster.until(() => cluster.refusalOf(id) !== undefined)
      expect(cluster.refusalOf(id)).toContain('no meta.properties')
      const meta = await cluster.simulation.run(files.readFile('/data/meta.properties', 1024))
      await cluster.simulation.run(replaceFile(files, '/metadata', 'meta.properties', meta!))
    }
    await cluster.serve(cluster.ids, moved)
    expect(await cluster.produce('orders')).toBe(1)
  })
})

test('nodes that crashed and lost all metadata form a new cluster once their logs are set aside', async () => {
  const cluster = await HandRunCluster.start()
  await cluster.createTopic('orders')
  for (let i = 0; i < 5; i++) await cluster.produce('orders')
  const { clusterId } = cluster
  const { topicId } = cluster.parts.coordination.image.topics.byName('orders')!
  const { sizeBytes } = cluster.parts.logs.get('orders', 0)!
  cluster.kill(cluster.ids)
  for (const id of [1, 2]) cluster.host(id).disk.removeTree(`/data/${log}`)
  for (const id of cluster.ids) {
    await cluster.simulation.run(formAnew(simulatedNode(cluster.host(id).restart(), cluster.settingsOf(id))))
  }
  cluster.kill(cluster.ids)
  await cluster.serve(cluster.ids)
  expect(cluster.node(1)!.clusterId).not.toBe(clusterId)
  await cluster.createTopic('orders')
  await cluster.deleteTopics('orders')
  for (const id of cluster.ids) {
    expect(await cluster.simulation.run(listStrayLogs(cluster.host(id).platform.files, '/data'))).toMatchObject([
      {
        topic: 'orders',
        partition: 0,
        topicId,
        sizeBytes,
        note: { clusterId, reason: 'formed-anew', recoveryPoint: 6 },
      },
    ])
  }
  const count = cluster.node(1)!.metrics.gauge('StrayLogCount')
  expect(count.value).toBe(1)
  cluster.host(1).disk.removeTree(`/data/${cluster.entries(1, /-stray$/)[0]}`)
  await cluster.until(() => count.value === 0)
})

test('a node with a damaged meta.properties is formed anew once that file is renamed', async () => {
  const cluster = await HandRunCluster.start({ brokerIds: [1] })
  await cluster.createTopic('orders')
  cluster.kill([1])
  const { disk } = cluster.host(1)
  const platform = cluster.host(1).restart()
  await cluster.simulation.run(replaceFile(platform.files, '/data', 'meta.properties', Buffer.from('version=1\nclu')))
  const run = () => cluster.simulation.run(formAnew(simulatedNode(platform, cluster.settingsOf(1))))
  await expect(run()).rejects.toThrow('Rename /data/meta.properties, and run this command again')
  disk.rename('/data/meta.properties', '/data/meta.properties.damaged')
  await run()
  const strays = await cluster.simulation.run(listStrayLogs(platform.files, '/data'))
  expect(strays).toMatchObject([{ topic: 'orders', note: { recoveryPoint: 1 } }])
})

test('a plain broker takes a new metadata directory, and copies the metadata', async () => {
  const cluster = await HandRunCluster.start({ brokerIds: [1, 2], voterIds: [1] })
  await cluster.createTopic('orders', [2])
  await cluster.stop([2])
  await cluster.serve([2], ['metadata.log.dir=/metadata'])
  expect(await cluster.produce('orders')).toBe(1)
})

describe.each([
  ['separate controllers', { brokerIds: [4, 5], voterIds: [1, 2, 3] }],
  ['separate controllers with cluster.id', { brokerIds: [4, 5], voterIds: [1, 2, 3], settings: [givenId] }],
  ['voters that are brokers', { brokerIds: [4, 5, 1, 2, 3], voterIds: [1, 2, 3] }],
])('%s that have lost their disks', (_name, options) => {
  test('form no cluster while its brokers call them, and name the rescue', async () => {
    const cluster = await HandRunCluster.start(options)
    await cluster.createTopic('orders', [4, 5])
    cluster.kill(options.voterIds)
    for (const id of options.voterIds) cluster.host(id).disk.wipe()
    await cluster.simulation.runFor(5000)
    cluster.lines.length = 0
    cluster.launch(options.voterIds)
    await cluster.simulation.runFor(10_000)
    expect(cluster.lines.map(({ message }) => message)).not.toContain('new cluster formed')
    const reasons = cluster.lines.filter(({ level }) => level === 'error').map(({ fields }) => fields.reason)
    expect(reasons).toContainEqual(expect.stringContaining('rookery quorum rescue'))
    expect([4, 5].map((id) => cluster.refusalOf(id))).toEqual([undefined, undefined])
  })
})

test.each([
  ['only its partitions', [1, 2, 3, 4], []],
  ['the metadata, and their new addresses', [1, 2, 3], ['controller.quorum.bootstrap.servers=n1:9094,n2:9094,n3:9094']],
])('separate controllers form no cluster while a broker that has %s calls them', async (_name, lostIds, moved) => {
  const cluster = await stoppedCluster({ brokerIds: [4], voterIds: [1, 2, 3] })
  for (const id of lostIds) cluster.host(id).disk.removeTree(`/data/${log}`)
  cluster.lines.length = 0
  cluster.launch([4], moved)
  for (const id of [1, 2, 3]) {
    cluster.launch([id], moved.length === 0 ? [] : [...moved, `listeners=CONTROLLER://n${id}:9094`])
  }
  await cluster.simulation.runFor(10_000)
  expect(cluster.lines.map(({ message }) => message)).not.toContain('new cluster formed')
  const { reason } = cluster.lines.findLast(({ level, fields }) => level === 'error' && fields.node === 1)!.fields
  expect(reason).toMatch(/^Node 4 of cluster .* rescue on one that has the metadata\. .*form-anew/)

  cluster.kill(cluster.ids)
  await cluster.simulation.run(formAnew(simulatedNode(cluster.host(4).restart(), cluster.settingsOf(4))))
  cluster.kill([4])
  await cluster.serve(cluster.ids)
  expect(cluster.entries(4, /^orders/)).toEqual([expect.stringMatching(/-stray$/)])
})

describe('a node on the volume of a cluster of one node', () => {
  async function clusterWithStranger(): Promise<HandRunCluster> {
    const cluster = await stoppedCluster()
    await cluster.serve([3], ['log.dirs=/other', 'controller.quorum.bootstrap.servers=n3:9093'])
    await cluster.stop([3])
    return cluster
  }

  test('does not start', async () => {
    const cluster = await clusterWithStranger()
    await cluster.serve([1, 2])
    cluster.launch([3], ['log.dirs=/other'])
    await cluster.until(() => cluster.refusalOf(3) !== undefined)
    expect(cluster.refusalOf(3)).toMatch(/^Directory \/other belongs to cluster .* Mount this node's own volume/)
    expect(cluster.lines.at(-1)?.message).not.toBe('node started')
    await cluster.serve([3])
    expect(await cluster.produce('orders')).toBe(1)
  })

  test('stops once another controller is up', async () => {
    const cluster = await clusterWithStranger()
    await cluster.serve([3], ['log.dirs=/other'])
    cluster.launch([1])
    await cluster.until(() => cluster.refusalOf(3) !== undefined)
    expect(cluster.refusalOf(1)).toBeUndefined()
  })
})

test('voters refuse to become the brokers of new, separate controllers', async () => {
  const cluster = await stoppedCluster()
  const voters = 'controller.quorum.voters=7@n7:9093,8@n8:9093,9@n9:9093'
  cluster.launch(
    [1],
    ['process.roles=broker', 'listeners=PLAINTEXT://n1:9092', 'controller.quorum.bootstrap.servers=', voters],
  )
  await cluster.until(() => cluster.refusalOf(1) !== undefined)
  expect(cluster.refusalOf(1)).toContain('but the cluster has the voters 1, 2, 3. Put the setting back')
})

test('a broker with replicas refuses to become a controller only', async () => {
  const cluster = await HandRunCluster.start()
  await cluster.createTopic('orders')
  await cluster.stop([3])
  cluster.launch([3], ['process.roles=controller', 'listeners=CONTROLLER://n3:9093'])
  await cluster.until(() => cluster.refusalOf(3) !== undefined)
  expect(cluster.refusalOf(3)).toContain('Add broker to process.roles again')
})

describe('in ZooKeeper mode, brokers with partitions', () => {
  async function emptiedEnsemble() {
    const cluster = await stoppedCluster({ usesZooKeeper: true, settings: [givenId] })
    const restore = cluster.copyMetadata()
    cluster.emptyZooKeeper()
    return { cluster, restore }
  }

  test('create no cluster, also with a new first directory', async () => {
    const { cluster } = await emptiedEnsemble()
    cluster.launch([1], ['log.dirs=/new,/data'])
    await cluster.until(() => cluster.refusalOf(1) !== undefined)
    expect(cluster.refusalOf(1)).toContain('holds no Rookery cluster')
  })

  test('refuse a cluster of the same id that an empty broker has created', async () => {
    const { cluster, restore } = await emptiedEnsemble()
    await cluster.serve([3], ['log.dirs=/empty'])
    cluster.launch([1, 2])
    await cluster.until(() => [1, 2].every((id) => cluster.refusalOf(id)))
    expect(cluster.refusalOf(1)).toContain('knows neither the broker nor any of its topics')
    await cluster.stop([3])
    restore()
    await cluster.serve(cluster.ids)
    expect(await cluster.produce('orders')).toBe(1)
  })
})
