import type { Offset } from '../../foundation/base/index.ts'
import { BatchView } from '../../foundation/protocol/index.ts'
import {
  type AbortedTransaction,
  inReadingOrder,
  type PendingRead,
  type ReadOptions,
  type ReadResult,
} from '../log/index.ts'
import type { Catalog, Extent } from './catalog.ts'
import type { Downloads } from './downloads.ts'
import type { CachedTable, TieredEnvironment } from './environment.ts'
import type { Block } from './slice-file.ts'

/** Enough to wait for the table of the next slice without a pause. */
const maxBlocksAhead = 20
/** A block whose reader has stopped inside it stays for this long, for that reader's next fetch. */
const partlyReadMs = 1000
const maxTrackedReaders = 16

interface LoadedBlock {
  readonly extent: Extent
  readonly table: CachedTable
  readonly block: Block
  readonly key: string
  readonly bytes: Buffer
}

/** Serves the reads of one partition from the cache, and reads ahead of its consumers. */
export class SliceReader {
  readonly #environment: TieredEnvironment
  readonly #catalog: Catalog
  readonly #downloads: Downloads
  /** The number of reads in a row that have led to an offset. A single look at old records reads nothing ahead. */
  readonly #runs = new Map<Offset, number>()
  /** The table of the block that a reader waits for. With many partitions the cache would drop it meanwhile. */
  #held: { readonly key: string; readonly table: CachedTable } | undefined

  constructor(environment: TieredEnvironment, catalog: Catalog, downloads: Downloads) {
    this.#environment = environment
    this.#catalog = catalog
    this.#downloads = downloads
  }

  /** Undefined if no slice has the offset. It reads ahead up to `localStartOffset`. Throws `RemoteStorageError`. */
  read(options: ReadOptions, localStartOffset: Offset): ReadResult | PendingRead | undefined {
    const { fetchOffset, endOffset, maxBytes, minOneBatch } = options
    if (fetchOffset >= endOffset || (maxBytes <= 0 && !minOneBatch)) return resultOf([], [])
    const run = this.#runs.get(fetchOffset) ?? 0
    const readAhead = (offset: Offset) => this.#readAhead(offset, Math.min(endOffset, localStartOffset), run)
    const first = this.#blockAt(fetchOffset, 'demand')
    if (first === undefined) return undefined
    if ('pending' in first) {
      readAhead(fetchOffset)
      return first
    }
    const chunks: Buffer[] = []
    const aborted = new Map<Offset, AbortedTransaction>()
    let [offset, roomBytes] = [fetchOffset, maxBytes]
    for (let loaded = first; ;) {
      const limit = Math.min(endOffset, loaded.extent.endOffset)
      const cut = cutBatches(loaded.bytes, offset, limit, roomBytes, minOneBatch && loaded === first)
      if (cut.bytes.length === 0) break
      const isUsedUp = cut.endOffset >= Math.min(limit, loaded.block.endOffset)
      this.#environment.blocks.noteRead(loaded.key, isUsedUp ? 0 : partlyReadMs)
      if (options.withAborted) addAborted(aborted, loaded.table, offset, cut.endOffset)
      chunks.push(cut.bytes)
      offset = cut.endOffset
      roomBytes -= cut.bytes.length
      const next = isUsedUp && offset < endOffset ? this.#blockAt(offset, 'peek') : undefined
      // A block that is only begun would hold its room until the next fetch.
      if (next === undefined || 'pending' in next || next.bytes.length > roomBytes) break
      loaded = next
    }
    if (chunks.length > 0) this.#noteRun(offset, run + 1)
    readAhead(offset)
    return resultOf(chunks, [...aborted.values()])
  }

  #blockAt(offset: Offset, mode: 'demand' | 'peek'): LoadedBlock | PendingRead | undefined {
    const { tables, blocks } = this.#environment
    const extent = this.#catalog.extentAt(offset)
    if (extent === undefined) return undefined
    const tableDownload = this.#downloads.table(extent.slice)
    const held = this.#held?.key === tableDownload.key ? this.#held.table : undefined
    const table = held ?? (mode === 'demand' ? tables.demand(tableDownload) : tables.peek(tableDownload.key))
    if (table === undefined || 'pending' in table)
      return table && { pending: table.pending.then(() => this.#whenLoaded(offset)) }
    tables.noteRead(tableDownload.key, 0)
    // A download that has failed throws, and its table may be the cause.
    if (mode === 'demand') this.#held = undefined
    const block = table.blocks.find(({ endOffset }) => endOffset > offset)!
    const download = this.#downloads.block(extent.slice, table, block)
    const bytes = mode === 'demand' ? blocks.demand(download) : blocks.peek(download.key)
    if (bytes === undefined) return undefined
    if ('pending' in bytes) {
      this.#held = { key: tableDownload.key, table }
      return bytes
    }
    return { extent, table, block, key: download.key, bytes }
  }

  /** Goes on from a table to its block, without waiting for the next fetch. */
  async #whenLoaded(offset: Offset): Promise<void> {
    const extent = this.#catalog.extentAt(offset)
    if (extent === undefined || !this.#environment.tables.peek(this.#downloads.table(extent.slice).key)) return
    try {
      const found = this.#blockAt(offset, 'demand')
      if (found !== undefined && 'pending' in found) await found.pending
    } catch {
      // The cache keeps the error for the next read.
    }
  }

  #readAhead(startOffset: Offset, endOffset: Offset, run: number): void {
    const { tables, blocks, blockBytes } = this.#environment
    let count = run === 0 ? 0 : Math.min(maxBlocksAhead, 2 ** run)
    let offset = startOffset
    for (const extent of this.#catalog.extentsFrom(offset)) {
      if (count === 0 || offset >= endOffset || extent.startOffset > offset) return
      const download = this.#downloads.table(extent.slice)
      const table = tables.peek(download.key)
      if (table === undefined) {
        if (!tables.prefetch(download) || extent.slice.sizeBytes > blockBytes) return
        count--
      }
      for (const block of table?.blocks ?? []) {
        if (block.endOffset <= offset) continue
        if (count === 0 || offset >= Math.min(endOffset, extent.endOffset)) break
        if (!blocks.prefetch(this.#downloads.block(extent.slice, table!, block))) return
        count--
        offset = block.endOffset
      }
      offset = extent.endOffset
    }
  }

  #noteRun(nextOffset: Offset, run: number): void {
    this.#runs.set(nextOffset, run)
    if (this.#runs.size > maxTrackedReaders) this.#runs.delete(this.#runs.keys().next().value!)
  }
}

/** The batches of a block from the one that holds `startOffset` on, that begin below `endOffset` and fit `maxBytes`. */
export function cutBatches(
  block: Buffer,
  startOffset: Offset,
  endOffset: Offset,
  maxBytes = Number.POSITIVE_INFINITY,
  minOneBatch = false,
): { readonly bytes: Buffer; readonly endOffset: Offset } {
  const view = new BatchView(block)
  let start = 0
  while (start < block.length && view.moveTo(block, start).lastOffset < startOffset) start += view.sizeBytes
  let [end, nextOffset] = [start, startOffset]
  for (; end < block.length && view.moveTo(block, end).baseOffset < endOffset; end += view.sizeBytes) {
    if (end + view.sizeBytes - start > maxBytes && !(minOneBatch && end === start)) break
    nextOffset = view.lastOffset + 1
  }
  return { bytes: block.subarray(start, end), endOffset: nextOffset }
}

function addAborted(
  found: Map<Offset, AbortedTransaction>,
  { aborted }: CachedTable,
  start: Offset,
  end: Offset,
): void {
  for (let index = aborted.countBelow(start); index < aborted.count; index++) {
    const transaction = aborted.at(index)
    if (transaction.firstOffset < end) found.set(transaction.lastOffset, transaction)
    if (transaction.lastStableOffset >= end) return
  }
}

function resultOf(chunks: readonly Buffer[], aborted: AbortedTransaction[]): ReadResult {
  const result = { chunks, sizeBytes: chunks.reduce((sum, { length }) => sum + length, 0), release: () => {} }
  if (aborted.length === 0) return result
  return {
    ...result,
    abortedTransactions: inReadingOrder(
      aborted.sort((a, b) => a.lastOffset - b.lastOffset),
      chunks,
    ),
  }
}
