import type { HistoryEvent, SimulatedTopic } from '../node/history.ts'
import { type Checker, getOrMake, PropertyViolation, partitionKey } from './checker.ts'

/**
 * The end of a partition never goes back without an error (KIP-207). ListOffsets gives no less than any leader of the same or
 * an earlier epoch gave before, in ListOffsets or as the high watermark of a Fetch. A deposed leader may still give its own
 * end. A topic without syncs may shrink in a power loss, so it is not checked.
 */
export class PartitionEnds implements Checker {
  /** Rising steps of the end, by partition and leader epoch. */
  readonly #steps = new Map<string, Map<number, [at: number, endOffset: number][]>>()

  on(event: HistoryEvent, now: number): void {
    if (event.kind === 'fetched') {
      const { topic, partition, leaderEpoch, highWatermark } = event.fetched
      this.#note(topic, partition, leaderEpoch, highWatermark, now)
    } else if (event.kind === 'end-listed') {
      const { topic, partition, leaderEpoch, endOffset, sentAt } = event
      const key = partitionKey(topic, partition)
      for (const [epoch, steps] of this.#steps.get(key) ?? []) {
        const known = steps.findLast(([at]) => at <= sentAt)?.[1] ?? 0
        if (epoch > leaderEpoch || known <= endOffset) continue
        const message = `${key} ended at ${known} in leader epoch ${epoch}, and later at ${endOffset} in ${leaderEpoch}`
        throw new PropertyViolation('an end never goes back', message)
      }
      this.#note(topic, partition, leaderEpoch, endOffset, now)
    }
  }

  #note(topic: SimulatedTopic, partition: number, leaderEpoch: number, endOffset: number, now: number): void {
    if (!topic.isDurable || leaderEpoch === -1) return
    const byEpoch = getOrMake(this.#steps, partitionKey(topic, partition), () => new Map<number, [number, number][]>())
    const steps = getOrMake(byEpoch, leaderEpoch, () => [])
    if (endOffset > (steps.at(-1)?.[1] ?? 0)) steps.push([now, endOffset])
  }
}
