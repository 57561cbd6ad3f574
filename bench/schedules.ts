import { randomUUID } from 'node:crypto'
import { Cluster, Fetcher } from '../src/client/index.ts'
import { createRealPlatform } from '../src/platform/index.ts'
import { apis, buildBatch, errorName, type RecordInput } from '../src/protocol/index.ts'
import { ClusterClient, nodeIds, type RookeryCluster, sleep, startRookeryCluster, until } from './cluster.ts'
import { megabyte } from './machine.ts'
import type { Results } from './results.ts'
import { figure, percentile, Table } from './table.ts'

interface SchedulesOptions {
  readonly directory: string
  /** From the start of the filling to the second in which the burst is due. */
  readonly seconds: number
  readonly results: Results
  readonly profileDirectory: string | undefined
}

const schedule = 'jobs.scheduled'
const target = 'jobs'
const pendingCount = 1_000_000
const burstCount = 100_000
const warmUpCount = 100
const singleCount = 200
const singleGapMs = 41
const recordsPerBatch = 1000

/**
 * schedules: the lateness of scheduled records, and the cost of a million pending ones, on three nodes.
 *
 * Workload: one schedule partition and a target of three, all with three replicas. Ids are UUIDs, and values have 100 B.
 * First, 200 records fall due one at a time. Then the partition gets 1,000,000 records for next year, with 100,000 between
 * them that are due within one second. Last, its leader is killed 200 ms before one more record is due.
 *
 * Numbers: a record has arrived when a read_committed consumer has it. Memory is the growth of the resident size. The
 * first figure includes the log's cache; the second is that of a follower that takes over.
 * To compare: the three nodes and the client share the machine's cores.
 */
export async function schedules({ directory, seconds, results, profileDirectory }: SchedulesOptions): Promise<void> {
  const table = new Table([
    { heading: 'workload', width: 24, left: true },
    { heading: 'figure', width: 24, left: true },
    { heading: 'value', width: 8 },
  ])
  const report = (row: string, figures: Readonly<Record<string, number>>): void => {
    for (const [name, value] of Object.entries(figures)) {
      table.row([row, name, figure(value)])
      results.add({ row, broker: 'Rookery', figure: name, values: [value] })
    }
  }
  await using nodes = await startRookeryCluster({ profileDirectory })(directory)
  using jobs = await Jobs.open(nodes)
  table.head()
  report('one at a time', await oneAtATime(jobs))

  const [empty] = await nodes.end()
  const burstMs = Date.now() + seconds * 1000
  await nodes.begin()
  await fill(jobs, burstMs)
  const [filled] = await nodes.end()
  if (Date.now() > burstMs) throw new Error(`The filling took over ${seconds} s: raise --seconds`)
  report('filling', {
    'more memory MB': (filled!.rssBytes - empty!.rssBytes) / megabyte,
    'longest turn ms': filled!.loopDelayMaxMs!,
  })

  await nodes.begin()
  const burst = await jobs.arrivals(burstCount)
  const before = await nodes.end()
  report('100,000 in one second', {
    'last arrival s': (burst.at(-1)!.atMs - burstMs) / 1000,
    'longest turn ms': before[0]!.loopDelayMaxMs!,
  })

  await jobs.add([recordAt(Date.now() + 1000)])
  await nodes.begin()
  await sleep(800)
  nodes.signal(1, 'SIGKILL')
  const killedMs = Date.now()
  const [{ atMs } = { atMs: Number.NaN }] = await jobs.arrivals(1)
  await nodes.start(1)
  const [, successor] = await nodes.end()
  report('failover', {
    'first delivery s': (atMs - killedMs) / 1000,
    'more memory MB': (successor!.rssBytes - before[1]!.rssBytes) / megabyte,
    'longest turn ms': successor!.loopDelayMaxMs!,
  })
}

async function oneAtATime(jobs: Jobs): Promise<Record<string, number>> {
  // The first delivery waits for `__transaction_state` to be created.
  await jobs.add([recordAt(Date.now())])
  await jobs.arrivals(1)
  for (let i = 0; i < warmUpCount; i++) {
    await jobs.add([recordAt(Date.now())])
    await jobs.arrivals(1)
  }
  const startMs = Date.now() + 500
  await jobs.add(Array.from({ length: singleCount }, (_, i) => recordAt(startMs + i * singleGapMs)))
  const lateness = (await jobs.arrivals(singleCount)).map(({ atMs, dueMs }) => atMs - dueMs)
  return {
    'least lateness ms': Math.min(...lateness),
    'p50 lateness ms': percentile(lateness, 50),
    'p99 lateness ms': percentile(lateness, 99),
  }
}

async function fill(jobs: Jobs, burstMs: number): Promise<void> {
  const yearMs = 365 * 86_400_000
  const stride = 1 + pendingCount / burstCount
  const dueMsOf = (i: number) => burstMs + (i % stride === 0 ? Math.random() * 1000 : yearMs * (1 + Math.random()))
  let previous: Promise<void> | undefined
  for (let first = 0; first < pendingCount + burstCount; first += recordsPerBatch) {
    const records = Array.from({ length: recordsPerBatch }, (_, i) => recordAt(Math.floor(dueMsOf(first + i))))
    await previous
    previous = jobs.add(records)
  }
  await previous
}

/** The value holds the due time. */
function recordAt(dueMs: number): RecordInput {
  const headers = [{ key: 'deliver-at', value: Buffer.from(String(dueMs)) }]
  return { timestamp: 0, key: Buffer.from(randomUUID()), value: Buffer.from(String(dueMs).padEnd(100)), headers }
}

/** A producer of the schedule topic, which node 1 leads at first, and a consumer of the target. */
class Jobs implements Disposable {
  readonly #client: ClusterClient
  readonly #cluster: Cluster
  readonly #fetcher: Fetcher
  readonly #arrived: { readonly atMs: number; readonly dueMs: number }[] = []

  static async open({ ports }: RookeryCluster): Promise<Jobs> {
    const client = new ClusterClient(ports)
    const rotations = nodeIds.map((_, i) => [...nodeIds.slice(i), ...nodeIds.slice(0, i)])
    await client.createTopic(target, rotations)
    await client.createTopic(schedule, [nodeIds], { 'schedule.target': target })
    await client.untilInSync(schedule, 1, 1)
    const bootstrapServers = ports.map((port) => `127.0.0.1:${port}`).join(',')
    const options = { platform: createRealPlatform(), bootstrapServers, timeoutMs: 60_000 }
    return new Jobs(client, await Cluster.connect({ ...options, isolation: 'read_committed' }))
  }

  private constructor(client: ClusterClient, cluster: Cluster) {
    this.#client = client
    this.#cluster = cluster
    const starts = nodeIds.map((_, partition) => ({ topic: target, partition, nextOffset: 0, endOffset: Infinity }))
    this.#fetcher = new Fetcher(cluster, starts, {
      onRecords: async (records) => {
        const atMs = Date.now()
        for (const { value } of records) this.#arrived.push({ atMs, dueMs: Number(String(value)) })
        return records.length
      },
      onOutOfRange: () => undefined,
    })
    this.#fetcher.run().catch(() => undefined) // `arrivals` times out
  }

  async add(records: readonly RecordInput[]): Promise<void> {
    const topicData = [{ name: schedule, partitionData: [{ index: 0, records: buildBatch({ records }) }] }]
    const { responses } = await this.#client.request(1, apis.Produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
    const { errorCode } = responses[0]!.partitionResponses[0]!
    if (errorCode !== 0) throw new Error(`Records were refused: ${errorName(errorCode)}`)
  }

  /** Waits for the next `count` records. */
  async arrivals(count: number) {
    await until(() => this.#arrived.length >= count, `${count} deliveries`, 120_000)
    if (this.#arrived.length > count) throw new Error(`${this.#arrived.length} records arrived; expected ${count}`)
    return this.#arrived.splice(0)
  }

  [Symbol.dispose](): void {
    this.#fetcher.stop()
    this.#cluster.close()
    this.#client.close()
  }
}
