/**
 * Offsets stay for a year by default, where Kafka keeps them for 7 days. A script that takes a fresh group each minute is harmless
 * there, and would fill a node here. So the groups that Kafka would have deleted get a fixed amount of memory, and the excess
 * expires early.
 *
 * By age alone, that script would push out a job that runs once a month. So groups go in the order of `useOf`, and only then by age.
 */
import { ClassicGroup } from './classic/classic-group.ts'
import type { IdleGroupLimit } from './config.ts'
import { ConsumerGroup } from './consumer/consumer-group.ts'
import { type Effects, shown } from './effects.ts'
import type { Group } from './group.ts'

/** In the order of expiry. A group without a generation was restored, mirrored, or used with `assign()`. */
const uses = { oneOff: 0, withoutGeneration: 1, repeated: 2 } as const
/** A run takes at least two generations or epochs: one for the join, and one for the leave. Epochs begin at 1. */
const generationAfterTwoRuns = 4
const epochAfterTwoRuns = 5

/** The idle groups that one sweep finds in a partition of `__consumer_offsets`. */
export class IdleGroups {
  readonly #limit: IdleGroupLimit
  readonly #found: { readonly group: Group; readonly use: number; readonly sinceMs: number }[] = []
  #sizeBytes = 0

  constructor(limit: IdleGroupLimit) {
    this.#limit = limit
  }

  /** Ignores a group that is not idle. */
  add(group: Group, expiryMs: number): void {
    const sinceMs = idleSinceMsOf(group, expiryMs, this.#limit)
    // A group whose tombstones need several turns is visited in each.
    if (sinceMs === undefined || this.#found.at(-1)?.group === group) return
    this.#found.push({ group, use: useOf(group), sinceMs })
    this.#sizeBytes += group.countedBytes
  }

  /** Chooses the groups that must go, and logs that. Undefined if all fit. */
  excess(effects: Effects): Group[] | undefined {
    const maxBytes = Math.floor(this.#limit.maxBytes())
    if (this.#sizeBytes <= maxBytes) return undefined
    // A group that is too large by itself must go in any case, and the others may fit without it.
    const fits = ({ countedBytes }: Group) => Number(countedBytes <= maxBytes)
    this.#found.sort(
      (left, right) => fits(left.group) - fits(right.group) || left.use - right.use || left.sinceMs - right.sinceMs,
    )
    let count = 0
    for (let leftBytes = this.#sizeBytes; leftBytes > maxBytes && count < this.#found.length; count++)
      leftBytes -= this.#found[count]!.group.countedBytes
    const chosen = this.#found.slice(0, count)
    const counts = Object.entries(uses).map(([name, use]) => [name, chosen.filter((each) => each.use === use).length])
    // The last ones are the likeliest to be missed.
    const groupIds = chosen.slice(-5).map(({ group }) => shown(group.groupId))
    const fields = { ...Object.fromEntries(counts), groupIds, idleBytes: this.#sizeBytes, maxBytes }
    effects.news.push({ message: 'idle groups expire early', fields })
    return chosen.map(({ group }) => group)
  }
}

/** The time of the group's last use. Undefined while Kafka would keep any of its offsets. */
export function idleSinceMsOf(group: Group, expiryMs: number, { minIdleMs }: IdleGroupLimit): number | undefined {
  if (!group.isEmpty || group.expectsMembers || !group.pendingOffsets.isEmpty) return undefined
  const sinceMs = Math.max(group.emptySinceMs ?? 0, group.offsets.lastCommitMs)
  if (expiryMs - sinceMs <= minIdleMs) return undefined
  return group.offsets.lastExpiryMs > expiryMs ? undefined : sinceMs
}

function useOf(group: Group): number {
  if (group instanceof ConsumerGroup) return group.epoch < epochAfterTwoRuns ? uses.oneOff : uses.repeated
  if (!(group instanceof ClassicGroup) || group.generation === 0) return uses.withoutGeneration
  return group.generation < generationAfterTwoRuns ? uses.oneOff : uses.repeated
}
