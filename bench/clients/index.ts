import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../../src/foundation/base/index.ts'
import { killedAtExit } from '../../test/support/processes/killed-at-exit.ts'
import { runFault } from '../../test/system/client-faults/run.ts'
import type { Context } from '../benchmark.ts'
import { UsageError } from '../flags.ts'
import { percentile } from '../report/numbers.ts'
import type { Figures } from '../report/rows.ts'
import { createTopic } from '../rig/create-topic.ts'
import { ownCheckout } from '../rig/machine.ts'
import { MeteredCluster } from '../rig/metered-cluster.ts'
import { inTurn } from '../rig/side-by-side.ts'
import { builtClient, type ContenderName, confluentFolder } from './contenders.ts'
import type { Measured, Task } from './process.ts'

type Side = ReturnType<typeof forkContender>
type Note = (name: string, client: ContenderName, sample: Figures) => void

const loads = [
  { name: '100 B', valueBytes: 100, count: 300_000 },
  { name: '1 KiB', valueBytes: 1024, count: 60_000 },
] as const
const kinds = ['produce', 'consume'] as const
const partitions = 100
/** Latency is mostly the broker's, and changes from second to second. So the clients take many short turns. */
const latencyTurns = 20
const recordsPerTurn = 50
const smallPackage = join(ownCheckout, 'dist-client')

/**
 * clients: `rookery/client` beside kafkajs, @platformatic/kafka and Confluent's client, on one node with its defaults.
 *
 * Workload: keyed records over 100 partitions, idempotent, with acks=all. A producer hands over 5,000 records and awaits
 * them: in one call, or for `rookery/client` in one call each. A consumer is the only member of a new group, and reads with
 * read_committed through its fastest interface. Its rate counts from its first record to its last. Its processor time
 * counts from its start, because some clients decode a whole response before they hand over a record. Latency is the
 * median of single records that are sent one after the other, with no linger.
 *
 * Each client has its own process, which is warmed up first. Processor time includes all threads of that process.
 * The dead machine is that of test/system/client-faults/, and needs Linux's network namespaces.
 * It measures the built bundle, so run `npm run build` first. Confluent's client needs `scripts/build-apps.sh`.
 * To compare: ratios within one run only. Records per second also depend on the broker, which shares the cores.
 */
export async function run({ runs, results }: Context): Promise<void> {
  if (!existsSync(builtClient)) throw new UsageError('The benchmark measures the built client: run `npm run build`')
  const hasConfluent = existsSync(confluentFolder)
  if (!hasConfluent) console.log("Confluent's client is left out: scripts/build-apps.sh installs it\n")
  const names: ContenderName[] = [
    'kafkajs',
    'platformatic',
    ...(hasConfluent ? (['confluent'] as const) : []),
    'rookery',
  ]
  const note: Note = (...args) => results.add(...args)
  {
    await using broker = await MeteredCluster.rookery({ config: { 'group.initial.rebalance.delay.ms': 0 } })
    const { port } = broker
    using stack = new DisposableStack()
    const sides = names.map((name) => stack.use(forkContender(name, port)))
    await createTopic(port, 'sink', partitions, {})
    for (const load of loads) {
      await createTopic(port, `full-${load.valueBytes}`, partitions, {})
      await sides.at(-1)!.run({ kind: 'produce', topic: `full-${load.valueBytes}`, ...load })
    }
    for (const measure of [measureLatency, measureThroughput]) {
      await measure(sides, () => undefined) // the warm-up
      for (let run = 0; run < runs; run++) await measure(inTurn(sides, run), note)
    }
  }
  for (let run = 0; run < runs; run++) measurePackage(note)
  for (let run = 0; run < runs && process.platform === 'linux'; run++) await measureDeadMachine(note)
}

async function measureThroughput(sides: readonly Side[], note: Note): Promise<void> {
  for (const kind of kinds) {
    for (const load of loads) {
      for (const side of sides) {
        const topic = kind === 'produce' ? 'sink' : `full-${load.valueBytes}`
        const { cpuMs, wallMs, count } = await side.run({ kind, topic, ...load })
        note(`${kind} ${load.name}`, side.name, {
          'records/s': (count * 1000) / wallMs,
          'CPU µs/record': (cpuMs * 1000) / load.count,
        })
      }
    }
  }
}

async function measureLatency(sides: readonly Side[], note: Note): Promise<void> {
  const medians = new Map(sides.map((side) => [side, [] as number[]]))
  for (let turn = 0; turn < latencyTurns; turn++) {
    for (const side of inTurn(sides, turn)) {
      const { wallMs } = await side.run({ kind: 'latency', topic: 'sink', valueBytes: 100, count: recordsPerTurn })
      medians.get(side)!.push(wallMs)
    }
  }
  for (const [{ name }, values] of medians) note('a single record', name, { ms: percentile(values, 50) })
}

function measurePackage(note: Note): void {
  const files = readdirSync(smallPackage, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  const sizeBytes = files.reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0)
  note('rookery-client installed', 'rookery', { MB: sizeBytes / 1e6 })
  const program = `const startMs = performance.now()
await import('rookery-client')
const ms = performance.now() - startMs
console.log(String(ms))`
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', program], { cwd: smallPackage })
  note('importing it', 'rookery', { ms: Number(output) })
}

async function measureDeadMachine(note: Note): Promise<void> {
  try {
    const { gapsMs, errors, differences } = await runFault('a dead machine', join(ownCheckout, 'dist/cli/main.js'))
    if (errors.length + differences.length > 0) throw new Error([...errors, ...differences].join('\n'))
    note('dead machine', 'rookery', {
      's without writes': gapsMs.writes / 1000,
      's without reads': gapsMs.reads / 1000,
    })
  } catch (error) {
    // The other figures have taken minutes, and are still worth showing.
    console.error(`A dead machine was not measured: ${messageOf(error)}`)
    process.exitCode = 1
  }
}

function forkContender(name: ContenderName, port: number) {
  const child = fork(join(import.meta.dirname, 'process.ts'), [name, `127.0.0.1:${port}`])
  killedAtExit.add(child)
  const ended = new AbortController()
  child.once('exit', (code) => ended.abort(new Error(`The process of ${name} has ended with ${code}`)))
  return {
    name,
    async run(task: Task): Promise<Measured> {
      child.send(task)
      return (await once(child, 'message', { signal: ended.signal }))[0]
    },
    [Symbol.dispose]: () => void child.kill('SIGKILL'),
  }
}
