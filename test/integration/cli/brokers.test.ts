import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { ConfigEntry, TopicDescription } from '../../../src/client/engine/index.ts'
import { type Cluster, startCluster } from '../../../src/index.ts'
import type { BrokerListing, Move } from '../../../src/operations/rebalance/index.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { RookeryProcess } from '../../support/processes/rookery-process.ts'

/** `rookery brokers`, `rebalance` and `topics alter --replication-factor` on three brokers. The tests build on each other. */
let cluster: Cluster
const patient = { timeout: 60_000, interval: 100 }
const server = () => ['-b', `localhost:${cluster.node(1).port}`]
const run = (line: string) => rookeryInProcess(...line.split(' '), ...server())
async function json<Result>(line: string): Promise<Result> {
  const { code, stdout, stderr } = await run(`${line} --json`)
  expect(code, stderr).toBe(0)
  return JSON.parse(stdout)
}
const brokers = () => json<BrokerListing[]>('brokers list')
const replicaCounts = async () => (await brokers()).map(({ replicas }) => replicas)
const replicasOf = async (topic: string) =>
  (await json<TopicDescription[]>(`topics describe ${topic}`))[0]!.partitions.map(({ replicas }) => replicas)

/** The throttle settings of the topics and of brokers 1 to 3. */
async function throttles(): Promise<string[]> {
  type Described = { name: string; configs: ConfigEntry[] }[]
  const described = [
    ...(await json<Described>('configs describe topic orders,audit')),
    ...(await json<Described>('configs describe broker 1,2,3')),
  ]
  return described.flatMap(({ name, configs }) =>
    configs.filter(({ key }) => key.includes('throttled')).map(({ key, value }) => `${name} ${key}=${value}`),
  )
}

beforeAll(async () => {
  cluster = await startCluster({
    brokers: 3,
    controllers: 1,
    topics: [
      { name: 'orders', partitions: 6, replicationFactor: 1 },
      { name: 'audit', partitions: 3, replicationFactor: 2 },
    ],
    // One batch a fetch, so that a throttle holds a copy up.
    config: { 'replica.fetch.max.bytes': 1024, 'broker.session.timeout.ms': 30_000 },
  })
  for (let partition = 0; partition < 6; partition++) {
    for (let i = 0; i < 4; i++) await cluster.produce('orders', [{ partition, value: randomBytes(20_000) }])
  }
})
afterAll(() => cluster.stop())

test('brokers list shows replicas, leaders and sizes', async () => {
  await expect
    .poll(async () => (await run('brokers')).stdout, patient)
    .toMatch(/^ +1 +localhost:\d+ +- +up +no +4 +3 +15\d\.\d KiB +\S/m)
  expect(await replicaCounts()).toEqual([4, 4, 4])
})

test('a plan is only shown without --execute, and an even cluster has nothing to move', async () => {
  const { code, stdout, stderr } = await run('brokers drain 3')
  expect(stdout).toMatch(/^ +3 +- +4 -> 0 +3 -> 0 +15\d\.\d KiB -> 0 B$/m)
  expect(stdout).toMatch(/4 replicas to copy \(15\d\.\d KiB\).*\nThrottle 50.0 MiB\/s/)
  expect([code, stderr]).toEqual([0, 'Nothing was changed; --execute runs this plan\n'])
  expect(await replicaCounts()).toEqual([4, 4, 4])
  expect((await run('rebalance')).stdout).toContain('Nothing to move')
})

test.each([
  ['brokers drain 9', 2, 'There is no broker 9; the brokers are 1, 2, 3'],
  ['brokers drain 2,3 --execute', 2, 'needs 2 replicas, but only 1 can be placed. Add a broker'],
  ['brokers drain 1,x', 2, 'Expected a whole number'],
  ['brokers remove 9', 2, 'There is no node 9'],
  [
    'brokers remove 3 --execute',
    1,
    'Replicas of 4 partitions are still on broker 3. No other broker has all records of orders-',
  ],
  ['brokers remove 4 --execute', 1, 'No voter would be left'],
  ['rebalance --exclude 9', 2, 'There is no broker 9'],
  ['rebalance missing', 1, 'There is no topic missing'],
  ['topics alter audit --replication-factor 4', 2, "3 brokers can't have 4 replicas"],
  ['topics alter audit --replication-factor 3 --partitions 9', 2, 'cannot be used with'],
  ['topics alter audit --partitions 9 --execute', 2, 'need --replication-factor'],
])('%s is rejected', async (line, code, message) => {
  expect(await run(line)).toMatchObject({ code, stderr: expect.stringContaining(message) })
})

test('topics alter raises and lowers the replication factor, and keeps the throttle settings of the operator', async () => {
  await json('configs alter broker 1 --set leader.replication.throttled.rate=777000000')
  await json('configs alter topic audit --set leader.replication.throttled.replicas=*')
  const own = ['audit leader.replication.throttled.replicas=*', '1 leader.replication.throttled.rate=777000000']
  await expect.poll(throttles, patient).toEqual(own)
  expect(await json('topics alter audit -r 3 --execute')).toMatchObject({ executed: true, complete: true })
  expect((await replicasOf('audit')).map(({ length }) => length)).toEqual([3, 3, 3])
  await expect.poll(throttles, patient).toEqual(own)
  await cluster.waitForInSync()
  const lowered = await run('topics alter audit -r 2 --execute --no-throttle')
  expect(lowered).toMatchObject({ code: 0, stderr: expect.stringContaining('3 partitions would lose replicas') })
  expect(await replicaCounts()).toEqual([4, 4, 4])
  await json('configs alter broker 1 --delete leader.replication.throttled.rate')
  await json('configs alter topic audit --delete leader.replication.throttled.replicas')
})

/** Starts a drain that a tiny throttle holds up in its first batch, and presses Ctrl-C. */
async function interruptDrain(): Promise<void> {
  const command = new RookeryProcess([
    'brokers',
    'drain',
    '3',
    '--execute',
    '--throttle',
    '1',
    '--batch-size',
    '1',
    ...server(),
  ])
  const running = async () => (await json<{ topic: string }[]>('reassign list')).map(({ topic }) => topic)
  try {
    await expect.poll(running, patient).toEqual(['orders'])
  } finally {
    expect(await command.signal('SIGINT')).toMatchObject({
      code: 130,
      stderr: expect.stringContaining('again to resume'),
    })
  }
  expect(await running()).toEqual(['orders'])
  await expect.poll(throttles, patient).toContain('3 leader.replication.throttled.rate=1')
}

test('reassign cancel --all --remove-throttle stops an interrupted drain and removes its throttle', async () => {
  await interruptDrain()
  const other = await run('topics alter audit -r 3 --execute')
  expect(other).toMatchObject({ code: 1, stderr: expect.stringContaining('Other partitions are being reassigned') })
  await json('reassign cancel --all --remove-throttle')
  await expect.poll(throttles, patient).toEqual([])
  expect((await replicasOf('orders')).filter((replicas) => replicas.includes(3))).toEqual([[3], [3]])
})

test('an interrupted drain is resumed by running it again', async () => {
  await interruptDrain()
  const { moves, complete } = await json<{ moves: Move[]; complete: boolean }>('brokers drain 3 --execute')
  expect([moves[0], complete]).toMatchObject([{ topic: 'orders', from: [3], isRunning: true }, true])
  expect(await replicaCounts()).toEqual([6, 6, 0])
  await expect.poll(throttles, patient).toEqual([])
  expect(await cluster.records('orders')).toHaveLength(24)
})

test('brokers remove keeps the registration of a broker that still runs', async () => {
  expect((await run('brokers remove 3')).stdout).toBe(
    'Node 3 has no replicas. Steps: wait until you stop it, remove its registration\n',
  )
  const { code, stderr } = await run('brokers remove 3 --execute --wait 0')
  expect([code, stderr]).toEqual([1, expect.stringContaining('Still running: broker 3')])
})

test('a drain warns before it fills a drained broker, and rebalance fills it unless it is excluded', async () => {
  expect((await run('brokers drain 2')).stderr).toContain('The plan fills the empty broker 3')
  await json('rebalance --exclude 3 --execute')
  expect(await replicaCounts()).toEqual([6, 6, 0])
  await json('rebalance --execute')
  const loads = async () => (await brokers()).map(({ replicas, leaders }) => [replicas, leaders])
  await expect.poll(loads, patient).toEqual([1, 2, 3].map(() => [4, 3]))
})

test('a dead broker is drained except for its offline partitions, and removed when those are gone', async () => {
  await json('topics create lone --partitions 3 --replication-factor 1')
  await cluster.waitForInSync()
  await cluster.node(3).stop()
  await expect.poll(async () => (await brokers()).map(({ state }) => state), patient).toEqual(['up', 'up', 'down'])
  const waiting = await run('topics alter audit -r 3 --execute')
  expect(waiting.code).not.toBe(0)
  const drained = await run('brokers drain 3 --execute')
  expect(drained).toMatchObject({ code: 1, stderr: expect.stringMatching(/Still on broker 3: lone-\d.* are offline/) })
  expect((await replicasOf('audit')).flat()).not.toContain(3)
  expect(await run('brokers remove 3 --execute')).toMatchObject({ code: 1, stderr: expect.stringContaining('lone-') })
  await json('topics delete lone,orders')
  await expect.poll(async () => (await replicaCounts())[2], patient).toBe(0)
  expect(await json('brokers remove 3 --execute')).toMatchObject({
    executed: true,
    nodes: [{ id: 3, isRunning: false }],
  })
  await expect.poll(async () => (await brokers()).map(({ id }) => id), patient).toEqual([1, 2])
})

test('brokers remove refuses a voter while controller.quorum.voters names it and the others can be restarted', async () => {
  await using fixed = await startCluster()
  const { code, stderr } = await rookeryInProcess('brokers', 'remove', '3', '--execute', '-b', fixed.bootstrapServers)
  expect([code, stderr]).toEqual([1, expect.stringContaining('controller.quorum.voters is set on brokers 1 and 2')])
})
