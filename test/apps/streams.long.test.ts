import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { apis, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { Prng } from '../simulation/simulator/platform/prng.ts'
import { until } from '../support/condition.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { scaled } from '../support/scale.ts'
import { seedsOf } from '../support/seeds.ts'
import { type App, appTimeoutMs, followCommitted, kill, startJava, writeLines } from './programs.ts'

/** A round has two runs side by side: one kills its application, the other a broker. */
const roundCount = scaled(1, 'ROOKERY_STREAMS_ROUNDS')
const seeds = seedsOf(roundCount)

const partitions = [0, 1, 2]
/** A run has 3,000 words and two steps for each. It cannot pass this step before the kill. */
const holdAtStep = 5000
const commitIntervalMs = 100
/** The last line of each input partition. These words reach every output partition, behind all other words. */
const endWords = [...'abcdefghijkl'].map((letter) => `end-${letter}`)

let cluster: ClusterProcesses

describeWithPeer('all-apps', 'Kafka Streams with exactly_once_v2 on three nodes', () => {
  beforeAll(async () => {
    cluster = await ClusterProcesses.start({
      config: {
        'min.insync.replicas': 2,
        'offsets.topic.num.partitions': 3,
        'transaction.state.log.num.partitions': 3,
        'group.initial.rebalance.delay.ms': 0,
        // A restarted node soon leads again, so the next kill meets coordinators on every node.
        'leader.imbalance.check.interval.seconds': 5,
      },
    })
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  test.for(seeds)(
    'counts exactly through a kill of the application and of a broker, seed %i',
    { timeout: 5 * appTimeoutMs },
    async (seed) => {
      const first = await prepare(`application-${seed}`, 2 * seed)
      const second = await prepare(`broker-${seed}`, 2 * seed + 1)
      for (const result of await Promise.allSettled([killApplication(first), killBroker(second)])) {
        if (result.status === 'rejected') throw result.reason
      }
    },
  )
})

interface Run {
  readonly input: string
  readonly output: string
  readonly words: readonly string[]
  readonly random: Prng
}

async function killApplication(run: Run): Promise<void> {
  await using reader = followCounts(run)
  await using first = startWordCount(run, holdAtStep)
  await untilKillPoint(run, first)
  await kill(first)
  expect(reader.lines().length).toBeLessThan(run.words.length)
  await using second = startWordCount(run, 0)
  await expectExactCounts(run, second, reader)
}

async function killBroker(run: Run): Promise<void> {
  await using reader = followCounts(run)
  await using app = startWordCount(run, holdAtStep)
  const victim = run.random.pick(cluster.ids)
  const survivors = cluster.ids.filter((id) => id !== victim)
  await untilKillPoint(run, app)
  await cluster.node(victim).kill()
  expect(reader.lines().length).toBeLessThan(run.words.length)
  app.endInput()
  // The node returns either after its partitions have new leaders, or at once.
  if (run.random.chance(0.5)) await cluster.untilInSync([run.output], survivors)
  await cluster.launch(victim).whenServing()
  await expectExactCounts(run, app, reader)
  await cluster.untilInSync([run.output, '__transaction_state', '__consumer_offsets'])
}

async function prepare(input: string, seed: number): Promise<Run> {
  const random = new Prng(seed)
  const output = `${input}-counts`
  const shape = { numPartitions: partitions.length, replicationFactor: 3, assignments: [], configs: [] }
  const request = { topics: [input, output].map((name) => ({ name, ...shape })), timeoutMs: 20_000 }
  const create = () => cluster.with(1, (client) => client.request(apis.CreateTopics, 7, request))
  // A starved cluster may be between two controllers.
  await until(
    async () => (await create()).topics.every(({ errorCode }) => errorCode === ErrorCode.TOPIC_ALREADY_EXISTS),
    'the topics exist',
  )
  await cluster.untilInSync([input, output])
  const line = () => Array.from({ length: 5 }, () => `word-${random.int(50)}`).join(' ')
  const texts = partitions.map(() => [...Array.from({ length: 200 }, line), endWords.join(' ')])
  await Promise.all(texts.map((lines, partition) => writeLines(cluster.bootstrapServers, input, lines, partition)))
  return { input, output, random, words: texts.flat().flatMap((each) => each.split(' ')) }
}

function startWordCount({ input }: Run, holdAt: number): App {
  const { bootstrapServers, folder } = cluster
  return startJava('streams', folder, ['WordCount', bootstrapServers, input, join(folder, input), String(holdAt)])
}

function followCounts({ output }: Run): App {
  return followCommitted(cluster.bootstrapServers, output, '%k %s %p\n')
}

/** Waits as long as the output of `watched` grows. On a starved machine, a transaction holds only a few records. */
async function whileGrowing(app: App, watched: App, isDone: () => boolean, what: string): Promise<void> {
  while (!isDone()) {
    const { length } = watched.stdout
    await app.until(() => isDone() || watched.stdout.length > length, what, appTimeoutMs)
  }
}

async function untilKillPoint({ random }: Run, app: App): Promise<void> {
  const step = 1000 + random.int(holdAtStep - 1500)
  await whileGrowing(app, app, () => app.stdout.length >= step, `step ${step}`)
  // Steps happen only between commits. The delay lets the kill fall inside a commit too.
  await delay(random.int(commitIntervalMs))
}

/** Expects the counts 1, 2, ... n for a word that occurs n times, each once and in order. */
async function expectExactCounts({ words }: Run, app: App, reader: App): Promise<void> {
  const hasEnded = () => endWords.every((word) => reader.stdout.includes(`${word} ${partitions.length} `))
  await whileGrowing(app, reader, () => hasEnded() && reader.stdout.endsWith('\n'), 'the last line is counted')
  const updates = reader.lines().map((line) => line.split(' '))
  const ended = new Set(updates.filter(([word]) => endWords.includes(word!)).map(([, , partition]) => partition))
  expect(ended.size).toBe(partitions.length)
  for (const word of new Set(words)) {
    const counts = updates.filter(([key]) => key === word).map(([, count]) => Number(count))
    expect(counts, word).toEqual(words.filter((each) => each === word).map((_, index) => index + 1))
  }
}
