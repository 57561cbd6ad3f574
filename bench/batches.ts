import { existsSync } from 'node:fs'
import { oldBuildOf } from './against.ts'
import { hasThreadTimes, meterThreads } from './cores/thread-times.ts'
import { encodeBatch } from './frames.ts'
import { Load, type ProduceLoad } from './load.ts'
import { type BenchOptions, chosenRows, UsageError } from './options.ts'
import type { Results } from './results.ts'
import { inTurn, Samples } from './side-by-side.ts'
import { Brokers } from './throughput/brokers.ts'
import { rows } from './throughput/rows.ts'
import { Side } from './throughput/side.ts'

/**
 * batches: the processor time that one batch costs, on a RAM disk, beside the floor (floor/sink.ts).
 *
 * A rate varies by half with the disk. This figure is steadier, so judge a change of the append path by it.
 * With `--against`, that build takes part, and a row that costs a twentieth more than there makes the exit code 1.
 *
 * Numbers: medians of the runs. "CPU" is that of all threads, with the kernel's work. "loop" is that of the event loop's thread.
 * To compare: the ratio to the floor.
 */
export async function batches(options: BenchOptions, directory: string, results: Results): Promise<void> {
  if (!hasThreadTimes) throw new UsageError("batches needs Linux's /proc")
  const { against, runs, seconds = 1, profile: profileDirectory } = options
  const all = rows.flatMap(({ name, floor }) => (floor === undefined ? [] : { name, ...floor }))
  const names = chosenRows(
    all.map(({ name }) => name),
    options.rows,
  )
  const common = { directory, profileDirectory, hasTls: false, kafkaJars: () => '' }
  const before = against === undefined ? undefined : oldBuildOf({ against, directory })
  const samples = new Samples(['CPU us/batch', 'loop us/batch', 'batches/s'])
  for (const { name: row, partitions, produce } of all.filter(({ name }) => names.includes(name))) {
    await using own = new Brokers(common)
    await using old = new Brokers({ ...common, ...before })
    const sides = new Map([['Rookery', new Side('Rookery', 'sync', await own.get('Rookery', 1), own)]])
    if (before !== undefined) sides.set('before', new Side('Rookery', 'sync', await old.get('Rookery', 1), old))
    sides.set('floor', new Side('Floor', 'sync', await own.get('Floor', 1), own))
    for (const side of sides.values()) await measure(side, partitions, produce, warmUpSeconds)
    for (let run = 0; run < runs; run++) {
      for (const [name, side] of inTurn([...sides], run)) {
        samples.add(row, name, await measure(side, partitions, produce, seconds))
      }
    }
  }
  samples.report(results)
  if (before === undefined) return
  for (const row of names) {
    const change = samples.median(row, 'Rookery', 'CPU us/batch') / samples.median(row, 'before', 'CPU us/batch')
    const verdict = `${row}: ${change.toFixed(2)} times the cost at ${before.commit}${change > maxChange ? ': SLOWER' : ''}`
    console.log(verdict)
    results.note(verdict)
    if (change > maxChange) process.exitCode = 1
  }
}

const warmUpSeconds = 2
const maxChange = 1.05

/** The folder for the data, unless `--dir` names one. */
export function ramDisk(): string {
  if (existsSync('/dev/shm')) return '/dev/shm'
  throw new UsageError('batches needs a RAM disk with 8 GB: name it with --dir')
}

/** Counts from before the first request until the broker is idle again, so that work which it defers counts too. */
async function measure(side: Side, partitions: number, produce: ProduceLoad, seconds: number) {
  const { pid } = side.broker.nodes[0]!
  const topic = await side.topic(partitions)
  const meter = meterThreads(pid)
  const load = new Load({ ...topic.target, produce, warmUpMs: 0, measureMs: seconds * 1000 })
  const { acknowledged, measured } = await load.run()
  await side.idle()
  const used = meter()
  const records = acknowledged.reduce((sum, count) => sum + count, 0)
  await side.confirm(topic, records, produce.recordBytes)
  await side.settle()
  const recordsPerBatch = encodeBatch(produce).records
  const usPerBatch = (cpuSeconds: number) => (cpuSeconds * 1e6 * recordsPerBatch) / records
  return {
    'CPU us/batch': usPerBatch([...used.values()].reduce((sum, each) => sum + each, 0)),
    'loop us/batch': usPerBatch(used.get(String(pid))!),
    'batches/s': measured.produced.records / recordsPerBatch / measured.seconds,
  }
}
