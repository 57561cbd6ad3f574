/**
 * The option `clock` of `startBroker`. The broker's time jumps, but its clients live in real time.
 *
 * Say that a job is due after an hour, its handler takes 50 ms, and a test advances a day. A clock that ran ahead would expire
 * the job's lock, or reach the end before the job's retry was scheduled, and the result would depend on the machine. So the
 * clock stands while workers have jobs that are due (job-waits.ts). Other clients have no such state that the broker could
 * wait for. They are served as the jump goes, unless they keep it from ending (request-hold.ts).
 */
import type { Interceptor } from '../../broker/api/index.ts'
import type { NodeTime } from '../../broker/node/index.ts'
import type { Platform } from '../../foundation/platform/index.ts'
import type { BrokerClock, ManualClockOption } from '../broker-types.ts'
import { knownOptions } from '../helpers/arguments.ts'
import type { ObservedBroker } from '../helpers/observed-broker.ts'
import { optionError, shown } from '../option-checks.ts'
import { JobWaits } from './job-waits.ts'
import { createManualPlatform } from './manual-platform.ts'
import { RequestHold } from './request-hold.ts'
import { WorkedQueues } from './worked-queues.ts'

interface ManualClock {
  readonly platform: Platform
  readonly time: NodeTime
  readonly clock: BrokerClock
  /** Must see all requests. It passes them on to `next`. */
  readonly interceptor: Interceptor
}

export function createManualClock(
  option: ManualClockOption,
  real: Platform,
  next: Interceptor,
  broker: () => ObservedBroker | undefined,
): ManualClock {
  const startMs = option === 'manual' ? real.clock.now() : Number(knownOptions('clock', option).startAt)
  const { platform, still, running, advance, waitFor } = createManualPlatform(real, startMs)
  const hold = new RequestHold(next, () => broker()?.parts.schedules.deliveredCount ?? 0)
  const queues = new WorkedQueues(hold, broker)
  const jobWaits = new JobWaits(queues, real, (message) => process.emitWarning(message, { code: 'ROOKERY_JOBS_LEFT' }))
  let busyGroupIds: ReadonlySet<string> = new Set()
  const jump = async (ms: number) => {
    const waits = jobWaits.begin(ms)
    busyGroupIds = waits.busyGroupIds
    queues.isJumping = true
    await advance(ms, (stepMs, isLast) => {
      const waiting = waits.beforeStep(stepMs, isLast)
      return waiting && hold.liftedFor(waiting)
    }).finally(() => {
      queues.isJumping = false
    })
  }
  const clock: BrokerClock = {
    now: () => still.clock.now(),
    advance: async (ms) => {
      if (Number.isFinite(ms) && ms >= 0) return await hold.during(() => jump(ms))
      throw optionError(`advance: ${shown(ms)} ms: expected 0 or more`)
    },
  }
  // A jump waits for a worker instead. If it gives up a handler that hangs, the lock expires, which a test may want.
  const lockEndMs = (durationMs: number, memberId: string) => {
    const groupId = queues.groupIdOf(memberId)
    const isAwaited = groupId !== undefined && !busyGroupIds.has(groupId)
    return isAwaited ? still.clock.monotonic() + durationMs : still.lockEndMs(durationMs)
  }
  return {
    platform,
    time: { rules: { ...still, lockEndMs }, waits: running, onWork: waitFor },
    clock,
    interceptor: queues,
  }
}
