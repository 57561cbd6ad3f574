/**
 * Makes a jump of the manual clock wait until workers have done the jobs that are due.
 *
 * That wait needs an end: a handler may wait for the test itself, or add jobs for ever. Each limit below is a count, or a time
 * in which the process had nothing to do. So a slow processor makes a jump longer, and doesn't change what runs in it.
 * A jump that reaches a limit goes on without those jobs, and warns.
 */
import { counted } from '../../foundation/base/index.ts'
import { type Platform, pause } from '../../foundation/platform/index.ts'
import type { DueJobs, WorkedQueue, WorkedQueues } from './worked-queues.ts'

/** A test that lets a lock expire on purpose waits this long, so it must stay well below a test's usual timeout of 5 s. */
const maxStallMs = 2000
/** Once a handler of a queue hangs, others probably do too, and each of them would cost `maxStallMs`. */
const maxFurtherStallMs = 250
/**
 * A test with a backlog of slow jobs must not time out either. Healthy jobs lose nothing if they run after the jump: only a retry
 * needs the clock to wait for the attempt before it. So without retries, handlers may sleep for this long in all.
 */
const maxSleepMs = 2000
const maxWaitMsPerMoment = 10_000
const maxWaitMsPerJump = 30_000
/** The jobs that a jump waits for in addition to those that exist at its start. A job for each minute of a day fits. */
const maxNewJobs = 2000
const maxRetries = 200

/**
 * Backoffs have a random part, so 1,000 retries are due at 1,000 moments, and their handlers would run one after the other.
 * After this many waits, a jump takes the moments of one second together.
 */
const exactWaitCount = 100
const coarseStepMs = 1000

const pollMs = 1
/** A poll that took longer shows a process that was blocked or stopped. Its handlers have not had that time. */
const maxPollMs = 20
/** Busy time counts a little, or a handler that hangs beside a client that never pauses would hold a jump for ever. */
const busyShare = 0.2

type WaitPlatform = Pick<Platform, 'clock' | 'timers' | 'loopTimes'>

interface JobWaitParts {
  readonly queues: Pick<WorkedQueues, 'all'>
  readonly platform: WaitPlatform
  readonly warn: (message: string) => void
  /** By queue id: jobs that a jump has given up. Later jumps wait for them again only when their state has changed. */
  readonly givenUp: Map<string, readonly DueJobs[]>
}

export class JobWaits {
  readonly #parts: JobWaitParts

  constructor(queues: JobWaitParts['queues'], platform: WaitPlatform, warn: JobWaitParts['warn']) {
    this.#parts = { queues, platform, warn, givenUp: new Map() }
  }

  /** Call at the start of each jump. */
  begin(distanceMs: number): JumpWaits {
    return new JumpWaits(this.#parts, distanceMs)
  }
}

/** The waits of one jump. */
class JumpWaits {
  /** The groups whose workers the jump has left behind although no handler hangs. Their locks must outlast it. */
  readonly busyGroupIds = new Set<string>()
  readonly #parts: JobWaitParts
  readonly #distanceMs: number
  /** The ids of the queues in which a handler has hung. */
  readonly #stalled = new Set<string>()
  /** By queue id: the greatest `addedCount` that the jump waits for. */
  readonly #maxAddedCounts = new Map<string, number>()
  /** The queues that this jump no longer waits for, by id. It still waits for these running jobs, whose locks it would expire. */
  readonly #abandoned = new Map<string, readonly DueJobs[]>()
  readonly #warnings = new Set<string>()
  #waitCount = 0
  #waitedMs = 0
  /** The real time waited at this moment of the manual clock. */
  #waitedHereMs = 0
  /** The idle time of the polls in which no job began or ended. It is `#sleepingMs` until one does, because a handler may hang. */
  #sleptMs = 0
  #sleepingMs = 0
  /** The manual time since all due jobs were last done. */
  #aheadMs = 0

  constructor(parts: JobWaitParts, distanceMs: number) {
    this.#parts = parts
    this.#distanceMs = distanceMs
    const queues = parts.queues.all()
    for (const queue of queues) this.#maxAddedCountOf(queue)
    for (const id of parts.givenUp.keys()) if (!queues.some((each) => each.id === id)) parts.givenUp.delete(id)
    for (const id of parts.givenUp.keys()) this.#stalled.add(id)
  }

  /** See `ManualPlatform.advance`. */
  beforeStep(stepMs: number, isLast: boolean): Promise<void> | undefined {
    const mayRunAhead = !isLast && this.#waitCount >= exactWaitCount && this.#aheadMs + stepMs < coarseStepMs
    if (!mayRunAhead && this.#awaited().length > 0) return this.#wait()
    this.#aheadMs = mayRunAhead ? this.#aheadMs + stepMs : 0
    this.#waitedHereMs = 0
    return undefined
  }

  async #wait(): Promise<void> {
    this.#waitCount++
    this.#aheadMs = 0
    /** By queue id: its due jobs as text, and the value of `#waitedMs` when they last changed. */
    const changes = new Map<string, { readonly text: string; readonly atMs: number }>()
    for (let queues = this.#awaited(); queues.length > 0; queues = this.#awaited()) {
      let hasChanged = false
      for (const queue of queues) {
        const text = JSON.stringify(queue.due)
        if (changes.get(queue.id)?.text !== text) {
          changes.set(queue.id, { text, atMs: this.#waitedMs })
          hasChanged = true
          this.#sleptMs += this.#sleepingMs
          this.#sleepingMs = 0
        }
        this.#checkLimits(queue, this.#waitedMs - changes.get(queue.id)!.atMs)
      }
      const { polledMs, idleMs } = await poll(this.#parts.platform)
      this.#waitedMs += polledMs
      this.#waitedHereMs += polledMs
      if (!hasChanged) this.#sleepingMs += idleMs
    }
  }

  #checkLimits(queue: WorkedQueue, stalledMs: number): void {
    const { id, due } = queue
    if (stalledMs >= (this.#stalled.has(id) ? maxFurtherStallMs : maxStallMs)) {
      this.#stalled.add(id)
      this.#sleepingMs = 0
      this.#giveUp(queue, due, `no handler has begun or ended for ${maxStallMs / 1000} s`)
      // A worker with a free slot can go on beside the handlers that hang.
      if (due.some(({ isRunning }) => !isRunning)) this.#abandoned.set(id, [])
      return
    }
    if (this.#abandoned.has(id)) return
    if (queue.hasRetries) this.#sleptMs = 0
    const reason = this.#overloadOf(queue)
    if (reason !== undefined) {
      const { running = [], waiting = [] } = Object.groupBy(due, ({ isRunning }) => (isRunning ? 'running' : 'waiting'))
      this.#giveUp(queue, waiting, reason)
      this.#abandoned.set(id, running)
      this.busyGroupIds.add(queue.groupId)
    } else if (this.#waitedMs >= this.#distanceMs) {
      // With a real clock the workers would have got no further. A longer jump waits for these jobs again.
      this.#warn(queue, `it has waited for as long as the ${this.#distanceMs} ms that it skips`)
      this.#abandoned.set(id, [])
    }
  }

  /** The reason why a queue's healthy workers have too much to do, if they have. */
  #overloadOf(queue: WorkedQueue): string | undefined {
    if (queue.addedCount > this.#maxAddedCountOf(queue)) return `over ${maxNewJobs} jobs were added during this call`
    if (queue.due.some(({ retryCount }) => retryCount > maxRetries)) return `a job was retried over ${maxRetries} times`
    if (this.#sleptMs >= maxSleepMs) return `handlers have slept for ${maxSleepMs / 1000} s in all`
    if (this.#waitedHereMs >= maxWaitMsPerMoment)
      return `it has waited for handlers for ${maxWaitMsPerMoment / 1000} s at one moment`
    return this.#waitedMs >= maxWaitMsPerJump
      ? `it has waited for handlers for ${maxWaitMsPerJump / 1000} s`
      : undefined
  }

  #giveUp(queue: WorkedQueue, jobs: readonly DueJobs[], reason: string): void {
    const { givenUp } = this.#parts
    givenUp.set(queue.id, [...(givenUp.get(queue.id) ?? []), ...jobs])
    this.#warn(queue, reason)
  }

  /** The queues with due jobs that the jump waits for, each with only those jobs. */
  #awaited(): WorkedQueue[] {
    return this.#parts.queues.all().flatMap((queue) => {
      const givenUp = this.#parts.givenUp.get(queue.id) ?? []
      const { left, others = [] } = Object.groupBy(queue.due, (jobs) => (isAmong(jobs, givenUp) ? 'left' : 'others'))
      if (left === undefined) this.#parts.givenUp.delete(queue.id)
      else this.#warn({ ...queue, due: left }, 'an earlier call has given up waiting')
      const lastJobs = this.#abandoned.get(queue.id)
      const due = lastJobs === undefined ? others : others.filter((jobs) => isAmong(jobs, lastJobs))
      return due.length > 0 ? { ...queue, due } : []
    })
  }

  #maxAddedCountOf(queue: WorkedQueue): number {
    const count = this.#maxAddedCounts.get(queue.id) ?? queue.addedCount + 2 * (queue.scheduledCount() + maxNewJobs)
    this.#maxAddedCounts.set(queue.id, count)
    return count
  }

  /** Once for each queue. */
  #warn({ id, groupId, topic, due }: WorkedQueue, reason: string): void {
    if (this.#warnings.has(id)) return
    this.#warnings.add(id)
    const count = due.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0)
    this.#parts.warn(
      `clock.advance goes on although group ${groupId} has not finished ${counted(count, 'due job')} of ${topic}: ${reason}. Jobs of this queue may run late, or lose their locks`,
    )
  }
}

const stateFields = ['partition', 'isRunning', 'retryCount', 'deliveryCount'] as const

/** True if the jobs are among `earlier`, and in the same state. */
function isAmong(jobs: DueJobs, earlier: readonly DueJobs[]): boolean {
  return earlier.some(
    (each) =>
      stateFields.every((name) => each[name] === jobs[name]) &&
      each.firstOffset <= jobs.firstOffset &&
      jobs.lastOffset <= each.lastOffset,
  )
}

/** Pauses. Returns the time that counts towards the limits, and the idle part of it. */
async function poll({ clock, timers, loopTimes }: WaitPlatform): Promise<{ polledMs: number; idleMs: number }> {
  const [startMs, startBusyMs] = [clock.monotonic(), loopTimes?.().busyMs ?? 0]
  await pause(timers, pollMs, { keepsAlive: true })
  const busyMs = (loopTimes?.().busyMs ?? 0) - startBusyMs
  const idleMs = Math.max(0, clock.monotonic() - startMs - busyMs)
  return { polledMs: Math.min(maxPollMs, idleMs + busyShare * busyMs), idleMs: Math.min(maxPollMs, idleMs) }
}
