import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { chrooted } from '../../src/control-plane/coordination/zookeeper/chroot.ts'
import type { ZooKeeperSession } from '../../src/control-plane/coordination/zookeeper/client/session.ts'
import { openZooKeeperSession } from '../../src/control-plane/coordination/zookeeper/client/zookeeper-client.ts'
import { FencedWriter } from '../../src/control-plane/coordination/zookeeper/fenced-writer.ts'
import type { KafkaClient } from '../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { apis, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../src/foundation/telemetry/index.ts'
import { patience, startBrokers } from '../conformance/coordination/brokers.ts'
import { comparable, steps } from '../conformance/coordination/scenario.ts'
import {
  makeChanges,
  onlyInKafka,
  onlyInRookery,
  readTree,
  without,
} from '../conformance/coordination/znode-comparison.ts'
import { Scraped } from '../support/http/scraped.ts'
import { BrokerProcess } from '../support/processes/broker-process.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { propertiesOf, untilServing } from '../support/processes/kafka-broker.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { startProgram } from '../support/processes/programs.ts'
import { releasedCheckout } from '../support/processes/released.ts'
import { rookery } from '../support/processes/rookery-process.ts'
import { expectRefusedThenUpgraded } from '../support/processes/too-old-release.ts'
import { scaled } from '../support/scale.ts'
import { expectTieredUpgrade } from '../support/storage/tiered-upgrade.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { ClusterWorkload } from '../support/workloads/cluster-workload.ts'
import { type Ensemble, startEnsemble } from '../support/zookeeper/real-ensemble.ts'
import { plainMetadata, znodeMetadata } from '../support/zookeeper/znode-metadata.ts'

/** docs/internals/testing.md has the command for a longer series. */
const expiries = scaled(2, 'ROOKERY_TEST_EXPIRIES')

describeWithPeer('zookeeper', 'ZooKeeper mode on a real ensemble', (kafka) => {
  let ensemble: Ensemble
  let session: ZooKeeperSession
  const modeAt = (root: string) => ({ coordination: 'zookeeper', 'zookeeper.connect': ensemble.connectString + root })

  beforeAll(async () => {
    ensemble = await startEnsemble()
    const { servers } = ensemble
    session = await openZooKeeperSession({
      platform: createRealPlatform(),
      servers,
      sessionTimeoutMs: 120_000,
      logger: silentLogger,
      onState() {},
    })
  })

  afterAll(async () => {
    await session?.close()
    await ensemble?.stop()
  })

  test('each step gives the metadata of Raft mode, and the znodes hold it', async () => {
    await using raft = await startBrokers()
    await using zookeeper = await startBrokers(`${ensemble.connectString}/both/modes`)
    let before = comparable(await zookeeper.settled())
    for (const [name, step] of Object.entries(steps)) {
      await Promise.all([step(raft), step(zookeeper)])
      const image = await zookeeper.settled()
      expect(comparable(image), name).not.toEqual(before)
      expect(comparable(image), name).toEqual(comparable(await raft.settled()))
      expect(await znodeMetadata(chrooted(session, '/both/modes')), name).toEqual(plainMetadata(image))
      before = comparable(image)
    }
  })

  test("the znodes equal those of Kafka 3.9, except for the listed differences, and Kafka's are left alone", {
    tags: 'long',
  }, async () => {
    await using folder = await temporaryFolder()
    const [port = 0] = await freePorts(1)
    const file = join(folder.path, 'server.properties')
    const shared = { 'broker.id': 1, 'broker.rack': 'east' }
    await writeFile(
      file,
      propertiesOf({
        ...shared,
        ...modeAt('/kafka'),
        listeners: `PLAINTEXT://127.0.0.1:${port}`,
        'log.dirs': join(folder.path, 'kafka'),
        'log.cleaner.enable': false,
      }),
    )
    const program = startProgram(kafka.command, [...kafka.args, 'kafka.Kafka', file])
    try {
      await using broker = await BrokerProcess.start({
        folder: join(folder.path, 'ours'),
        config: { ...shared, ...modeAt('/ours') },
      })
      await untilServing(program, port)
      await Promise.all([makeChanges(port), makeChanges(broker.port)])
      await using stray = new BrokerProcess({ folder: join(folder.path, 'stray'), config: modeAt('/kafka') })
      expect((await stray.program.ended()).output).toContain('has znodes of Apache Kafka')
      await vi.waitFor(
        async () => {
          const ours = await readTree(chrooted(session, '/ours'), broker.port)
          expect(ours['/brokers/topics/orders/partitions/2/state#isr']).toEqual([1])
          expect(without(ours, onlyInRookery)).toEqual(
            without(await readTree(chrooted(session, '/kafka'), port), onlyInKafka),
          )
        },
        { timeout: 20_000, interval: 500 },
      )
    } finally {
      program.kill('SIGKILL')
      await program.ended()
    }
  })

  test('a broker whose data thread hangs loses its partitions, although its session lasts', {
    tags: 'long',
  }, async () => {
    await using cluster = await ClusterProcesses.start({
      nodeCount: 2,
      config: { ...modeAt('/hung'), 'data.threads': 3, 'broker.session.timeout.ms': 6000 },
      nodeOptions: ['--import', new URL('../support/faults/hang-data-thread.ts', import.meta.url).href],
    })
    const topics = [{ name: 'orders', numPartitions: 6, replicationFactor: 2, assignments: [], configs: [] }]
    await cluster.with(1, (client) => client.request(apis.CreateTopics, 5, { topics, timeoutMs: 30_000 }))
    await cluster.untilInSync(['orders'])
    const sessionOf2 = async () => (await session.getData('/hung/brokers/ids/2'))!.stat.ephemeralOwner
    const before = await sessionOf2()

    cluster.node(2).program.kill('SIGUSR2')
    const onlyOn1 = Array.from({ length: 6 }, () => ({ leader: 1, isr: [1] }))
    await vi.waitFor(async () => expect(await cluster.partitions(1, 'orders')).toEqual(onlyOn1), patience)
    expect(await sessionOf2()).toBe(before)

    cluster.node(2).program.kill('SIGUSR2')
    await cluster.untilInSync(['orders'])
  })

  test('a cluster of 0.15 is upgraded node by node under load, and replicates by push', {
    tags: 'long',
    timeout: 300_000,
  }, async () => {
    await using cluster = await ClusterProcesses.start({
      checkout: await releasedCheckout('0.15'),
      config: {
        ...modeAt('/upgrade'),
        'min.insync.replicas': 2,
        'offsets.topic.num.partitions': 1,
        'group.initial.rebalance.delay.ms': 0,
      },
    })
    const topics = [{ name: 'orders', numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] }]
    await cluster.with(1, (client) => client.request(apis.CreateTopics, 5, { topics, timeoutMs: 30_000 }))
    const addresses = cluster.ids.map((id) => cluster.address(id))
    const workload = await ClusterWorkload.start({
      addresses,
      topic: 'orders',
      partitionCount: 3,
      groupId: 'billing',
    })
    onTestFinished(() => workload.stop())
    const httpPorts = await freePorts(3)
    for (const id of cluster.ids) {
      await cluster.untilInSync(['orders', '__consumer_offsets'])
      await cluster.upgrade(id, { 'http.host': '127.0.0.1', 'http.port': httpPorts[id - 1]! })
      await workload.untilAllProgress()
    }
    await cluster.untilInSync(['orders', '__consumer_offsets'])
    await workload.stop()
    await workload.verify()
    const scraped = await Scraped.from(...httpPorts.map((port) => `127.0.0.1:${port}`))
    expect(scraped.sum('kafka_network_requestmetrics_requestspersec_total', { request: 'Replicate' })).toBeGreaterThan(
      0,
    )
  })

  test.for(['0.14', '0.3'] as const)(
    '%s and this release refuse each other by name, and its cluster is upgraded as a whole',
    { tags: 'long', timeout: 300_000 },
    (release) => expectRefusedThenUpgraded(release, modeAt(`/too-old-${release}`)),
  )

  test(
    'a cluster of 0.4 with a tiered topic is upgraded as a whole under load',
    { tags: 'long', timeout: 300_000 },
    () => expectTieredUpgrade(modeAt('/tiered-upgrade')),
  )

  describe('under load, no acknowledged record is lost', () => {
    const root = '/faults'
    let cluster: ClusterProcesses
    let httpPorts: number[]

    const read = (path: string) =>
      vi.waitFor(async () => {
        await session.sync('/')
        const { data, stat } = (await session.getData(root + path))!
        return { content: JSON.parse(String(data)), ...stat }
      }, patience)
    const create = async (client: KafkaClient, name: string, numPartitions = 1) => {
      const topics = [{ name, numPartitions, replicationFactor: 3, assignments: [], configs: [] }]
      return (await client.request(apis.CreateTopics, 5, { topics, timeoutMs: 30_000 })).topics[0]!
    }
    const ensure = (name: string, partitionCount = 1) =>
      vi.waitFor(async () => {
        const { errorCode } = await cluster.with(1, (client) => create(client, name, partitionCount))
        expect([ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS]).toContain(errorCode)
      }, patience)
    const underLoad = async (topic: string, fault: (workload: ClusterWorkload) => Promise<void>) => {
      await ensure(topic, 3)
      const addresses = cluster.ids.map((id) => cluster.address(id))
      const workload = await ClusterWorkload.start({ addresses, topic, partitionCount: 3, groupId: topic })
      try {
        await fault(workload)
        await ensure(`after-${topic}`)
        await workload.untilAllProgress()
      } finally {
        await workload.stop()
      }
      await cluster.untilInSync([topic, `after-${topic}`, '__consumer_offsets'])
      await workload.verify()
    }

    beforeAll(async () => {
      const config = {
        ...modeAt(root),
        'zookeeper.session.timeout.ms': 4000,
        'min.insync.replicas': 2,
        'offsets.topic.num.partitions': 1,
        'group.initial.rebalance.delay.ms': 0,
      }
      cluster = await ClusterProcesses.prepare({ config })
      httpPorts = await freePorts(3)
      await Promise.all(
        cluster.ids.map((id) =>
          cluster.launch(id, { 'http.host': '127.0.0.1', 'http.port': httpPorts[id - 1]! }).whenServing(),
        ),
      )
    })

    afterAll(() => cluster?.[Symbol.asyncDispose]())

    test(`through ${expiries} expiries in a row`, { timeout: 120_000 + expiries * 20_000, tags: 'long' }, () =>
      underLoad('expiries', async (workload) => {
        for (let round = 0; round < expiries; round++) {
          const { brokerid } = (await read('/controller')).content
          const path = `/brokers/ids/${round % 2 === 0 ? brokerid : (brokerid % 3) + 1}`
          const { ephemeralOwner } = await read(path)
          await ensemble.expireSession(ephemeralOwner)
          await vi.waitFor(async () => expect((await read(path)).ephemeralOwner).not.toBe(ephemeralOwner), patience)
          await workload.untilAllProgress()
        }
      }),
    )

    test('when the controller is paused past its session, and it writes nothing afterwards', () =>
      underLoad('paused', async (workload) => {
        const { brokerid } = (await read('/controller')).content
        const old = await read('/controller_epoch')
        const client = await cluster.connect(brokerid, 100_000)
        const { program } = cluster.node(brokerid)
        program.kill('SIGSTOP')
        const late = create(client, 'late').finally(() => client.close()) // waits in its socket
        try {
          await vi.waitFor(
            async () => expect((await read('/controller')).content.brokerid).not.toBe(brokerid),
            patience,
          )
          await workload.untilAllProgress()
        } finally {
          program.kill('SIGCONT')
        }
        await late
        await ensure('late')
        for (const place of ['late/partitions/0', ...[0, 1, 2].map((i) => `paused/partitions/${i}`)]) {
          expect((await read(`/brokers/topics/${place}/state`)).content.controller_epoch).toBeGreaterThan(old.content)
        }
        // The old epoch is refused even with a session that is alive.
        const writer = new FencedWriter(
          {
            session: chrooted(session, root),
            controllerEpoch: old.content,
            epochVersion: old.version,
          },
          { monotonic: () => performance.now() },
        )
        const write = () => writer.write([[{ type: 'create', path: '/stale', data: null }]])
        await expect(write()).rejects.toMatchObject({ reason: 'bad-version', operationIndex: 0 })
      }))

    test("when the ensemble's leader dies", { tags: 'long' }, () =>
      underLoad('leader', async () => ensemble.kill(await ensemble.leader())),
    )

    test('without a quorum, while changes are refused with the reason', { tags: 'long' }, () =>
      underLoad('quorum', async (workload) => {
        const reason = expect.stringContaining('is unreachable or has no quorum')
        const describeCluster = () => rookery(['cluster', '--bootstrap-server', cluster.address(1)])
        const health = async (query = '') =>
          (
            await fetch(`http://127.0.0.1:${httpPorts[0]}/readyz${query}`, { headers: { accept: 'application/json' } })
          ).json()
        expect(await describeCluster()).toMatchObject({
          code: 0,
          stdout: expect.stringMatching(/3 nodes, controller \d/),
        })
        await vi.waitFor(async () => expect(await health('?rolling')).toMatchObject({ ok: true }), patience)
        let killed = 0
        while (ensemble.pids().length > 1) {
          killed = await ensemble.leader()
          await ensemble.kill(killed)
        }
        await vi.waitFor(async () => expect(await health()).toMatchObject({ problems: [reason] }), patience)
        const refusal = await cluster.with(1, (client) => create(client, 'refused'))
        expect(refusal).toMatchObject({ errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: reason })
        expect(await describeCluster()).toMatchObject({ code: 1, stderr: reason })
        await workload.untilAllProgress()
        await ensemble.restart(killed)
      }),
    )
  })
})
