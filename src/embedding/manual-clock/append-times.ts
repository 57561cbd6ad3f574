/**
 * Clients stamp their records with the real time. Say that the manual clock starts in 2030, and a test adds a job in 2027.
 * By its timestamp the job is three years old, and the next check of retention would delete it. So a record's age also
 * counts from the moment of the manual clock at which it was appended.
 */
import { type Offset, partitionName } from '../../foundation/base/index.ts'
import type { Clock } from '../../foundation/platform/index.ts'
import type { KeptLog, RetentionHold } from '../../storage/log/index.ts'
import type { ObservedBroker } from '../helpers/observed-broker.ts'

/** The records below `endOffset` were appended by `atMs` of the manual clock. */
interface Mark {
  readonly endOffset: Offset
  readonly atMs: number
}

export class AppendTimes {
  readonly #manual: Clock
  readonly #real: Clock
  /** By topic id and partition, oldest first. */
  #marks = new Map<string, Mark[]>()

  constructor(manual: Clock, real: Clock) {
    this.#manual = manual
    this.#real = real
  }

  /** Call it before each jump. Records that are appended during a jump count from its end. */
  mark(broker: ObservedBroker): void {
    const marks = new Map<string, Mark[]>()
    for (const { name, topicId, partitions } of broker.parts.coordination.image.topics.all()) {
      for (const { partition, leaderEpoch } of partitions) {
        const key = partitionName(topicId, partition)
        const endOffset = broker.managerOf(name, partition).led(name, partition, leaderEpoch)?.log.logEndOffset ?? 0
        // After `reset()` a log may be shorter than its marks.
        const kept = (this.#marks.get(key) ?? []).filter((each) => each.endOffset <= endOffset)
        if (endOffset > (kept.at(-1)?.endOffset ?? 0)) kept.push({ endOffset, atMs: this.#manual.now() })
        marks.set(key, kept)
      }
    }
    this.#marks = marks
  }

  /** A record that is old by the real clock too is not held, so it expires as on any broker. */
  holdOf({ topicId, partition, config }: KeptLog): RetentionHold | undefined {
    const nowMs = this.#manual.now()
    const extensionMs = nowMs - this.#real.now()
    if (extensionMs <= 0) return undefined
    const lastOld = this.#marks
      .get(partitionName(topicId, partition))
      ?.findLast(({ atMs }) => nowMs - atMs > config.retentionMs)
    return { offset: lastOld?.endOffset ?? 0, extensionMs }
  }
}
