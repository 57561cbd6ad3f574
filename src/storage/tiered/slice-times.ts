import { checkedTimestampOf } from '../log/index.ts'
import type { Downloads } from './downloads.ts'
import type { TieredEnvironment } from './environment.ts'
import { type SliceObject, writtenMsOf } from './keys.ts'
import type { TieredLog } from './service.ts'

/**
 * The true timestamps of a partition's slices. Releases up to 0.7 took those in a slice's name and table from the headers
 * of its batches, which may be older than the records. Such a slice is downloaded once, when a decision depends on it.
 */
export class SliceTimes {
  readonly #environment: TieredEnvironment
  readonly #downloads: Downloads
  /** The largest timestamp of each block. Empty if the table is right. */
  readonly #checked = new WeakMap<SliceObject, readonly number[]>()

  constructor(environment: TieredEnvironment, downloads: Downloads) {
    this.#environment = environment
    this.#downloads = downloads
  }

  noteUploaded(slice: SliceObject): void {
    this.#checked.set(slice, [])
  }

  /** The largest timestamp of a slice, as far as it is known. */
  ofSlice(slice: SliceObject): number {
    return Math.max(slice.maxTimestamp, ...(this.#checked.get(slice) ?? []))
  }

  /** The time by which a slice of `log` expires. Its upload is its last write. */
  ageStartOf(slice: SliceObject, log: TieredLog): number {
    return log.ageStartOf(Math.max(writtenMsOf(slice), this.ofSlice(slice)), slice.modifiedMs)
  }

  /** The largest timestamp of a block; undefined unless `check` has read it. */
  ofBlock(slice: SliceObject, index: number): number | undefined {
    return this.#checked.get(slice)?.[index]
  }

  /** Throws `RemoteStorageError`. */
  async check(slice: SliceObject): Promise<void> {
    if (this.#checked.has(slice)) return
    const { tables, blocks, platform } = this.#environment
    const table = await tables.fetch(this.#downloads.table(slice))
    const timestamps: number[] = []
    for (const block of table.hasCheckedTimestamps ? [] : table.blocks) {
      timestamps.push(
        await checkedTimestampOf(await blocks.fetch(this.#downloads.block(slice, table, block)), platform),
      )
    }
    this.#checked.set(slice, timestamps)
  }
}
