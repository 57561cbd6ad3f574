import type { Offset } from '../../foundation/base/index.ts'
import { BatchView } from '../../foundation/protocol/index.ts'
import { encodeProducerSnapshot, type LogStartState } from '../log/index.ts'
import type { Catalog, Extent } from './catalog.ts'
import type { Downloads } from './downloads.ts'
import type { TieredEnvironment } from './environment.ts'
import type { SliceObject } from './keys.ts'
import type { TieredLog, TieredReplica, UploadedHistory } from './service.ts'
import { cutBatches } from './slice-reader.ts'

interface Source {
  readonly environment: TieredEnvironment
  readonly catalog: Catalog
  readonly downloads: Downloads
}

/** The history of the newest epoch in a freshly listed catalog, if `log` lacks some of its records. */
export async function historyBeyond(
  source: Source,
  { log, leaderEpoch }: TieredReplica,
): Promise<UploadedHistory | undefined> {
  const { catalog, downloads } = source
  // An epoch that has not begun yet is of an abandoned history.
  const slices = catalog
    .objects('slice')
    .filter((slice) => slice.leaderEpoch <= leaderEpoch && !catalog.isAbandoned(slice))
    .sort((a, b) => b.leaderEpoch - a.leaderEpoch || b.endOffset - a.endOffset)
  const [newest] = slices
  if (newest === undefined || !isBeyond(newest, log)) return undefined
  const states = catalog.objects('state').sort((a, b) => b.offset - a.offset)
  const extents: Extent[] = []
  const historyFrom = (state: LogStartState): UploadedHistory => ({
    state,
    batches: () => batchesOf(source, extents, state.offset),
    abortedAtEnd: () => abortedAtEndOf(source, newest),
  })
  let slice: SliceObject | undefined = newest
  for (let { endOffset } = newest; slice !== undefined; slice = await sliceBefore(source, slices, slice)) {
    const { firstOffset, leaderEpoch } = slice
    extents.unshift({ slice, startOffset: firstOffset, endOffset })
    for (const object of states) {
      if (object.leaderEpoch !== leaderEpoch || object.offset <= firstOffset || object.offset > endOffset) continue
      const state = await downloads.state(object)
      if (state !== undefined) return historyFrom(state)
    }
    endOffset = firstOffset
  }
  return historyFrom(await stateBefore(source, extents))
}

/** A slice's table lists every aborted transaction that overlaps the slice, even if its marker lies beyond. */
export async function abortedAtEndOf(
  { environment, downloads }: Pick<Source, 'environment' | 'downloads'>,
  slice: SliceObject,
): Promise<ReadonlySet<number>> {
  const { aborted } = await environment.tables.fetch(downloads.table(slice))
  const producerIds = new Set<number>()
  for (let index = aborted.countBelow(slice.endOffset); index < aborted.count; index++)
    producerIds.add(aborted.at(index).producerId)
  return producerIds
}

function isBeyond(slice: SliceObject, log: TieredLog): boolean {
  // A leader's own epoch is known before its first record.
  const ownEpoch = log.tiering.leaderEpochs().findLast(({ startOffset }) => startOffset < log.logEndOffset)?.epoch
  if (ownEpoch === undefined || ownEpoch === slice.leaderEpoch) return slice.endOffset > log.logEndOffset
  // The leader of a later epoch had those records, or went on before they reached the store.
  return ownEpoch < slice.leaderEpoch
}

/** The slice of the same history that holds the offset before `next`. `slices` are sorted, the newest epoch first. */
async function sliceBefore(
  { environment, downloads }: Source,
  slices: readonly SliceObject[],
  next: SliceObject,
): Promise<SliceObject | undefined> {
  const candidates = slices.filter(({ firstOffset, endOffset, leaderEpoch }) => {
    return firstOffset < next.firstOffset && endOffset >= next.firstOffset && leaderEpoch <= next.leaderEpoch
  })
  if (candidates.length === 0) return undefined
  const { previousEpoch } = await environment.tables.fetch(downloads.table(next))
  return candidates.find(({ leaderEpoch }) => leaderEpoch === previousEpoch)
}

/** An empty state at the first batch. That batch begins below its slice if DeleteRecords had cut it. */
async function stateBefore(source: Source, extents: readonly Extent[]): Promise<LogStartState> {
  let offset = extents[0]!.startOffset
  for await (const batches of batchesOf(source, extents, offset)) {
    offset = Math.min(offset, new BatchView(batches).baseOffset)
    break
  }
  return { offset, logStartOffset: offset, epochs: [], producerSnapshot: encodeProducerSnapshot([]) }
}

async function* batchesOf(source: Source, extents: readonly Extent[], startOffset: Offset): AsyncIterable<Buffer> {
  const { tables, blocks } = source.environment
  let offset = startOffset
  for (const { slice, endOffset } of extents) {
    if (offset >= endOffset) continue
    const table = await tables.fetch(source.downloads.table(slice))
    const downloads = table.blocks
      .filter((block) => block.endOffset > offset)
      .map((block) => source.downloads.block(slice, table, block))
    for (const [index, download] of downloads.entries()) {
      if (offset >= endOffset) break
      const block = blocks.fetch(download)
      for (const ahead of downloads.slice(index + 1, index + 5)) blocks.prefetch(ahead)
      const cut = cutBatches(await block, offset, endOffset)
      if (cut.bytes.length > 0) yield cut.bytes
      offset = cut.endOffset
    }
  }
}
