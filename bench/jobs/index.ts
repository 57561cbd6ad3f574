import { setTimeout as sleep } from 'node:timers/promises'
import type { Context } from '../benchmark.ts'
import { UsageError } from '../flags.ts'
import { percentile } from '../report/numbers.ts'
import { terminalTable } from '../report/print.ts'
import type { Figures } from '../report/rows.ts'
import { oldBuildOf } from '../rig/against.ts'
import { ownCheckout } from '../rig/machine.ts'
import { inTurn } from '../rig/side-by-side.ts'
import { caseName, type Load, loads, nodeCounts } from './cases.ts'
import { nats } from './nats.ts'
import { rabbitmq } from './rabbitmq.ts'
import { redis } from './redis.ts'
import { rookery } from './rookery.ts'
import type { Side, System } from './system.ts'
import { jobTables } from './tables.ts'

export const view = null

/**
 * jobs: one Node service on Rookery, NATS, Redis and RabbitMQ, each with its own Node client, on one node and on three.
 *
 * Workload: one process sends messages of 200 B as JSON, and consumes them with a handler that only parses them. A run ends
 * when every message is handled. A queue's worker acknowledges each message, and a stream's consumer only its position.
 * The file of each system has its settings. `--against` adds the brokers and the client of another build.
 *
 * scripts/install-rivals.sh installs the other systems. One that is missing is named and left out.
 * To compare: ratios within one run only. The client shares the machine's cores with the servers.
 */
export async function run(context: Context): Promise<void> {
  const { directory, seconds = 1, warmUp = 2 * seconds, runs, rows, results } = context
  const systems = systemsOf(context)
  results.note(`Runs of ${seconds} s after a warm-up of ${warmUp} s, sides in turn`)
  for (const nodeCount of nodeCounts) {
    const isWanted = (isQueue: boolean, load: Load) =>
      (isQueue || load.pauseMs === undefined) && matches(caseName(isQueue, nodeCount, load), rows)
    if (!loads.some((load) => isWanted(true, load) || isWanted(false, load))) continue
    await using stack = new AsyncDisposableStack()
    const sides: Side[] = []
    for (const system of systems) sides.push(...(await system.start({ nodeCount, directory, stack })))
    for (const load of loads) {
      await using channels = new AsyncDisposableStack()
      const services: Service[] = []
      for (const side of sides.filter(({ isQueue }) => isWanted(isQueue, load))) {
        services.push(channels.use(await openService(side, load)))
        await services.at(-1)!.measure(load.pauseMs === undefined ? warmUp : 0)
      }
      for (let run = 0; run < runs; run++) {
        for (const { side, measure } of inTurn(services, run))
          results.add(caseName(side.isQueue, nodeCount, load), side.name, await measure(seconds))
      }
    }
  }
  if (results.rows.length === 0) throw new UsageError('No installed system has such a case: check --rows and --systems')
  for (const table of jobTables(results.rows)) console.log(`\n${terminalTable(table)}`)
}

function systemsOf({ against, directory, systems: wanted }: Context): System[] {
  const before = against === undefined ? [] : [rookery('Rookery before', oldBuildOf({ against, directory }).checkout)]
  const chosen = [rookery('Rookery', ownCheckout), ...before, nats, redis, rabbitmq].filter(({ name }) =>
    matches(name, wanted),
  )
  for (const { name, isInstalled } of chosen)
    if (!isInstalled) console.log(`${name} is left out. scripts/install-rivals.sh installs it`)
  return chosen.filter(({ isInstalled }) => isInstalled)
}

function matches(name: string, texts = ''): boolean {
  return texts
    .toLowerCase()
    .split('|')
    .some((text) => name.toLowerCase().includes(text))
}

interface Service extends AsyncDisposable {
  readonly side: Side
  measure(seconds: number): Promise<Figures>
}

const text = 'x'.repeat(150)
const catchUpTimeoutMs = 120_000
let channelCount = 0

async function openService(side: Side, { callers, pauseMs, concurrency }: Load): Promise<Service> {
  let delays: number[] = []
  const channel = await side.open({
    name: `jobs-${channelCount++}`,
    concurrency,
    handle: ({ sentMs }) => void delays.push(performance.now() - sentMs),
  })
  const measure = async (seconds: number): Promise<Figures> => {
    delays = []
    let sentCount = 0
    const startMs = performance.now()
    const call = async () => {
      do {
        // A fixed pause could fall into step with a worker's polls.
        if (pauseMs !== undefined) await sleep(pauseMs * (0.5 + Math.random()))
        await channel.send({ sequence: sentCount++, sentMs: performance.now(), text })
      } while (performance.now() < startMs + seconds * 1000)
    }
    await Promise.all(Array.from({ length: callers }, call))
    for (const endMs = performance.now() + catchUpTimeoutMs; delays.length < sentCount && performance.now() < endMs; )
      await sleep(1)
    if (delays.length !== sentCount)
      throw new Error(`${side.name} has handled ${delays.length} of ${sentCount} messages`)
    const rate = (sentCount * 1000) / (performance.now() - startMs)
    return { ...(pauseMs === undefined && { 'messages/s': rate }), 'ms p50': percentile(delays, 50) }
  }
  // The first messages wait for the consumer's connections.
  await measure(0)
  return { side, measure, [Symbol.asyncDispose]: async () => void (await channel.close()) }
}
