import { Deque } from '../../foundation/base/index.ts'
import { type Clock, Pacer, type Timers } from '../../foundation/platform/index.ts'

/** How long jobs may hold the event loop before others get a turn. */
const stretchMs = 3
/** Limit on jobs that wait for the disk: enough to keep it busy, few enough that their completions take little time. */
const maxUnderWay = 64

/**
 * Opens and removes partitions in request order, in time slices. One metadata change may add or delete thousands of
 * partitions, which would block the event loop. The first slice runs at once.
 */
export class BackgroundWork {
  readonly #pacer: Pacer
  readonly #waiting = new Deque<() => void>()
  #underWay = 0
  #isScheduled: boolean = false
  #idle: PromiseWithResolvers<void> | undefined

  constructor(clock: Clock, timers: Timers) {
    this.#pacer = new Pacer({ clock, timers }, stretchMs)
  }

  /** `job` begins after all that were added before it. Settles as it does. */
  add(job: () => Promise<void>): Promise<void> {
    if (this.#isIdle) this.#pacer.beginStretch()
    return new Promise((resolve, reject) => {
      this.#waiting.pushBack(() => {
        this.#underWay++
        job()
          .finally(() => this.#ended())
          .then(resolve, reject)
      })
      if (!this.#isScheduled) this.#begin()
    })
  }

  /** Resolves when no job runs or waits, whether they succeed or fail. */
  async whenIdle(): Promise<void> {
    if (this.#isIdle) return
    this.#idle ??= Promise.withResolvers()
    await this.#idle.promise
  }

  get #isIdle(): boolean {
    return this.#underWay === 0 && this.#waiting.length === 0
  }

  #ended(): void {
    this.#underWay--
    if (this.#isIdle) {
      this.#idle?.resolve()
      this.#idle = undefined
    } else if (!this.#isScheduled) this.#begin()
  }

  /** Begins the jobs that fit into this time slice, and plans the next slice for a later turn of the event loop. */
  #begin(): void {
    while (this.#waiting.length > 0 && this.#underWay < maxUnderWay) {
      if (this.#pacer.isSpent) {
        this.#schedule()
        return
      }
      this.#waiting.popFront()?.()
    }
  }

  #schedule(): void {
    this.#isScheduled = true
    this.#pacer.inNextTurn(() => {
      this.#isScheduled = false
      this.#begin()
    })
  }
}
