/**
 * Judges retention at each replica. A follower with a full disk deletes by itself, and no client would see that until it leads.
 * The watched queues have no transactions, so each offset is a job.
 */
import { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import { replacing } from '../../../simulator/cluster/replacing.ts'
import { limitedGroup } from './limit-watch.ts'

/** A queue that never has a worker. */
export const unreadQueue = 'unread'
const retentionMs = 300
export const shortRetention = { 'retention.ms': `${retentionMs}`, 'segment.ms': '1000' }

export class RetentionWatch {
  /** `trims` have deleted finished jobs. The others are passes that found an unfinished job beyond `retention.ms`. */
  readonly counts = { trims: 0, heldPasses: 0, heldOnFullDisk: 0 }
  readonly #onViolation: (message: string) => void
  readonly #handled = new Set<number>()
  /** The first job of the limited queue whose handler has not ended. */
  #openOffset = 0

  constructor(onViolation: (message: string) => void) {
    this.#onViolation = onViolation
  }

  onHandled(offset: number): void {
    this.#handled.add(offset)
    while (this.#handled.delete(this.#openOffset)) this.#openOffset++
  }

  /** Watches all logs of this process until the result is disposed. */
  install(): Disposable {
    return replacing(LocalLog, 'enforceRetention', async (enforce, [nowMs, onMovingStart], log) => {
      const { topic, isOnline, logStartOffset, segments } = log
      if (topic !== limitedGroup && topic !== unreadQueue) return await enforce(nowMs, onMovingStart)
      const openOffset = () => (topic === unreadQueue ? 0 : this.#openOffset)
      const open = segments.find(({ endOffset }) => endOffset > openOffset())
      const isHeld = open !== undefined && (await open.newestTimestamp()) < nowMs - retentionMs
      await enforce(nowMs, onMovingStart)
      if (log.logStartOffset > logStartOffset) this.counts.trims++
      if (isHeld && !isOnline) this.counts.heldOnFullDisk++
      else if (isHeld && topic === limitedGroup) this.counts.heldPasses++
      if (log.logStartOffset <= openOffset()) return
      const property = `${isOnline ? 'retention' : 'a full disk'} keeps unfinished jobs`
      this.#onViolation(`${property}: ${topic} starts at ${log.logStartOffset}, and job ${openOffset()} has not run`)
    })
  }
}
