import { allFinished } from '../../../foundation/base/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { FetchPart, PartRead } from '../reads/fetch-part.ts'
import type { FetchedPartition, FetchRequest } from '../service.ts'

/** Each thread may read at least this much, so that a small limit is filled in the order of the request. */
const minPartBytes = 1024 * 1024

export interface PlacedPart {
  readonly part: FetchPart
  /** The positions of its partitions in the request. */
  readonly indexes: readonly number[]
}

/** The parts of one fetch on several threads, as one part. */
export function joinParts(request: FetchRequest, parts: readonly PlacedPart[]): FetchPart {
  return {
    read: (limitBytes) =>
      readAll(request, parts, limitBytes).then((reads) => merged(request, parts, reads, limitBytes)),
    wait(missingBytes, maxWaitMs, onEnd) {
      // When the missing bytes are there, at least one thread has its equal share of them.
      for (const { part } of parts) part.wait(Math.ceil(missingBytes / parts.length), maxWaitMs, onEnd)
    },
    close() {
      for (const { part } of parts) part.close()
    },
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

/** Each thread has exceeded the limits for its own first batch, which only one batch of the response may do. */
function merged(
  request: FetchRequest,
  parts: readonly PlacedPart[],
  reads: readonly PartRead[],
  limitBytes: number,
): PartRead {
  const partitions = new Array<FetchedPartition>(request.partitions.length)
  for (const [p, { indexes }] of parts.entries()) {
    for (let i = 0; i < indexes.length; i++) partitions[indexes[i]!] = reads[p]!.partitions[i]!
  }
  let sizeBytes = 0
  for (let i = 0; i < partitions.length; i++) {
    const fetched = partitions[i]!
    if (fetched.sizeBytes === 0) continue
    const maxBytes = Math.min(request.partitions[i]!.maxBytes, limitBytes - sizeBytes)
    if (sizeBytes > 0 && fetched.sizeBytes > maxBytes) partitions[i] = cutTo(fetched, maxBytes)
    sizeBytes += partitions[i]!.sizeBytes
  }
  return {
    partitions,
    // The bytes that were cut count too, or a full response could wait for more.
    sizeBytes: reads.reduce((sum, read) => sum + read.sizeBytes, 0),
    unreadBytes: reads.reduce((sum, read) => sum + read.unreadBytes, 0),
    mustRespond: reads.some((read) => read.mustRespond),
    isDownloading: reads.some((read) => read.isDownloading),
  }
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
