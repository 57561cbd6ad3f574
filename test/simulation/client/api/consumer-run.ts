/**
 * Consumers or workers with a backlog at a healthy cluster. Their handlers block the event loop, and they meet the hardships.
 * Work that can end must end, with its guarantee kept. Where it cannot, `onError` must name the cause.
 */

import { loadShareParts } from '../../../../src/broker/coordinators/share/share-service.ts'
import { connectOn } from '../../../../src/client/api/client.ts'
import { type Cluster, fetchCommitted, fetchShareOffsets } from '../../../../src/client/engine/index.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import type { ConsumedRecord, ExactlyOnceContext } from '../../../../src/client.ts'
import { RookeryError } from '../../../../src/foundation/base/index.ts'
import { collect } from '../../../support/collect.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import { sleep } from '../../simulator/node/world.ts'
import { createSimulation, type SimulatedHost } from '../../simulator/platform/index.ts'
import { Prng } from '../../simulator/platform/prng.ts'
import { hardships, imposeHardships, ProgressChecker } from './hardships.ts'

await Promise.all([loadShareParts(), import('../../../../src/foundation/config/index.ts')])

const group = 'billing'
/** Also the duration of a job's lock. Virtual time has its cost, so it is below the defaults. */
const sessionTimeoutMs = 20_000
const settings = [
  'group.initial.rebalance.delay.ms=0',
  'group.consumer.min.session.timeout.ms=1',
  'group.consumer.min.heartbeat.interval.ms=1',
  `group.consumer.session.timeout.ms=${sessionTimeoutMs}`,
  'group.consumer.heartbeat.interval.ms=2000',
  `group.share.record.lock.duration.ms=${sessionTimeoutMs}`,
]
const maxFreezeMs = 1.5 * sessionTimeoutMs
const maxSilenceMs = 150_000

export type Plan = ReturnType<typeof drawPlan>

function drawPlan(random: Prng) {
  const blockMs = random.pick([0, 0, 0, 600, 3000, 3000, 12_000, 25_000])
  return {
    kind: random.pick(['exactly once', 'exactly once', 'at least once', 'batches', 'worker'] as const),
    blockMs,
    blocks: random.pick(['without an await', 'before an await', 'after an await'] as const),
    recordCount: blockMs === 0 ? random.pick([20, 150]) : Math.min(20, Math.max(2, Math.floor(36_000 / blockMs))),
    outputBytes: blockMs === 0 ? random.pick([10, 12_000]) : 10,
    concurrency: random.pick([1, 1, 3, 10]),
    partitions: random.pick([1, 3]),
    instanceCount: random.pick([1, 1, 2]),
    isClassic: random.chance(0.3),
    // The handlers of a whole backlog block for about a minute at most.
    maxRunMs: 900_000,
    hardships: hardships.filter(() => random.chance(0.25)),
  }
}

/** A handler that outlasts the session is aborted at its next await, and a transaction needs a living member. */
function canEnd({ kind, blockMs, blocks }: Plan): boolean {
  return blockMs < sessionTimeoutMs || (kind !== 'exactly once' && blocks !== 'before an await')
}

export async function runConsumers(seed: number, recordTrace = false, fixed: Partial<Plan> = {}) {
  const random = new Prng(seed, 'consumers')
  const plan = { ...drawPlan(random), ...fixed }
  const simulation = createSimulation({ seed, tracing: recordTrace ? 'lines' : 'none' })
  const site = new Site(simulation, new History([]), 's', 1, settings)
  site.servers[0]!.start()
  await simulation.runUntil(() => site.servers[0]!.isUp)
  const { platform } = simulation.host('admin')
  const admin = await simulation.run(site.connect(platform))
  const kafka = await simulation.run(connectOn(platform, { bootstrapServers: 's1' }))
  for (const topic of ['orders', 'invoices'])
    await simulation.run(kafka.createTopic(topic, { partitions: plan.partitions }))
  const inputs = Array.from({ length: plan.recordCount }, (_, value) => value)
  await simulation.run(Promise.all(inputs.map((value) => kafka.send('orders', { key: `${value}`, value }))))

  let isOver = false
  const checker = new ProgressChecker(simulation, 'The group', maxSilenceMs, () => !isOver)
  const service = new Service(plan, () => checker.heard())
  const hosts = ['a', 'b'].slice(0, plan.instanceCount).map((name) => simulation.host(name))
  const hardshipsEndMs = simulation.nowMs + random.between(1000, 30_000)
  const disturb = () =>
    imposeHardships({
      ...{ simulation, admin, host: 'a', clientId: 'a', random, kinds: plan.hardships, maxFreezeMs },
      ...{ bytesPerSecond: [40_000, 150_000], calmMs: 60_000, isOver: () => simulation.nowMs > hardshipsEndMs },
    })
  const watch = async () => {
    const endMs = simulation.nowMs + plan.maxRunMs
    for (let stored = 0; stored < inputs.length && (canEnd(plan) || !service.knowsOfBlocking);) {
      if (simulation.nowMs > endMs) {
        const text = `${stored} of ${inputs.length} records are finished after ${service.callCount} calls. onError got ${[...service.codes]}`
        throw new PropertyViolation(canEnd(plan) ? 'slow work ends' : 'onError names the cause', text)
      }
      await sleep(platform.timers, 1500)
      const count = await storedCount(admin, plan)
      if (count > stored) checker.heard()
      stored = count
    }
    isOver = true
  }
  const running = hosts.map(async (host, index) => {
    const { done } = await service.start(host)
    await Promise.all([done, index === 0 && disturb()])
    throw new Error('A consumer has ended')
  })
  const failing = running.map((each) =>
    each.catch((error) => Promise.reject(new PropertyViolation('a consumer goes on', `${error}`))),
  )
  try {
    await simulation.run(Promise.race([watch(), ...failing]), { maxVirtualMs: 2 * plan.maxRunMs })
    for (const host of hosts) host.kill()
    if (canEnd(plan)) {
      const outputs = await simulation.run(collect(kafka.read('invoices', { until: 'end' })))
      audit(
        plan,
        inputs,
        service.finished,
        outputs.map(({ keyText }) => Number(keyText)),
      )
    }
  } catch (error) {
    if (error instanceof Error) error.message += ` (${JSON.stringify(plan)})`
    throw error
  }
  const counts = { recordsHandled: service.callCount, hardships: plan.hardships.length, endless: canEnd(plan) ? 0 : 1 }
  return { ...simulation.result(), ...counts, problemsReported: service.codes.size }
}

class Service {
  readonly finished = new Set<number>()
  readonly codes = new Set<unknown>()
  callCount = 0
  knowsOfBlocking = false
  readonly #plan: Plan
  readonly #onHeard: () => void

  constructor(plan: Plan, onHeard: () => void) {
    this.#plan = plan
    this.#onHeard = onHeard
  }

  async start(host: SimulatedHost): Promise<{ readonly done: Promise<void> }> {
    const { kind, concurrency, isClassic, outputBytes } = this.#plan
    const onError = (error: unknown) => {
      const { code, message } = error as Error & { code?: string }
      this.codes.add(code)
      this.knowsOfBlocking ||= /event loop.*worker thread/.test(message)
      this.#onHeard()
    }
    const target = { bootstrapServers: 's1', clientId: host.name }
    const shared = { group, from: 'earliest', concurrency, onError } as const
    if (kind === 'worker')
      return await workOn(host.platform, { ...target, ...shared, topic: 'orders' }, (job) =>
        this.#handle(host, [job.json()], job.signal),
      )
    const kafka = await connectOn(host.platform, target, { isClassic, sessionTimeoutMs })
    const options = { ...shared, topics: 'orders' }
    if (kind === 'batches') {
      return await kafka.consumeBatches({ ...options, maxRecords: 2, maxWaitMs: 500 }, (records, { signal }) =>
        this.#handle(
          host,
          records.map((record) => record.json()),
          signal,
        ),
      )
    }
    const handle = (record: ConsumedRecord, { send, signal }: ExactlyOnceContext) => {
      if (kind === 'exactly once') send('invoices', { key: record.key, value: Buffer.alloc(outputBytes) })
      return this.#handle(host, [record.json()], signal)
    }
    return await kafka.consume({ ...options, exactlyOnce: (kind === 'exactly once') as true }, handle)
  }

  #handle(host: SimulatedHost, values: readonly number[], signal: AbortSignal): unknown {
    const { blockMs, blocks } = this.#plan
    const work = () => blockMs > 0 && host.block(blockMs)
    const wait = () => sleep(host.platform.timers, 5)
    const finish = () => {
      if (!signal.aborted) for (const value of values) this.finished.add(value)
    }
    this.callCount++
    if (blocks === 'after an await') return wait().then(work).then(finish)
    work()
    return blocks === 'before an await' ? wait().then(finish) : finish()
  }
}

/** The records that the cluster holds for finished. */
async function storedCount(admin: Cluster, { kind }: Plan): Promise<number> {
  try {
    const offsets =
      kind === 'worker'
        ? (await fetchShareOffsets(admin, group)).map(({ startOffset }) => startOffset ?? 0)
        : (await fetchCommitted(admin, group, false)).map(({ committedOffset }) => committedOffset)
    return offsets.reduce((sum, offset) => sum + offset, 0)
  } catch (error) {
    if (error instanceof RookeryError) return 0 // the group does not exist yet
    throw error
  }
}

function audit(
  { kind }: Plan,
  inputs: readonly number[],
  finished: ReadonlySet<number>,
  outputs: readonly number[],
): void {
  const skipped = inputs.find((value) => !finished.has(value))
  if (skipped !== undefined) throw new PropertyViolation('no record is skipped', `no handler has finished ${skipped}`)
  if (kind === 'exactly once' && outputs.toSorted((left, right) => left - right).join() !== inputs.join())
    throw new PropertyViolation('each input has one output', `the outputs are ${outputs}`)
}
