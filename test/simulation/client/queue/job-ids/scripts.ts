/** What applications do with one id. Each script has an id of its own, so that its history can be judged alone. */
import type { StateRecords } from '../../../../../src/client/jobs/index.ts'
import type { AddOptions, Queue, TrackedQueue } from '../../../../../src/client/queue/index.ts'
import { RookeryError } from '../../../../../src/foundation/base/index.ts'
import { stateKey, stateName } from '../../../../../src/foundation/jobs/index.ts'
import type { Platform } from '../../../../../src/foundation/platform/index.ts'
import { sleep } from '../../../simulator/node/world.ts'
import type { AddedJob, Call, IdHistory, Kind } from './judge.ts'

export const longMs = 3_600_000
export const shortMs = 3000

/** The handles of one application for the same queue. */
export interface Application {
  readonly plain: Queue
  /** By `track.for`. */
  readonly tracked: ReadonlyMap<number, TrackedQueue>
  readonly records: StateRecords
}

export interface Stage {
  readonly platform: Platform
  readonly applications: readonly Application[]
  /** By serial. */
  readonly jobs: AddedJob[]
  /** Opens a transaction with this tombstone in the schedule topic, and aborts it after a while. */
  readonly writeAndAbort: (key: Buffer) => void
}

export function unlessFault(error: unknown): undefined {
  if (!(error instanceof RookeryError)) throw error
}

export class Script {
  readonly history: IdHistory
  readonly #stage: Stage

  constructor(id: string, stage: Stage) {
    this.#stage = stage
    const isUnique = this.#chance(0.6)
    const until = this.#pick([undefined, undefined, 'started', 'finished'] as const)
    const unique = isUnique ? { for: this.#pick([shortMs, longMs, longMs]), until } : undefined
    const trackMs = this.#pick([shortMs, longMs, longMs, ...(isUnique ? [undefined] : [])])
    this.history = { id, unique, trackMs, jobs: [], forgets: [], cancels: [], reads: [] }
  }

  async run(): Promise<void> {
    await (this.history.unique === undefined ? this.#followOneJob() : this.#addAgainAndAgain())
  }

  /** Resolves with false if the call has failed. */
  async read(): Promise<boolean> {
    const { id, reads, trackMs } = this.history
    if (trackMs === undefined) return true
    const startMs = this.#nowMs
    const reading = this.#tracked.get(id).then((status) => reads.push({ startMs, endMs: this.#nowMs, status }))
    return (await reading.catch(unlessFault)) !== undefined
  }

  async #followOneJob(): Promise<void> {
    const isCancelled = this.#chance(0.5)
    const kinds: Kind[] = ['quick', 'slow', 'flaky', 'broken']
    if (isCancelled && this.history.trackMs === longMs) kinds.push('endless')
    const job = await this.#add(this.#pick(kinds), { delay: this.#pick([0, 0, 0, 20, 400, 2000]) })
    const reading = [0, 1].map(async () => {
      for (let count = 0; count < 4; count++) await this.read().then(() => this.#pause(900))
    })
    if (isCancelled) {
      await this.#pause(this.#pick([1, 30, 500, 2500]))
      // An endless job must be cancelled, also if its `add` has failed and arrives late.
      const mustEnd = () => job.kind === 'endless' && (job.endMs < Number.POSITIVE_INFINITY || job.runs.length > 0)
      while (!(await this.#cancel()) && mustEnd()) await this.#pause(500)
    }
    await Promise.all(reading)
  }

  async #addAgainAndAgain(): Promise<void> {
    const { id, unique, forgets, trackMs } = this.history
    for (let count = 0; count < 4; count++) {
      const add = () =>
        this.#add(this.#pick(['quick', 'slow', 'flaky'] as const), { unique, delay: this.#pick([0, 0, 0, 300, 1500]) })
      await Promise.all(this.#chance(0.3) ? [add(), add()] : [add()])
      if (this.#chance(0.8)) await this.#waitUntilLeft()
      await this.#pause(this.#pick([1, 1, 100, 1500, 4000]))
      const choice = this.#stage.platform.random.int(7)
      if (choice === 0) await this.#call(forgets, () => this.#application.plain.forget(id))
      else if (choice === 1 && trackMs !== undefined) await this.#cancel()
      else if (choice === 2 && this.#chance(0.3)) this.#stage.writeAndAbort(stateKey(stateName('hold', id)))
      else await this.read()
    }
  }

  async #add(kind: Kind, options: AddOptions & { delay: number }): Promise<AddedJob> {
    const { id, jobs, trackMs } = this.history
    const never = Number.POSITIVE_INFINITY
    const job: AddedJob = {
      serial: this.#stage.jobs.length,
      kind,
      delayMs: options.delay,
      startMs: this.#nowMs,
      endMs: never,
      leftMs: never,
      runs: [],
    }
    this.#stage.jobs.push(job)
    jobs.push(job)
    const queue = trackMs === undefined ? this.#application.plain : this.#tracked
    const adding = queue.add(job.serial, { id, attempts: 3, backoff: { initialMs: 300 }, ...options })
    if (await adding.catch(unlessFault)) job.endMs = this.#nowMs
    return job
  }

  /** After this, a further job cannot replace the earlier ones, so each of those must have been delivered or dropped. */
  async #waitUntilLeft(): Promise<void> {
    const { id, jobs } = this.history
    const stored = jobs.filter(({ endMs }) => endMs < Number.POSITIVE_INFINITY)
    for (let tries = 0; tries < 20; tries++) {
      const found = await this.#application.records.lookUp(id, []).catch(unlessFault)
      if (found?.pending.length !== 0) await sleep(this.#stage.platform.timers, 10 * 1.3 ** tries)
      else {
        for (const job of stored) job.leftMs = Math.min(job.leftMs, this.#nowMs)
        return
      }
    }
  }

  async #cancel(): Promise<boolean> {
    const { id, cancels } = this.history
    return await this.#call(cancels, async (call) => {
      call.outcome = await this.#tracked.cancel(id)
    })
  }

  async #call<Each extends Call>(calls: Each[], work: (call: Each) => Promise<void>): Promise<boolean> {
    const call = { startMs: this.#nowMs, endMs: Number.POSITIVE_INFINITY } as Each
    calls.push(call)
    const ending = work(call).then(() => Object.assign(call, { endMs: this.#nowMs }))
    return (await ending.catch(unlessFault)) !== undefined
  }

  get #application(): Application {
    return this.#pick(this.#stage.applications)
  }

  get #tracked(): TrackedQueue {
    return this.#application.tracked.get(this.history.trackMs!)!
  }

  get #nowMs(): number {
    return this.#stage.platform.clock.now()
  }

  #pause(maxMs: number): Promise<void> {
    const { timers, random } = this.#stage.platform
    return sleep(timers, random.int(maxMs))
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#stage.platform.random.int(choices.length)]!
  }

  #chance(share: number): boolean {
    return this.#stage.platform.random.float() < share
  }
}
