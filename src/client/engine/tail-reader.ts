import { partitionName } from '../../foundation/base/index.ts'
import type { Cluster } from './cluster.ts'
import { Fetcher, type FetcherHandlers } from './fetcher.ts'
import { type Range, rangesFromEnd } from './starting-offsets.ts'

/**
 * Reads at least the last `count` records of each range, later parts first. The last `count` offsets may hold fewer: markers,
 * aborted records and compacted records take offsets too.
 */
export function tailReader(
  cluster: Cluster,
  ranges: readonly Range[],
  count: number,
  handlers: FetcherHandlers,
): Pick<Fetcher, 'run' | 'stop'> {
  const tails = new Map(
    ranges.map((range) => [partitionName(range), { parts: rangesFromEnd(range, count), missing: count }]),
  )
  const counting: FetcherHandlers = {
    onRecords(records) {
      tails.get(partitionName(records[0]!))!.missing -= records.length
      return handlers.onRecords(records)
    },
    onOutOfRange: (...args) => handlers.onOutOfRange(...args),
  }
  let fetcher: Fetcher | undefined
  let isStopped = false
  return {
    async run() {
      while (!isStopped) {
        const next = [...tails.values()]
          .filter(({ missing }) => missing > 0)
          .flatMap(({ parts }) => parts.next().value ?? [])
        if (next.length === 0) return
        fetcher = new Fetcher(cluster, next, counting)
        await fetcher.run()
      }
    },
    stop() {
      isStopped = true
      fetcher?.stop()
    },
  }
}
