import { type Archive, unlessDamaged } from './archive.ts'
import { DamagedObjectError, type Inventory, noCut, type Slice, type Snapshot } from './format/index.ts'
import { gapText, lostRangesOf, rangesOf, SlicePlanner } from './stored-backup.ts'
import { lostSnapshotsOf } from './verify.ts'

/** The reads of one round. They cost requests and traffic at a cloud's store. */
const round = { bytes: 32 * 1024 * 1024, slices: 32, snapshots: 4 }

/** Reads a part of the backup in each round, so that a job finds damage while the cluster still has the records. */
export class Scrubber {
  readonly #archive: Archive
  readonly #planner: SlicePlanner
  /** The problems of a restore from each snapshot, by its key. */
  readonly #bySnapshot = new Map<string, readonly string[]>()
  #inventory: Inventory | undefined
  /** Positions in the listings. They begin at random, so that short runs together cover all objects. */
  #nextSlice: number
  #nextSnapshot: number

  constructor(archive: Archive, seed: number) {
    this.#archive = archive
    this.#planner = new SlicePlanner(archive)
    this.#nextSlice = seed
    this.#nextSnapshot = seed
  }

  /** The reasons, by key. */
  get damagedSlices(): ReadonlyMap<string, string> {
    return this.#planner.damaged
  }

  /** Sentences. Each keeps some restore from being complete. */
  get problems(): readonly string[] {
    return [...new Set([...this.#bySnapshot.values()].flat())]
  }

  /** Throws `ObjectStoreError`. */
  async scrub(inventory: Inventory, keptFromMs: number): Promise<void> {
    const before = this.#inventory
    this.#inventory = inventory
    const listed = new Set(inventory.snapshots.map(({ key }) => key))
    for (const key of this.#bySnapshot.keys()) if (!listed.has(key)) this.#bySnapshot.delete(key)
    for (const key of this.#planner.damaged.keys()) if (!inventory.hasSlice(key)) this.#planner.damaged.delete(key)
    for (const slice of this.#dueSlices(inventory, before)) {
      const read = await unlessDamaged(this.#archive.checkSlice(slice))
      if (read instanceof DamagedObjectError) this.#planner.damaged.set(slice.key, read.message)
      else this.#planner.damaged.delete(slice.key)
    }
    const found = new Map<string, readonly string[]>()
    for (const key of this.#dueSnapshots(inventory)) {
      const read = await unlessDamaged(this.#archive.readSnapshot(key))
      found.set(
        key,
        read instanceof DamagedObjectError ? [read.message] : this.#problemsOf(read, inventory, keptFromMs),
      )
    }
    // Another job's expiry may have deleted a snapshot since the listing, and then its slices.
    const hasProblems = [...found.values()].some(({ length }) => length > 0)
    const remaining = new Set((hasProblems ? await this.#archive.listSnapshots() : []).map(({ key }) => key))
    for (const [key, problems] of found) {
      if (problems.length > 0 && remaining.has(key)) this.#bySnapshot.set(key, problems)
      else this.#bySnapshot.delete(key)
    }
  }

  /** Slices whose size has changed come first. */
  #dueSlices({ tables, sliceCount }: Inventory, before: Inventory | undefined): Iterable<Slice> {
    const due = new Map<string, Slice>()
    for (const [id, table] of tables) {
      const earlier = before?.tables.get(id) ?? table
      for (const slice of earlier === table ? [] : table.all()) {
        if ((earlier.find(slice) ?? slice).sizeBytes !== slice.sizeBytes) due.set(slice.key, slice)
      }
    }
    const all = [...tables.values()]
    let bytes = 0
    for (let count = 0; count < Math.min(sliceCount, round.slices) && bytes < round.bytes; count++) {
      let [table, index] = [0, this.#nextSlice++ % sliceCount]
      while (index >= all[table]!.length) index -= all[table++]!.length
      const slice = all[table]!.at(index)
      due.set(slice.key, slice)
      bytes += slice.sizeBytes
    }
    return due.values()
  }

  /** The newest, the next in turn, and some that had problems, which a backup may have repaired. */
  #dueSnapshots({ snapshots }: Inventory): Set<string> {
    const count = Math.min(snapshots.length, round.snapshots)
    const inTurn = Array.from({ length: count }, () => snapshots[this.#nextSnapshot++ % snapshots.length]!)
    const keys = [...snapshots.slice(-1), ...inTurn].map(({ key }) => key)
    return new Set([...keys, ...[...this.#bySnapshot.keys()].slice(0, round.snapshots)])
  }

  #problemsOf(snapshot: Snapshot, inventory: Inventory, keptFromMs: number): string[] {
    const incomplete = [...rangesOf(snapshot.topics), ...lostRangesOf(snapshot.topics)].flatMap((range) => {
      const [gap] = this.#planner.plan(inventory, [range], () => noCut)[0]!.gaps
      return gap === undefined ? [] : gapText(snapshot.clusterId, range, gap)
    })
    const keys = new Set(inventory.snapshots.map(({ key }) => key))
    return [...lostSnapshotsOf(snapshot, keys, keptFromMs), ...incomplete]
  }
}
