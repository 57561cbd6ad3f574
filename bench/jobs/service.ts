import { setTimeout as sleep } from 'node:timers/promises'
import { percentile } from '../report/numbers.ts'
import type { Figures } from '../report/rows.ts'
import { isWarm, type Window } from '../rig/warm-up.ts'
import type { Load } from './cases.ts'
import type { Side } from './system.ts'

/** A sender and a consumer on a new channel of one side. */
export interface Service extends AsyncDisposable {
  readonly side: Side
  readonly sentCount: number
  measure(seconds: number): Promise<Figures>
}

export interface WarmUp {
  readonly warmUpSeconds: number
  readonly isSteady: boolean
}

const text = 'x'.repeat(150)
const catchUpTimeoutMs = 120_000
/** As Kafka's in the comparison of throughput. */
const windowSeconds = 2
let channelCount = 0

/** Runs the load until its rate has stopped rising and the servers' compilers are nearly idle, or for `maxSeconds`. */
export async function warmUp({ side, measure }: Service, maxSeconds: number): Promise<WarmUp> {
  const windows: Window[] = []
  const startMs = performance.now()
  const elapsedSeconds = () => (performance.now() - startMs) / 1000
  const compilerSeconds = () => side.compilerSeconds?.() ?? 0
  do {
    const [compilerBefore, secondsBefore] = [compilerSeconds(), elapsedSeconds()]
    const figures = await measure(Math.min(windowSeconds, maxSeconds))
    const compilerShare = (compilerSeconds() - compilerBefore) / (elapsedSeconds() - secondsBefore)
    windows.push({ cost: 1 / figures['messages/s']!, compilerShare })
  } while (!isWarm(windows) && elapsedSeconds() < maxSeconds)
  return { warmUpSeconds: Math.round(elapsedSeconds()), isSteady: isWarm(windows) }
}

export async function openService(side: Side, { callers, pauseMs, concurrency, ids }: Load): Promise<Service> {
  let delays: number[] = []
  let sequence = 0
  const channel = await side.open({
    name: `jobs-${channelCount++}`,
    concurrency,
    ...(ids && { ids }),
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
        sentCount++
        await channel.send({ sequence: sequence++, sentMs: performance.now(), text })
      } while (performance.now() < startMs + seconds * 1000)
    }
    await Promise.all(Array.from({ length: callers }, call))
    for (const endMs = performance.now() + catchUpTimeoutMs; delays.length < sentCount && performance.now() < endMs;)
      await sleep(1)
    if (delays.length !== sentCount)
      throw new Error(`${side.name} has handled ${delays.length} of ${sentCount} messages`)
    const rate = (sentCount * 1000) / (performance.now() - startMs)
    return { ...(pauseMs === undefined && { 'messages/s': rate }), 'ms p50': percentile(delays, 50) }
  }
  // The first messages wait for the consumer's connections.
  await measure(0)
  return {
    side,
    measure,
    get sentCount() {
      return sequence
    },
    [Symbol.asyncDispose]: async () => void (await channel.close()),
  }
}
