/** Several callers add, read, cancel, forget, run, retry and clear the same two ids, and die between their requests. */
import type { Cluster } from '../../../../../src/client/engine/index.ts'
import { headerOf, rangesOf, readRanges } from '../../../../../src/client/jobs/index.ts'
import type { Job, TrackedQueue } from '../../../../../src/client/queue/index.ts'
import { openQueueOn } from '../../../../../src/client/queue/queue.ts'
import type { RookeryError } from '../../../../../src/foundation/base/index.ts'
import { jobHeaders } from '../../../../../src/foundation/jobs/index.ts'
import type { ClientPlatform, Platform } from '../../../../../src/foundation/platform/index.ts'
import { sleep } from '../../../simulator/node/world.ts'
import type { Simulation } from '../../../simulator/platform/index.ts'
import { type Deed, judgeSharedId, type Operation, type SharedId } from './model.ts'
import { unlessFault } from './scripts.ts'
import { judgeBacklog, judgeViews } from './views.ts'

/** The queue's topic, and its group. */
export const sharedQueue = 'shared'
const callerNames = ['caller0', 'caller1', 'caller2']
/** After this time the callers take two new ids, so that the search for an order stays short. */
const idLifeMs = 3000
/** Some ids have holds or states that run out while the callers use them. */
const shortHoldsMs = [300, 1200]
const shortStateMs = 700
const longMs = 7_200_000
const never = Number.POSITIVE_INFINITY

interface SharedJob {
  readonly shared: SharedId
  /** Its number among the jobs of its id. */
  readonly job: number
  readonly kind: 'quick' | 'slow' | 'broken'
  readonly addedAtMs: number
}

export class SharedIds {
  readonly counts = {
    sharedCalls: 0,
    deadCallers: 0,
    retries: 0,
    clears: 0,
    expiredHolds: 0,
    expiredStates: 0,
    markedBounds: 0,
    sharedIds: 0,
    unjudgedIds: 0,
  }
  readonly #simulation: Simulation
  readonly #target: { bootstrapServers: string; timeoutMs: number }
  readonly #ids = new Map<string, SharedId>()
  /** By serial. */
  readonly #jobs: SharedJob[] = []
  /** They concern every id. */
  readonly #clears: Operation[] = []
  /** By host: its caller has returned from its last call. */
  readonly #ended = new Set<string>()

  constructor(simulation: Simulation, target: { bootstrapServers: string; timeoutMs: number }) {
    this.#simulation = simulation
    this.#target = target
  }

  async run({ timers, random }: Platform, endMs: number): Promise<void> {
    for (const name of callerNames) void this.#callUntil(name, endMs)
    while (this.#simulation.nowMs < endMs) {
      await sleep(timers, random.int(6000))
      const name = callerNames[random.int(callerNames.length)]!
      if (this.#ended.has(name)) continue
      const host = this.#simulation.host(name)
      host.kill()
      host.restart()
      this.counts.deadCallers++
      void this.#callUntil(name, endMs)
    }
    while (this.#ended.size < callerNames.length) await sleep(timers, 200)
  }

  async handle(running: Job<number>, { timers, random }: Platform): Promise<number> {
    const { shared, job, kind, addedAtMs } = this.#jobs[running.json()]!
    const isRerun = running.deliveryCount > 1
    // The worker has stored the start some time before.
    shared.operations.push({ kind: 'begin', job, isRerun, startMs: addedAtMs, endMs: this.#simulation.nowMs })
    await sleep(timers, random.int(kind === 'slow' ? 800 : 10))
    const fails = kind === 'broken' && running.header('__rookery.retry') === undefined
    shared.operations.push({
      kind: fails ? 'fail' : 'succeed',
      job,
      startMs: this.#simulation.nowMs,
      endMs: never,
    })
    if (fails) running.reject('Broken')
    return job
  }

  /** Call once no job waits or runs. It throws the first violation. */
  async judge(cluster: Cluster): Promise<void> {
    const { clock, timers } = cluster.platform
    await sleep(timers, Math.max(...shortHoldsMs, shortStateMs))
    const queue = await this.#open(cluster.platform, never)
    const wallOffsetMs = clock.now() - Math.floor(this.#simulation.nowMs)
    const queuedAtMs = new Map<SharedJob, number>()
    await readRanges(cluster, await rangesOf(cluster, sharedQueue), (record) => {
      const job = this.#jobs[Number(`${record.value}`)]!
      if (!queuedAtMs.has(job)) queuedAtMs.set(job, Number(headerOf(record, jobHeaders.queuedAt)) - wallOffsetMs)
    })
    const restOf = await judgeViews(queue, (serial) => this.#jobs[serial]!.job)
    for (const shared of this.#ids.values()) {
      const { id, operations } = shared
      const own = new Map([...queuedAtMs].flatMap(([each, atMs]) => (each.shared === shared ? [[each.job, atMs]] : [])))
      await this.#note(operations, await restOf(shared, this.#clears), async () => 'seen')
      await this.#note(operations, { kind: 'get' }, () => statusText(queue, id))
      this.#countExpiries(shared, [...own.values()])
      const clears = this.#clears.filter(({ endMs }) => endMs >= operations[0]!.startMs)
      // A read that has failed says nothing.
      const known = operations.filter(({ kind, answer }) => kind !== 'get' || answer !== undefined)
      if (!judgeSharedId({ ...shared, operations: [...known, ...clears] }, own)) this.counts.unjudgedIds++
    }
    const plain = await openQueueOn(cluster.platform, { ...this.#target, topic: sharedQueue })
    this.counts.markedBounds = await judgeBacklog(queue, plain, sharedQueue)
  }

  /** Counts only those that ran out before the last call with their id. */
  #countExpiries({ operations, holdMs, stateMs }: SharedId, queuedAtMs: readonly number[]): void {
    const lastMs = operations.findLast(({ kind }) => kind === 'add' || kind === 'cancel')?.startMs ?? 0
    const expired = (forMs: number) =>
      queuedAtMs.filter((atMs, index) => atMs + forMs <= Math.min(queuedAtMs[index + 1] ?? never, lastMs)).length
    this.counts.sharedIds++
    this.counts.expiredHolds += expired(holdMs)
    this.counts.expiredStates += expired(stateMs)
  }

  #open(platform: ClientPlatform, stateMs: number): Promise<TrackedQueue> {
    const track = { group: sharedQueue, for: Math.min(stateMs, longMs) }
    return openQueueOn(platform, { ...this.#target, topic: sharedQueue, track })
  }

  async #callUntil(name: string, endMs: number): Promise<void> {
    const { platform } = this.#simulation.host(name)
    /** By `stateMs`. */
    const queues = new Map<number, TrackedQueue | undefined>()
    while (this.#simulation.nowMs < endMs) {
      const shared = this.#pickId(platform)
      const queue = queues.get(shared.stateMs) ?? (await this.#open(platform, shared.stateMs).catch(unlessFault))
      queues.set(shared.stateMs, queue)
      if (queue !== undefined) await this.#call(queue, shared, platform)
      await sleep(platform.timers, platform.random.int(2) * platform.random.int(500))
    }
    this.#ended.add(name)
  }

  #pickId({ random }: Platform): SharedId {
    const index = random.int(2)
    const id = `shared-${Math.floor(this.#simulation.nowMs / idLifeMs)}-${index}`
    const shared = this.#ids.get(id) ?? {
      id,
      isFreedAtEnd: index === 0,
      holdMs: shortHoldsMs[random.int(4)] ?? never,
      stateMs: random.int(3) === 0 ? shortStateMs : never,
      operations: [],
    }
    this.#ids.set(id, shared)
    return shared
  }

  async #call(queue: TrackedQueue, shared: SharedId, { random }: Platform): Promise<void> {
    const { id, isFreedAtEnd, holdMs, operations } = shared
    const note = (deed: Deed, call: () => Promise<unknown>) => this.#note(operations, deed, call)
    const choice = random.int(30)
    this.counts.sharedCalls++
    if (choice < 10) {
      const kind = (['quick', 'slow', 'broken'] as const)[random.int(3)]!
      const job = operations.filter((each) => each.kind === 'add').length
      const serial = this.#jobs.push({ shared, job, kind, addedAtMs: this.#simulation.nowMs }) - 1
      const isDelayed = choice < 3
      const unique = { for: Math.min(holdMs, longMs), until: isFreedAtEnd ? ('finished' as const) : undefined }
      await note({ kind: 'add', job, isDelayed }, () =>
        queue.add(serial, { id, unique, delay: isDelayed ? '1h' : 0 }).then(() => 'added'),
      )
    } else if (choice < 17) await note({ kind: 'get' }, () => statusText(queue, id))
    else if (choice < 21) await note({ kind: 'cancel' }, () => queue.cancel(id))
    else if (choice < 23) await note({ kind: 'forget' }, () => queue.forget(id))
    else if (choice < 26) {
      const orHeld = (error: RookeryError) => (error.code === 'ID_HELD' ? error.code : Promise.reject(error))
      await note({ kind: 'runNow' }, () => queue.runNow(id, sharedQueue).catch(orHeld))
    } else if (choice < 29) await this.#retry(queue)
    else {
      const state = isFreedAtEnd ? 'waiting' : 'scheduled'
      const deed = { kind: isFreedAtEnd ? 'clearWaiting' : 'clearScheduled' } as const
      await this.#note(this.#clears, deed, () => queue.clear(state).then(() => this.counts.clears++))
    }
  }

  async #retry(queue: TrackedQueue): Promise<void> {
    const [failed] = (await queue.list('failed').catch(unlessFault))?.jobs ?? []
    if (failed === undefined) return
    const { shared, job } = this.#jobs[failed.json() as number]!
    await this.#note(shared.operations, { kind: 'retry', job }, async () => {
      const { retried } = await queue.retry([failed])
      this.counts.retries += retried.length
      // The job may stay listed after an error, which counts as a failed call.
      return retried.length > 0 ? 'retried' : Promise.reject(notRetried)
    })
  }

  async #note(operations: Operation[], deed: Deed, call: () => Promise<unknown>): Promise<void> {
    const operation: Operation = { ...deed, startMs: this.#simulation.nowMs, endMs: never }
    operations.push(operation)
    await call().then(
      (answer) => Object.assign(operation, { answer: `${answer}`, endMs: this.#simulation.nowMs }),
      (error: unknown) => error === notRetried || unlessFault(error),
    )
  }
}

const notRetried = Symbol('not retried')

async function statusText(queue: TrackedQueue, id: string): Promise<string> {
  const { state = 'none', result } = (await queue.get(id)) ?? {}
  if (state === 'done') return `done ${result}`
  return ['waiting', 'running', 'scheduled'].includes(state) ? 'open' : state
}
