import { freeBuffer } from '../../foundation/base/index.ts'
import { type ObjectStore, ObjectStoreError, type StoredObject } from '../../foundation/platform/index.ts'
import {
  ArchiveError,
  batchesOfSlice,
  DamagedObjectError,
  decodeSnapshot,
  encodeSnapshot,
  type Inventory,
  inventoryOf,
  Listing,
  mergeSnapshots,
  type Slice,
  type Snapshot,
  type SnapshotName,
} from './format/index.ts'
import type { RetryingStore } from './retrying-store.ts'

/** The backup at one time. */
export interface View {
  /** Undefined if no snapshot can be read. */
  readonly snapshot: Snapshot | undefined
  /** The snapshots that were merged, by key. */
  readonly parts: ReadonlyMap<string, Snapshot>
  /** The reasons why newer snapshots were passed over, by key. */
  readonly damaged: ReadonlyMap<string, string>
}

/** With more, the store or its permissions are at fault, and no single object. */
const maxUnreadableInARow = 8

/** `currentInventory` lists this many objects for each call, on average. That is 20 requests. */
const listedPerCall = 20_000

/** Reads and writes the objects of one cluster in a store. A read throws `DamagedObjectError` if only that object is at fault. */
export class Archive {
  readonly store: RetryingStore
  readonly clusterId: string
  #unreadableInARow = new Set<string>()
  /** The last listing, with the writes and deletions that have succeeded since. */
  #known: Listing | undefined
  /** The calls of `currentInventory` that may still do without a listing. */
  #reusesLeft = 0
  /** The writes during each listing that is under way. The listing may lack them. */
  readonly #writesInListings = new Set<StoredObject[]>()
  /** The snapshot that was last read or written. A run reads it several times, and with many groups it has megabytes. */
  #decoded: { readonly content: Buffer; readonly snapshot: Snapshot } | undefined

  constructor(store: RetryingStore, clusterId: string) {
    this.store = store
    this.clusterId = clusterId
  }

  async listSnapshots(): Promise<Inventory['snapshots']> {
    return inventoryOf(this.clusterId, await this.store.list(`${this.clusterId}/cluster/`)).snapshots
  }

  /** A listing is not atomic. The snapshots come first, so that none is seen without its slices. */
  async readInventory(): Promise<Inventory> {
    return (await this.#listAll()).inventory
  }

  /** As `readInventory`, but once more if its two listings differ in the newest snapshot. A restore would miss that one. */
  async readAgreedInventory(): Promise<Inventory> {
    const { inventory, isAgreed } = await this.#listAll()
    return isAgreed ? inventory : await this.readInventory()
  }

  async #listAll(): Promise<{ inventory: Inventory; isAgreed: boolean }> {
    const snapshots = await this.listSnapshots()
    const written: StoredObject[] = []
    this.#writesInListings.add(written)
    const listing = new Listing(this.clusterId)
    const pages = this.store.list(`${this.clusterId}/`, { onPage: (objects) => listing.add(objects) })
    listing.add(await pages.finally(() => this.#writesInListings.delete(written)))
    const listed = listing.inventory()
    const inventory = { ...listed, snapshots: snapshots.filter(({ key }) => listing.hasSnapshot(key)) }
    this.#reusesLeft = Math.floor((inventory.sliceCount + snapshots.length) / listedPerCall)
    this.#known = this.#reusesLeft === 0 ? undefined : listing
    this.#known?.add(written)
    return { inventory, isAgreed: snapshots.at(-1)?.key === listed.snapshots.at(-1)?.key }
  }

  /**
   * As `readInventory`, but a large backup is listed only now and then, and this job's own writes are added in between. A
   * snapshot of another job causes a listing, since that job writes and deletes too.
   */
  async currentInventory(): Promise<Inventory> {
    if (this.#reusesLeft === 0) return await this.readInventory()
    const snapshots = await this.listSnapshots()
    const known = this.#known
    if (known === undefined || snapshots.some(({ key }) => !known.hasSnapshot(key))) return await this.readInventory()
    this.#reusesLeft--
    return { ...known.inventory(), snapshots }
  }

  async put(key: string, chunks: readonly Uint8Array[]): Promise<void> {
    await this.store.put(key, chunks)
    const object = { key, sizeBytes: chunks.reduce((sum, { length }) => sum + length, 0), modifiedMs: 0 }
    this.#known?.add([object])
    for (const written of this.#writesInListings) written.push(object)
  }

  async putSnapshot(key: string, snapshot: Snapshot): Promise<void> {
    const content = encodeSnapshot(snapshot)
    await this.put(key, [content])
    this.#decoded = { content, snapshot }
  }

  async delete(key: string): Promise<void> {
    await this.store.delete(key)
    this.#known?.delete(key)
  }

  /** Merges each selection's last readable snapshot up to `untilMs`. `names` are sorted, the oldest first. */
  async viewAt(names: readonly SnapshotName[], untilMs = Number.POSITIVE_INFINITY): Promise<View> {
    const [parts, damaged] = [new Map<string, Snapshot>(), new Map<string, string>()]
    const [included, found] = [new Set<string>(), new Set<string>()]
    for (const { key, timeMs, selectionId } of names.toReversed()) {
      if (timeMs > untilMs || found.has(selectionId)) continue
      try {
        const snapshot = await this.readSnapshot(key)
        parts.set(key, snapshot)
        for (const previous of snapshot.previous) included.add(previous)
        found.add(selectionId)
      } catch (error) {
        if (!(error instanceof DamagedObjectError)) throw error
        if (included.has(key)) found.add(selectionId)
        else damaged.set(key, error.message)
      }
    }
    // A snapshot was merged before it was written.
    const [only] = parts.values()
    return { snapshot: parts.size > 1 ? mergeSnapshots([...parts.values()]) : only, parts, damaged }
  }

  async readSnapshot(key: string): Promise<Snapshot> {
    const content = await this.read(key)
    const snapshot = this.#decoded?.content.equals(content) ? this.#decoded.snapshot : decodeSnapshot(key, content)
    this.#decoded = { content, snapshot }
    if (snapshot.clusterId === this.clusterId) return snapshot
    throw new DamagedObjectError(`${key} belongs to cluster ${snapshot.clusterId}`)
  }

  async readSlice({ key }: Slice): Promise<Buffer> {
    return batchesOfSlice(key, await this.read(key))
  }

  async checkSlice(slice: Slice): Promise<void> {
    freeBuffer(await this.readSlice(slice))
  }

  async read(key: string, range?: { readonly start: number; readonly end: number }): Promise<Buffer> {
    let content: Buffer | undefined
    try {
      content = await this.store.get(key, range)
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error
      // This throws if the whole store is down. An outage must not pass for damage.
      await this.listSnapshots()
      if (this.#unreadableInARow.add(key).size > maxUnreadableInARow) throw error
      throw new DamagedObjectError(`${key} cannot be read: ${error.message}`)
    }
    this.#unreadableInARow = new Set()
    if (content === undefined) throw new DamagedObjectError(`${key} is missing`)
    return content
  }
}

/** The result of `read`, or the error if the object is damaged. */
export async function unlessDamaged<T>(read: Promise<T>): Promise<T | DamagedObjectError> {
  try {
    return await read
  } catch (error) {
    if (error instanceof DamagedObjectError) return error
    throw error
  }
}

export function noBackupError(store: ObjectStore): ArchiveError {
  return new ArchiveError(`${store.url} has no finished backup. Give the location of \`rookery backup --to\``)
}

export const isoTime = (timeMs: number): string => new Date(timeMs).toISOString()
