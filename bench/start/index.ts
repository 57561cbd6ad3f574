import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { defaultJournalLimits } from '../../src/storage/log/journal/limits.ts'
import { freePorts } from '../../test/support/processes/free-ports.ts'
import type { Context } from '../benchmark.ts'
import { chosenRows, UsageError } from '../flags.ts'
import { encodeBatch, produceError, produceFrame } from '../load/frames.ts'
import { runLoad } from '../load/run-load.ts'
import { type Contender, compareBuilds, type Sample } from '../rig/against.ts'
import { createTopic } from '../rig/create-topic.ts'
import { megabyte, syncedWriteLimit } from '../rig/machine.ts'
import { MeteredCluster } from '../rig/metered-cluster.ts'
import type { Embedded } from './embed.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const topic = 'bench'
const partitions = 1000

type Report = (what: string, values: readonly number[], unit: string) => void

/**
 * start: how soon a broker serves, a command ends, and what a broker holds in memory.
 *
 * Workload: `rookery start` over an empty folder, from the spawn of `node` to the answer to a record that is on the disk; `startBroker()` in an
 * empty program, in memory; `rookery topics list` against a broker that runs, from its spawn to its exit. `src` is the code as it is developed (types are stripped when it is loaded), `dist` the package, when `npm run build`
 * has made it. The compile cache is on, and warm from a first run that isn't counted. Then a broker at rest, under 3 GB of load
 * (with `--full`), with 1,000 partitions under load, and after kill -9 with a full journal.
 *
 * Numbers: the median of some runs, and their range. The limits of the same minute: `node` that does nothing, and one write + fdatasync.
 * To compare: differences to `node` alone; absolute times only on a machine at rest.
 */
export async function run(options: Context): Promise<void> {
  const { directory, runs, results, against } = options
  if (against !== undefined)
    return await compareBuilds({ ...options, against }, (checkout) => startContender(checkout, directory))
  const parts = chosenRows([...builds().map(({ name }) => name), 'load', 'partitions', 'replay'], options.rows)
  const report: Report = (what, values, unit) => {
    for (const value of values) results.add(what, 'Rookery', { [unit]: value })
  }
  report('limit: node -e 0', await repeat(runs, () => exitMs(['-e', '0'])), 'ms')
  const syncs = await repeat(runs, async () => (await syncedWriteLimit(directory, 200, 200)).p50Ms)
  report('limit: write + fdatasync of one record', syncs, 'ms')
  for (const build of builds().filter(({ name }) => parts.includes(name))) {
    const first = await repeat(runs + 1, () => firstAcknowledgedMs(build.program, directory))
    report(`${build.name}: node to first acknowledged record`, first.slice(1), 'ms')
    const embedded = (await repeat(runs + 1, () => embed(build.module))).slice(1)
    const of = (key: keyof Embedded, unit = 1) => embedded.map((each) => each[key] / unit)
    report(`${build.name}: rookery topics list`, await shortCommandMs(build.program, directory, runs), 'ms')
    report(`${build.name}: import`, of('importMs'), 'ms')
    report(`${build.name}: startBroker() after import`, of('startMs'), 'ms')
    report(`${build.name}: resident memory with startBroker()`, of('rssBytes', megabyte), 'MB')
    report(
      `${build.name}: resident memory of rookery start, idle`,
      await repeat(runs, async () => (await idleRssBytes(build.program, directory)) / megabyte),
      'MB',
    )
  }
  if (parts.includes('load')) await underLoad(options, report)
  if (parts.includes('partitions')) await withManyPartitions(options, report)
  if (parts.includes('replay')) await afterKill(options, report)
}

async function afterKill({ directory, runs }: Context, report: Report): Promise<void> {
  const { program } = builds()[0]!
  const keyed = { recordBytes: 1024, batchBytes: 1, isKeyed: true, partitionsPerRequest: 100, acks: -1 }
  const all = await repeat(runs, async () => {
    const node = await rookeryStart(program, directory, `${topic}:${partitions}`)
    try {
      await produceOne(node.port)
      // The first round creates the partitions' files. The second fills a journal file to just below its checkpoint.
      for (const maxBytes of [partitions * 1100, 0.9 * defaultJournalLimits.maxFileBytes]) {
        const produce = { ...keyed, connections: 4, inFlight: 5, maxBytes }
        await runLoad({ port: node.port, topic, partitions, produce, warmUpMs: 0 })
      }
      const beganMs = await node.killAndStart()
      await produceOne(node.port)
      const line = node.logLines().find((each) => each.includes('journal replayed'))
      if (line === undefined) throw new Error('The node replayed no journal')
      return { ...(JSON.parse(line) as { bytes: number; replayMs: number }), startMs: performance.now() - beganMs }
    } finally {
      await node.stop()
    }
  })
  const what = 'src: 1,000 partitions after kill -9'
  const of = (key: keyof (typeof all)[number], unit = 1) => all.map((run) => run[key] / unit)
  report(`${what}: records in the journal`, of('bytes', megabyte), 'MB')
  report(`${what}: replay of the journal`, of('replayMs'), 'ms')
  report(`${what}: node to first acknowledged record`, of('startMs'), 'ms')
}

async function underLoad({ full: isFull, runs, profile }: Context, report: Report): Promise<void> {
  const gigabytes = isFull ? 3 : 0.7
  const usages = await repeat(runs, async () => {
    await using running = await MeteredCluster.rookery({}, profile)
    await createTopic(running.port, topic, 1, { 'flush.messages': '9223372036854775807' })
    const produce = { recordBytes: 100, batchBytes: 128 * 1024, acks: 1, connections: 4, inFlight: 5 }
    const load = { ...produce, maxBytes: gigabytes * 1e9 }
    const job = { port: running.port, topic, partitions: 1, produce: load, warmUpMs: 0 }
    return (await running.under((clock) => runLoad(job, clock))).usage
  })
  report(
    `src: resident memory after ${gigabytes} GB of load`,
    usages.map(({ rssBytes }) => rssBytes / megabyte),
    'MB',
  )
  report(
    'src: highest resident memory meanwhile',
    usages.map(({ peakRssBytes }) => peakRssBytes / megabyte),
    'MB',
  )
}

async function withManyPartitions({ runs, seconds = 3, profile }: Context, report: Report): Promise<void> {
  for (const [name, flushMessages] of [
    ['sync', '1'],
    ['no sync', '9223372036854775807'],
  ] as const) {
    const all = await repeat(runs, async () => {
      await using running = await MeteredCluster.rookery({}, profile)
      await createTopic(running.port, topic, partitions, { 'flush.messages': flushMessages })
      const produce = { recordBytes: 100, batchBytes: 16 * 1024, acks: -1, connections: 4, inFlight: 5 }
      const job = { port: running.port, topic, partitions }
      const oneEach = { ...produce, maxBytes: partitions * encodeBatch(produce).bytes.length }
      const filled = await runLoad({ ...job, produce: oneEach, warmUpMs: 0 })
      const { measured, usage } = await running.under((clock) =>
        runLoad({ ...job, produce, warmUpMs: 1000, measureMs: seconds * 1000 }, clock),
      )
      return {
        firstMs: (filled.measured.seconds * 1000) / partitions,
        rate: measured.produced.bytes / megabyte / measured.seconds,
        delayMs: usage.loopDelayP99Ms,
        memory: usage.rssBytes / megabyte,
      }
    })
    const of = (key: keyof (typeof all)[number]) => all.map((run) => run[key])
    const what = `src: 1,000 partitions, ${name}`
    report(`${what}: first append to one`, of('firstMs'), 'ms')
    report(`${what}: produce in 16 KiB batches`, of('rate'), 'MB/s')
    report(`${what}: event loop p99`, of('delayMs'), 'ms')
    report(`${what}: resident memory`, of('memory'), 'MB')
  }
}

/** For `--against`: the built package of `checkout`. `startBroker` runs as in a user's test, without a compile cache. */
function startContender(checkout: string, directory: string): Contender {
  const program = join(checkout, 'dist/cli/main.js')
  if (!existsSync(program)) throw new UsageError(`${program} is missing: run npm run build in ${checkout}`)
  const module = pathToFileURL(join(checkout, 'dist/index.js')).href
  const sample = (row: string, value: number): Sample => ({ row, figure: 'to first ack, ms', better: 'lower', value })
  return {
    async run(round) {
      if (round === 1) await firstAcknowledgedMs(program, directory) // fills the compile cache
      return [
        sample('rookery start', await firstAcknowledgedMs(program, directory)),
        sample('startBroker()', await embeddedAcknowledgedMs(module)),
      ]
    },
    [Symbol.asyncDispose]: async () => {},
  }
}

async function embeddedAcknowledgedMs(module: string): Promise<number> {
  const port = (await freePorts(1))[0]!
  const code = `import { startBroker } from ${JSON.stringify(module)}
await startBroker({ topics: ['${topic}'], config: { listeners: 'PLAINTEXT://127.0.0.1:${port}' } })`
  const beganMs = performance.now()
  const child = spawn(process.execPath, ['--input-type=module', '--eval', code], { stdio: 'inherit' })
  const exited = once(child, 'exit')
  try {
    await produceOne(port)
    return performance.now() - beganMs
  } finally {
    child.kill()
    await exited
  }
}

interface Build {
  readonly name: 'src' | 'dist'
  readonly program: string
  /** URL. */
  readonly module: string
}

function builds(): Build[] {
  const all: Build[] = [
    { name: 'src', program: `${root}src/cli/main.ts`, module: new URL('../../src/index.ts', import.meta.url).href },
    { name: 'dist', program: `${root}dist/cli/main.js`, module: new URL('../../dist/index.js', import.meta.url).href },
  ]
  return all.filter(({ program }) => existsSync(program))
}

async function repeat<T>(times: number, measure: () => Promise<T>): Promise<T[]> {
  const results: T[] = []
  for (let i = 0; i < times; i++) results.push(await measure())
  return results
}

function exitMs(args: readonly string[]): Promise<number> {
  const beganMs = performance.now()
  return new Promise((resolve, reject) => {
    spawn(process.execPath, args, { stdio: 'ignore' }).once('exit', (code) => {
      if (code === 0) resolve(performance.now() - beganMs)
      else reject(new Error(`${args.join(' ')} ended with code ${code}`))
    })
  })
}

/** A broker by the command line in an empty folder, on a port that is known before it listens. */
async function rookeryStart(program: string, parent: string, declaredTopic = topic) {
  const directory = await mkdtemp(join(parent, 'start-'))
  const port = (await freePorts(1))[0]!
  const settings = [`log.dirs=${directory}`, `listeners=PLAINTEXT://127.0.0.1:${port}`]
  const args = [program, 'start', '--topic', declaredTopic, ...settings.flatMap((setting) => ['--override', setting])]
  const output: Buffer[] = []
  const launch = () => {
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    child.stdout.on('data', (chunk: Buffer) => output.push(chunk))
    return { child, exited: new Promise((resolve) => child.once('exit', resolve)) }
  }
  let running = launch()
  const end = async (signal: NodeJS.Signals) => {
    running.child.kill(signal)
    await running.exited
  }
  /** Returns the time of the new start. */
  const killAndStart = async () => {
    await end('SIGKILL')
    const beganMs = performance.now()
    running = launch()
    return beganMs
  }
  const stop = async () => {
    await end('SIGTERM')
    await rm(directory, { recursive: true, force: true })
  }
  const logLines = () => Buffer.concat(output).toString().split('\n')
  return { child: running.child, port, logLines, killAndStart, stop }
}

async function firstAcknowledgedMs(program: string, parent: string): Promise<number> {
  const beganMs = performance.now()
  const { port, stop } = await rookeryStart(program, parent)
  await produceOne(port)
  const tookMs = performance.now() - beganMs
  await stop()
  return tookMs
}

/** The first run, which warms the compile cache, isn't counted. */
async function shortCommandMs(program: string, parent: string, runs: number): Promise<number[]> {
  const { port, stop } = await rookeryStart(program, parent)
  try {
    await produceOne(port)
    const args = [program, 'topics', 'list', '--bootstrap-server', `127.0.0.1:${port}`]
    return (await repeat(runs + 1, () => exitMs(args))).slice(1)
  } finally {
    await stop()
  }
}

const connectRetryMs = 2
const deadlineMs = 20_000

/** Connects as soon as it can and sends one record; the broker takes the connection before it serves and answers when it does. */
async function produceOne(port: number): Promise<void> {
  const frame = produceFrame(topic, 0, -1, encodeBatch({ recordBytes: 100, batchBytes: 1 }).bytes)
  const giveUpMs = performance.now() + deadlineMs
  for (;;) {
    const answer = await exchange(port, frame)
    if (answer !== undefined) {
      const error = produceError(answer.subarray(4))
      if (error !== 0) throw new Error(`The first record was answered with error ${error}`)
      return
    }
    if (performance.now() > giveUpMs) throw new Error(`Nothing listened on port ${port} within ${deadlineMs} ms`)
    await new Promise((resolve) => setTimeout(resolve, connectRetryMs))
  }
}

/** The answer; undefined when the connection is refused. */
function exchange(port: number, frame: Buffer): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port }, () => socket.write(frame))
    socket.once('error', () => resolve(undefined))
    socket.once('data', (answer: Buffer) => {
      socket.destroy()
      resolve(answer)
    })
  })
}

const settleMs = 1500

/** Of a broker that has nothing to do: measured from outside, on Linux only. */
async function idleRssBytes(program: string, parent: string): Promise<number> {
  const { child, port, stop } = await rookeryStart(program, parent)
  try {
    await produceOne(port)
    await new Promise((resolve) => setTimeout(resolve, settleMs))
    const status = await readFile(`/proc/${child.pid}/status`, 'latin1').catch(() => '')
    return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1] ?? Number.NaN) * 1024
  } finally {
    await stop()
  }
}

function embed(module: string, flags: readonly string[] = []): Promise<Embedded> {
  const child = fork(fileURLToPath(new URL('embed.ts', import.meta.url)), [module, ...flags])
  return new Promise((resolve, reject) => {
    let embedded: Embedded | undefined
    child.once('message', (message: Embedded) => {
      embedded = message
    })
    child.once('exit', (code) => {
      if (embedded === undefined) reject(new Error(`embed.ts ended with code ${code}`))
      else resolve(embedded)
    })
  })
}
