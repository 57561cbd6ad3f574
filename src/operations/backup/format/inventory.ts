import type { StoredObject } from '../../../foundation/platform/index.ts'
import { type SliceName, sliceKey, sliceNameOf } from '../../../storage/tiered/slices/index.ts'
import { type SnapshotName, snapshotNameOf } from './names.ts'
import { partitionIdOf, type Slice, type SliceTable, SliceTableBuilder } from './slice-table.ts'

/** The objects of one cluster. */
export interface Inventory {
  /** Oldest first. */
  readonly snapshots: readonly (SnapshotName & StoredObject)[]
  /** By `partitionIdOf`. None is empty. */
  readonly tables: ReadonlyMap<string, SliceTable>
  readonly sliceCount: number
  /** The slices of all generations of a partition, by first offset. Each call makes a new list. */
  of(topicId: string, partition: number): readonly Slice[]
  hasSlice(key: string): boolean
}

/** `objects` are from a listing of `<clusterId>/`. */
export function inventoryOf(clusterId: string, objects: readonly StoredObject[]): Inventory {
  const listing = new Listing(clusterId)
  listing.add(objects)
  return listing.inventory()
}

/** Collects the objects below `<clusterId>/`. Objects with other names belong to somebody else, and are left out. */
export class Listing {
  readonly #clusterId: string
  readonly #snapshots = new Map<string, SnapshotName & StoredObject>()
  readonly #builders = new Map<string, SliceTableBuilder>()

  constructor(clusterId: string) {
    this.#clusterId = clusterId
  }

  add(objects: readonly StoredObject[]): void {
    for (const { key, sizeBytes, modifiedMs } of objects) {
      const name = sliceNameIn(this.#clusterId, key)
      if (name !== undefined) this.#builderOf(name).add({ sizeBytes, modifiedMs, ...name })
      const snapshot = name === undefined ? snapshotNameOf(this.#clusterId, key) : undefined
      if (snapshot !== undefined) this.#snapshots.set(key, { sizeBytes, modifiedMs, ...snapshot })
    }
  }

  delete(key: string): void {
    const name = sliceNameIn(this.#clusterId, key)
    if (name === undefined) this.#snapshots.delete(key)
    else this.#builderOf(name).delete(name)
  }

  hasSnapshot(key: string): boolean {
    return this.#snapshots.has(key)
  }

  inventory(): Inventory {
    const clusterId = this.#clusterId
    const built = [...this.#builders].map(([id, builder]) => [id, builder.build()] as const)
    const tables = new Map(built.filter(([, { length }]) => length > 0))
    return {
      snapshots: [...this.#snapshots.values()].sort((left, right) => (left.key < right.key ? -1 : 1)),
      tables,
      sliceCount: built.reduce((sum, [, { length }]) => sum + length, 0),
      of: (topicId, partition) => tables.get(partitionIdOf({ topicId, partition }))?.all() ?? [],
      hasSlice(key) {
        const name = sliceNameIn(clusterId, key)
        return name !== undefined && tables.get(partitionIdOf(name))?.find(name) !== undefined
      },
    }
  }

  #builderOf({ topicId, partition }: SliceName): SliceTableBuilder {
    const id = partitionIdOf({ topicId, partition })
    if (!this.#builders.has(id)) {
      // A copy, because a part of a string keeps the whole page of the listing in memory.
      const location = { clusterId: this.#clusterId, topicId: Buffer.from(topicId).toString(), partition }
      this.#builders.set(partitionIdOf(location), new SliceTableBuilder(location))
    }
    return this.#builders.get(id)!
  }
}

/** A table keeps no keys, so it takes only a name that gives the same key again. All that a backup writes do. */
function sliceNameIn(clusterId: string, key: string): SliceName | undefined {
  const name = sliceNameOf(key.slice(clusterId.length + 1))
  return name !== undefined && sliceKey(clusterId, name) === key ? name : undefined
}
