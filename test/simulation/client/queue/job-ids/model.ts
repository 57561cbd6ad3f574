/**
 * A small model of one id that several callers use at once. All its jobs are unique and tracked, and nothing expires.
 *
 * The answers must fit one order of the model's steps, in which a call that has returned comes before every later call. `add` only
 * makes a job pending. Its delivery or drop, and each attempt's start and end, are steps of their own. `get`, `cancel` and `forget`
 * first pick the id's jobs, and then act on those. A call that has failed has no end, and may take any of its steps, or none.
 */

/** A job is named by its serial number. */
export type Deed =
  | { readonly kind: 'add'; readonly job: number; readonly isDelayed: boolean }
  | { readonly kind: 'begin' | 'succeed' | 'fail' | 'retry'; readonly job: number }
  | { readonly kind: 'get' | 'cancel' | 'forget' | 'runNow' | 'clearWaiting' | 'clearScheduled' }
  /** What is seen once things are quiet. */
  | { readonly kind: 'rest'; readonly isHeld: boolean; readonly delayed: number | undefined }

export type Operation = Deed & { readonly startMs: number; endMs: number; answer?: string | undefined }

export interface SharedId {
  readonly id: string
  /** The jobs have `until: 'finished'`. */
  readonly isFreedAtEnd: boolean
  readonly operations: Operation[]
}

type Mark = 'queued' | 'running' | 'done' | 'failed' | 'cancelled'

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
  /** As `JOB MARK`, sorted. */
  marks: string[]
}

/** The jobs that a call has picked. `subject` is the one that its answer is about. */
interface Pick {
  readonly pending: readonly number[]
  readonly others: readonly (number | undefined)[]
  readonly subject: number | undefined
}

/** An operation has not begun, has picked its jobs, or has ended. */
type Progress = 0 | Pick | 1
type Move = readonly [State, Progress]

/** A longer search gives up, and says so. */
const maxVisits = 150_000

/** Throws unless an order exists. `queued` has the jobs that reached the queue. Returns false if the search has given up. */
export function judgeSharedId(shared: SharedId, queued: ReadonlySet<number>): boolean {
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
    marks: [],
  }
  for (const stack = [[first, operations.map(() => 0)] as [State, Progress[]]]; stack.length > 0;) {
    const [state, progress] = stack.pop()!
    const next = progress.findIndex((each) => each !== 1)
    if (next < 0 || operations[next]!.endMs === Number.POSITIVE_INFINITY) return true
    const key = JSON.stringify([state, next, progress.slice(next)])
    if (seen.has(key)) continue
    if (seen.add(key).size > maxVisits) return false
    furthest = Math.max(furthest, next)
    const moves: (typeof stack)[number][] = []
    for (const [index, operation] of operations.entries()) {
      if (progress[index] !== 1 && operation.startMs <= operations[next]!.endMs)
        for (const [after, own] of model.moves(operation, state, progress[index]!))
          moves.push([after, progress.with(index, own)])
      // The call that ends first is tried first, and then the scheduler.
      if (index === next) for (const after of model.deliveries(state)) moves.push([after, progress])
    }
    stack.push(...moves.reverse())
  }
  const history = operations.map((each) => JSON.stringify(each)).join('\n')
  throw new Error(
    `one order: no order of ${shared.id} explains ${JSON.stringify(operations[furthest])}. Queued: ${[...queued]}. Freed at the end: ${shared.isFreedAtEnd}\n${history}`,
  )
}

class Model {
  readonly #isFreedAtEnd: boolean
  readonly #queued: ReadonlySet<number>

  constructor({ isFreedAtEnd }: SharedId, queued: ReadonlySet<number>) {
    this.#isFreedAtEnd = isFreedAtEnd
    this.#queued = queued
  }

  /** A due job reaches the queue if its id is free, and is dropped otherwise. */
  deliveries(state: State): State[] {
    return dueJobs(state).flatMap((job) => {
      if (this.#queued.has(job) !== (state.holder === undefined)) return []
      const after = removed(state, job)
      if (state.holder !== undefined) return after
      const replaces = job === state.now && !state.isLaterNewer
      return {
        ...marked(after, job, 'queued'),
        holder: job,
        latest: job,
        earlier: undefined,
        ...(replaces && { later: undefined }),
      }
    })
  }

  moves(operation: Operation, state: State, progress: Progress): Move[] {
    const { answer } = operation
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
        return endIf(
          has(state, job, 'queued') && !has(state, job, 'done') && !has(state, job, 'cancelled'),
          marked(state, job, 'running'),
        )
      }
      case 'succeed':
      case 'fail':
        return endIf(true, this.#ended(state, operation.job, operation.kind === 'fail' ? 'failed' : 'done'))
      case 'retry':
        return this.#retry(state, operation.job, answer)
      case 'runNow': {
        const isHeld = state.holder !== undefined
        if (state.later === undefined) return endIf(answer === 'false' || (answer === 'true' && hasOpenJob(state)))
        return isHeld
          ? endIf(answer === 'ID_HELD')
          : endIf(mayAnswer('true'), { ...state, isLaterDue: true, isLaterNewer: true })
      }
      case 'get':
        if (typeof progress !== 'object') return this.#picks(state)
        return endIf(
          progress.pending.includes(progress.subject!)
            ? answer === 'open'
            : answer === statusOf(state, progress.subject),
        )
      case 'cancel':
        return typeof progress === 'object' ? this.#cancel(state, progress, mayAnswer) : this.#picks(state)
      case 'forget':
        if (typeof progress !== 'object')
          return [dueJobs(state), []].map((pending) => [state, { pending, others: [state.holder], subject: undefined }])
        return endIf(true, [...progress.pending, ...progress.others].reduce(freed, state))
      case 'clearWaiting':
      case 'clearScheduled': {
        const pending = pendingJobs(state).filter(
          (job) => dueJobs(state).includes(job) === (operation.kind === 'clearWaiting'),
        )
        const open = state.marks.filter((mark) => mark.endsWith('queued')).map((mark) => Number.parseInt(mark, 10))
        const steps = [
          ...pending.map((job) => this.#withdrawn(state, job)),
          ...open.map((job) => freed(stopped(state, job), job)),
        ]
        return [...endIf(answer !== undefined), ...steps.map((after): Move => [after, 0])]
      }
      case 'rest': {
        const isAsSeen = operation.isHeld === (state.holder !== undefined) && operation.delayed === state.later
        return endIf(
          isAsSeen && dueJobs(state).length === 0 && [...this.#queued].every((job) => has(state, job, 'queued')),
        )
      }
    }
  }

  /** A retry that does not succeed may have taken the hold, and may have stored the failure again. */
  #retry(state: State, job: number, answer: string | undefined): Move[] {
    if (has(state, job, 'done')) return [[state, 1]]
    const mayRevive = !has(state, job, 'cancelled') && (state.holder ?? job) === job
    const revived = {
      ...unmarked(unmarked(state, job, 'failed'), job, 'running'),
      holder: job,
      latest: job,
      earlier: undefined,
    }
    if (answer === 'retried')
      return mayRevive
        ? [
            [revived, 1],
            [revived, 0],
          ]
        : []
    return [...(mayRevive ? [[revived, 0] as const] : []), [this.#ended(state, job, 'failed'), 1]]
  }

  /** A duplicate counts too, since the hold that would drop it is read in a second step. */
  #picks(state: State): Move[] {
    const pending = pendingJobs(state)
    const subjects = new Set([this.#counting(state) ?? state.latest, ...pending.slice(-1)])
    return Array.from(subjects, (subject) => [state, { pending, others: [state.latest, state.earlier], subject }])
  }

  #cancel(state: State, pick: Pick, mayAnswer: (text: string) => boolean): Move[] {
    let after = state
    const outcomes = new Map<number | undefined, string>([[undefined, 'unknown']])
    let hasWithdrawn = false
    for (const job of [...pick.pending, ...pick.others.filter((job) => job !== undefined)]) {
      if (pendingJobs(after).includes(job)) {
        hasWithdrawn ||= this.#counting(after) === job
        after = this.#withdrawn(after, job)
        outcomes.set(job, 'cancelled')
      } else if (pick.others.includes(job) || job === after.latest) {
        // The attempt of a job that was cancelled before ends without a result.
        const runs = has(after, job, 'running') && !has(after, job, 'cancelled')
        outcomes.set(job, hasEnded(after, job) ? 'ended' : runs ? 'running' : 'cancelled')
        after = stopped(after, job)
      }
    }
    for (const [job, outcome] of outcomes) if (outcome !== 'ended' || hasWithdrawn) after = freed(after, job)
    // A worker says that it runs a job before its handler does, and may die in between.
    const mayRun = [...outcomes].some(
      ([job, outcome]) => job !== undefined && outcome !== 'ended' && has(state, job, 'queued'),
    )
    const outcome = [...outcomes.values()].includes('running') ? 'running' : (outcomes.get(pick.subject) ?? 'unknown')
    const mayEnd = mayAnswer(outcome) || (mayRun && mayAnswer('running'))
    // The request may be repeated, and a job that has gone needs another look.
    return [...(mayEnd ? [[after, 1] as const] : []), [after, outcomes.has(pick.subject) ? pick : 0]]
  }

  /** The latest pending job, unless the hold is going to drop it. */
  #counting(state: State): number | undefined {
    const outlastsHold = (job: number) => this.#isFreedAtEnd && !dueJobs(state).includes(job)
    return pendingJobs(state).findLast((job) => state.holder === undefined || outlastsHold(job))
  }

  #withdrawn(state: State, job: number): State {
    const after = removed(state, job)
    return this.#counting(state) === job
      ? { ...marked(after, job, 'cancelled'), latest: job, earlier: state.earlier ?? state.latest }
      : after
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

/** A job that a worker has given back with a delay can be run now too. */
function hasOpenJob(state: State): boolean {
  return state.marks.some((mark) => mark.endsWith('queued'))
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
  return state.holder === job ? { ...state, holder: undefined } : state
}

function has({ marks }: State, job: number, mark: Mark): boolean {
  return marks.includes(`${job} ${mark}`)
}

function marked(state: State, job: number, mark: Mark): State {
  return has(state, job, mark) ? state : { ...state, marks: [...state.marks, `${job} ${mark}`].sort() }
}

function unmarked(state: State, job: number, mark: Mark): State {
  return { ...state, marks: state.marks.filter((each) => each !== `${job} ${mark}`) }
}
