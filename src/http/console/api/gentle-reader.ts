import { type Cluster, type FetchedRecord, Fetcher, type Range } from '../../../client/engine/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import { BatchTooLargeError, headersSizeOf, openRecordBytesOff } from '../../../foundation/protocol/index.ts'

const maxUnpackedBytes = 32 * 1024 * 1024
/** A reader works for this long before it pauses. */
const turnMs = 3

/** Counted for the whole process, because its brokers share one event loop. */
let readerCount = 0

interface ReadHandlers {
  take(records: readonly FetchedRecord[]): void
  /** Applied to each slice before `take`. */
  readonly decode?: ((records: readonly FetchedRecord[]) => Promise<readonly FetchedRecord[]>) | undefined
  /** Asked after each slice. */
  mayGoOn(): boolean
}

export interface ReadResult {
  /** Partitions whose range was read to its end. */
  readonly finished: ReadonlySet<number>
  /** The first batch that was left out, because it unpacks to too many bytes. */
  readonly oversized: Pick<FetchedRecord, 'partition' | 'offset'> | undefined
}

/**
 * Reads ranges of one topic on a broker's event loop without holding it. Batches are unpacked in a worker, and records
 * come in small slices. All readers together work for about half of the time.
 */
export async function readGently(
  cluster: Cluster,
  { clock, timers, offload }: Platform,
  ranges: readonly Range[],
  { take, decode, mayGoOn }: ReadHandlers,
): Promise<ReadResult> {
  let turnEndMs = clock.monotonic() + turnMs
  let oversized: ReadResult['oversized']
  const fetcher = new Fetcher(cluster, ranges, {
    slicing: {
      unpack: (batch, { partition }) =>
        openRecordBytesOff(batch, maxUnpackedBytes, offload).catch((error) => {
          if (!(error instanceof BatchTooLargeError)) throw error
          oversized ??= { partition, offset: batch.baseOffset }
          return undefined
        }),
      pause: async () => {
        if (!mayGoOn()) fetcher.stop()
        if (clock.monotonic() < turnEndMs) return
        await new Promise<void>((resolve) => timers.set(turnMs * (2 * readerCount - 1), resolve))
        turnEndMs = clock.monotonic() + turnMs
      },
    },
    onRecords: async (records) => {
      take(decode === undefined ? records : await decode(records))
      return records.length
    },
    onOutOfRange: (_topicPartition, fetchOffset, resumeOffset) => {
      // The log has become shorter, so the end of the range would never be reached.
      if (resumeOffset < fetchOffset) fetcher.stop()
    },
  })
  readerCount++
  await fetcher.run().finally(() => readerCount--)
  const finished = fetcher.positions.filter(({ nextOffset }, index) => nextOffset >= ranges[index]!.endOffset)
  return { finished: new Set(finished.map(({ partition }) => partition)), oversized }
}

export function recordBytes({ key, value, headers }: FetchedRecord): number {
  return (key?.length ?? 0) + (value?.length ?? 0) + headersSizeOf(headers)
}
