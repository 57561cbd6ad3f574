import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { Cluster, type QuorumDescription } from '../../src/client/engine/index.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import type { BrokerListing } from '../../src/operations/rebalance/index.ts'
import { until } from '../support/condition.ts'
import { Scraped } from '../support/http/scraped.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { runRunbook } from '../support/manual/runbook.ts'
import { ClusterProcesses, votersOf } from '../support/processes/cluster-processes.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { TransactionalLoad } from '../support/workloads/transactional-load.ts'

/** The runbooks of the manual, on one cluster of processes under transactional load. The tests build on each other. */
let cluster: ClusterProcesses
let httpPorts: number[]
let load: TransactionalLoad
let offsetsAtStart: number[]
/** The nodes that run, and have not been removed. */
let members = [1, 2, 3]

const patient = { timeout: 60_000, interval: 200 }
const partitionCount = 4
const servers = () => members.map((id) => cluster.address(id)).join(',')
const launch = (id: number) => cluster.launch(id, { 'http.port': httpPorts[id - 1]! }).whenServing()

async function json<Result>(...args: string[]): Promise<Result> {
  const { code, stdout, stderr } = await rookeryInProcess(...args, '--json', '-b', servers())
  expect(code, stderr).toBe(0)
  return JSON.parse(stdout)
}

async function committedOffsets(): Promise<number[]> {
  const [group] = await json<{ offsets: { committedOffset: number }[] }[]>('groups', 'describe', 'billing')
  return group!.offsets.map(({ committedOffset }) => committedOffset)
}

beforeAll(async () => {
  cluster = await ClusterProcesses.prepare({
    nodeCount: 6,
    bootstrapIds: [1, 2, 3],
    config: {
      'default.replication.factor': 3,
      'min.insync.replicas': 2,
      'offsets.topic.num.partitions': 3,
      'transaction.state.log.num.partitions': 3,
      'group.initial.rebalance.delay.ms': 0,
      // A node that a busy machine holds up must not count as down.
      'broker.session.timeout.ms': 15_000,
    },
  })
  httpPorts = await freePorts(6)
  // The runbooks say how a cluster with fixed voters replaces that setting.
  const fixed = {
    'controller.quorum.voters': votersOf(cluster.ports.slice(0, 3)),
    'controller.quorum.bootstrap.servers': '',
  }
  await Promise.all(members.map((id) => cluster.launch(id, fixed).whenServing()))
  for (const id of members) {
    await cluster.node(id).stop()
    await launch(id)
  }
  const states = async () => (await json<BrokerListing[]>('brokers', 'list')).map(({ state }) => state)
  await until(async () => (await states()).join() === 'up,up,up', 'all brokers are up', 60_000, 200)
  await json('topics', 'create', 'orders', '--partitions', `${partitionCount}`)
  await cluster.untilInSync(['orders'], members)
  load = await TransactionalLoad.start(servers(), 'orders')
  const consumed = await rookeryInProcess(
    'consume',
    'orders',
    '-g',
    'billing',
    '--from',
    'beginning',
    '-n',
    '1',
    '-b',
    servers(),
  )
  expect(consumed.code, consumed.stderr).toBe(0)
  offsetsAtStart = await committedOffsets()
  expect(Math.max(...offsetsAtStart)).toBeGreaterThan(0)
  await cluster.untilInSync(['__consumer_offsets', '__transaction_state'], members)
})

afterAll(async () => {
  await load?.[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

/** Runs `work`, and returns the fewest replicas that any partition had meanwhile, not counting one that was still being copied. */
async function fewestReplicasDuring(work: () => Promise<void>): Promise<number> {
  const client = await Cluster.connect({
    platform: createRealPlatform(),
    bootstrapServers: cluster.address(2),
    timeoutMs: 60_000,
  })
  let fewest = Number.POSITIVE_INFINITY
  let isOver = false
  /** By partition: the brokers that were ever seen in sync. A busy machine can drop them from the ISR for a moment. */
  const synced = new Map<string, Set<number>>()
  const watch = async () => {
    for (; !isOver; await sleep(50)) {
      for (const { name, partitions } of await client.allTopics()) {
        for (const { partition, replicas, isr } of partitions) {
          const whole = new Set(
            [...(synced.get(`${name}-${partition}`) ?? []), ...isr].filter((id) => replicas.includes(id)),
          )
          synced.set(`${name}-${partition}`, whole)
          fewest = Math.min(fewest, whole.size)
        }
      }
    }
  }
  const watching = watch()
  try {
    await work()
  } finally {
    isOver = true
    await watching.finally(() => client.close())
  }
  return fewest
}

async function expectEven(): Promise<void> {
  const spreads = async () => {
    const brokers = await json<BrokerListing[]>('brokers', 'list')
    const spread = (values: number[]) => Math.max(...values) - Math.min(...values)
    return {
      ids: brokers.map(({ id }) => id),
      isEven:
        spread(brokers.map(({ replicas }) => replicas)) <= 1 && spread(brokers.map(({ leaders }) => leaders)) <= 1,
    }
  }
  await expect.poll(spreads, patient).toEqual({ ids: members, isEven: true })
}

/** The gauges behind the alerts of docker/prometheus/rules/alerts.yml that concern nodes and replicas. */
async function expectNoAlert(): Promise<void> {
  const quiet = {
    kafka_controller_kafkacontroller_activecontrollercount: 1,
    kafka_controller_kafkacontroller_fencedbrokercount: 0,
    kafka_controller_kafkacontroller_offlinepartitionscount: 0,
    kafka_controller_controllerstats_uncleanleaderelectionspersec_total: 0,
    kafka_server_replicamanager_underreplicatedpartitions: 0,
    kafka_server_replicamanager_underminisrpartitioncount: 0,
  }
  const gauges = async () => {
    const scraped = await Scraped.from(...members.map((id) => `localhost:${httpPorts[id - 1]}`))
    return Object.fromEntries(Object.keys(quiet).map((name) => [name, scraped.sum(name)]))
  }
  await expect.poll(gauges, patient).toEqual(quiet)
  const { voters } = await json<QuorumDescription>('quorum', 'status')
  expect(voters.map(({ id }) => id).sort()).toEqual(members)
}

async function untilObserver(id: number): Promise<void> {
  const observers = async () => (await json<QuorumDescription>('quorum', 'status')).observers
  await expect.poll(observers, patient).toContainEqual(expect.objectContaining({ id, address: expect.anything() }))
  const states = async () => await json<BrokerListing[]>('brokers', 'list')
  await expect.poll(states, patient).toContainEqual(expect.objectContaining({ id, state: 'up' }))
}

test('the runbook for new brokers grows a cluster from three to five', { timeout: 240_000 }, async () => {
  const fewest = await fewestReplicasDuring(async () => {
    await Promise.all([4, 5].map(launch))
    members = [1, 2, 3, 4, 5]
    for (const id of [4, 5]) {
      await untilObserver(id)
      await runRunbook('vote', servers(), `${id}`)
    }
    const plan = await runRunbook('add', servers())
    expect(plan).toMatch(/^ +5 +- +0 -> 6 +0 -> 2 /m)
    expect(plan, "the user's topics come first").toMatch(/^PARTITION .*\norders-/m)
  })
  expect(fewest).toBe(3)
  await expectEven()
  await load.untilProgress()
})

test('the runbook for retiring brokers shrinks it to three, and a first voter leaves', {
  timeout: 240_000,
}, async () => {
  const refused = await rookeryInProcess('brokers', 'remove', '1,5', '--execute', '-b', servers())
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('rookery brokers drain 1,5') })
  const fewest = await fewestReplicasDuring(async () => {
    expect(await runRunbook('drain', servers(), '1,5')).toContain('No replica is left on brokers 1 and 5')
    const removing = runRunbook('remove', servers(), '1,5')
    const shown = () =>
      vi.isMockFunction(process.stderr.write) ? vi.mocked(process.stderr.write).mock.calls.join('') : ''
    const stopping = expect
      .poll(shown, patient)
      .toContain('Stop brokers 1 and 5 now')
      .then(() => Promise.all([1, 5].map((id) => cluster.node(id).stop())))
    expect((await Promise.all([removing, stopping]))[0]).toContain('Node 1 removed\nNode 5 removed\n')
  })
  members = [2, 3, 4]
  expect(fewest).toBe(3)
  await expectEven()
  await expectNoAlert()
  await load.untilProgress()
})

test('the runbook for a dead machine replaces it under a new node id', { timeout: 240_000 }, async () => {
  await cluster.node(3).kill()
  members = [2, 4, 6]
  await launch(6)
  await untilObserver(6)
  const states = async () => await json<BrokerListing[]>('brokers', 'list')
  await expect.poll(states, patient).toContainEqual(expect.objectContaining({ id: 3, state: 'down' }))
  await runRunbook('new-id', servers())
  await expectEven()
  await expectNoAlert()
  await load.untilProgress()
})

test('the runbook for a dead machine replaces it under the same node id', { timeout: 240_000 }, async () => {
  await cluster.node(4).kill()
  await rm(join(cluster.folder, 'node-4'), { recursive: true })
  await launch(4)
  await untilObserver(4)
  const output = async (command: string) => (await rookeryInProcess(command, '-b', servers())).stdout
  for (const command of ['cluster', 'doctor']) {
    await expect
      .poll(() => output(command), patient)
      .toMatch(/Node 4 has no vote.*rookery quorum add-voter 4 --replace/s)
    expect(await output(command)).not.toContain('Node 4 is down')
  }
  await runRunbook('same-id', servers(), '4')
  await cluster.untilInSync(['orders', '__consumer_offsets', '__transaction_state'], members)
  await expectNoAlert()
  await load.untilProgress()
})

test('after all runbooks every committed transaction is there once, and so is the offset of a group', async () => {
  await load.stop()
  const read = async () => {
    const args = ['--exit', '--isolation', 'read_committed', '--format', '%p:%v', '-b', servers()]
    const pairs = [...(await rookeryInProcess('consume', 'orders', ...args)).stdout.matchAll(/(\d):(\d+)\n/g)]
    return Array.from({ length: partitionCount }, (_, partition) =>
      pairs.filter((pair) => Number(pair[1]) === partition).map((pair) => Number(pair[2])),
    )
  }
  // The last markers are written after the response to EndTxn.
  await expect.poll(read, patient).toEqual(Array.from({ length: partitionCount }, () => load.committed))
  expect(await committedOffsets()).toEqual(offsetsAtStart)
})
