import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { BenchResult } from '../../src/operations/bench/index.ts'
import { SteadyLoad } from '../applications/steady-load.ts'
import type { Context } from '../benchmark.ts'
import { figure, percentile } from '../report/numbers.ts'
import { createTopic } from '../rig/create-topic.ts'
import { compilerSeconds, favourCompiler, maxCompilerShare } from '../rig/jit-compiler.ts'
import { findKafka } from '../rig/kafka.ts'
import { ownCheckout } from '../rig/machine.ts'
import { MeteredCluster } from '../rig/metered-cluster.ts'
import { inTurn } from '../rig/side-by-side.ts'

const figures = ['ms p50', 'ms p99'] as const
type Figures = Record<(typeof figures)[number], number>

const partitions = 12
/** As long as the command's own warm-up. */
const maxLeadInSeconds = 5

/**
 * latency: do the latencies of `rookery bench` agree with those that Kafka's Java client measures?
 *
 * Workload: keyed records of 1 KiB at a fixed rate, on one node. The command takes turns with one Java producer that has
 * `linger.ms=0`, and one Java consumer that does not commit meanwhile. Both count from a record's scheduled moment.
 *
 * To compare: two medians agree if they differ by no more than the noise, which is the wider range of one client's runs.
 * Otherwise the exit code is 1.
 */
export async function run(options: Context): Promise<void> {
  const { runs, rate = 1000, results } = options
  const seconds = Math.ceil(options.seconds ?? 12)
  const { jars, version } = findKafka(options.kafkaJars)
  results.note(`The Java client and the peer are Apache Kafka ${version}`)
  using java = new SteadyLoad(jars, options.directory)
  const clients = Object.entries({
    'rookery bench': (broker: MeteredCluster) => runCommand(broker, rate, seconds),
    Java: (broker: MeteredCluster) => runJava(java, broker, rate, seconds),
  })
  await using rookery = await MeteredCluster.rookery()
  await using kafka = options.peer && (await MeteredCluster.kafka(jars))
  const brokers = kafka === undefined ? [rookery] : [rookery, kafka]
  for (const broker of brokers) {
    await warmUp(broker, options, () => runJava(java, broker, rate, seconds))
    for (let run = 0; run < runs; run++) {
      for (const [client, measure] of inTurn(clients, run)) results.add(broker.name, client, await measure(broker))
    }
  }
  results.note(`${runs} runs of ${seconds} s for each client, at ${rate} records/s`)
  for (const { name } of brokers) {
    for (const each of figures) {
      const values = clients.map(([client]) => results.values(name, client, each))
      const [own, other] = values.map((all) => percentile(all, 50))
      const noiseMs = Math.max(...values.map((all) => Math.max(...all) - Math.min(...all)))
      const agrees = Math.abs(own! - other!) <= noiseMs
      const verdict = `${name}, ${each}: ${figure(own!)} against Java's ${figure(other!)}, with a noise of ${figure(noiseMs)}: they ${agrees ? 'agree' : 'DIFFER'}`
      console.log(verdict)
      results.note(verdict)
      if (!agrees) process.exitCode = 1
    }
  }
}

/**
 * Repeats `work` for the time of the warm-up, and then until a JVM's compiler is nearly idle.
 * Rookery gets a quarter of the time, because V8 compiles sooner.
 */
async function warmUp(
  { name, nodes }: MeteredCluster,
  { warmUp: warmUpSeconds = 40, results }: Context,
  work: () => Promise<unknown>,
): Promise<void> {
  const seconds = name === 'Rookery' ? warmUpSeconds / 4 : warmUpSeconds
  const elapsedSeconds = (sinceMs: number) => (performance.now() - sinceMs) / 1000
  const startMs = performance.now()
  favourCompiler(nodes[0]!.pid)
  for (let isCompiling = true; isCompiling || elapsedSeconds(startMs) < seconds;) {
    const [beforeMs, compilerBefore] = [performance.now(), compilerSeconds(nodes[0]!.pid)]
    await work()
    isCompiling = compilerSeconds(nodes[0]!.pid) - compilerBefore > maxCompilerShare * elapsedSeconds(beforeMs)
  }
  results.note(`${name}: started once, and warmed up for ${Math.round(elapsedSeconds(startMs))} s`)
}

async function runCommand({ port }: MeteredCluster, rate: number, seconds: number): Promise<Figures> {
  const flags = `bench -b 127.0.0.1:${port} --rate ${rate} --duration ${seconds}s --partitions ${partitions} --keys 1000000 --json`
  const main = join(ownCheckout, 'src/cli/main.ts')
  const { stdout } = await promisify(execFile)(process.execPath, [main, ...flags.split(' ')])
  const { p50, p99 } = (JSON.parse(stdout) as BenchResult).steps.at(-1)!.endToEndMs!
  return { 'ms p50': p50, 'ms p99': p99 }
}

let topicCount = 0

async function runJava(java: SteadyLoad, { port }: MeteredCluster, rate: number, seconds: number): Promise<Figures> {
  const topic = `java-${topicCount++}`
  await createTopic(port, topic, partitions, {})
  await java.start(`127.0.0.1:${port}`, topic, { rate, lingerMs: 0, clientCount: 1, commitMs: 3_600_000 })
  await java.measure(Math.min(maxLeadInSeconds, seconds))
  const { p50Ms, p99Ms } = await java.measure(seconds)
  const { errors, unread } = await java.stop()
  if (errors + unread > 0) throw new Error(`Java's clients had ${errors} errors, and ${unread} records were not read`)
  return { 'ms p50': p50Ms, 'ms p99': p99Ms }
}
