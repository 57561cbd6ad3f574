/**
 * A small model of one id that several callers use at once. All its jobs are unique and tracked.
 *
 * The answers must fit one order of the model's steps, in which a call that has returned comes before every later call. `add` only
 * makes a job pending. Its delivery or drop, each attempt's start and end, and the expiry of a hold or a state are steps of their
 * own. `get`, `cancel` and `forget` first pick the id's jobs, and then act on those. A call that has failed has no end, and may take
 * any of its steps, or none. Nothing expires before its time, and all that is short has expired once things are quiet.
 */

/** The jobs of an id are numbered from 0. */
export type Deed =
  | { readonly kind: 'add'; readonly job: number; readonly isDelayed: boolean }
  /** `isRerun` is set if an earlier delivery of the same record was not acknowledged. */
  | { readonly kind: 'begin'; readonly job: number; readonly isRerun: boolean }
  | { readonly kind: 'succeed' | 'fail' | 'retry'; readonly job: number }
  | { readonly kind: 'get' | 'cancel' | 'forget' | 'runNow' | 'clearWaiting' | 'clearScheduled' }
  /** What is seen once things are quiet. */
  | { readonly kind: 'rest'; readonly isHeld: boolean; readonly delayed: number | undefined }

export type Operation = Deed & { readonly startMs: number; endMs: number; answer?: string | undefined }

export interface SharedId {
  readonly id: string
  /** The jobs have `until: 'finished'`. */
  readonly isFreedAtEnd: boolean
  /** `unique.for` and `track.for`. Infinity if that outlasts the run. */
  readonly holdMs: number
  readonly stateMs: number
  readonly operations: Operation[]
}

/** The jobs that reached the queue, and the time at which each first did. */
export type Queued = ReadonlyMap<number, number>

const bits = { queued: 1, running: 2, done: 4, failed: 8, cancelled: 16 } as const
type Mark = keyof typeof bits

interface State {
  /** The pending jobs without a delay and with one. */
  now: number | undefined
  later: number | undefined
  isLaterDue: boolean
  isLaterNewer: boolean
  holder: number | undefined
  /** The job whose state `get` returns, unless a pending one counts. */
  latest: number | undefined
  /** The last job that reached the queue, if `latest` was cancelled before it did. */
  earlier: number | undefined
  /** The earliest times at which the hold and the state of `latest` may expire. */
  holdUntilMs: number
  stateUntilMs: number
  /** The `bits` of each job. */
  marks: readonly number[]
}

/** The jobs that a call has picked. `subject` is the one that its answer is about. */
interface Pick {
  readonly pending: readonly number[]
  readonly others: readonly (number | undefined)[]
  readonly subject: number | undefined
  readonly stateUntilMs: number
}

/** An operation has not begun, has picked its jobs, or has ended. */
type Progress = 0 | Pick | 1
type Move = readonly [State, Progress]

/** A longer search gives up, and says so. */
const maxVisits = 150_000
const never = Number.POSITIVE_INFINITY

/** Throws unless an order exists. Returns false if the search has given up. */
export function judgeSharedId(shared: SharedId, queued: Queued): boolean {
  const operations = shared.operations.toSorted(
    (left, right) => left.endMs - right.endMs || left.startMs - right.startMs,
  )
  const model = new Model(shared, queued)
  const seen = new Set<string>()
  let furthest = 0
  const first: State = {
    now: undefined,
    later: undefined,
    isLaterDue: false,
    isLaterNewer: false,
    holder: undefined,
    latest: undefined,
    earlier: undefined,
    holdUntilMs: never,
    stateUntilMs: never,
    marks: operations.filter(({ kind }) => kind === 'add').map(() => 0),
  }
  for (const stack = [[first, operations.map(() => 0)] as [State, Progress[]]]; stack.length > 0;) {
    const [state, progress] = stack.pop()!
    const next = progress.findIndex((each) => each !== 1)
    if (next < 0 || operations[next]!.endMs === never) return true
    const key = keyOf(state, operations, progress)
    if (seen.has(key)) continue
    if (seen.add(key).size > maxVisits) return false
    furthest = Math.max(furthest, next)
    // The next step is taken by this time.
    const byMs = operations[next]!.endMs
    const isOpen = ({ startMs }: Operation, index: number) => progress[index] !== 1 && startMs <= byMs
    // A read changes nothing, so it is never better to put one off.
    const read = operations.findIndex(
      (each, index) => isOpen(each, index) && model.isRead(each, state, progress[index]!, byMs),
    )
    if (read >= 0) {
      stack.push([state, progress.with(read, 1)])
      continue
    }
    const moves: (typeof stack)[number][] = []
    for (const [index, operation] of operations.entries()) {
      if (isOpen(operation, index))
        for (const [after, own] of model.moves(operation, state, progress[index]!, byMs))
          if (after !== state || own !== progress[index]) moves.push([after, progress.with(index, own)])
      // The call that ends first is tried first, and then the scheduler.
      if (index === next)
        for (const after of [...model.deliveries(state), ...model.expiries(state, byMs)]) moves.push([after, progress])
    }
    stack.push(...moves.reverse())
  }
  const history = operations.map((each) => JSON.stringify(each)).join('\n')
  throw new Error(
    `one order: no order of ${shared.id} explains ${JSON.stringify(operations[furthest])}. Queued: ${JSON.stringify([...queued])}. ${JSON.stringify({ ...shared, operations: undefined })}\n${history}`,
  )
}

/** It leaves out the jobs that no further step can see. Their ends may come in any order, which would multiply the search. */
function keyOf(state: State, operations: readonly Operation[], progress: readonly Progress[]): string {
  const { now, later, isLaterDue, isLaterNewer, holder, latest, earlier, holdUntilMs, stateUntilMs } = state
  const visible = new Set([now, later, holder, latest, earlier])
  for (const [index, operation] of operations.entries()) {
    const own = progress[index]!
    if (typeof own === 'object') for (const job of [...own.pending, ...own.others]) visible.add(job)
    else if (own === 0 && (operation.kind === 'begin' || operation.kind === 'retry')) visible.add(operation.job)
  }
  const steps = operations.map((operation, index) => {
    const own = progress[index]!
    if (typeof own === 'object') return `(${own.pending}/${own.others}/${own.subject}@${own.stateUntilMs})`
    return (operation.kind === 'succeed' || operation.kind === 'fail') && !visible.has(operation.job) ? 1 : own
  })
  const marks = state.marks.map((own, job) => (visible.has(job) ? own : own & bits.queued))
  const hold = holder === undefined ? '' : `${holder}@${holdUntilMs}`
  return [now, later, +isLaterDue, +isLaterNewer, hold, latest, earlier, stateUntilMs, marks, steps.join('')].join()
}

class Model {
  readonly #isFreedAtEnd: boolean
  readonly #holdMs: number
  readonly #stateMs: number
  readonly #queued: Queued

  constructor({ isFreedAtEnd, holdMs, stateMs }: SharedId, queued: Queued) {
    this.#isFreedAtEnd = isFreedAtEnd
    this.#holdMs = holdMs
    this.#stateMs = stateMs
    this.#queued = queued
  }

  /** A due job reaches the queue if its id is free, and is dropped otherwise. */
  deliveries(state: State): State[] {
    return dueJobs(state).flatMap((job) => {
      if (this.#queued.has(job) !== (state.holder === undefined)) return []
      const after = removed(state, job)
      if (state.holder !== undefined) return after
      const replaces = job === state.now && !state.isLaterNewer
      const taken = this.#taken(marked(after, job, 'queued'), job, this.#queued.get(job)!)
      return replaces ? { ...taken, later: undefined } : taken
    })
  }

  /** The hold and the states run out, each at its own time. */
  expiries(state: State, byMs: number): State[] {
    const { holder, latest, earlier, holdUntilMs, stateUntilMs } = state
    const after: State[] = []
    if (holder !== undefined && holdUntilMs <= byMs) after.push(freed(state, holder))
    if (latest !== undefined && stateUntilMs <= byMs)
      after.push({ ...state, latest: undefined, earlier: undefined, stateUntilMs: never })
    if (earlier !== undefined && this.#mayHaveExpired(earlier, byMs)) after.push({ ...state, earlier: undefined })
    return after
  }

  /** True for a `get` that can give its answer now. */
  isRead(operation: Operation, state: State, progress: Progress, byMs: number): boolean {
    if (operation.kind !== 'get') return false
    const picks = [progress, ...this.#picks(state).map(([, pick]) => pick)]
    return picks.some((pick) => typeof pick === 'object' && this.moves(operation, state, pick, byMs).length > 0)
  }

  moves(operation: Operation, state: State, progress: Progress, byMs: number): Move[] {
    const { answer, startMs } = operation
    // The end of a job expires with its state. That shows only in the steps that look for it, so it is taken just before those.
    const expiringEnds = (jobs: readonly (number | undefined)[]) =>
      jobs.flatMap((job): Move[] =>
        job !== undefined && hasEnded(state, job) && this.#mayHaveExpired(job, byMs)
          ? [[unmarked(unmarked(state, job, 'done'), job, 'failed'), progress]]
          : [],
      )
    const mayAnswer = (text: string) => answer === undefined || answer === text
    const endIf = (isPossible: boolean, after = state): Move[] => (isPossible ? [[after, 1]] : [])
    switch (operation.kind) {
      case 'add': {
        const { job, isDelayed } = operation
        return endIf(true, {
          ...state,
          isLaterNewer: isDelayed,
          ...(isDelayed ? { later: job, isLaterDue: false } : { now: job }),
        })
      }
      case 'begin': {
        const { job } = operation
        if (has(state, job, 'done')) return expiringEnds([job])
        const mayBegin = has(state, job, 'queued') && !has(state, job, 'cancelled')
        const running = marked(state, job, 'running')
        // If the last worker has died after it stored a failure, the job is no longer failed.
        return [...endIf(mayBegin, running), ...endIf(mayBegin && operation.isRerun, unmarked(running, job, 'failed'))]
      }
      case 'succeed':
      case 'fail':
        return endIf(true, this.#ended(state, operation.job, operation.kind === 'fail' ? 'failed' : 'done'))
      case 'retry':
        return [...this.#retry(state, operation.job, answer, startMs), ...expiringEnds([operation.job])]
      case 'runNow': {
        const isHeld = state.holder !== undefined
        if (state.later === undefined) return endIf(answer === 'false' || (answer === 'true' && hasOpenJob(state)))
        return isHeld
          ? endIf(answer === 'ID_HELD')
          : endIf(mayAnswer('true'), { ...state, isLaterDue: true, isLaterNewer: true })
      }
      case 'get':
        if (typeof progress !== 'object') return this.#picks(state)
        if (progress.pending.includes(progress.subject!)) return endIf(answer === 'open')
        return endIf(
          answer === statusOf(state, progress.subject) || (answer === 'none' && hasExpired(progress, state, byMs)),
        )
      case 'cancel':
        if (typeof progress !== 'object') return this.#picks(state)
        return [
          ...this.#cancel(state, progress, mayAnswer, startMs),
          ...expiringEnds(progress.others.filter((job) => job !== state.latest)),
        ]
      case 'forget':
        if (typeof progress !== 'object')
          return [dueJobs(state), []].map((pending) => [
            state,
            { pending, others: [state.holder], subject: undefined, stateUntilMs: never },
          ])
        return endIf(true, [...progress.pending, ...progress.others].reduce(freed, state))
      case 'clearWaiting':
      case 'clearScheduled': {
        const pending = pendingJobs(state).filter(
          (job) => dueJobs(state).includes(job) === (operation.kind === 'clearWaiting'),
        )
        const open = [...this.#queued.keys()].filter((job) => has(state, job, 'queued'))
        const steps = [
          ...pending.map((job) => this.#withdrawn(state, job, startMs)),
          ...open.map((job) => freed(stopped(state, job), job)),
          // A job without a state cannot be cancelled, so a worker may still get it after a failover.
          ...(state.latest === undefined ? [freed(state, state.holder)] : []),
        ]
        return [...endIf(answer !== undefined), ...steps.map((after): Move => [after, 0])]
      }
      case 'rest': {
        const isAsSeen = operation.isHeld === (state.holder !== undefined) && operation.delayed === state.later
        const isQuiet = dueJobs(state).length === 0 && this.expiries(state, Number.MAX_VALUE).length === 0
        return endIf(isAsSeen && isQuiet && [...this.#queued.keys()].every((job) => has(state, job, 'queued')))
      }
    }
  }

  /** A retry that does not succeed may have taken the hold, and may have stored the failure again. */
  #retry(state: State, job: number, answer: string | undefined, startMs: number): Move[] {
    if (has(state, job, 'done')) return [[state, 1]]
    const mayRevive = !has(state, job, 'cancelled') && (state.holder ?? job) === job
    const revived = this.#taken(unmarked(unmarked(state, job, 'failed'), job, 'running'), job, startMs)
    if (answer === 'retried')
      return mayRevive
        ? [
            [revived, 1],
            [revived, 0],
          ]
        : []
    return [...(mayRevive ? [[revived, 0] as const] : []), [this.#ended(state, job, 'failed'), 1]]
  }

  /** The job takes the hold and the state, at `fromMs` or later. */
  #taken(state: State, job: number, fromMs: number): State {
    const times = { holdUntilMs: fromMs + this.#holdMs, stateUntilMs: fromMs + this.#stateMs }
    return { ...state, ...times, holder: job, latest: job, earlier: undefined }
  }

  #mayHaveExpired(job: number, byMs: number): boolean {
    return (this.#queued.get(job) ?? 0) + this.#stateMs <= byMs
  }

  /** A duplicate counts too, since the hold that would drop it is read in a second step. */
  #picks(state: State): Move[] {
    const pending = pendingJobs(state)
    const subjects = new Set([this.#counting(state) ?? state.latest, ...pending.slice(-1)])
    const { latest, earlier, stateUntilMs } = state
    return Array.from(subjects, (subject) => [state, { pending, others: [latest, earlier], subject, stateUntilMs }])
  }

  #cancel(state: State, pick: Pick, mayAnswer: (text: string) => boolean, startMs: number): Move[] {
    let after = state
    const outcomes = new Map<number | undefined, string>([[undefined, 'unknown']])
    let hasWithdrawn = false
    for (const job of [...pick.pending, ...pick.others.filter((job) => job !== undefined)]) {
      if (pendingJobs(after).includes(job)) {
        hasWithdrawn ||= this.#counting(after) === job
        after = this.#withdrawn(after, job, startMs)
        outcomes.set(job, 'cancelled')
      } else if (after.latest === undefined) {
        // The state has expired since the pick.
        if (pick.others.includes(job)) outcomes.set(job, 'unknown')
      } else if (pick.others.includes(job) || job === after.latest) {
        // The attempt of a job that was cancelled before ends without a result.
        const runs = has(after, job, 'running') && !has(after, job, 'cancelled')
        outcomes.set(job, hasEnded(after, job) ? 'ended' : runs ? 'running' : 'cancelled')
        after = stopped(after, job)
      }
    }
    for (const [job, outcome] of outcomes)
      if ((outcome !== 'ended' && outcome !== 'unknown') || hasWithdrawn) after = freed(after, job)
    // A worker says that it runs a job before its handler does, and may die in between.
    const mayRun = [...outcomes].some(
      ([job, outcome]) =>
        job !== undefined && outcome !== 'ended' && outcome !== 'unknown' && has(state, job, 'queued'),
    )
    const outcome = [...outcomes.values()].includes('running') ? 'running' : (outcomes.get(pick.subject) ?? 'unknown')
    const mayEnd = mayAnswer(outcome) || (mayRun && mayAnswer('running'))
    // The request may be repeated, and a job that has gone needs another look.
    return [...(mayEnd ? [[after, 1] as const] : []), [after, outcomes.has(pick.subject) ? pick : 0]]
  }

  /** The latest pending job, unless the hold is going to drop it. */
  #counting(state: State): number | undefined {
    const outlastsHold = (job: number) => (this.#isFreedAtEnd || this.#holdMs < never) && !dueJobs(state).includes(job)
    return pendingJobs(state).findLast((job) => state.holder === undefined || outlastsHold(job))
  }

  #withdrawn(state: State, job: number, fromMs: number): State {
    const after = removed(state, job)
    if (this.#counting(state) !== job) return after
    const stateUntilMs = Math.max(fromMs + this.#stateMs, state.latest === undefined ? 0 : state.stateUntilMs)
    return { ...marked(after, job, 'cancelled'), latest: job, earlier: state.earlier ?? state.latest, stateUntilMs }
  }

  #ended(state: State, job: number, mark: 'done' | 'failed'): State {
    const after = marked(unmarked(state, job, 'running'), job, mark)
    return this.#isFreedAtEnd ? freed(after, job) : after
  }
}

/** The oldest first. */
function pendingJobs({ now, later, isLaterNewer }: State): number[] {
  return (isLaterNewer ? [now, later] : [later, now]).filter((job) => job !== undefined)
}

function dueJobs(state: State): number[] {
  return pendingJobs(state).filter((job) => job === state.now || state.isLaterDue)
}

function statusOf(state: State, job: number | undefined): string {
  if (job === undefined) return 'none'
  if (has(state, job, 'done')) return `done ${job}`
  return has(state, job, 'failed') ? 'failed' : has(state, job, 'cancelled') ? 'cancelled' : 'open'
}

/** The state that a call has picked has run out. A later job or a retry may have taken its place before. */
function hasExpired(pick: Pick, { latest, stateUntilMs }: State, byMs: number): boolean {
  return pick.stateUntilMs <= byMs && (latest !== pick.subject || stateUntilMs !== pick.stateUntilMs)
}

/** A job that a worker has given back with a delay can be run now too. */
function hasOpenJob(state: State): boolean {
  return state.marks.some((marks) => (marks & bits.queued) !== 0)
}

function hasEnded(state: State, job: number): boolean {
  return has(state, job, 'done') || has(state, job, 'failed')
}

function stopped(state: State, job: number): State {
  return hasEnded(state, job) ? state : marked(state, job, 'cancelled')
}

function removed(state: State, job: number): State {
  return job === state.now ? { ...state, now: undefined } : { ...state, later: undefined }
}

function freed(state: State, job: number | undefined): State {
  return job !== undefined && state.holder === job ? { ...state, holder: undefined } : state
}

function has({ marks }: State, job: number, mark: Mark): boolean {
  return (marks[job]! & bits[mark]) !== 0
}

function marked(state: State, job: number, mark: Mark): State {
  return has(state, job, mark) ? state : { ...state, marks: state.marks.with(job, state.marks[job]! | bits[mark]) }
}

function unmarked(state: State, job: number, mark: Mark): State {
  return { ...state, marks: state.marks.with(job, state.marks[job]! & ~bits[mark]) }
}
