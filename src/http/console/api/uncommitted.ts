import type { CallContext } from './call.ts'
import { readGently } from './gentle-reader.ts'
import type { Preview } from './preview.ts'
import { readableRanges } from './ranges.ts'

/** Records within this many offsets are read together. */
const offsetsPerRead = 100

/**
 * Marks the records of one topic that a `read_committed` consumer does not get. A broker tells only such a consumer which
 * transactions were aborted, so the records are read again in that way.
 */
export async function withUncommittedMarks(
  records: readonly Preview[],
  { withClient, platform }: CallContext,
): Promise<readonly Preview[]> {
  if (records.length === 0) return records
  const marks = new Map<Preview, Preview['uncommitted']>()
  await withClient(async (cluster) => {
    const { ranges } = await readableRanges(cluster, [records[0]!.topic])
    const near = Map.groupBy(records, ({ partition, offset }) => `${partition} ${Math.floor(offset / offsetsPerRead)}`)
    for (const own of near.values()) {
      const range = ranges.find(({ partition }) => partition === own[0]!.partition)
      if (range === undefined) continue
      for (const record of own) if (record.offset >= range.endOffset) marks.set(record, 'open')
      const stable = own.filter(({ offset }) => offset >= range.nextOffset && offset < range.endOffset)
      if (stable.length === 0) continue
      const unseen = new Set(stable.map(({ offset }) => offset))
      const part = { ...range, nextOffset: Math.min(...unseen), endOffset: Math.max(...unseen) + 1 }
      const { finished } = await readGently(cluster, platform, [part], {
        take(committed) {
          for (const { offset } of committed) unseen.delete(offset)
        },
        mayGoOn: () => true,
      })
      for (const record of stable) if (finished.size > 0 && unseen.has(record.offset)) marks.set(record, 'aborted')
    }
  }, 'read_committed')
  return records.map((record) => (marks.has(record) ? { ...record, uncommitted: marks.get(record) } : record))
}
