import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { KafkaClient } from '../src/network/index.ts'
import { apis, buildBatch } from '../src/protocol/index.ts'
import { connect } from '../test/support/kafka-connection.ts'
import { ProduceError, produceBatch } from '../test/support/producing.ts'
import { cpuSeconds, peakResidentBytes, type RunningProgram, startProgram } from '../test/support/programs.ts'
import { loadText } from './machine.ts'
import { chosenRows } from './options.ts'
import { type BrokerUnderTest, createTopic, killedAtExit, ownCheckout, startRookery, withBroker } from './processes.ts'
import type { Results } from './results.ts'
import { figure, percentile, Table } from './table.ts'

/**
 * copy: how fast are a mirror, a backup and a restore, and how long does a planned move interrupt producers?
 *
 * Workload: one broker holds `--gigabytes` in batches of 100 records of 1 kB, over 16 and over 1,000 partitions.
 * `rookery mirror copy` copies them to a second broker, `rookery backup` to a directory, and `rookery restore` from there
 * to a third. The empty topic exists in each target. Then a producer moves during `rookery mirror promote`. Needs Linux.
 *
 * Numbers: MB/s over the whole command with its start from the sources, and the processor time and peak resident
 * memory of its process. The move lasts from the source's last acknowledgement to the target's first.
 *
 * To compare: the targets are 150 MB/s and 300 MB for the mirror, the backup and the restore, and 5 s for the move.
 */
interface CopyOptions {
  readonly directory: string
  readonly gigabytes: number
  readonly runs: number
  readonly rows: string | undefined
  readonly results: Results
}

const topic = 'orders'
const batchesPerRequest = 16
const units = ['MB/s', 'CPU s', 'peak MB'] as const
const addressOf = ({ port }: BrokerUnderTest): string => `127.0.0.1:${port}`

export async function copy({ directory, gigabytes, runs, rows, results }: CopyOptions): Promise<void> {
  const chosen = chosenRows(['16 partitions', '1000 partitions', 'planned move'], rows)
  const table = new Table([
    { heading: 'row', width: 32, left: true },
    ...units.map((heading) => ({ heading, width: 9 })),
  ])
  const withTopic = <T>(partitions: number, use: (broker: BrokerUnderTest) => Promise<T>): Promise<T> =>
    withBroker(startRookery(), directory, async (broker) => {
      await createTopic(broker.port, topic, partitions, {})
      return await use(broker)
    })
  const report = async (row: string, once: () => Promise<number[]>): Promise<void> => {
    const all: number[][] = []
    while (all.length < runs) all.push(await once())
    const columns = units.map((_, index) => all.map((each) => each[index]!))
    table.row([row, ...columns.map((values) => figure(percentile(values, 50)))])
    for (const [index, values] of columns.entries())
      results.add({ row, broker: 'Rookery', figure: units[index]!, values })
  }
  // The first run of a command translates its sources, which costs seconds and memory. The compile cache keeps the result.
  await withTopic(1, (source) =>
    withTopic(1, async (target) => {
      const [from, location] = [addressOf(source), join(directory, 'warm-up')]
      await finished(startCommand(directory, ['mirror', 'copy', '--from', from, '-b', addressOf(target)]))
      await finished(startCommand(directory, ['backup', '--to', location, '-b', from]))
    }),
  )
  table.head()
  for (const partitions of [16, 1000].filter((count) => chosen.includes(`${count} partitions`))) {
    const name = `${gigabytes} GB, ${partitions} partitions`
    const location = join(directory, 'backup')
    await withTopic(partitions, async (source) => {
      const bytes = await fill(source, partitions, gigabytes * 1e9)
      const run = (...args: string[]) => measure(startCommand(directory, args), bytes)
      const runInto = (...args: string[]) => withTopic(partitions, (target) => run(...args, '-b', addressOf(target)))
      await report(`mirror, ${name}`, () => runInto('mirror', 'copy', '--from', addressOf(source)))
      await report(`backup, ${name}`, async () => {
        await rm(location, { recursive: true, force: true })
        return await run('backup', '--to', location, '-b', addressOf(source))
      })
      await report(`restore, ${name}`, () => runInto('restore', '--from', location))
    })
  }
  if (!chosen.includes('planned move')) return
  const values: number[] = []
  while (values.length < runs) {
    values.push(await withTopic(16, (source) => withTopic(16, (target) => moveSeconds(directory, source, target))))
  }
  results.add({ row: 'planned move', broker: 'Rookery', figure: 's', values })
  console.log(`\nA planned move takes ${figure(percentile(values, 50))} s\n\n${loadText()}`)
}

function startCommand(directory: string, args: readonly string[]): RunningProgram {
  const env = { NODE_COMPILE_CACHE: join(directory, 'compile-cache') }
  const program = startProgram(process.execPath, [join(ownCheckout, 'src/cli/main.ts'), ...args], { env })
  killedAtExit.add(program)
  return program
}

async function finished(program: RunningProgram): Promise<void> {
  const { exitCode, output } = await program.ended(3_600_000)
  killedAtExit.delete(program)
  if (exitCode !== 0) throw new Error(output)
}

/** One value for each of `units`. */
async function measure(program: RunningProgram, bytes: number): Promise<number[]> {
  const startMs = performance.now()
  let [seconds, peakBytes] = [0, 0]
  const sample = async (): Promise<void> => {
    peakBytes = (await peakResidentBytes(program.pid)) || peakBytes
    seconds = await cpuSeconds(program.pid)
  }
  const timer = setInterval(() => sample().catch(() => undefined), 50) // it fails once the process has ended
  await finished(program).finally(() => clearInterval(timer))
  return [bytes / 1000 / (performance.now() - startMs), seconds, peakBytes / 1e6]
}

/** Returns the bytes that it has written. */
async function fill(broker: BrokerUnderTest, partitions: number, wantedBytes: number): Promise<number> {
  const client = await connect(addressOf(broker))
  const record = { timestamp: Date.now(), value: Buffer.alloc(1000, 'x') }
  const records = buildBatch({ records: Array.from({ length: 100 }, () => record) })
  let batchCount = 0
  while (batchCount * records.length < wantedBytes) {
    const partitionData = Array.from({ length: batchesPerRequest }, () => ({
      index: batchCount++ % partitions,
      records,
    }))
    const request = { acks: -1, timeoutMs: 60_000, topicData: [{ name: topic, partitionData }] }
    const { responses } = await client.request(apis.Produce, 9, request)
    const refused = responses[0]!.partitionResponses.find(({ errorCode }) => errorCode !== 0)
    if (refused !== undefined) throw new ProduceError(refused.errorCode, refused.errorMessage)
  }
  client.close()
  return batchCount * records.length
}

async function moveSeconds(directory: string, source: BrokerUnderTest, target: BrokerUnderTest): Promise<number> {
  const [old, moved] = [await connect(addressOf(source)), await connect(addressOf(target))]
  const write = (client: KafkaClient) =>
    produceBatch(client, topic, 0, { records: [{ timestamp: Date.now(), value: Buffer.from('x') }] })
  const promoting = startCommand(directory, ['mirror', 'promote', '--from', addressOf(source), '-b', addressOf(target)])
  let hasEnded = false
  const ended = finished(promoting).finally(() => {
    hasEnded = true
  })
  let lastMs = 0
  for (; !promoting.stderr.includes('Waiting') && !hasEnded; await delay(10)) {
    await write(old)
    lastMs = performance.now()
  }
  const isAccepted = () =>
    write(moved).then(
      () => true,
      () => false,
    )
  while (!(await isAccepted()) && !hasEnded) await delay(10)
  const seconds = (performance.now() - lastMs) / 1000
  await ended
  old.close()
  moved.close()
  return seconds
}
