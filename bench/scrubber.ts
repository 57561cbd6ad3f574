import { join } from 'node:path'
import { BrokerProcess } from '../test/support/broker-process.ts'
import { freePorts } from '../test/support/free-ports.ts'
import { Scraped } from '../test/support/scraped.ts'
import type { ProduceLoad } from './load.ts'
import { loadText, megabyte } from './machine.ts'
import { createTopic, LoadProcess } from './processes.ts'
import type { Results } from './results.ts'
import { figure, percentile, Table } from './table.ts'

/**
 * scrubber: how much longer do producers wait while the scrubber runs?
 *
 * Workload: two brokers have 128 MB in closed segments. One never scrubs, and the other scrubs without a break at the default
 * rate. They take the same load in turn, and the other one is paused meanwhile. Needs Linux.
 *
 * Numbers: the median of each broker's p99 from request to response, the median of their ratio in each pair of runs, and the
 * rate that the scrubber reached.
 */
interface ScrubberOptions {
  readonly directory: string
  readonly seconds: number
  readonly runs: number
  readonly results: Results
}

const shape = { recordBytes: 100, acks: -1 }
const loads: Readonly<Record<string, ProduceLoad>> = {
  '1 producer, 1 KiB batches': { ...shape, batchBytes: 1024, connections: 1, inFlight: 1 },
  '16 producers, 1 KiB batches': { ...shape, batchBytes: 1024, connections: 16, inFlight: 1 },
}
const oldRecords = { ...shape, batchBytes: 16 * 1024, connections: 2, inFlight: 5, maxBytes: 128 * megabyte }
const partitions = 4
const noListener = { onStart() {}, onStop() {} }

export async function scrubber({ directory, seconds, runs, results }: ScrubberOptions): Promise<void> {
  using client = new LoadProcess()
  await using without = await prepare(client, join(directory, 'without'), 0)
  await using scrubbing = await prepare(client, join(directory, 'with'), 1)
  const table = new Table([
    { heading: 'row', width: 30, left: true },
    { heading: 'p99 ms without', width: 15 },
    { heading: 'p99 ms with', width: 12 },
    { heading: 'ratio', width: 7 },
    { heading: 'scrubbed MB/s', width: 14 },
  ])
  table.head()
  for (const [row, produce] of Object.entries(loads)) {
    const pairs = []
    for (let run = -1; run < runs; run++) {
      const order = run % 2 === 0 ? [without, scrubbing] : [scrubbing, without]
      const [first, second] = [await order[0]!.measure(produce, seconds), await order[1]!.measure(produce, seconds)]
      // The first pair warms up.
      if (run >= 0) pairs.push(order[0] === without ? { off: first, on: second } : { off: second, on: first })
    }
    const columns = {
      'p99 ms without': pairs.map(({ off }) => off.p99Ms),
      'p99 ms with': pairs.map(({ on }) => on.p99Ms),
      ratio: pairs.map(({ off, on }) => on.p99Ms / off.p99Ms),
      'scrubbed MB/s': pairs.map(({ on }) => on.scrubbedMegabytesPerSecond),
    }
    table.row([row, ...Object.values(columns).map((values) => figure(percentile(values, 50)))])
    for (const [name, values] of Object.entries(columns)) results.add({ row, broker: 'Rookery', figure: name, values })
  }
  console.log(`\n${loadText()}`)
}

/** Starts a broker, fills it and pauses it. */
async function prepare(client: LoadProcess, folder: string, intervalMs: number) {
  const [httpPort] = await freePorts(1)
  const config = { 'http.port': httpPort!, 'log.scrub.interval.ms': intervalMs }
  const broker = await BrokerProcess.start({ folder, config })
  const port = Number(broker.bootstrapServers.split(':').at(-1))
  await createTopic(port, 'old', 1, { 'segment.bytes': String(16 * 2 ** 20) })
  await createTopic(port, 'bench', partitions, {})
  await client.run({ port, topic: 'old', partitions: 1, produce: oldRecords, warmUpMs: 0 }, noListener)
  broker.program.kill('SIGSTOP')
  const scrubbed = async () => (await Scraped.from(`localhost:${httpPort}`)).sum('rookery_log_scrubbed_bytes_total')
  return {
    async measure(produce: ProduceLoad, seconds: number) {
      broker.program.kill('SIGCONT')
      const [bytesBefore, startedMs] = [await scrubbed(), performance.now()]
      const job = { port, topic: 'bench', partitions, produce, warmUpMs: 150, measureMs: seconds * 1000 }
      const { measured } = await client.run(job, noListener)
      const megabytes = ((await scrubbed()) - bytesBefore) / megabyte
      broker.program.kill('SIGSTOP')
      const scrubbedMegabytesPerSecond = (1000 * megabytes) / (performance.now() - startedMs)
      return { p99Ms: measured.latencyMs.p99, scrubbedMegabytesPerSecond }
    },
    async [Symbol.asyncDispose]() {
      broker.program.kill('SIGCONT')
      await broker[Symbol.asyncDispose]()
    },
  }
}
