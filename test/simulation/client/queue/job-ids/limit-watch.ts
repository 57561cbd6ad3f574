/**
 * Judges the pause and the limits of a group where they hold: at the leader that hands out the jobs. A worker that is paused
 * would begin its jobs late, and so could not tell.
 */
import { PartitionLeader } from '../../../../../src/broker/coordinators/share/partition-leader.ts'
import { replacing } from '../../../simulator/cluster/replacing.ts'

export const limitedGroup = 'limited'
export const limits = { rate: 12, running: 3 }
/** The bucket holds one token, and those of 50 ms. */
const burst = 1 + limits.rate * 0.05

interface Watched {
  readonly nowMs: () => number
  /** True while every running broker has the setting. */
  readonly isPaused: () => boolean
  readonly onViolation: (message: string) => void
}

/** Watches all leaders of this process until the result is disposed. */
export function watchLimits({ nowMs, isPaused, onViolation }: Watched) {
  const handedOut = new WeakMap<PartitionLeader, number[]>()
  const counts = { limitedJobs: 0, jobsAtLimit: 0 }
  const undo = replacing(PartitionLeader, 'take', async (take, [taker, delivery], leader) => {
    const wasPaused = isPaused()
    const error = await take(taker, delivery)
    if (leader.key.groupId !== limitedGroup) return error
    const times = handedOut.get(leader) ?? []
    handedOut.set(leader, times)
    for (const { firstOffset, lastOffset } of delivery.acquired) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) times.push(nowMs())
      counts.limitedJobs += lastOffset - firstOffset + 1
      const { acquiredCount } = leader.state
      if (acquiredCount === limits.running) counts.jobsAtLimit++
      if (acquiredCount > limits.running) onViolation(`limit of running jobs: ${acquiredCount} jobs are locked`)
      if (wasPaused && isPaused()) onViolation(`pause: offset ${firstOffset} was handed out`)
      // A read between the acquisition and this check takes a few milliseconds.
      const start = times.findIndex(
        (ms, index) => times.length - index > burst + ((nowMs() - ms + 20) * limits.rate) / 1000,
      )
      if (start >= 0) onViolation(`rate: ${times.length - start} jobs were handed out in ${nowMs() - times[start]!} ms`)
    }
    return error
  })
  return { counts, [Symbol.dispose]: undo }
}
