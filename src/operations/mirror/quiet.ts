import type { Offset } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import { latest, type Place, placeName, probeOffsets } from '../../client/index.ts'
import { pause } from '../../platform/index.ts'
import { readGroups } from './group-offsets.ts'

/** A producer that is still running usually writes within this time. */
const quietMs = 2000
const pollMs = 100

/** The end offsets of partitions, by `placeName`. */
export async function endOffsets(
  cluster: Cluster,
  places: readonly Place[],
  isolationLevel: 0 | 1 = 0,
): Promise<ReadonlyMap<string, Offset>> {
  return await cluster.retrying(async () => {
    const answers = await probeOffsets(cluster, places, latest, isolationLevel)
    const ends = new Map<string, Offset>()
    for (const place of places) {
      const answer = answers.get(placeName(place)) ?? (await cluster.unknownTopic(place.topic))
      if (typeof answer !== 'number') throw answer
      ends.set(placeName(place), answer)
    }
    return ends
  })
}

export function firstDifference(
  left: ReadonlyMap<string, Offset>,
  right: ReadonlyMap<string, Offset>,
): string | undefined {
  return [...left.keys()].find((name) => left.get(name) !== right.get(name))
}

/**
 * Waits until nobody uses the partitions: their ends stand, no transaction is open, and their groups have no members.
 * Returns the ends. `onBusy` gets each reason to wait, and may throw to give up.
 */
export async function waitUntilQuiet(
  cluster: Cluster,
  places: readonly Place[],
  onBusy: (reason: string) => void,
): Promise<ReadonlyMap<string, Offset>> {
  const { clock, timers } = cluster.platform
  const topics = new Set(places.map(({ topic }) => topic))
  let ends = await endOffsets(cluster, places)
  let movedMs = clock.monotonic()
  for (;;) {
    await pause(timers, pollMs, { keepsAlive: true })
    const now = await endOffsets(cluster, places)
    const written = firstDifference(ends, now)
    if (written !== undefined) {
      ends = now
      movedMs = clock.monotonic()
      onBusy(`${written} is still being written`)
    }
    if (clock.monotonic() - movedMs < quietMs) continue
    const open = firstDifference(ends, await endOffsets(cluster, places, 1))
    const reading = (await readGroups(cluster, topics)).find(({ hasMembers }) => hasMembers)
    if (open !== undefined) onBusy(`${open} has an open transaction`)
    else if (reading !== undefined) onBusy(`Group ${reading.groupId} has members`)
    else return ends
  }
}
