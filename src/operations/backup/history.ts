/** The state that a new snapshot takes over from the earlier ones. */
import { counted } from '../../foundation/base/index.ts'
import { ObjectStoreError } from '../../foundation/platform/index.ts'
import { type Archive, unlessDamaged, type View } from './archive.ts'
import { DamagedObjectError, type Inventory, mergeSnapshots, type Snapshot, type SnapshotName } from './format/index.ts'

const dayMs = 86_400_000
export const defaultKeepMs = 7 * dayMs

/** A listing of snapshots, the oldest first. */
export type Names = Inventory['snapshots']

export function joined(left: Names, right: Names): Names {
  if (left.length === 0) return right
  const byKey = new Map([...left, ...right].map((name) => [name.key, name]))
  return [...byKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1))
}

/**
 * The snapshots of `later` that `first` should have shown. Another job may store one between two listings, so only those count
 * that are older than `first`, which began at `firstMs`. An empty listing is suspect whatever the clocks say.
 */
export function unlistedAmong(later: Names, first: Names, firstMs: number, ownKey: string | undefined): Names {
  const listed = new Set(first.map(({ key }) => key))
  const isOlder = ({ modifiedMs }: Names[number]) => first.length === 0 || modifiedMs < firstMs
  return later.filter((name) => name.key !== ownKey && !listed.has(name.key) && isOlder(name))
}

/** The newest view. Snapshots of format 1 may lack each other's topics, so the first job after them merges them all. */
export async function readBase(archive: Archive, names: readonly SnapshotName[]): Promise<View> {
  const view = await archive.viewAt(names)
  if (view.snapshot === undefined || [...view.parts.values()].some(({ finishedMs }) => finishedMs !== null)) return view
  let merged = view.snapshot
  let witnessIds: readonly string[] = []
  for (const { key } of names) {
    const snapshot = await unlessDamaged(archive.readSnapshot(key))
    if (snapshot instanceof DamagedObjectError) continue
    merged = mergeSnapshots([snapshot, merged])
    if (snapshot.witnessIds.length > 0) witnessIds = snapshot.witnessIds
  }
  // Format 1 has no --keep. The default would have left only one snapshot that is older than seven days.
  const spanMs = merged.timeMs - (names[1]?.timeMs ?? merged.timeMs)
  const keep = spanMs > defaultKeepMs ? { ms: Math.ceil(spanMs / dayMs) * dayMs, shortenedMs: 0 } : null
  return { ...view, snapshot: { ...merged, witnessIds, keep } }
}

/**
 * A run that cannot read the newest snapshots does not learn their `keep`, and its own snapshot would hide them from all
 * later runs. So it notes their keys. This reads them again, and returns the view's snapshot with the `keep` that counts.
 */
export async function withUnreadKeeps(
  archive: Archive,
  names: readonly SnapshotName[],
  view: View,
): Promise<{ readonly snapshot: Snapshot | undefined; readonly unread: readonly string[] }> {
  let { snapshot } = view
  const unread = new Set(view.damaged.keys())
  const noted = new Set([...view.parts.values()].flatMap((part) => part.unread ?? []))
  for (const { key } of names.filter((name) => noted.has(name.key))) {
    try {
      const earlier = await archive.readSnapshot(key)
      snapshot &&= { ...snapshot, keep: mergeSnapshots([earlier, snapshot]).keep }
    } catch (error) {
      if (!(error instanceof DamagedObjectError || error instanceof ObjectStoreError)) throw error
      unread.add(key)
    }
  }
  return { snapshot, unread: [...unread] }
}

/**
 * The value that the location remembers from now on, and the one that this job applies. Only `shortens` lowers either. `base` is
 * undefined for a new location.
 */
export function nextKeep(
  base: Pick<Snapshot, 'keep' | 'finishedMs'> | undefined,
  wanted: { readonly keepMs: number | undefined; readonly shortens: boolean; readonly timeMs: number },
): { readonly keep: Snapshot['keep']; readonly appliedMs: number } {
  const { keepMs, shortens, timeMs } = wanted
  const remembered = base?.keep ?? null
  // Runs without --keep have promised the default. Those that wrote format 1 may have had any value.
  const promisedMs = remembered?.ms ?? (base === undefined || base.finishedMs === null ? 0 : defaultKeepMs)
  if (keepMs === undefined) return { keep: remembered, appliedMs: Math.max(defaultKeepMs, remembered?.ms ?? 0) }
  const keep = shortens
    ? { ms: keepMs, shortenedMs: timeMs }
    : { ms: Math.max(keepMs, promisedMs), shortenedMs: remembered?.shortenedMs ?? 0 }
  return { keep, appliedMs: keep.ms }
}

/** In words, because `6m` means months to other backup programs. */
export function keepText(ms: number): string {
  const units = [
    ['day', dayMs],
    ['hour', 3_600_000],
    ['minute', 60_000],
  ] as const
  const [unit, unitMs] = units.find(([, each]) => ms > 0 && ms % each === 0) ?? ['second', 1000]
  return counted(ms / unitMs, unit)
}
