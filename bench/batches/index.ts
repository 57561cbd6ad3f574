import { existsSync } from 'node:fs'
import type { Context } from '../benchmark.ts'
import { chosenRows, UsageError } from '../flags.ts'
import { encodeBatch } from '../load/frames.ts'
import { Load, type ProduceLoad } from '../load/load.ts'
import { percentile } from '../report/numbers.ts'
import { oldBuildOf } from '../rig/against.ts'
import { inTurn } from '../rig/side-by-side.ts'
import { hasThreadTimes, meterThreads } from '../rig/thread-times.ts'
import { Brokers } from '../throughput/brokers.ts'
import { cases } from '../throughput/cases.ts'
import { Side } from '../throughput/side.ts'
import { consumerLimits } from '../throughput/workloads.ts'

/**
 * batches: the processor time that one batch costs, on a RAM disk, beside the floor (../rig/floor/sink.ts).
 *
 * A rate varies by half with the disk. This figure is steadier, so judge a change of the append path by it.
 * The row of old records has no floor. One consumer reads 1 GB again and again, of which the tail cache has nearly nothing.
 * With `--against`, that build takes part, and a row that costs a twentieth more than there makes the exit code 1.
 *
 * Numbers: medians of the runs. "CPU" is that of all threads, with the kernel's work. "loop" is that of the event loop's thread.
 * To compare: the ratio to the floor.
 */
export async function run(options: Context): Promise<void> {
  if (!hasThreadTimes) throw new UsageError("batches needs Linux's /proc")
  const { against, directory, results, runs, seconds = 1, profile: profileDirectory } = options
  const names = chosenRows(
    batchRows.map(({ name }) => name),
    options.rows,
  )
  const common = { directory, profileDirectory, tlsNodeCounts: [], kafkaJars: () => '' }
  const before = against === undefined ? undefined : oldBuildOf({ against, directory })
  for (const { name: row, hasFloor, measure } of batchRows.filter(({ name }) => names.includes(name))) {
    await using own = new Brokers(common)
    await using old = new Brokers({ ...common, ...before })
    const sides = new Map([['Rookery', new Side('Rookery', 'sync', await own.get('Rookery', 1), own)]])
    if (before !== undefined) sides.set('before', new Side('Rookery', 'sync', await old.get('Rookery', 1), old))
    if (hasFloor) sides.set('floor', new Side('Floor', 'sync', await own.get('Floor', 1), own))
    for (let run = -warmUpRuns; run < runs; run++) {
      for (const [name, side] of inTurn([...sides], run)) {
        const figures = await measure(side, seconds)
        if (run >= 0) results.add(row, name, figures)
      }
    }
  }
  if (before === undefined) return
  for (const row of names) {
    const cost = (system: string) => percentile(results.values(row, system, 'CPU µs/batch'), 50)
    const change = cost('Rookery') / cost('before')
    const verdict = `${row}: ${change.toFixed(2)} times the cost at ${before.commit}${change > maxChange ? ': SLOWER' : ''}`
    console.log(verdict)
    results.note(verdict)
    if (change > maxChange) process.exitCode = 1
  }
}

/** The warm-up takes turns too. After one long warm-up for each side, the cost still fell from run to run, most for the first side. */
const warmUpRuns = 7
const maxChange = 1.05
const oldBatchBytes = 16 * 1024

interface BatchRow {
  readonly name: string
  readonly hasFloor: boolean
  measure(side: Side, seconds: number): Promise<ReturnType<typeof figuresOf>>
}

const batchRows: readonly BatchRow[] = [
  ...cases.flatMap(({ name, floor }): BatchRow[] =>
    floor === undefined
      ? []
      : [
          {
            name,
            hasFloor: true,
            measure: (side, seconds) => measureAppends(side, floor.partitions, floor.produce, seconds),
          },
        ],
  ),
  { name: 'old records in 16 KiB batches', hasFloor: false, measure: measureReads },
]

/** The folder for the data, unless `--dir` names one. */
export function defaultDirectory(): string {
  if (existsSync('/dev/shm')) return '/dev/shm'
  throw new UsageError('batches needs a RAM disk with 8 GB: name it with --dir')
}

/** Counts from before the first request until the broker is idle again, so that work which it defers counts too. */
async function measureAppends(side: Side, partitions: number, produce: ProduceLoad, seconds: number) {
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
  const rate = measured.produced.records / recordsPerBatch / measured.seconds
  return figuresOf(used, pid, records / recordsPerBatch, rate)
}

async function measureReads(side: Side, seconds: number) {
  const { pid } = side.broker.nodes[0]!
  const { target, endOffsets } = await side.backlog(4, 1e9, { batchBytes: oldBatchBytes })
  const meter = meterThreads(pid)
  const fetch = { ...consumerLimits, mode: 'loop', endOffsets } as const
  const { measured } = await new Load({ ...target, fetch, warmUpMs: 0, measureMs: seconds * 1000 }).run()
  const batchCount = measured.fetched.bytes / oldBatchBytes
  return figuresOf(meter(), pid, batchCount, batchCount / measured.seconds)
}

/** `used` has the processor time of each thread, in seconds. */
function figuresOf(used: ReadonlyMap<string, number>, pid: number, batchCount: number, rate: number) {
  return {
    'CPU µs/batch': ([...used.values()].reduce((sum, each) => sum + each, 0) * 1e6) / batchCount,
    'loop µs/batch': (used.get(String(pid))! * 1e6) / batchCount,
    'batches/s': rate,
  }
}
