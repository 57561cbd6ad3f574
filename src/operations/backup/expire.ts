/** Deletes the objects that `--keep` no longer needs. */
import { forEachBounded } from '../../foundation/base/index.ts'
import { ObjectStoreError } from '../../foundation/platform/index.ts'
import { type Archive, unlessDamaged } from './archive.ts'
import { DamagedObjectError, expiredSlices, type Inventory, type Snapshot } from './format/index.ts'

const maxConcurrentDeletions = 16
/** After so many the store refuses all deletions, and not those of single objects. */
const maxFailures = 64

/** `inventory` lists `newest`. A restore to `limitMs` stays possible. Throws `ObjectStoreError`. */
export async function expire(archive: Archive, inventory: Inventory, newest: Snapshot, limitMs: number): Promise<void> {
  const { snapshots } = inventory
  const { snapshot: oldest, parts } = await archive.viewAt(snapshots, limitMs)
  if (oldest === undefined) return
  // The last snapshot of a job that has ended goes once a later one includes it.
  const included = new Set([...parts.values()].flatMap(({ previous }) => previous))
  const needed = new Map([...parts].filter(([key]) => !included.has(key)))
  const selections = new Map(snapshots.filter(({ key }) => parts.has(key)).map((each) => [each.selectionId, each]))
  // A snapshot that could not be read stays until its own selection has a readable one after it.
  const old = snapshots.filter(
    ({ key, timeMs, selectionId }) =>
      !needed.has(key) && (included.has(key) || timeMs < (selections.get(selectionId)?.timeMs ?? 0)),
  )
  const kept = [...needed.values()]
  // A job that ran at the same time may still have had a lower generation or start offset.
  const finishedMs = Math.max(...kept.map((each) => each.finishedMs ?? each.timeMs))
  const later = snapshots.filter(({ timeMs }) => timeMs > limitMs)
  for (const { key } of later.filter((_, index) => index === 0 || later[index - 1]!.timeMs <= finishedMs)) {
    const snapshot = await unlessDamaged(archive.readSnapshot(key))
    if (!(snapshot instanceof DamagedObjectError)) kept.push(snapshot)
  }
  // A snapshot goes before its slices, so one that cannot be deleted keeps them.
  await deleteAll(archive, old, 1)
  await deleteAll(archive, expiredSlices(inventory.tables.values(), kept, newest, limitMs), maxConcurrentDeletions)
}

async function deleteAll(archive: Archive, objects: Iterable<{ readonly key: string }>, lanes: number): Promise<void> {
  const failures: ObjectStoreError[] = []
  await forEachBounded(objects, lanes, async ({ key }) => {
    if (failures.length >= maxFailures || failures.at(-1)?.retriable === true) return
    try {
      await archive.delete(key)
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error
      failures.push(error)
    }
  })
  if (failures.length > 0) throw failures[0]
}
