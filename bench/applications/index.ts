import { execFileSync } from 'node:child_process'
import { apis } from '../../src/foundation/protocol/index.ts'
import { accepted, connect } from '../../test/support/clients/requests.ts'
import { cpuSeconds } from '../../test/support/processes/programs.ts'
import type { BenchOptions, Context } from '../benchmark.ts'
import { chosenRows } from '../flags.ts'
import { figuresText, type MeasuredRow } from '../report/results.ts'
import { type Figures, mediansOf } from '../report/rows.ts'
import { oldBuildOf } from '../rig/against.ts'
import { CompanyError, withoutCompany } from '../rig/company.ts'
import { createTopic } from '../rig/create-topic.ts'
import { compilerSeconds, favourCompiler } from '../rig/jit-compiler.ts'
import { findKafka } from '../rig/kafka.ts'
import { megabyte, statusBytes } from '../rig/machine.ts'
import { MeteredCluster } from '../rig/metered-cluster.ts'
import { isWarm, type Window } from '../rig/warm-up.ts'
import { sharedSettings, threadSettings } from '../throughput/brokers.ts'
import { type Case, cases, inOrderOfRunning } from './cases.ts'
import { countedNodes, countWork } from './counting.ts'
import { SteadyLoad } from './steady-load.ts'

export { view } from './tables.ts'

/**
 * applications: the loads of cases.ts, from Kafka's Java client. bench/README.md has the method.
 *
 * The sides run one after the other, because an idle cluster with many partitions would disturb the next.
 *
 * Numbers: medians of the runs. Cores and counts are those of all nodes, without the clients. A failed send or an
 * unread record ends the benchmark.
 * To compare: the sides of one row. The counts hardly depend on the machine.
 */
export async function run(options: Context): Promise<void> {
  const { directory, results } = options
  const names = chosenRows(
    cases.filter(({ isMain }) => isMain || options.full || options.rows !== undefined).map(({ name }) => name),
    options.rows,
  )
  const { jars } = findKafka(options.kafkaJars)
  using load = new SteadyLoad(jars, directory)
  const wanted = inOrderOfRunning(cases.filter(({ name }) => names.includes(name)))
  await warmUpClients(load, wanted[0]!, options)
  for (const side of sidesOf(options, directory)) {
    const isDone = (row: Case) =>
      options.resume && results.stored.some((each) => each.case === row.name && each.system === side.name)
    const chosen = wanted.filter((row) => !isDone(row))
    for (const [nodeCount, ofCluster] of Map.groupBy(chosen, (row) => row.nodeCount)) {
      await using cluster = await side.start(nodeCount)
      for (const row of ofCluster) {
        console.log(`${side.name}: ${row.name}, after ${Math.round(process.uptime())} s`)
        const runs = await new Measurement(row, cluster, load, options).run()
        if (runs !== undefined) results.addRow({ case: row.name, system: side.name, version: side.version, ...runs })
      }
    }
  }
}

/** Runs the heaviest row on one node. Otherwise the first side would share the cores with the JVM's compiler, and the later sides would not. */
async function warmUpClients(load: SteadyLoad, row: Case, options: BenchOptions): Promise<void> {
  await using cluster = await MeteredCluster.rookery({ config: sharedSettings })
  console.log('The clients warm up')
  await new Measurement(row, cluster, load, options).warmUpOnly()
}

interface Side {
  readonly name: string
  readonly version: string | undefined
  start(nodeCount: number): Promise<MeteredCluster>
}

function sidesOf(options: BenchOptions, directory: string): Side[] {
  const { against, peer, peersOnly, threads, profile: profileDirectory } = options
  const config = { ...sharedSettings, ...threadSettings(threads) }
  const build = (name: string, { checkout, commit }: { checkout?: string; commit?: string }): Side => ({
    name,
    version: commit,
    start: async (nodeCount) =>
      MeteredCluster.rookery({ ...(await countedNodes(nodeCount)), checkout, config }, profileDirectory),
  })
  const sides = peersOnly ? [] : [build('Rookery', {})]
  if (against !== undefined) sides.push(build('before', oldBuildOf({ against, directory })))
  if (peer === undefined) return sides
  const { jars, version } = findKafka(options.kafkaJars)
  const start: Side['start'] = (nodeCount) => MeteredCluster.kafka(jars, { nodeCount, config: sharedSettings })
  return [...sides, { name: 'Kafka', version, start }]
}

const defaultRunSeconds = 60
const maxCountSeconds = 5
const defaultWarmUpSeconds = 120
const warmUpWindowSeconds = 2
const idlePartitionsPerTopic = 500

/** One row on one cluster. */
class Measurement {
  static #count = 0
  readonly #topic = `steady-${Measurement.#count++}`
  readonly #row: Case
  readonly #cluster: MeteredCluster
  readonly #pids: readonly number[]
  readonly #load: SteadyLoad
  readonly #options: BenchOptions

  constructor(row: Case, cluster: MeteredCluster, load: SteadyLoad, options: BenchOptions) {
    this.#row = row
    this.#cluster = cluster
    this.#pids = cluster.nodes.map(({ pid }) => pid)
    this.#load = load
    this.#options = options
  }

  /** Undefined, with the exit code 1, if a row that is to be stored had no quiet machine. */
  async run() {
    await this.#startLoad()
    const runs = await this.#measure().catch((error: unknown) => {
      if (!(error instanceof CompanyError)) throw error
      console.error(`  not stored: ${error.message}`)
      process.exitCode = 1
      return undefined
    })
    await this.#stopLoad()
    return runs
  }

  async warmUpOnly(): Promise<void> {
    await this.#startLoad()
    await this.#warmUp()
    await this.#stopLoad()
  }

  async #startLoad(): Promise<void> {
    const { partitions, idlePartitions } = this.#row
    for (let i = 0; i < idlePartitions; i += idlePartitionsPerTopic)
      await this.#create(`idle-${i}`, idlePartitionsPerTopic)
    await this.#create(this.#topic, partitions)
    const servers = this.#cluster.processes.bootstrapServers
    await this.#load.start(servers, this.#topic, { ...this.#row, clientCount: 4, commitMs: 100 })
  }

  async #stopLoad(): Promise<void> {
    const { errors, unread } = await this.#load.stop()
    if (errors + unread > 0) throw new Error(`The clients had ${errors} errors, and ${unread} records were not read`)
    await this.#deleteTopic()
  }

  async #measure(): Promise<Omit<MeasuredRow, 'case' | 'system'>> {
    const { runs: runCount, seconds: runSeconds = defaultRunSeconds, save } = this.#options
    const warmUp = await this.#warmUp()
    const runs: Record<string, number>[] = []
    while (runs.length < runCount) runs.push(await withoutCompany(() => this.#runFor(runSeconds), save !== undefined))
    console.log(`  ${figuresText(mediansOf({ samples: runs }))}`)
    const counts = await this.#countFor(Math.min(runSeconds, maxCountSeconds))
    return { runSeconds, ...warmUp, samples: runs.with(0, { ...runs[0], ...counts }) }
  }

  async #warmUp(): Promise<Pick<MeasuredRow, 'warmUpSeconds' | 'isSteady'>> {
    const pids = [...this.#pids, this.#load.pid]
    const compilerTime = () => pids.reduce((sum, pid) => sum + compilerSeconds(pid), 0)
    const windows: Window[] = []
    const seconds = () => windows.length * warmUpWindowSeconds
    do {
      for (const pid of pids) favourCompiler(pid)
      const before = compilerTime()
      const { 'CPU µs/record': cost } = await this.#runFor(warmUpWindowSeconds)
      // Each JVM may keep compiling a little.
      const jvmCount = this.#cluster.name === 'Rookery' ? 1 : pids.length
      windows.push({ cost, compilerShare: (compilerTime() - before) / warmUpWindowSeconds / jvmCount })
    } while (!isWarm(windows) && seconds() < (this.#options.warmUp ?? defaultWarmUpSeconds))
    console.log(`  ${isWarm(windows) ? 'warm' : 'STILL NOT WARM'} after ${seconds()} s`)
    return { warmUpSeconds: seconds(), isSteady: isWarm(windows) }
  }

  async #runFor(runSeconds: number) {
    const ofNodes = (read: (pid: number) => Promise<number>) => Promise.all(this.#pids.map(read))
    const cpuTime = async () => (await ofNodes(cpuSeconds)).reduce((sum, each) => sum + each)
    const before = await cpuTime()
    const { records, seconds, p50Ms, p99Ms } = await this.#load.measure(runSeconds)
    const usedSeconds = (await cpuTime()) - before
    return {
      'records/s': records / seconds,
      'ms p50': p50Ms,
      'ms p99': p99Ms,
      cores: usedSeconds / seconds,
      'CPU µs/record': (usedSeconds * 1e6) / Math.max(1, records),
      'peak MB': Math.max(...(await ofNodes((pid) => statusBytes(pid, 'VmHWM')))) / megabyte,
    }
  }

  /** Counting slows the nodes, so it has a run of its own, which is stored with the first sample. It sees only their main threads. */
  async #countFor(seconds: number): Promise<Figures | undefined> {
    if (this.#cluster.name !== 'Rookery' || (this.#options.threads ?? 1) > 1) return undefined
    const { result, messages, total } = await countWork(this.#cluster, () => this.#load.measure(seconds))
    const perRecord = (value: number) => rounded(value / Math.max(1, result.records))
    const counts = {
      messages: perRecord(messages),
      commits: perRecord(total('commits')),
      'segment writes': perRecord(total('segmentWrites')),
      'segment syncs': perRecord(total('segmentSyncs')),
      'KB allocated': perRecord(total('allocatedBytes') / 1000),
    }
    const texts = Object.entries(counts).map(([name, value]) => `${value} ${name}`)
    console.log(`  for each record: ${texts.join(', ')}; ${total('fullCollections')} full collections in ${seconds} s`)
    return counts
  }

  async #create(topic: string, partitions: number): Promise<void> {
    const { port, nodes } = this.#cluster
    await createTopic(port, topic, partitions, nodes.length > 1 ? { 'min.insync.replicas': '2' } : {}, nodes.length)
  }

  /** Also syncs the file system, so that the next row does not pay for this one's writeback. */
  async #deleteTopic(): Promise<void> {
    const client = await connect(this.#cluster.port)
    const body = { topicNames: [this.#topic], timeoutMs: 30_000 }
    await accepted('DeleteTopics', async () => (await client.request(apis.DeleteTopics, 4, body)).responses[0]!)
    client.close()
    execFileSync('sync', ['-f', this.#cluster.nodes[0]!.logDirectory])
  }
}

function rounded(value: number): number {
  return Number(value.toPrecision(4))
}
