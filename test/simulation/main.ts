/**
 * Runs simulated nodes, or clusters of them, from seeds until one breaks a promise, or all are done.
 *
 *     npm run simulate -- --seeds 1000 --from 1 [--cluster [--separate-roles] [--transactions] [--compaction] [--consumer-groups] [--zookeeper]] [--queues] [--schedules] [--bad-disks] [--tiered] [--threads] [--power-losses] [--keep-going] [--state FILE] [--twice] [--log]
 *
 * `--cluster`: three nodes, and in a tenth of the seeds three brokers and three controllers; `--separate-roles`: in all. `--power-losses`: every fault is a
 * power loss (of one node). `--keep-going`: doesn't end at the first failure. `--state`: how far it came is kept there, and the same command
 * goes on from there. `--twice`: runs each seed twice and compares the traces. `--log`: prints the node's log, its times in virtual
 * time. A failure prints its seed and the command that replays it. Runs that take long tell now and then how far they are; SIGINT ends
 * them after the seed that runs. `--transactions` adds transactional clients, and implies `--cluster`.
 * `--compaction` adds tombstones and transactions in a topic that is compacted all the time, and implies it too.
 * `--consumer-groups` adds members with the consumer protocol, and implies it too.
 * `--threads` gives each start of a broker 1 to 4 data threads, with late messages between them.
 * `--queues` runs a cluster whose only clients are those of a share group.
 * `--bad-disks` runs short scenarios of three brokers whose disks fail.
 * `--tiered` runs short scenarios of a tiered topic whose store fails.
 * `--schedules` runs one whose only clients schedule, replace and cancel records.
 * `--zookeeper` also implies it, and runs ZooKeeper mode with faults of the ensemble.
 */
import { parseArgs } from 'node:util'
import type { Clock } from '../../src/platform/index.ts'
import { createLogger } from '../../src/telemetry/index.ts'
import { runBadDisks } from './bad-disks/run.ts'
import { runCluster } from './cluster/run.ts'
import { runNode } from './node/run.ts'
import { addUp, progressLine, resumed, save, summary } from './progress.ts'
import { runSchedules } from './schedules/run.ts'
import { runQueue } from './share/run.ts'
import { runTiered } from './tiered/run.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    from: { type: 'string', default: '1' },
    cluster: { type: 'boolean', default: false },
    'separate-roles': { type: 'boolean', default: false },
    'power-losses': { type: 'boolean', default: false },
    transactions: { type: 'boolean', default: false },
    compaction: { type: 'boolean', default: false },
    'consumer-groups': { type: 'boolean', default: false },
    zookeeper: { type: 'boolean', default: false },
    'bad-disks': { type: 'boolean', default: false },
    tiered: { type: 'boolean', default: false },
    queues: { type: 'boolean', default: false },
    schedules: { type: 'boolean', default: false },
    threads: { type: 'boolean', default: false },
    twice: { type: 'boolean', default: false },
    log: { type: 'boolean', default: false },
    'keep-going': { type: 'boolean', default: false },
    state: { type: 'string' },
  },
})
const first = Number(values.from)
const count = Number(values.seeds)
const powerLossesOnly = values['power-losses']

/** What a run tells, of one node or of several; numbers are added up. */
interface Result {
  readonly traceHash: string
  readonly traceLines: readonly string[]
  readonly events: number
  readonly virtualMs: number
  readonly [count: string]: number | string | readonly string[]
}

/** Between two lines that tell how far it is, and two notes in the state file. */
const reportMs = 20_000
const saveMs = 1000

const flags = [
  'cluster',
  'separate-roles',
  'transactions',
  'compaction',
  'consumer-groups',
  'zookeeper',
  'queues',
  'bad-disks',
  'tiered',
  'schedules',
  'threads',
  'power-losses',
  'twice',
] as const
const command = ['npm run simulate --', ...flags.filter((flag) => values[flag]).map((flag) => `--${flag}`)].join(' ')
const progress = resumed(values.state, command, first, count)
let isInterrupted = false
process.once('SIGINT', () => {
  isInterrupted = true
})
let reportedMs = performance.now()
let savedMs = 0
while (progress.next < first + count && !isInterrupted) {
  const seed = progress.next
  const startedMs = performance.now()
  try {
    const result = await run(seed)
    if (values.twice) compare(result, await run(seed), seed)
    addUp(progress.totals, result)
    progress.passed++
  } catch (error) {
    progress.failed.push(seed)
    console.error(`Seed ${seed} failed:`, error)
    console.error(`Replay it: ${command} --seeds 1 --from ${seed} --log\n`)
  }
  const nowMs = performance.now()
  progress.next = seed + 1
  progress.spentMs += nowMs - startedMs
  progress.slowestMs = Math.max(progress.slowestMs, nowMs - startedMs)
  if (nowMs - savedMs > saveMs) {
    save(values.state, progress)
    savedMs = nowMs
  }
  if (nowMs - reportedMs > reportMs) {
    console.error(progressLine(progress))
    reportedMs = nowMs
  }
  if (progress.failed.length > 0 && !values['keep-going']) break
}
save(values.state, progress)
if (progress.failed.length > 0) process.exitCode = 1
if (progress.next < first + count)
  console.log(`Not all was run: go on with --from ${progress.next}, or with the same --state`)
console.log(summary(progress))

async function run(seed: number): Promise<Result> {
  const { threads, twice: recordTrace } = values
  const logger = (name: string, clock: Pick<Clock, 'now'>) =>
    createLogger({ level: 'info', destination: process.stdout, format: 'human', name, clock }).child({ node: name })
  if (values['bad-disks'])
    return await runBadDisks({ seed, threads, recordTrace, ...(values.log ? { createLogger: logger } : {}) })
  if (values.tiered)
    return await runTiered({ seed, threads, recordTrace, ...(values.log ? { createLogger: logger } : {}) })
  if (values.queues)
    return await runQueue({ seed, threads, recordTrace, ...(values.log ? { createLogger: logger } : {}) })
  if (values.schedules) {
    const { zookeeper } = values
    return await runSchedules({
      seed,
      threads,
      zookeeper,
      recordTrace,
      ...(values.log ? { createLogger: logger } : {}),
    })
  }
  if (values.cluster || values.transactions || values.compaction || values['consumer-groups'] || values.zookeeper) {
    const result = await runCluster({
      seed,
      threads,
      recordTrace,
      transactions: values.transactions,
      compaction: values.compaction,
      consumerGroups: values['consumer-groups'],
      zookeeper: values.zookeeper,
      ...(values['separate-roles'] ? { separateRoles: true } : {}),
      ...(powerLossesOnly ? { faults: ['power-loss'] } : {}),
      ...(values.log ? { createLogger: logger } : {}),
    })
    return { ...result }
  }
  const createNodeLogger = (clock: Pick<Clock, 'now'>) => logger('node', clock)
  const result = await runNode({
    seed,
    threads,
    powerLossesOnly,
    recordTrace,
    ...(values.log ? { createLogger: createNodeLogger } : {}),
  })
  return { ...result }
}

function compare(result: Result, again: Result, seed: number): void {
  if (result.traceHash === again.traceHash) return
  const at = result.traceLines.findIndex((line, i) => line !== again.traceLines[i])
  throw new Error(`Two runs of seed ${seed} part at call ${at}:\n  ${result.traceLines[at]}\n  ${again.traceLines[at]}`)
}
