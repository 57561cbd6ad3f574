import { type Cluster, type FetchedRecord, type Range, tryListOffsets } from '../../../client/engine/index.ts'
import { partitionName } from '../../../foundation/base/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import type { Decode } from './decoding.ts'
import { type ReadResult, readGently, recordBytes } from './gentle-reader.ts'
import { type Preview, previewOf } from './preview.ts'

const partitionsPerRead = 64
const maxWindowOffsets = 65_536
/** Windows stop growing at about this size. An interrupted window has to be read again. */
const maxWindowBytes = 8 * 1024 * 1024
/** Offsets in the first windows of all partitions together. */
const firstOffsets = 1000
/** Matches that may wait in memory for their turn. */
const maxWaiting = 5000

interface SearchOptions {
  /** Partitions of one topic. */
  readonly ranges: readonly Range[]
  readonly isNewestFirst: boolean
  readonly matches: (record: FetchedRecord) => boolean
  /** Finds the text that was searched for. Each preview shows where it is. */
  readonly text?: RegExp | undefined
  readonly cellsOf?: (record: FetchedRecord) => Preview['cells']
  /** Applied before `matches`. */
  readonly decode?: Decode | undefined
  readonly limit: number
  readonly budgetMs: number
}

export interface SearchResult extends Pick<ReadResult, 'oversized'> {
  readonly records: readonly Preview[]
  /** A search of these ranges continues this one, without gaps or repeats. */
  readonly rest: readonly Range[]
  /**
   * The timestamp up to which every partition has been searched. Null if the search is complete, or has not got to all. Going
   * backwards, no newer record is left. Going forwards it is an estimate, because no request finds a later, older record.
   */
  readonly reachedTimestamp: number | null
}

/**
 * Merges the matches of partitions by timestamp. A log can only be read forwards, so each partition is read in growing
 * windows. When the budget is used up, the matches so far are returned, though an unread one may rank before them.
 *
 * A partition's matches keep the order of their offsets, so that one range tells what is left. But producers choose the
 * timestamps, and a replayed record keeps its old one. It must not hide the newer records behind it. `rankOf` looks past a
 * few such records. For more, the leaders are asked which partitions still have newer records than the last match. Those that
 * have no match in this step add theirs, up to `limit` more.
 */
export async function search(cluster: Cluster, platform: Platform, options: SearchOptions): Promise<SearchResult> {
  const { limit, budgetMs } = options
  const deadlineMs = platform.clock.monotonic() + budgetMs
  const hasTime = () => platform.clock.monotonic() < deadlineMs
  const ranges = options.ranges.filter(hasOffsets)
  const scans = ranges.map(
    (range) => new Scan(range, Math.min(limit, Math.ceil(firstOffsets / ranges.length)), options),
  )

  const hasRoom = () => scans.reduce((sum, scan) => sum + scan.waiting.length, 0) < maxWaiting
  let oversized: SearchResult['oversized']

  /** Reads one window of each scan. Returns the scans that were interrupted. */
  const read = async (group: readonly Scan[], mayGoOn: (readBytes: number) => boolean): Promise<Scan[]> => {
    const byPartition = new Map(group.map((scan) => [scan.window.partition, scan]))
    const windows = group.map((scan) => scan.window)
    let readBytes = 0
    const result = await readGently(cluster, platform, windows, {
      take: (slice) => {
        readBytes += byPartition.get(slice[0]!.partition)!.take(slice)
      },
      decode: options.decode,
      mayGoOn: () => mayGoOn(readBytes),
    })
    oversized ??= result.oversized
    for (const partition of result.finished) byPartition.get(partition)!.finishWindow()
    return group.filter((scan) => !result.finished.has(scan.window.partition))
  }

  let mayRead = true
  for (let start = 0; mayRead && start < scans.length; start += partitionsPerRead) {
    // A first window ignores the time, so that every search makes progress. Large records shrink it to one offset.
    const interrupted = await read(scans.slice(start, start + partitionsPerRead), (bytes) => bytes < maxWindowBytes)
    for (const scan of interrupted) scan.shrinkWindow()
    mayRead = (await read(interrupted, () => true)).length === 0 && hasTime() && hasRoom()
  }
  const records: Preview[] = []
  const merge = async (among: readonly Scan[], endCount: number): Promise<void> => {
    while (records.length < endCount) {
      const open = among.filter((scan) => scan.waiting.length > 0 || (mayRead && hasOffsets(scan.rest)))
      if (open.length === 0) break
      const next = open.reduce((best, scan) => (scan.rank < best.rank ? scan : best))
      if (next.waiting.length > 0) records.push(next.shift())
      else mayRead = (await read([next], hasTime)).length === 0 && hasTime() && hasRoom()
    }
  }
  await merge(scans, limit)
  const unfinished = () => scans.filter((scan) => hasOffsets(scan.rest))
  const isFull = records.length === limit && scans.every((scan) => scan.hasBegun)
  const reached = isFull ? records.at(-1)!.timestamp : leastAdvanced(unfinished(), options.isNewestFirst)
  const behind = options.isNewestFirst && reached !== null ? await scansWithNewer(cluster, unfinished(), reached) : []
  const shown = new Set(records.map(({ partition }) => partition))
  const hidden = behind.filter((scan) => !shown.has(scan.rest.partition)).slice(0, limit)
  for (const scan of hidden) await merge([scan], records.length + Math.floor(limit / hidden.length))
  const rest = unfinished().map((scan) => scan.rest)
  const reachedTimestamp = rest.length > 0 && behind.length === 0 ? reached : null
  return { records: mergedAgain(records, options.isNewestFirst), rest, reachedTimestamp, oversized }
}

/** The first merge sees only one window ahead. So a partition whose last records are old came last, with all its newer ones. */
function mergedAgain(records: readonly Preview[], isNewestFirst: boolean): readonly Preview[] {
  const queues = Array.from(Map.groupBy(records, ({ partition }) => partition).values(), (waiting) => ({
    waiting,
    rank: rankOf(waiting, isNewestFirst),
  }))
  return records.map(() => {
    const next = queues
      .filter(({ waiting }) => waiting.length > 0)
      .reduce((best, queue) => (queue.rank < best.rank ? queue : best))
    const record = next.waiting.shift()!
    next.rank = rankOf(next.waiting, isNewestFirst)
    return record
  })
}

/**
 * The partition with the lowest rank goes next. The rank is that of its next match, or that of a later one, which then takes the
 * N matches before it along. That needs N matches which rank before those, so that one timestamp from the future moves no others.
 */
function rankOf(matches: readonly { readonly timestamp: number }[], isNewestFirst: boolean): number {
  const ranks = matches.map(({ timestamp }) => (isNewestFirst ? -timestamp : timestamp))
  const sorted = ranks.toSorted((left, right) => left - right)
  const supported = ranks.map((rank, index) => Math.max(rank, sorted[index - 1] ?? rank))
  return ranks[supported.indexOf(Math.min(...supported))] ?? Number.POSITIVE_INFINITY
}

/** The scans that may have a record left that is newer than `timestamp`. */
async function scansWithNewer(cluster: Cluster, scans: readonly Scan[], timestamp: number): Promise<Scan[]> {
  const ranges = scans.map((scan) => scan.rest)
  // A negative number would ask for an end of the log.
  const firsts = await tryListOffsets(
    cluster,
    ranges,
    BigInt(Math.max(0, Math.min(timestamp + 1, Number.MAX_SAFE_INTEGER))),
  )
  return scans.filter(({ rest }) => {
    const first = firsts.get(partitionName(rest))
    return typeof first !== 'number' || (first >= 0 && first < rest.endOffset)
  })
}

function leastAdvanced(scans: readonly Scan[], isNewestFirst: boolean): number | null {
  const timestamps = scans.flatMap((scan) => scan.reachedTimestamp ?? [])
  if (scans.length === 0 || timestamps.length < scans.length) return null
  return timestamps.reduce((left, right) => (isNewestFirst ? Math.max(left, right) : Math.min(left, right)))
}

function hasOffsets({ nextOffset, endOffset }: Range): boolean {
  return nextOffset < endOffset
}

/** The state of a search in one partition. */
class Scan {
  /** Matches of the last finished window, in the order of the search. */
  waiting: Preview[] = []
  readonly #options: SearchOptions
  #unread: Range
  #windowOffsets: number
  #windowBytes = 0
  /** Matches of the current window, by offset. */
  #found: Preview[] = []
  /** The record next to the unread range. Its timestamp estimates those of the unread records. */
  #edge: { readonly offset: number; readonly timestamp: number } | undefined
  /** Of the last record that a finished window has covered. */
  #finishedTimestamp: number | undefined
  #rank: number | undefined

  constructor(range: Range, windowOffsets: number, options: SearchOptions) {
    this.#unread = range
    this.#windowOffsets = windowOffsets
    this.#options = options
  }

  get rank(): number {
    if (this.#edge === undefined) return Number.NEGATIVE_INFINITY
    this.#rank ??= rankOf([...this.waiting, this.#edge], this.#options.isNewestFirst)
    return this.#rank
  }

  get hasBegun(): boolean {
    return this.#finishedTimestamp !== undefined || !hasOffsets(this.rest)
  }

  get reachedTimestamp(): number | undefined {
    return this.waiting[0]?.timestamp ?? this.#finishedTimestamp
  }

  get window(): Range {
    const { nextOffset, endOffset } = this.#unread
    return this.#options.isNewestFirst
      ? { ...this.#unread, nextOffset: Math.max(nextOffset, endOffset - this.#windowOffsets) }
      : { ...this.#unread, endOffset: Math.min(endOffset, nextOffset + this.#windowOffsets) }
  }

  /** The unread offsets and the waiting matches. */
  get rest(): Range {
    const [next] = this.waiting
    return next === undefined ? this.#unread : this.#from(next.offset)
  }

  /** Removes the next of the waiting matches. */
  shift(): Preview {
    this.#rank = undefined
    return this.waiting.shift()!
  }

  /** Returns the size of the slice. */
  take(slice: readonly FetchedRecord[]): number {
    const { isNewestFirst, matches, limit, text, cellsOf } = this.#options
    const { offset, timestamp } = slice.at(isNewestFirst ? 0 : -1)!
    if (!isNewestFirst || this.#edge === undefined || offset < this.#edge.offset) this.#edge = { offset, timestamp }
    const hits = slice.filter(matches)
    const preview = (record: FetchedRecord) => previewOf(record, text, cellsOf?.(record))
    if (isNewestFirst) this.#found = [...this.#found, ...hits.slice(-limit).map(preview)].slice(-limit)
    else this.#found.push(...hits.slice(0, limit - this.#found.length).map(preview))
    const size = slice.reduce((sum, record) => sum + recordBytes(record), 0)
    this.#windowBytes += size
    return size
  }

  /** Starts an interrupted first window again, with one offset. */
  shrinkWindow(): void {
    this.#windowOffsets = 1
    this.#windowBytes = 0
    this.#found = []
    this.#edge = undefined
  }

  finishWindow(): void {
    const { isNewestFirst, limit } = this.#options
    this.waiting = isNewestFirst ? this.#found.reverse() : this.#found
    this.#found = []
    this.#rank = undefined
    const windowEnd = isNewestFirst ? this.window.nextOffset : this.window.endOffset - 1
    // Matches beyond the limit were dropped, so their offsets count as unread.
    const lastOffset = this.waiting[limit - 1]?.offset ?? windowEnd
    this.#unread = this.#from(lastOffset + (isNewestFirst ? -1 : 1))
    this.#finishedTimestamp = (this.waiting[limit - 1] ?? this.#edge)?.timestamp
    const growth = Math.min(4, maxWindowBytes / this.#windowBytes)
    this.#windowOffsets = Math.min(Math.ceil(this.#windowOffsets * growth), maxWindowOffsets)
    this.#windowBytes = 0
  }

  /** The range from `offset` on, in the direction of the search. */
  #from(offset: number): Range {
    return this.#options.isNewestFirst
      ? { ...this.#unread, endOffset: offset + 1 }
      : { ...this.#unread, nextOffset: offset }
  }
}
