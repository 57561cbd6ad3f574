import { availableParallelism } from 'node:os'
import { sleep } from './cluster.ts'
import { LoadGenerators } from './cores/load-generators.ts'
import { coresRows } from './cores/rows.ts'
import { type CoresRow, readCoresRows, storeCoresRow } from './cores/stored-rows.ts'
import { coresTables } from './cores/tables.ts'
import { hasThreadTimes } from './cores/thread-times.ts'
import { megabyte } from './machine.ts'
import { type BenchOptions, chosenRows } from './options.ts'
import { findKafka } from './peers/kafka.ts'
import { Brokers } from './throughput/brokers.ts'
import { defaultModes } from './throughput/cells.ts'
import { measureRow } from './throughput/measure.ts'
import { Side } from './throughput/side.ts'
import { originOf } from './throughput.ts'

/**
 * cores: how one broker grows with `data.threads`, under the loads of cores/rows.ts. docs/internals/benchmarks.md has the method.
 *
 * There is one broker for each number of threads, and perhaps Kafka. All have their default settings, and take turns.
 *
 * Numbers: medians of the runs. The rate grows only while cores are free. The processor time of the busiest thread shows
 * the limit on a larger machine, and that of the whole process shows the cost of passing requests between threads.
 * To compare: the ratios to one thread, in brackets.
 *
 * Each finished row is merged into `file` at once. `args` are the arguments of `npm run bench`.
 */
export async function cores(
  options: BenchOptions,
  directory: string,
  file: string | undefined,
  args: readonly string[],
): Promise<void> {
  if (file !== undefined) readCoresRows(file) // refuses the file of another benchmark before anything runs
  const origin = originOf(options, args)
  const loadProcesses = options.loadProcesses ?? Math.min(Math.ceil(availableParallelism() / 3), maxLoadProcesses)
  using generators = new LoadGenerators(loadProcesses)
  const all = coresRows((job) => generators.loadOf(job))
  const names = chosenRows(
    all.map(({ name }) => name),
    options.rows,
  )
  const rows = all.filter(({ name }) => names.includes(name))
  await using running = new AsyncDisposableStack()
  const hasTls = rows.some(({ needs }) => needs === 'tls')
  const sides = await startSides(options, directory, hasTls, running)
  await sleep(idleMs)
  const idleBytes = await Promise.all(sides.map(async ({ broker }) => (await broker.end()).rssBytes))
  const measured: CoresRow[] = []
  for (const [i, row] of rows.entries()) {
    console.log(`${row.name} (row ${i + 1} of ${rows.length}, after ${Math.round(process.uptime())} s)`)
    const outcome = await measureRow(row, sides, options, file !== undefined)
    if (outcome !== undefined) {
      const { results, runSeconds } = outcome
      const brokers = sides.map((side, at) => ({
        threads: side.brokers.dataThreads,
        idleMegabytes: Math.round(idleBytes[at]! / megabyte),
        ...results.get(side)!,
      }))
      const result = { row: row.name, ...origin, date: new Date().toISOString(), runSeconds, loadProcesses, brokers }
      measured.push(result)
      if (file !== undefined) storeCoresRow(file, result)
    }
    console.log()
    await Promise.all(sides.map((side) => side.deleteTopics()))
  }
  console.log(coresTables(measured))
  if (!hasThreadTimes) console.log("The busiest thread's processor time is missing: it needs Linux's /proc.")
}

const defaultThreads = [1, 2, 4, 8]
const maxLoadProcesses = 8
/** Lets the brokers finish the work of their start before their memory is read. */
const idleMs = 2000

/** Rookery with one thread comes first, and Kafka last. */
async function startSides(
  options: BenchOptions,
  directory: string,
  hasTls: boolean,
  running: AsyncDisposableStack,
): Promise<Side[]> {
  const counts = [...new Set([1, ...(options.threads ?? defaultThreads)])].sort((a, b) => a - b)
  const common = {
    directory,
    hasTls,
    profileDirectory: options.profile,
    kafkaJars: () => findKafka(options.kafkaJars).jars,
  }
  const sides: Side[] = []
  for (const dataThreads of options.peer === undefined ? counts : [...counts, undefined]) {
    const name = dataThreads === undefined ? 'Kafka' : 'Rookery'
    const brokers = running.use(new Brokers({ ...common, dataThreads }))
    sides.push(new Side(name, defaultModes[name], await brokers.get(name, 1), brokers))
  }
  return sides
}
