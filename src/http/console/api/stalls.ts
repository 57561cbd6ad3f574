import { LRUCache } from 'lru-cache'
import type { GroupLag, Range } from '../../../client/engine/index.ts'
import { partitionName, RookeryError } from '../../../foundation/base/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'

/** A partition in which a group has records to read, and has committed the same offset for a while. */
export interface Stall {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Since the console first saw it there. The group may have stood still for longer. */
  readonly durationMs: number
}

interface Position {
  readonly range: Range
  readonly sinceMs: number
  hasRecord?: boolean
}

/** Clients commit every 5 s by default. A running job is marked after the same time. */
const minStallMs = 30_000
const maxPositions = 20_000
const maxChecksPerCall = 10

/** Finds consumer groups that stand still, by comparing the offsets that the console's calls have seen. */
export class Stalls {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #byGroup = new LRUCache<string, ReadonlyMap<string, Position>>({
    maxSize: maxPositions,
    sizeCalculation: ({ size }) => size + 1,
  })

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** `unread` has a range for each partition with lag. With `onlyTopic`, the group's other topics keep their positions. */
  note(
    { groupId, state, type }: Pick<GroupLag, 'groupId' | 'state' | 'type'>,
    unread: readonly Range[],
    onlyTopic?: string,
  ): void {
    // A group without members is not expected to move, and a queue's page marks its stuck jobs.
    if (state === 'Empty' || type === 'share') {
      this.#byGroup.delete(groupId)
      return
    }
    const before = this.#byGroup.get(groupId) ?? new Map<string, Position>()
    const positions = new Map([...before].filter(([, { range }]) => range.topic !== (onlyTopic ?? range.topic)))
    for (const range of unread) {
      const known = before.get(partitionName(range))
      const isSame = known?.range.nextOffset === range.nextOffset
      // If the lag was only transaction markers, the time begins again with the next record.
      const isRenewed = known?.hasRecord === false && known.range.endOffset !== range.endOffset
      positions.set(partitionName(range), isSame && !isRenewed ? known : { range, sinceMs: this.#clock.monotonic() })
    }
    this.#byGroup.set(groupId, positions)
  }

  /**
   * The stalls of each group, the longest first. Many clients never commit the offset of a transaction's last marker, so
   * lag alone is no proof: `hasRecord` must find a record in the range. It is asked once for each stall.
   */
  async find(
    groupIds: readonly string[],
    hasRecord: (range: Range) => Promise<boolean>,
  ): Promise<Map<string, Stall[]>> {
    const nowMs = this.#clock.monotonic()
    const suspectsOf = (groupId: string) =>
      [...(this.#byGroup.get(groupId)?.values() ?? [])].filter(({ sinceMs }) => nowMs - sinceMs >= minStallMs)
    const unchecked = groupIds.flatMap(suspectsOf).filter((position) => position.hasRecord === undefined)
    try {
      for (const position of unchecked.slice(0, maxChecksPerCall)) position.hasRecord = await hasRecord(position.range)
    } catch (error) {
      // The lags are still worth showing, and the next call checks again.
      if (!(error instanceof RookeryError)) throw error
    }
    const stallsOf = (groupId: string) =>
      suspectsOf(groupId)
        .filter((position) => position.hasRecord)
        .map(({ range: { topic, partition, nextOffset }, sinceMs }) => ({
          topic,
          partition,
          offset: nextOffset,
          durationMs: nowMs - sinceMs,
        }))
        .sort((left, right) => right.durationMs - left.durationMs)
    return new Map(groupIds.map((groupId) => [groupId, stallsOf(groupId)]))
  }
}
