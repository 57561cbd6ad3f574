/** Faults of the machines under a cluster: name servers, NAT, late volumes, and replacements that lack a setting. */
import { describe, expect, test } from 'vitest'
import { formAnew } from '../../../../src/control-plane/coordination/index.ts'
import { replaceFile } from '../../../../src/foundation/platform/index.ts'
import type { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'
import { simulatedNode } from '../../simulator/node/server.ts'

async function startWithTopic(...options: Parameters<typeof HandRunCluster.start>) {
  const cluster = await HandRunCluster.start(...options)
  await cluster.createTopic('orders')
  return cluster
}

const rollingCheckOf = (cluster: HandRunCluster, id: number) =>
  cluster.simulation.run(cluster.node(id)!.health('rolling'))

describe('name servers', () => {
  test('a cluster whose look-ups take 5 s is whole again after the restart of each node', async () => {
    const cluster = await startWithTopic()
    for (const id of cluster.ids) cluster.simulation.network.breakLookUps(`n${id}`, { delayMs: 5000, fails: false })
    for (const id of cluster.ids) {
      await cluster.stop([id])
      await cluster.serve([id])
      await cluster.until(() => cluster.partition('orders').isr.length === 3)
      expect(await cluster.produce('orders')).toBe(id)
    }
  })

  test('nodes without a name server reach a restarted node at its last address', async () => {
    const cluster = await startWithTopic()
    for (const id of [2, 3]) cluster.simulation.network.breakLookUps(`n${id}`, { delayMs: 10_000, fails: true })
    await cluster.stop([1])
    await cluster.serve([1])
    await cluster.until(() => cluster.partition('orders').isr.length === 3)
    await cluster.stop([2])
    expect(await cluster.produce('orders')).toBe(1)
  })
})

describe('nodes that cannot use their own address', () => {
  const everyAddress = 'listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093'
  const advertising = (host: string, controllerHost = host) => [
    everyAddress,
    `advertised.listeners=PLAINTEXT://${host}:9092,CONTROLLER://${controllerHost}:9093`,
  ]

  async function startAnew(
    hide: (cluster: HandRunCluster, name: string) => void,
    settingsOf: (id: number) => string[],
    ids = [1, 2, 3],
  ) {
    const cluster = await HandRunCluster.start({ brokerIds: ids })
    await cluster.stop(ids)
    for (const id of ids) {
      cluster.host(id).disk.wipe()
      hide(cluster, `n${id}`)
      cluster.launch([id], settingsOf(id))
    }
    await cluster.simulation.runUntil(() => ids.every((id) => cluster.node(id)), { maxVirtualMs: 10_000 })
    await cluster.createTopic('orders')
    return cluster
  }
  const dropPackets = ({ simulation }: HandRunCluster, name: string) => simulation.network.cut(name, name)
  const loseName = ({ simulation }: HandRunCluster, name: string) => simulation.network.misdirect(name, name, 'nowhere')

  test.each([
    ['packets to it are dropped', dropPackets],
    ['their name does not resolve', loseName],
  ])('form a cluster and pass the rolling check if %s', async (_, hide) => {
    const cluster = await startAnew(hide, (id) => advertising(`n${id}`))
    for (const id of cluster.ids) expect(await rollingCheckOf(cluster, id)).toMatchObject({ problems: [] })
  })

  test('form a cluster of one', async () => {
    expect((await startAnew(loseName, () => advertising('n1'), [1])).node(1)!.controllerId).toBe(1)
  })

  test('form a cluster if the bootstrap servers have other names for them than they advertise', async () => {
    const cluster = await startAnew(loseName, (id) => advertising(`n${id}`, `alias${id}`))
    const quorum = await cluster.simulation.run(cluster.node(1)!.admin.describeQuorum({ timeoutMs: 5000 }))
    expect(quorum.voters.map(({ id }) => id)).toEqual([1, 2, 3])
  })

  test.each(['misspelled', 'silent'])('fail the rolling check with the advertised host %s', async (host) => {
    const cluster = await startWithTopic()
    for (const id of cluster.ids) cluster.simulation.network.cut(`n${id}`, cluster.simulation.host('silent').name)
    await cluster.stop([3])
    await cluster.serve([3], advertising(host, 'n3'))
    await cluster.until(() => cluster.partition('orders').isr.length === 3)
    expect((await rollingCheckOf(cluster, 3)).problems).toEqual([
      expect.stringContaining(`Broker 3 cannot be reached at ${host}`),
    ])
  })
})

describe('nodes with node.mark.file', () => {
  const settings = ['node.mark.file=/has-run']
  const bare = ['log.dirs=/bare']

  test.each([[[1, 2, 3]], [[1]]])('form no cluster before their volumes are mounted (nodes %j)', async (ids) => {
    const cluster = await startWithTopic({ brokerIds: ids, settings })
    await cluster.stop(ids)
    cluster.launch(ids, bare)
    await cluster.simulation.runFor(10_000)
    expect(ids.filter((id) => cluster.node(id))).toEqual([])
    expect(cluster.refusalOf(1) ?? cluster.lines.at(-1)!.fields.reason).toContain(
      '/has-run says that this node has run before',
    )
    cluster.kill(ids)
    await cluster.serve(ids)
    expect(await cluster.produce('orders')).toBe(1)
  })

  test('join their cluster with an empty directory', async () => {
    const cluster = await startWithTopic({ settings })
    await cluster.stop([3])
    await cluster.serve([3], bare)
    expect(cluster.node(3)!.clusterId).toBe(cluster.clusterId)
  })

  test('form a cluster after form-anew, or with another cluster.id', async () => {
    const cluster = await startWithTopic({ settings })
    await cluster.stop(cluster.ids)
    for (const id of cluster.ids) {
      await cluster.simulation.run(
        formAnew(simulatedNode(cluster.host(id).restart(), [...cluster.settingsOf(id), ...bare])),
      )
    }
    await cluster.serve(cluster.ids, bare)
    expect(cluster.node(1)!.clusterId).not.toBe(cluster.clusterId)
    await cluster.stop(cluster.ids)
    await cluster.serve(cluster.ids, ['log.dirs=/third', 'cluster.id=b3BlcmF0b3ItY2FzZXMtMQ'])
  })

  test.each([
    ['/notes', 'Rookery did not write that file'],
    ['/data/has-run', 'Expected a path outside the data directories'],
    ['/missing/has-run', 'Expected a file in a directory that the node may write'],
  ])('refuse the path %s', async (path, reason) => {
    const cluster = await HandRunCluster.start({ brokerIds: [1] })
    await cluster.simulation.run(replaceFile(cluster.host(1).platform.files, '/', 'notes', Buffer.from('buy tea')))
    await cluster.stop([1])
    cluster.launch([1], [`node.mark.file=${path}`])
    await cluster.until(() => cluster.refusalOf(1) !== undefined)
    expect(cluster.refusalOf(1)).toContain(reason)
  })
})

describe('brokers that arrive with an empty disk', () => {
  const year = 31_536_000_000
  const week = 604_800_000
  const layout = { brokerIds: [1, 2, 3], voterIds: [9] }
  const configsOf = (cluster: HandRunCluster) =>
    layout.brokerIds.map(
      (id) => (cluster.node(id)!.instruments.replicas!.hosted('orders', 0)!.partition!.log as LocalLog).config,
    )
  const retentionsOf = (cluster: HandRunCluster) => configsOf(cluster).map(({ retentionMs }) => retentionMs)

  async function restart(cluster: HandRunCluster, id: number, settings: string[], { isReplaced = false } = {}) {
    await cluster.stop([id])
    if (isReplaced) cluster.host(id).disk.wipe()
    await cluster.serve([id], settings)
    await cluster.until(() => cluster.partition('orders').isr.length === 3)
  }
  async function startWith(setting: string) {
    const cluster = await startWithTopic(layout)
    for (const id of layout.brokerIds) await restart(cluster, id, [setting])
    return cluster
  }

  test('keep the longer retention, also after all were replaced and restarted', async () => {
    const cluster = await startWith(`log.retention.ms=${year}`)
    for (const isReplaced of [true, false]) {
      for (const id of [3, 2, 1]) {
        await restart(cluster, id, [], { isReplaced })
        expect(retentionsOf(cluster)).toEqual([year, year, year])
      }
    }
    expect(cluster.node(2)!.instruments.conditions!()).toMatchObject([
      { message: expect.stringContaining('joined with an empty disk') },
    ])
    const change = {
      resourceType: 'broker',
      resourceName: '',
      changes: new Map([['log.retention.ms', '1000']]),
      replaces: false,
    } as const
    await cluster.simulation.run(cluster.node(1)!.admin.alterConfigs([change], { timeoutMs: 5000 }))
    await cluster.simulation.runFor(1000)
    expect(retentionsOf(cluster)).toEqual([1000, 1000, 1000])
  })

  test('follow an operator who shortens it on the broker that is left', async () => {
    const cluster = await startWith(`log.retention.ms=${year}`)
    for (const id of [3, 2]) await restart(cluster, id, [], { isReplaced: true })
    await restart(cluster, 1, [])
    expect(retentionsOf(cluster)).toEqual([week, week, week])
    expect(layout.brokerIds.flatMap((id) => cluster.node(id)!.instruments.conditions!())).toEqual([])
  })

  test('keep the built-in retention against their own files, until an operator edits most files', async () => {
    const cluster = await startWithTopic(layout)
    for (const id of [3, 2]) await restart(cluster, id, ['log.retention.ms=60000'], { isReplaced: true })
    expect(retentionsOf(cluster)).toEqual([week, week, week])
    await restart(cluster, 1, ['log.retention.ms=60000'])
    expect(retentionsOf(cluster)).toEqual([60_000, 60_000, 60_000])
  })

  test("keep it if the operator lengthens one new broker's value, but not far enough", async () => {
    const cluster = await startWith(`log.retention.ms=${year}`)
    for (const id of [3, 2]) await restart(cluster, id, [], { isReplaced: true })
    await restart(cluster, 2, [`log.retention.ms=${3 * week}`])
    expect(retentionsOf(cluster)).toEqual([year, year, year])
  })

  test('keep the retention of a single broker that is down when they arrive', async () => {
    const first = [`log.retention.ms=${year}`]
    const cluster = await HandRunCluster.start({ brokerIds: [1], voterIds: [9], settings: first })
    await cluster.createTopic('orders')
    await cluster.stop([1])
    for (const id of [2, 3]) {
      const roles = ['process.roles=broker', `listeners=PLAINTEXT://n${id}:9092`]
      await cluster.serve([id], [...roles, `log.retention.ms=${week}`])
    }
    for (const id of [2, 3]) {
      const conditions = cluster.node(id)!.instruments.conditions!()
      expect(conditions).toMatchObject([{ message: expect.stringContaining(`uses ${year}`) }])
    }
  })

  test('delete nothing in a cluster that only compacts', async () => {
    const cluster = await startWith('log.cleanup.policy=compact')
    for (const id of [3, 2]) await restart(cluster, id, [], { isReplaced: true })
    expect(configsOf(cluster).map(({ cleanupPolicy }) => cleanupPolicy.delete)).toEqual([false, false, false])
  })
})
