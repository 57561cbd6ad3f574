import { apis } from '../../src/foundation/protocol/index.ts'
import { cpuSeconds } from '../../test/support/processes/programs.ts'
import type { Context } from '../benchmark.ts'
import { UsageError } from '../flags.ts'
import { encodeBatch } from '../load/frames.ts'
import type { Results } from '../report/results.ts'
import type { Figures } from '../report/rows.ts'
import { ClusterClient, nodeIds } from '../rig/cluster-client.ts'
import { loadText, megabyte, statusBytes } from '../rig/machine.ts'
import { MeteredCluster, startTimeoutMs } from '../rig/metered-cluster.ts'
import { clockMs, sleep, until } from '../rig/waiting.ts'
import { ProduceProbe, WriteProbe } from './probes.ts'

/** One request may make less than 10,000. */
const maxPerTopic = 2500
const partitionCounts = [1000, 10_000, 30_000]
const records = encodeBatch({ recordBytes: 100, batchBytes: 1 }).bytes
/** The probes ask about their topic dozens of times a second. With thousands of partitions, that alone would fill the nodes. */
const probed = { name: 'probed', partitions: nodeIds.length }
const configs = { 'min.insync.replicas': '2' }

/**
 * partitions: what thousands of replicated partitions cost three nodes.
 *
 * Workload: 1,000 and 10,000 partitions with three replicas each; 30,000 only with `--rows 30000`. They are created, get one
 * record each and lie idle. The controller is killed while clients produce and change settings, and starts again.
 * Then another node stops in order and starts.
 *
 * Numbers: seconds of the step; how late a timer of any of the three event loops ran, p99 and worst; processor time of the
 * busiest node as a share of one core; resident memory of the largest. A node that is fenced while it runs makes the exit code 1.
 *
 * To compare: with the row `idle, empty` of the same run, which is the machine's own.
 */
export async function run({ seconds = 5, rows, profile: profileDirectory, results }: Context): Promise<void> {
  const counts = rows === undefined ? [1000, 10_000] : partitionCounts.filter((count) => rows === String(count))
  if (counts.length === 0) throw new UsageError(`--rows ${rows}: expected one of ${partitionCounts.join(', ')}`)
  for (const count of counts) {
    await using cluster = await MeteredCluster.rookery({ nodeCount: 3 }, profileDirectory)
    await new Steps(cluster, results, count, seconds).run()
  }
  console.log(`\n${loadText()}`)
}

class Steps {
  readonly #cluster: MeteredCluster
  readonly #results: Results
  readonly #seconds: number
  readonly #client: ClusterClient
  readonly #count: number
  /** Nodes that were stopped, until they are in sync again. */
  readonly #downIds = new Set<number>()
  /** The logs have been searched for fences up to this time. */
  #checkedMs = 0
  #stepCount = 0
  readonly #topics: readonly { readonly name: string; readonly partitions: number }[]

  constructor(cluster: MeteredCluster, results: Results, count: number, seconds: number) {
    this.#cluster = cluster
    this.#results = results
    this.#seconds = seconds
    this.#count = count
    this.#client = new ClusterClient(cluster.processes.ports)
    const topics = Math.ceil(count / maxPerTopic)
    this.#topics = Array.from({ length: topics }, (_, i) => ({ name: `topic-${i}`, partitions: count / topics }))
  }

  async run(): Promise<void> {
    await this.#idle('idle, empty')
    this.#checkedMs = Date.now()
    await this.#step('create the partitions, until each node knows the leaders', async () => {
      for (const { name, partitions } of [...this.#topics, probed]) {
        const replicas = Array.from({ length: partitions }, (_, i) => [0, 1, 2].map((k) => nodeIds[(i + k) % 3]!))
        await this.#client.createTopic(name, replicas, configs)
      }
      await this.#untilInSync()
    })
    await this.#step('write one record to each', async () => {
      for (const { name } of this.#topics) await this.#writeOnce(name, 1, () => true)
    })
    await this.#timed('and until all replicas are in sync', () => this.#untilInSync())
    await this.#idle('idle, with records')
    const victim = await this.#client.whichController()
    await this.#failController(victim)
    await this.#restart(victim, 'the killed node starts, until it serves')
    const other = nodeIds[victim % 3]!
    this.#checkFences()
    await this.#timed('another node stops in order', async () => {
      this.#downIds.add(other)
      await this.#cluster.processes.node(other).stop()
    })
    this.#client.drop(other)
    await this.#restart(other, 'it starts, until it serves')
    await this.#idle('idle, afterwards')
    this.#checkFences()
    this.#client.close()
  }

  /** Reports the running nodes that were fenced since the last call. Call it before `#downIds` changes. */
  #checkFences(): void {
    const lines = this.#cluster.processes.nodes.flatMap((node) => node.logLines())
    for (const { time, msg, brokerId, fencedIds = [] } of lines) {
      if (Number(time) <= this.#checkedMs) continue
      const ids = (String(msg).endsWith('fencing it') ? [brokerId] : fencedIds) as number[]
      for (const id of ids.filter((each) => !this.#downIds.has(each))) {
        console.log(`FALSE FENCE of node ${id}: ${msg}`)
        process.exitCode = 1
      }
    }
    this.#checkedMs = Date.now()
  }

  async #restart(id: number, what: string): Promise<void> {
    await this.#timed(what, () => this.#cluster.processes.launch(id).whenServing(startTimeoutMs))
    await this.#timed('and until all its replicas are in sync', () => this.#untilInSync())
    this.#checkFences()
    this.#downIds.delete(id)
  }

  /** Writes a record to each chosen partition, with retries. `id` is the node that is asked for the leaders. */
  async #writeOnce(name: string, id: number, isChosen: (index: number) => boolean): Promise<void> {
    const written = new Set<number>()
    const writeRest = async () => {
      const seen = await this.#client.partitions(id, name)
      const rest = [...seen.keys()].filter((index) => isChosen(index) && !written.has(index))
      const write = async ([leader, indexes]: [number, number[]]) => {
        if (leader < 0 || this.#downIds.has(leader)) return
        const topicData = [{ name, partitionData: indexes.map((index) => ({ index, records })) }]
        const { responses } = await this.#client.request(leader, apis.Produce, 8, {
          acks: -1,
          timeoutMs: 25_000,
          topicData,
        })
        for (const { index, errorCode } of responses[0]!.partitionResponses) if (errorCode === 0) written.add(index)
      }
      await Promise.all([...Map.groupBy(rest, (index) => seen[index]!.leader)].map(write))
      return rest.every((index) => written.has(index))
    }
    await until(writeRest, `writes to ${name}`, 120_000, 100)
  }

  async #failController(victim: number): Promise<void> {
    const { name } = probed
    const seen = await this.#client.partitions(victim, name)
    const survivor = nodeIds[victim % 3]!
    const led = seen.findIndex(({ leader }) => leader === victim)
    if (led < 0) throw new Error(`The controller, node ${victim}, has lost its partitions by a false fence`)
    const writes = new WriteProbe(
      this.#cluster.processes.ports,
      name,
      nodeIds.filter((id) => id !== victim),
    )
    const produces = new ProduceProbe(this.#cluster.processes.ports, name, led, victim)
    let sinceMs: number
    try {
      await Promise.all([writes.start(), produces.start()])
      await sleep(500)
      this.#checkFences()
      sinceMs = clockMs()
      this.#downIds.add(victim)
      this.#cluster.processes.node(victim).program.kill('SIGKILL')
      const isOver = () =>
        writes.firstAfter(sinceMs, victim) !== undefined && produces.firstAfter(sinceMs, victim) !== undefined
      await until(isOver, 'a new controller and a new leader')
      const secondsTo = (probe: WriteProbe | ProduceProbe) =>
        (probe.firstAfter(sinceMs, victim)!.respondedMs - sinceMs) / 1000
      this.#report('the controller is killed, until a change of settings is answered', { s: secondsTo(writes) })
      this.#report('and until a partition that it led takes a record, acks=all', { s: secondsTo(produces) })
    } finally {
      await Promise.all([writes.stop(), produces.stop()])
    }
    // All topics have the same preferred leaders.
    const wasLed = (index: number) => nodeIds[index % 3] === victim
    await Promise.all(this.#topics.map((topic) => this.#writeOnce(topic.name, survivor, wasLed)))
    this.#report('and until each of those partitions has taken one', { s: (clockMs() - sinceMs) / 1000 })
    this.#client.drop(victim)
    await this.#cluster.processes.node(victim).program.ended()
  }

  async #untilInSync(): Promise<void> {
    for (const { name, partitions } of this.#topics) await this.#client.untilInSync(name, partitions)
  }

  async #timed(what: string, work: () => Promise<void>): Promise<void> {
    const beganMs = clockMs()
    await work()
    this.#report(what, { s: (clockMs() - beganMs) / 1000 })
  }

  /** Without the event loop's delay, because measuring that keeps a node busy. */
  async #idle(what: string): Promise<void> {
    const ofNodes = (read: (pid: number) => Promise<number>) =>
      Promise.all(this.#cluster.nodes.map(({ pid }) => read(pid)))
    await sleep(this.#seconds * 1000)
    const before = await ofNodes(cpuSeconds)
    await sleep(this.#seconds * 1000)
    const used = (await ofNodes(cpuSeconds)).map((seconds, index) => seconds - before[index]!)
    const rssBytes = Math.max(...(await ofNodes((pid) => statusBytes(pid, 'VmRSS'))))
    const percent = (Math.max(...used) / this.#seconds) * 100
    this.#report(what, { '% CPU': percent, MB: rssBytes / megabyte })
  }

  async #step(what: string, work: () => Promise<void>): Promise<void> {
    await this.#cluster.begin()
    const beganMs = clockMs()
    await work()
    const seconds = (clockMs() - beganMs) / 1000
    const usage = await this.#cluster.end()
    this.#report(what, {
      s: seconds,
      'ms loop p99': usage.loopDelayP99Ms,
      'ms loop max': usage.loopDelayMaxMs,
      '% CPU': (usage.busiestCpuSeconds / seconds) * 100,
      MB: usage.rssBytes / megabyte,
    })
  }

  /** Steps are numbered, because some have the same name. */
  #report(what: string, sample: Figures): void {
    this.#results.add(`${++this.#stepCount}. ${what}`, `${this.#count} partitions`, sample)
  }
}
