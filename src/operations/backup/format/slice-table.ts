import type { StoredObject } from '../../../foundation/platform/index.ts'
import { type SliceName, sliceKey } from '../../../storage/tiered/slices/index.ts'

/** The numbers of a row. Those that are in the key come first, and give the order. */
const columns = [
  'generation',
  'firstOffset',
  'endOffset',
  'leaderEpoch',
  'maxTimestamp',
  'sizeBytes',
  'modifiedMs',
] as const
const keyWidth = 5
const width = columns.length

type Row = Readonly<Record<(typeof columns)[number], number>>

interface SliceLocation {
  readonly clusterId: string
  readonly topicId: string
  readonly partition: number
}

/**
 * The slices of one partition, sorted by generation and first offset. A backup gets a slice for each partition and interval,
 * so millions in a year. Each is a row of 56 bytes outside the heap, and its key is built when it is needed.
 */
export class SliceTable {
  readonly location: SliceLocation
  readonly cells: Float64Array

  constructor(location: SliceLocation, cells: Float64Array) {
    this.location = location
    this.cells = cells
  }

  get length(): number {
    return this.cells.length / width
  }

  at(index: number): Slice {
    return new Slice(this, index)
  }

  all(): Slice[] {
    return Array.from({ length: this.length }, (_, index) => this.at(index))
  }

  find(name: SliceName): Slice | undefined {
    const wanted = [name.generation, name.firstOffset, name.endOffset, name.leaderEpoch, name.maxTimestamp]
    for (let [low, high] = [0, this.length]; low < high;) {
      const middle = (low + high) >>> 1
      const order = compareRows(this.cells, middle, wanted, 0)
      if (order === 0) return this.at(middle)
      if (order < 0) low = middle + 1
      else high = middle
    }
    return undefined
  }
}

/** One row of a table. */
export class Slice implements SliceName, StoredObject {
  readonly table: SliceTable
  readonly index: number

  constructor(table: SliceTable, index: number) {
    this.table = table
    this.index = index
  }

  get key(): string {
    return sliceKey(this.table.location.clusterId, this)
  }

  get topicId(): string {
    return this.table.location.topicId
  }

  get partition(): number {
    return this.table.location.partition
  }

  get generation(): number {
    return this.table.cells[this.index * width]!
  }

  get firstOffset(): number {
    return this.table.cells[this.index * width + 1]!
  }

  get endOffset(): number {
    return this.table.cells[this.index * width + 2]!
  }

  get leaderEpoch(): number {
    return this.table.cells[this.index * width + 3]!
  }

  get maxTimestamp(): number {
    return this.table.cells[this.index * width + 4]!
  }

  get sizeBytes(): number {
    return this.table.cells[this.index * width + 5]!
  }

  get modifiedMs(): number {
    return this.table.cells[this.index * width + 6]!
  }
}

/** Collects rows in any order. The last change of a key counts. */
export class SliceTableBuilder {
  #table: SliceTable
  /** The rows of `#table`, then the changes, then spare room. A negative size marks a deletion. */
  #cells: Float64Array
  #usedCount = 0

  constructor(location: SliceLocation) {
    this.#cells = new Float64Array(0)
    this.#table = new SliceTable(location, this.#cells)
  }

  add(row: Row): void {
    if (this.#usedCount === this.#cells.length) {
      const larger = new Float64Array(width * Math.ceil((1.25 * this.#usedCount) / width + 4))
      larger.set(this.#cells)
      this.#cells = larger
    }
    for (const column of columns) this.#cells[this.#usedCount++] = row[column]
  }

  delete(name: SliceName): void {
    this.add({ ...name, sizeBytes: -1, modifiedMs: 0 })
  }

  /** Later changes leave the result as it is. */
  build(): SliceTable {
    if (this.#usedCount === this.#table.cells.length) return this.#table
    const cells = this.#cells
    const compare = (left: number, right: number) => compareRows(cells, left, cells, right)
    const sorted = Array.from({ length: this.#usedCount / width }, (_, row) => row).sort(compare)
    const kept = sorted.filter(
      (row, i) =>
        cells[row * width + keyWidth]! >= 0 && (i + 1 === sorted.length || compare(row, sorted[i + 1]!) !== 0),
    )
    this.#cells = new Float64Array(kept.length * width)
    this.#usedCount = 0
    for (const row of kept) for (let i = 0; i < width; i++) this.#cells[this.#usedCount++] = cells[row * width + i]!
    this.#table = new SliceTable(this.#table.location, this.#cells)
    return this.#table
  }
}

/** A set with one byte for each slice of a table. A slice stays in it when a later listing has that slice too. */
export class SliceSet {
  readonly #byPartition = new Map<string, { readonly table: SliceTable; readonly flags: Uint8Array }>()

  has({ table, index }: Slice): boolean {
    return this.#flagsOf(table)[index] === 1
  }

  add({ table, index }: Slice): void {
    this.#flagsOf(table)[index] = 1
  }

  #flagsOf(table: SliceTable): Uint8Array {
    const id = partitionIdOf(table.location)
    const known = this.#byPartition.get(id)
    if (known?.table === table) return known.flags
    const flags = new Uint8Array(table.length).map(
      (_, index) => known?.flags[known.table.find(table.at(index))?.index ?? -1] ?? 0,
    )
    this.#byPartition.set(id, { table, flags })
    return flags
  }
}

export function partitionIdOf({ topicId, partition }: Omit<SliceLocation, 'clusterId'>): string {
  return `${topicId}/${partition}`
}

function compareRows(left: ArrayLike<number>, leftRow: number, right: ArrayLike<number>, rightRow: number): number {
  for (let i = 0; i < keyWidth; i++) {
    const difference = left[leftRow * width + i]! - right[rightRow * width + i]!
    if (difference !== 0) return difference
  }
  return 0
}
