import { scheduleSuffix } from '../../foundation/jobs/index.ts'
import { type Cluster, describeTopicSettings, scheduleTargetProblem } from '../engine/index.ts'

const checkIntervalMs = 5000
/** A broker that is slow to answer must not hold up the jobs for other brokers. */
const maxWaitMs = 1000

/**
 * Notices that the schedule topic of an open queue has lost its `schedule.target`. Such a topic still takes delayed jobs, but
 * never delivers them. The watch has no timer: a delayed job starts the check, so an idle queue sends nothing.
 */
export class ScheduleWatch {
  readonly #cluster: Cluster
  readonly #target: string
  /** Monotonic time. Infinite until the queue has found its schedule topic. */
  #nextCheckMs = Number.POSITIVE_INFINITY
  #error: Error | undefined
  #checking: Promise<void> | undefined

  constructor(cluster: Cluster, target: string) {
    this.#cluster = cluster
    this.#target = target
  }

  /** Call it when the schedule topic was seen with the right target. */
  confirm(): void {
    this.#error = undefined
    this.#nextCheckMs = this.#cluster.platform.clock.monotonic() + checkIntervalMs
  }

  /** Undefined if no check is due. Otherwise the result rejects if the target is lost. After that, every call checks. */
  maybeCheck(): Promise<void> | undefined {
    if (this.#error === undefined && this.#cluster.platform.clock.monotonic() < this.#nextCheckMs) return undefined
    this.#checking ??= this.#check().finally(() => {
      this.#checking = undefined
    })
    return this.#checking
  }

  async #check(): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = this.#cluster.platform.timers.set(maxWaitMs, resolve)
      void this.#read().then(() => {
        timer.cancel()
        resolve()
      })
    })
    if (this.#error !== undefined) throw this.#error
    this.confirm()
  }

  /** Only a broker's response changes the verdict. The producer reports an outage or a missing permission itself. */
  async #read(): Promise<void> {
    const topics = [this.#target + scheduleSuffix]
    const [settings] = await describeTopicSettings(this.#cluster, topics, ['schedule.target']).catch(() => [])
    if (settings === undefined) return
    // The producer creates a deleted schedule topic again.
    this.#error = settings.errorCode === 0 ? scheduleTargetProblem(this.#target, settings.own) : undefined
  }
}
