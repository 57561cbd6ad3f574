import { join } from 'node:path'
import type { BenchOptions, Context } from '../benchmark.ts'
import { settingsOf } from '../flags.ts'
import type { Row } from '../report/rows.ts'
import { type Contender, compareBuilds, type Sample } from '../rig/against.ts'
import { findKafka } from '../rig/kafka.ts'
import type { BrokerName } from '../rig/metered-cluster.ts'
import { Brokers } from './brokers.ts'
import { type Case, type Choice, chooseCells } from './cases.ts'
import { type ColumnName, columns, systemOf, systemsOf } from './columns.ts'
import { measureCase } from './measure.ts'
import { Side } from './side.ts'

export { view } from './tables.ts'

/**
 * throughput: records per second under the loads of cases.ts. bench/README.md has the method.
 *
 * A row has up to five sides: Rookery and Kafka, each with and without syncs, and the floor. Each column compares two of them.
 * The clients run in this process, so they stay compiled from run to run.
 *
 * Numbers: medians of the runs. MB/s counts record batches. Latency lasts from request to response.
 * CPU is that of all the broker's processes. Peak memory is the largest node's, since its start.
 * To compare: ratios within one case only.
 */
export async function run(options: Context): Promise<void> {
  const { against, directory, results } = options
  if (against !== undefined) {
    // Hundreds of processes start from TypeScript sources. They inherit this cache.
    process.env.NODE_COMPILE_CACHE = join(directory, 'compile-cache')
    return await compareBuilds({ ...options, against }, (checkout) => throughputContender(checkout, directory, options))
  }
  const names: BrokerName[] = options.peer === undefined ? ['Rookery', 'Floor'] : ['Rookery', 'Kafka', 'Floor']
  await measureAll(plan(options, options.resume ? results.stored : []), () => names, options)
}

/** Measures each case on the brokers that `namesOf` gives for it, and adds the rows to the results. */
export async function measureAll(
  choices: readonly Choice[],
  namesOf: (row: Case) => readonly BrokerName[],
  options: Context,
): Promise<void> {
  const { directory, results } = options
  const version = options.peer && findKafka(options.kafkaJars).version
  await using brokers = brokersFor(
    choices.filter(({ row }) => !row.runsAlone),
    directory,
    options,
  )
  for (const [i, choice] of choices.entries()) {
    const { row } = choice
    console.log(`${row.name} (case ${i + 1} of ${choices.length}, after ${Math.round(process.uptime())} s)`)
    const measure = async (names: readonly BrokerName[], among: Brokers) => {
      const sides = await sidesOf(choice, names, among)
      for (const [{ name, mode }, runs] of await measureCase(row, sides, options)) {
        results.addRow({ case: row.name, system: systemOf(name, mode), ...(name === 'Kafka' && { version }), ...runs })
      }
      for (const side of sides) await side.deleteTopics()
    }
    await brokers.keepOnly(row.runsAlone ? [] : choices.slice(i).map((each) => each.row.nodeCount))
    if (!row.runsAlone) await measure(namesOf(row), brokers)
    for (const name of row.runsAlone ? namesOf(row) : []) {
      await using own = brokersFor([choice], directory, options)
      await measure([name], own)
    }
    console.log()
  }
}

/** The cells to measure, without those in `stored`. Beside a peer, a cell of Rookery alone is measured again. */
export function plan(options: BenchOptions, stored: readonly Row[]): Choice[] {
  const isDone = (name: string, column: ColumnName) =>
    systemsOf(column)
      .filter((system) => options.peer !== undefined || !system.startsWith('Kafka'))
      .every((system) => stored.some((each) => each.case === name && each.system === system))
  // Without a peer, the column in which both sync repeats the first.
  const wantedColumns = options.columns ?? (options.peer === undefined ? 'defaults|neither|floor' : undefined)
  return chooseCells(options.rows, wantedColumns)
    .filter(({ row }) => options.rows !== undefined || row.isMain || options.full)
    .map(({ row, columns: chosen }) => ({
      row,
      columns: chosen.filter((column) => !isDone(row.name, column)),
    }))
    .filter((choice) => choice.columns.length > 0)
}

/** The cost of a batch, of a sync, of a byte written, of a request, and of a byte read. */
const comparedRows = [
  'keyed, 100 partitions, sync',
  'one 100 B record at a time, sync',
  '100 B, acks=-1, 1 partition, sync',
  '1.2 KB batches, no sync',
  'fetch from files, no sync',
].join('|')

/** For `--against`. Each round has new processes, because the same code is not equally fast in every process. */
function throughputContender(checkout: string, directory: string, options: BenchOptions): Contender {
  const choices = chooseCells(options.rows ?? comparedRows, options.columns)
  const seconds = options.seconds ?? 0.5
  return {
    async run() {
      await using brokers = brokersFor(choices, directory, options, checkout)
      const samples: Sample[] = []
      for (const choice of choices) {
        const { name, workload, shown, cost } = choice.row
        for (const side of await sidesOf(choice, ['Rookery'], brokers)) {
          await workload(side, seconds)
          await side.trim()
          const figures = await workload(side, seconds)
          await side.deleteTopics()
          await side.settle()
          for (const figure of [shown, cost]) {
            const better = figure.endsWith('/s') ? 'higher' : 'lower'
            samples.push({ row: `${name}, ${side.mode}`, figure, better, value: figures[figure]! })
          }
        }
      }
      return samples
    },
    [Symbol.asyncDispose]: async () => undefined,
  }
}

function brokersFor(choices: readonly Choice[], directory: string, options: BenchOptions, checkout?: string): Brokers {
  return new Brokers({
    directory,
    ...(checkout !== undefined && { checkout }),
    profileDirectory: options.profile,
    kafkaJars: () => findKafka(options.kafkaJars).jars,
    tlsNodeCounts: choices.flatMap(({ row }) => (row.needs === 'tls' ? row.nodeCount : [])),
    dataThreads: options.threads,
    settings: settingsOf(options.set ?? []),
  })
}

/** Columns share sides, so two columns need three sides and three columns need four. Kafka warms up much sooner without syncs, so that side is its first. */
async function sidesOf(choice: Choice, names: readonly BrokerName[], brokers: Brokers): Promise<Side[]> {
  const sides: Side[] = []
  for (const name of names) {
    const modes = new Set(choice.columns.flatMap((column) => columns[column][name] ?? []))
    for (const mode of modes) sides.push(new Side(name, mode, await brokers.get(name, choice.row.nodeCount), brokers))
  }
  return sides
}
