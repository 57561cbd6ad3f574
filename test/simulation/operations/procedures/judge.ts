/**
 * Remembers what the application was promised, by value. Offsets and ids are of no use, since procedures change them. A loss or a
 * repeat passes only if `guarantees.ts` allows it for a procedure, and it falls into the time that this procedure gave up.
 */
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { allowanceOf, type Procedure, type State } from './guarantees.ts'

/** The part of the past that a procedure has given up. */
export interface Cut {
  /** By topic: writes that were acknowledged from this time on may be missing. */
  readonly lostFromMs?: (topic: string) => number
  /** By topic: work that was stored from this time on may be done again. */
  readonly repeatFromMs?: (topic: string) => number
  /** The queue has lost records from this time on, and with them the scheduled jobs that had been delivered. */
  readonly lostDeliveriesFromMs?: number | undefined
  /** Compaction came before the backup: a job that was scheduled from this time on may be missing if it has been delivered. */
  readonly compactedFromMs?: number | undefined
  /** No write that began after this time may be in the table. */
  readonly untilMs?: number
  /** The end of that part; now by default. */
  readonly atMs?: number
}

interface Item {
  readonly state: Exclude<State, 'groups'>
  readonly topic: string
  readonly ackMs: number
  /** Of a delayed job. */
  readonly dueMs?: number
  /** Of a repeated job. After a restore, that job runs once for all the occurrences that it has missed. */
  readonly isOccurrence?: boolean
  /** Its state and its result are stored. */
  readonly isTracked?: boolean
  /** The handler rejects it. */
  readonly fails?: boolean
}

/** One call of a handler that ended its work. It is surely stored once the application has stopped. */
interface Run {
  readonly atMs: number
  storedMs: number
  /** The worker has reported that, so it stored no end for this run. */
  hasLostLock?: true
}

interface TableWrite {
  readonly value: string | null
  readonly sentMs: number
  readonly ackMs: number
}

/** A transaction of the scheduler ends within this time after its records were due. */
const deliveryMs = 1000

const never = Number.POSITIVE_INFINITY

/** A write is acknowledged within this time after its timestamp. */
const writeMs = 2000

export class Judge {
  readonly #now: () => number
  readonly #items = new Map<string, Item>()
  readonly #runs = new Map<string, Run[]>()
  readonly #table = new Map<string, TableWrite[]>()
  /** The time of the next occurrence, by the value of each one that has run. */
  readonly #nextOccurrences = new Map<string, number>()
  readonly #cuts: (Cut & { readonly procedure: Procedure; readonly atMs: number })[] = []

  constructor(now: () => number) {
    this.#now = now
  }

  get counts() {
    const items = [...this.#items.values()]
    const count = (state: State) => items.filter((item) => item.state === state).length
    const repeats = [...this.#runs.values()].filter(({ length }) => length > 1).length
    const occurrences = this.#nextOccurrences.size
    const retriedJobs = [...this.#items.keys()].filter((value) => this.#items.has(retryOf(value))).length
    return {
      records: count('records'),
      jobs: count('jobs'),
      delayedJobs: count('schedules'),
      retriedJobs,
      occurrences,
      repeats,
    }
  }

  onAcknowledged(value: string, item: Omit<Item, 'ackMs'>): void {
    this.#items.set(value, { ...item, ackMs: this.#now() })
  }

  onTableWrite(key: string, value: string | null, sentMs: number): void {
    this.#table.set(key, [...(this.#table.get(key) ?? []), { value, sentMs, ackMs: this.#now() }])
  }

  onRun(value: string): void {
    const run = { atMs: this.#now(), storedMs: Number.POSITIVE_INFINITY }
    this.#runs.set(value, [...(this.#runs.get(value) ?? []), run])
  }

  onLockLost(value: string): void {
    const run = this.#runs.get(value)?.at(-1)
    if (run !== undefined) run.hasLostLock = true
  }

  /** A retry adds its job anew. It is also work that must not come up again, as it would if the job were listed once more. */
  onRetried(value: string): void {
    for (const each of [value, retryOf(value)]) this.onAcknowledged(each, { state: 'jobs', topic: 'jobs' })
    this.onRun(retryOf(value))
  }

  onOccurrence(dueMs: number, nextMs: number): void {
    const value = `cron@${dueMs}`
    this.#items.set(value, { state: 'schedules', topic: 'jobs', ackMs: 0, dueMs, isOccurrence: true })
    this.#nextOccurrences.set(value, nextMs)
    this.onRun(value)
  }

  onStopped(): void {
    for (const run of [...this.#runs.values()].flat()) run.storedMs = Math.min(run.storedMs, this.#now())
  }

  onProcedure(procedure: Procedure, cut: Cut): void {
    this.#cuts.push({ atMs: this.#now(), ...cut, procedure })
  }

  #mayBeLost(item: Item): boolean {
    const { state, topic, ackMs, dueMs, isOccurrence } = item
    return this.#cuts.some(({ procedure, atMs, lostFromMs, lostDeliveriesFromMs = never, compactedFromMs = never }) => {
      if (allowanceOf(procedure, state).mayLose === undefined || lostFromMs === undefined || ackMs > atMs) return false
      if (dueMs === undefined) return ackMs >= lostFromMs(topic)
      const ofSchedule = lostFromMs(`${topic}.scheduled`)
      if (ackMs >= ofSchedule) return true
      if (dueMs - deliveryMs > atMs) return false
      const fromMs = Math.min(lostDeliveriesFromMs, isOccurrence ? Math.min(ofSchedule, compactedFromMs) : never)
      return ackMs >= compactedFromMs || dueMs + deliveryMs >= fromMs
    })
  }

  #allowedRuns(value: string, state: State): number {
    const runs = this.#runs.get(value) ?? []
    const { topic, dueMs } = this.#items.get(value)!
    const repeating = this.#cuts.filter(({ procedure, atMs, repeatFromMs }) => {
      if (allowanceOf(procedure, state).mayRepeat === undefined || repeatFromMs === undefined) return false
      // A delivery may be in the queue although its schedule has it still.
      if (state === 'schedules' && runs.every((run) => run.atMs > atMs)) return dueMs! <= atMs
      return runs.some((run) => run.atMs <= atMs && run.storedMs > repeatFromMs(topic))
    })
    // A scheduled job may be delivered again, and its first delivery may run again as any job.
    return 1 + repeating.length * (state === 'schedules' ? 2 : 1)
  }

  /** `found` has the committed values of a topic that keeps its records. */
  checkRecords(topic: string, found: readonly string[]): void {
    const [counts, cut] = [countsOf(found), this.#cuts.at(-1)]
    for (const [value, count] of counts) {
      if (!this.#items.has(value)) fail('records', `${topic} has ${value}, which was never acknowledged`)
      if (count > 1) fail('records', `${topic} has ${value} ${count} times`)
      const { ackMs } = this.#items.get(value)!
      if (cut?.untilMs !== undefined && ackMs > cut.untilMs + writeMs && ackMs < cut.atMs)
        fail('records', `${topic} has ${value}, which was written after the time of the restore`)
    }
    for (const [value, item] of this.#items) {
      if (item.topic === topic && !counts.has(value) && !this.#mayBeLost(item))
        fail('records', `${topic} lacks ${value}`)
    }
  }

  /** Call after each procedure. What the table has then is expected from there on. */
  checkTable(found: ReadonlyMap<string, string | null>): void {
    const cut = this.#cuts.at(-1)
    for (const [key, writes] of this.#table) {
      const mayLose = cut && cut.atMs > writes.at(-1)!.ackMs && allowanceOf(cut.procedure, 'records').mayLose
      const lostFromMs = (mayLose ? cut.lostFromMs?.('table') : undefined) ?? Number.POSITIVE_INFINITY
      const allowed = [
        writes.findLast(({ ackMs }) => ackMs < lostFromMs)?.value ?? null,
        ...writes.flatMap(({ value, sentMs, ackMs }) =>
          ackMs >= lostFromMs && sentMs <= (cut!.untilMs ?? sentMs) ? [value] : [],
        ),
      ]
      const value = found.get(key) ?? null
      if (!allowed.includes(value)) fail('records', `The table has ${key}=${value}, and not ${allowed}`)
      this.onTableWrite(key, value, this.#now())
    }
  }

  /** Undefined once the groups and the queue have done all that they must. */
  findOpenWork(inputs: readonly string[], outputs: readonly string[]): PropertyViolation | undefined {
    const copied = new Set(outputs)
    const uncopied = inputs.find((value) => !copied.has(value))
    if (uncopied !== undefined) return violation('groups', `The copier has not copied ${uncopied}`)
    for (const [value, item] of this.#items) {
      if (item.state === 'records' || this.#runs.has(value) || this.#mayBeLost(item)) continue
      return violation(item.state, `Job ${value} has not run`)
    }
    const runs = [...this.#nextOccurrences.keys()].flatMap((value) => this.#runs.get(value)!)
    const goesOn = runs.some(({ atMs }) => atMs > this.#cuts.at(-1)!.atMs)
    return goesOn ? undefined : violation('schedules', 'The repeated job has not run since the last procedure')
  }

  /** The tracked jobs that have run, and whose states no procedure has given up. */
  get trackedIds(): string[] {
    const isKept = ([id, item]: [string, Item]) => this.#runs.has(id) && !this.#mayBeLost(item)
    return [...this.#items].flatMap((entry) => (entry[1].isTracked && isKept(entry) ? entry[0] : []))
  }

  /** `failed` has the listed jobs, each with the value of the record at its position, if there is one. */
  checkEnd(outputs: readonly string[], failed: readonly { value: string; original: string | undefined }[]): void {
    for (const [value, count] of countsOf(outputs)) {
      if (!this.#items.has(value)) fail('groups', `The copier has copied ${value}, which was never acknowledged`)
      if (count > this.#allowedRuns(value, 'groups')) fail('groups', `The copier has copied ${value} ${count} times`)
    }
    for (const [value, { length }] of this.#runs) {
      const { state } = this.#items.get(value) ?? fail('jobs', `Job ${value} has run, but was aborted or cancelled`)
      const addedCount = this.#runs.get(retryOf(value))?.length ?? 1
      if (state !== 'records' && length > addedCount * this.#allowedRuns(value, state))
        fail(state, `Job ${value} has run ${length} times`)
    }
    this.#checkOccurrences()
    this.#checkFailed(failed)
  }

  /** Each occurrence announces the next, which must run too, however late. */
  #checkOccurrences(): void {
    const dueTimes = [...this.#nextOccurrences.keys()].map((value) => this.#items.get(value)!.dueMs!)
    for (const dueMs of this.#nextOccurrences.values()) {
      if (dueTimes.includes(dueMs) || dueMs > Math.max(...dueTimes)) continue
      // The record of an occurrence is written at the delivery of the one before.
      const mayBeLost = [dueMs, dueMs - cronPeriodMs].some((ms) =>
        this.#mayBeLost({ state: 'schedules', topic: 'jobs', ackMs: 0, dueMs: ms, isOccurrence: true }),
      )
      if (!mayBeLost) fail('schedules', `The occurrence cron@${dueMs} has not run, although later ones have`)
    }
  }

  #checkFailed(failed: readonly { value: string; original: string | undefined }[]): void {
    const counts = countsOf(failed.map(({ value }) => value))
    for (const [value, { fails, topic, ackMs }] of this.#items) {
      const lastRun = this.#runs.get(value)?.at(-1)
      if (fails !== true || lastRun === undefined) continue
      // Only the holder of a lock writes a letter. So this job was still unfinished when its record went.
      if (lastRun.hasLostLock && !counts.has(value) && this.#mayBeLost({ state: 'jobs', topic, ackMs })) continue
      const letter = { state: 'jobs', topic: 'dlq.workers', ackMs: lastRun.storedMs } as const
      // A letter is older than the end of its job.
      const mayLack = this.#mayBeLost(letter) || this.#mayBeLost({ ...letter, ackMs: lastRun.atMs })
      if (!counts.has(value) && !mayLack) fail('jobs', `The failed job ${value} is not listed`)
      if (counts.get(value)! > this.#allowedRuns(value, 'jobs'))
        fail('jobs', `The failed job ${value} is listed too often`)
      const other = failed.find((each) => each.value === value && (each.original ?? value) !== value)
      if (other !== undefined && !this.#mayBeLost({ state: 'jobs', topic, ackMs }))
        fail('jobs', `The dead letter of ${value} names the position of ${other.original}`)
    }
  }
}

export const cronPeriodMs = 3000

const retryOf = (value: string) => `${value}'s retry`

function countsOf(values: readonly string[]): Map<string, number> {
  return new Map([...Map.groupBy(values, (value) => value)].map(([value, { length }]) => [value, length]))
}

function violation(state: State, detail: string): PropertyViolation {
  return new PropertyViolation(`${state} are kept`, detail)
}

function fail(state: State, detail: string): never {
  throw violation(state, detail)
}
