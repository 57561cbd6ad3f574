import { forEachBounded, UsageError } from '../../foundation/base/index.ts'
import type { Timers } from '../../foundation/platform/index.ts'
import { selectorOf } from '../copy/index.ts'
import { isoTime, unlessDamaged } from './archive.ts'
import { DamagedObjectError, type Snapshot, snapshotNameOf } from './format/index.ts'
import { lossRemarks } from './lost-records.ts'
import {
  type BackupSelection,
  bytesOf,
  findBackup,
  lastSnapshotWith,
  lostRangesOf,
  type NeededRange,
  noTopicsText,
  rangesOf,
  SlicePlanner,
  type StoredBackup,
} from './stored-backup.ts'

export interface Verification {
  readonly clusterId: string
  /** Of the newest snapshot that was checked. */
  readonly timeMs: number
  readonly topics: number
  readonly snapshots: number
  readonly slices: number
  readonly bytes: number
  /** Sentences. Empty if a restore to any time gives back all that was saved. */
  readonly problems: readonly string[]
  /** True if no problem concerns a restore of the snapshot at `timeMs`. */
  readonly isNewestIntact: boolean
  /** Sentences that name what the backup has never had. */
  readonly leftOut: readonly string[]
}

const maxConcurrentSnapshots = 8
const maxAttempts = 5

/** Reads all that a restore to any time could need. With `untilMs` it reads only what that restore needs. */
export async function verifyBackup(
  selection: BackupSelection,
  timers: Pick<Timers, 'set'>,
  onProgress?: (doneBytes: number, totalBytes: number) => void,
): Promise<Verification> {
  let planner: SlicePlanner | undefined
  for (let attempt = 1; ; attempt++) {
    const backup = await findBackup(selection, timers)
    planner ??= new SlicePlanner(backup.archive)
    const found = await verifyListed(selection, backup, planner, onProgress)
    if (found.problems.length === 0 || attempt === maxAttempts) return found
    // A job's expiry may have deleted what was listed. It deletes the snapshots first.
    const remaining = new Set((await backup.archive.listSnapshots()).map(({ key }) => key))
    if (backup.inventory.snapshots.every(({ key }) => remaining.has(key))) return found
  }
}

async function verifyListed(
  { topics: patterns, untilMs }: BackupSelection,
  backup: StoredBackup,
  planner: SlicePlanner,
  onProgress: ((doneBytes: number, totalBytes: number) => void) | undefined,
): Promise<Verification> {
  const { inventory, snapshot, topics, cutOf } = backup
  const history = untilMs === undefined ? await readHistory(backup, patterns) : undefined
  const ranges = history?.ranges ?? rangesOf(topics)
  const unknown = patterns.find((pattern) => !ranges.some(({ topic }) => selectorOf([pattern])(topic)))
  if (unknown !== undefined) throw new UsageError(`The backup of ${isoTime(snapshot.timeMs)} has no topic ${unknown}`)
  const planned = await planner.verify(inventory, ranges, { cutOf, onProgress })
  const newest = [
    ...backup.damagedSnapshots,
    ...planner.problemsOf(inventory, await planner.verify(inventory, rangesOf(topics), { cutOf })),
  ]
  const leftOut = [...leftOutOf(snapshot), ...backup.caveats]
  const earlier = snapshot.topics.length === 0 ? await lastSnapshotWith(backup, () => true) : undefined
  // Only in format 1 can topics vanish without a confirmed deletion.
  if (earlier !== undefined) (snapshot.finishedMs === null ? newest : leftOut).push(noTopicsText(snapshot, earlier))
  const slices = planned.flatMap((each) => each.slices)
  return {
    clusterId: snapshot.clusterId,
    timeMs: snapshot.timeMs,
    topics: topics.length,
    snapshots: history === undefined ? 1 : inventory.snapshots.length,
    slices: slices.length,
    bytes: bytesOf(slices),
    problems: [...new Set([...newest, ...(history?.problems ?? []), ...planner.problemsOf(inventory, planned)])],
    isNewestIntact: newest.length === 0,
    leftOut,
  }
}

/** For each generation of each partition, the offsets from the first to the last that any snapshot needs. */
async function readHistory({ archive, inventory, snapshot: newest }: StoredBackup, patterns: readonly string[]) {
  const isSelected = selectorOf(patterns)
  const ranges = new Map<string, NeededRange>()
  const problems: string[] = []
  const keys = new Set(inventory.snapshots.map(({ key }) => key))
  await forEachBounded(inventory.snapshots, maxConcurrentSnapshots, async ({ key }) => {
    const snapshot = await unlessDamaged(archive.readSnapshot(key))
    if (snapshot instanceof DamagedObjectError) return void problems.push(snapshot.message)
    problems.push(...lostSnapshotsOf(snapshot, keys, newest.keptFromMs))
    const topics = snapshot.topics.filter(({ name }) => patterns.length === 0 || isSelected(name))
    for (const range of [...rangesOf(topics), ...lostRangesOf(topics)]) {
      const id = `${range.topicId}/${range.partition}/${range.generation}`
      const { startOffset, endOffset } = ranges.get(id) ?? range
      ranges.set(id, {
        ...range,
        startOffset: Math.min(startOffset, range.startOffset),
        endOffset: Math.max(endOffset, range.endOffset),
      })
    }
  })
  return { ranges: [...ranges.values()], problems: problems.sort() }
}

/** One sentence for each snapshot that `snapshot` has merged, and that is gone before its expiry. */
export function lostSnapshotsOf(snapshot: Snapshot, keys: ReadonlySet<string>, keptFromMs: number): string[] {
  return snapshot.previous
    .filter((key) => (snapshotNameOf(snapshot.clusterId, key)?.timeMs ?? 0) > keptFromMs)
    .filter((key) => !keys.has(key))
    .map((key) => `${key} is missing`)
}

/** Sentences that name what the cluster had and the snapshot lacks. */
export function leftOutOf({ leftOut, unsavedTopics, topics, timeMs }: Snapshot): string[] {
  const older = Map.groupBy(
    topics.filter((topic) => topic.timeMs < timeMs),
    (topic) => topic.timeMs,
  )
  return [
    ...(unsavedTopics.length > 0 ? [`Topics that were never backed up: ${unsavedTopics.join(', ')}`] : []),
    ...[...older].map(([atMs, own]) => `Last backed up at ${isoTime(atMs)}: ${own.map(({ name }) => name).join(', ')}`),
    ...topics.flatMap(lossRemarks),
    ...leftOut,
  ]
}
