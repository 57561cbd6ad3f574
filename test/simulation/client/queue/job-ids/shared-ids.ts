/** Several callers add, read, cancel, forget, run, retry and clear the same two ids, and die between their requests. */
import type { Cluster } from '../../../../../src/client/engine/index.ts'
import { rangesOf, readRanges } from '../../../../../src/client/jobs/index.ts'
import type { Job, TrackedQueue } from '../../../../../src/client/queue/index.ts'
import { openQueueOn } from '../../../../../src/client/queue/queue.ts'
import type { RookeryError } from '../../../../../src/foundation/base/index.ts'
import type { ClientPlatform, Platform } from '../../../../../src/foundation/platform/index.ts'
import { sleep } from '../../../simulator/node/world.ts'
import type { Simulation } from '../../../simulator/platform/index.ts'
import { type Deed, judgeSharedId, type Operation, type SharedId } from './model.ts'
import { unlessFault } from './scripts.ts'

/** The queue's topic, and its group. */
export const sharedQueue = 'shared'
const callerNames = ['caller0', 'caller1', 'caller2']
/** After this time the callers take two new ids, so that the search for an order stays short. */
const idLifeMs = 3000
const never = Number.POSITIVE_INFINITY

interface SharedJob {
  readonly shared: SharedId
  readonly kind: 'quick' | 'slow' | 'broken'
  readonly addedAtMs: number
}

export class SharedIds {
  readonly counts = { sharedCalls: 0, deadCallers: 0, retries: 0, clears: 0, unjudgedIds: 0 }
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

  async handle(job: Job<number>, { timers, random }: Platform): Promise<number> {
    const serial = job.json()
    const { shared, kind, addedAtMs } = this.#jobs[serial]!
    // The worker has stored the start some time before.
    shared.operations.push({ kind: 'begin', job: serial, startMs: addedAtMs, endMs: this.#simulation.nowMs })
    await sleep(timers, random.int(kind === 'slow' ? 800 : 10))
    const fails = kind === 'broken' && job.header('__rookery.retry') === undefined
    shared.operations.push({
      kind: fails ? 'fail' : 'succeed',
      job: serial,
      startMs: this.#simulation.nowMs,
      endMs: never,
    })
    if (fails) job.reject('Broken')
    return serial
  }

  /** Call once no job waits or runs. It throws the first violation. */
  async judge(cluster: Cluster): Promise<void> {
    const queue = await this.#open(cluster.platform)
    const queued = new Set<number>()
    await readRanges(cluster, await rangesOf(cluster, sharedQueue), (record) => queued.add(Number(`${record.value}`)))
    const [{ jobs: delayed }, counts] = [await queue.list('scheduled'), await queue.counts()]
    if (counts.waiting !== 0 || counts.scheduled !== delayed.length || counts.upperBounds !== undefined)
      throw new Error(`counts agree: ${JSON.stringify(counts)}, and ${delayed.length} jobs are listed as scheduled`)
    for (const shared of this.#ids.values()) {
      const { id, operations } = shared
      await this.#note(operations, { kind: 'get' }, () => statusText(queue, id))
      const isHeld = (await queue.find(id)).heldUntil !== undefined
      const rest = {
        kind: 'rest',
        isHeld,
        delayed: delayed.find((job) => job.id === id)?.json() as number | undefined,
      } as const
      await this.#note(operations, rest, async () => 'seen')
      const own = new Set([...queued].filter((serial) => this.#jobs[serial]!.shared === shared))
      const clears = this.#clears.filter(({ endMs }) => endMs >= operations[0]!.startMs)
      // A read that has failed says nothing.
      const known = operations.filter(({ kind, answer }) => kind !== 'get' || answer !== undefined)
      if (!judgeSharedId({ ...shared, operations: [...known, ...clears] }, own)) this.counts.unjudgedIds++
    }
  }

  #open(platform: ClientPlatform): Promise<TrackedQueue> {
    return openQueueOn(platform, { ...this.#target, topic: sharedQueue, track: { group: sharedQueue, for: '2h' } })
  }

  async #callUntil(name: string, endMs: number): Promise<void> {
    const { platform } = this.#simulation.host(name)
    let queue: TrackedQueue | undefined
    while (this.#simulation.nowMs < endMs) {
      queue ??= await this.#open(platform).catch(unlessFault)
      if (queue !== undefined) await this.#call(queue, platform)
      await sleep(platform.timers, platform.random.int(2) * platform.random.int(500))
    }
    this.#ended.add(name)
  }

  async #call(queue: TrackedQueue, { random }: Platform): Promise<void> {
    const index = random.int(2)
    const id = `shared-${Math.floor(this.#simulation.nowMs / idLifeMs)}-${index}`
    const shared = this.#ids.get(id) ?? { id, isFreedAtEnd: index === 0, operations: [] }
    this.#ids.set(id, shared)
    const note = (deed: Deed, call: () => Promise<unknown>) => this.#note(shared.operations, deed, call)
    const choice = random.int(30)
    this.counts.sharedCalls++
    if (choice < 10) {
      const kind = (['quick', 'slow', 'broken'] as const)[random.int(3)]!
      const job = this.#jobs.push({ shared, kind, addedAtMs: this.#simulation.nowMs }) - 1
      const isDelayed = choice < 3
      const unique = { for: '2h', until: shared.isFreedAtEnd ? ('finished' as const) : undefined }
      await note({ kind: 'add', job, isDelayed }, () =>
        queue.add(job, { id, unique, delay: isDelayed ? '1h' : 0 }).then(() => 'added'),
      )
    } else if (choice < 17) await note({ kind: 'get' }, () => statusText(queue, id))
    else if (choice < 21) await note({ kind: 'cancel' }, () => queue.cancel(id))
    else if (choice < 23) await note({ kind: 'forget' }, () => queue.forget(id))
    else if (choice < 26) {
      const orHeld = (error: RookeryError) => (error.code === 'ID_HELD' ? error.code : Promise.reject(error))
      await note({ kind: 'runNow' }, () => queue.runNow(id, sharedQueue).catch(orHeld))
    } else if (choice < 29) await this.#retry(queue)
    else {
      const state = index === 0 ? 'waiting' : 'scheduled'
      const deed = { kind: index === 0 ? 'clearWaiting' : 'clearScheduled' } as const
      await this.#note(this.#clears, deed, () => queue.clear(state).then(() => this.counts.clears++))
    }
  }

  async #retry(queue: TrackedQueue): Promise<void> {
    const [failed] = (await queue.list('failed').catch(unlessFault))?.jobs ?? []
    if (failed === undefined) return
    const job = failed.json() as number
    await this.#note(this.#jobs[job]!.shared.operations, { kind: 'retry', job }, async () => {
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
