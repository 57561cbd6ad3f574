import type { RecordCursor } from '../../foundation/protocol/index.ts'
import { doubled, IdTable } from './id-table.ts'

/** They take about 10 MB. A load decodes the records that further tombstones delete. */
const maxIds = 200_000

/**
 * Committed tombstones that compaction has not reached, so that the records which they delete are still in the log. A load
 * reads these tombstones first, and then passes those records without decoding them.
 */
export class LaterTombstones {
  readonly #ids = new IdTable()
  /** By slot: the offset of the id's last tombstone. */
  #offsets = new Float64Array(64)

  get isFull(): boolean {
    return this.#ids.size >= maxIds
  }

  /** Notes the tombstones of a batch. Call for the batches in order. */
  addAll(cursor: RecordCursor): void {
    while (cursor.next()) {
      const { hasValue, bytes, keyStart, keyBytes } = cursor
      if (hasValue || keyBytes < 0) continue
      const slot = this.#ids.findOrAdd(bytes, keyStart, keyStart + keyBytes)
      if (slot === this.#offsets.length) this.#offsets = doubled(this.#offsets)
      this.#offsets[slot] = cursor.offset
    }
  }

  /** True if the record has a value, and one of the tombstones follows it with the same key. */
  deletes({ hasValue, bytes, keyStart, keyBytes, offset }: RecordCursor): boolean {
    if (!hasValue || this.#ids.size === 0) return false
    const slot = this.#ids.find(bytes, keyStart, keyStart + keyBytes)
    return slot !== undefined && this.#offsets[slot]! > offset
  }
}
