import { allFinished } from '../../base/index.ts'
import type { Clock } from '../../platform/index.ts'
import { BatchView } from '../../protocol/index.ts'
import type { FetchPart, PartRead } from '../fetch-part.ts'
import type { ReplicationQuota } from '../replication-quota.ts'
import type { FetchAnswer, FetchedPartition, FetchRequest } from '../service.ts'

/** Each thread may read at least this much, so that a small limit is filled in the order of the request. */
const minPartBytes = 1024 * 1024

export interface PlacedPart {
  readonly part: FetchPart
  /** The positions of its partitions in the request. */
  readonly indexes: readonly number[]
}

/** The long poll of `ReplicaReads.fetch` over the parts of several threads. It closes the parts. */
export async function fetchFromParts(
  request: FetchRequest,
  parts: readonly PlacedPart[],
  clock: Clock,
  quota: ReplicationQuota,
): Promise<FetchAnswer> {
  const startedMs = clock.monotonic()
  let isClosed = false
  const release = (): void => {
    if (!isClosed) for (const { part } of parts) part.close()
    isClosed = true
  }
  try {
    for (;;) {
      const loan = request.lend?.(request.maxBytes)
      const limitBytes = loan?.bytes ?? request.maxBytes
      const reads = await readAll(request, parts, limitBytes).finally(() => loan?.giveBack())
      const missingBytes = Math.min(request.minBytes, limitBytes) - reads.reduce((sum, read) => sum + read.sizeBytes, 0)
      const leftMs = request.maxWaitMs - (clock.monotonic() - startedMs)
      if (missingBytes <= 0 || leftMs <= 0 || request.signal?.aborted || reads.some((read) => read.mustAnswer)) {
        const { partitions, throttledBytes } = merged(request, parts, reads, limitBytes)
        quota.record(throttledBytes)
        return { partitions, release }
      }
      const waitMs = Math.min(leftMs, ...reads.map((read) => read.throttledMs || leftMs))
      // When the missing bytes are there, at least one thread has its equal share of them.
      await waitForAny(parts, Math.ceil(missingBytes / parts.length), waitMs, request.signal)
      const memory = request.waitForMemory?.()
      if (memory !== undefined) await memory
    }
  } catch (error) {
    release()
    throw error
  }
}

function readAll(request: FetchRequest, parts: readonly PlacedPart[], limitBytes: number): Promise<PartRead[]> {
  const limitOf = ({ length }: readonly number[]) => {
    const shareBytes = Math.ceil((limitBytes * length) / request.partitions.length)
    return Math.min(limitBytes, Math.max(shareBytes, minPartBytes, 2 * request.minBytes))
  }
  // A part must not be closed while it reads.
  return allFinished(parts.map(({ part, indexes }) => part.read(limitOf(indexes))))
}

function waitForAny(
  parts: readonly PlacedPart[],
  missingBytes: number,
  maxWaitMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      signal?.removeEventListener('abort', end)
      resolve()
    }
    signal?.addEventListener('abort', end)
    // The next read reports a failure.
    for (const { part } of parts) part.wait(missingBytes, maxWaitMs).then(end, end)
  })
}

/**
 * Each thread has exceeded the limits for its own first batch, which only one batch of the response may do. Throttled
 * partitions get the room that the others leave, as on one thread.
 */
function merged(
  request: FetchRequest,
  parts: readonly PlacedPart[],
  reads: readonly PartRead[],
  limitBytes: number,
): { readonly partitions: FetchedPartition[]; readonly throttledBytes: number } {
  const partitions = new Array<FetchedPartition>(request.partitions.length)
  const throttled = new Set<number>()
  for (const [p, { indexes }] of parts.entries()) {
    for (let i = 0; i < indexes.length; i++) partitions[indexes[i]!] = reads[p]!.partitions[i]!
    for (const i of reads[p]!.throttledIndexes) throttled.add(indexes[i]!)
  }
  let sizeBytes = 0
  const keepWithinLimits = (i: number): void => {
    const fetched = partitions[i]!
    if (fetched.sizeBytes === 0) return
    const maxBytes = Math.min(request.partitions[i]!.maxBytes, limitBytes - sizeBytes)
    if (sizeBytes > 0 && fetched.sizeBytes > maxBytes) partitions[i] = cutTo(fetched, maxBytes)
    sizeBytes += partitions[i]!.sizeBytes
  }
  for (let i = 0; i < partitions.length; i++) if (!throttled.has(i)) keepWithinLimits(i)
  const unthrottledBytes = sizeBytes
  for (const i of [...throttled].sort((a, b) => a - b)) keepWithinLimits(i)
  return { partitions, throttledBytes: sizeBytes - unthrottledBytes }
}

/** Keeps the whole batches that fit. Clients ignore an aborted transaction that begins after the last of them. */
function cutTo(fetched: FetchedPartition, maxBytes: number): FetchedPartition {
  const chunks: Buffer[] = []
  let sizeBytes = 0
  for (const chunk of fetched.chunks) {
    const batch = new BatchView(chunk)
    let end = 0
    while (end < chunk.length) {
      const next = end + batch.moveTo(chunk, end).sizeBytes
      if (sizeBytes + next > maxBytes) break
      end = next
    }
    if (end > 0) chunks.push(chunk.subarray(0, end))
    sizeBytes += end
    if (end < chunk.length) break
  }
  return {
    ...fetched,
    chunks,
    sizeBytes,
    abortedTransactions: sizeBytes === 0 ? undefined : fetched.abortedTransactions,
  }
}
