import { asBuffer, copyChunks, type Remote, type SharedArena } from '../../../foundation/base/index.ts'
import type { ReplicateRequest } from '../../../foundation/protocol/index.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import type { PushedPartition, PushResponse, PushStream } from '../service.ts'

/** Records up to this size are cloned, which saves the message that frees them. */
const maxClonedBytes = 16 * 1024

interface SentResponse {
  readonly partitions: readonly (Omit<PushedPartition, 'chunks'> & { readonly sizeBytes: number })[]
  readonly sizeBytes: number
  /** The records of all partitions, one after the other: a position in the sender's arena, or the bytes. */
  readonly records: number | Uint8Array
}

/** The calls with which the thread of a follower's connection relays it to the thread of its partitions. */
export interface PushCalls {
  /** The caller chooses `id`. Its first request opens the stream. */
  requestPush(id: number, request: ReplicateRequest): Promise<SentResponse>
  releasePush(position: number): void
  closePush(id: number): void
}

export function pushCalls(replicas: ReplicaManager, arena: SharedArena): PushCalls {
  const streams = new Map<number, PushStream>()
  return {
    requestPush(id, request) {
      if (!streams.has(id)) streams.set(id, replicas.openPush())
      return streams
        .get(id)!
        .request(request)
        .then((response) => sentResponse(response, arena))
    },
    releasePush: (position) => void arena.giveBack(Buffer.from(arena.memory, position, 1)),
    closePush(id) {
      streams.get(id)?.close()
      streams.delete(id)
    },
  }
}

/** A stream on another thread, whose arena is `theirs`. It takes no request after `close`. */
export function relayedPush(owner: Remote<PushCalls>, id: number, theirs: SharedArrayBuffer): PushStream {
  const received = ({ partitions, sizeBytes: allBytes, records }: SentResponse): PushResponse => {
    const bytes = typeof records === 'number' ? Buffer.from(theirs, records, allBytes) : asBuffer(records)
    let position = 0
    return {
      partitions: partitions.map(({ sizeBytes, ...partition }) => {
        position += sizeBytes
        return { ...partition, chunks: sizeBytes === 0 ? [] : [bytes.subarray(position - sizeBytes, position)] }
      }),
      release: () => typeof records === 'number' && owner.tell('releasePush', records),
    }
  }
  return {
    request: (request) => owner.call('requestPush', id, request).then(received),
    close: () => owner.tell('closePush', id),
  }
}

/** Copies the records, and releases the response. */
function sentResponse(response: PushResponse, arena: SharedArena): SentResponse {
  const partitions = response.partitions.map(({ chunks, ...partition }) => ({
    ...partition,
    sizeBytes: chunks.reduce((sum, { length }) => sum + length, 0),
  }))
  const sizeBytes = partitions.reduce((sum, partition) => sum + partition.sizeBytes, 0)
  const piece = sizeBytes > maxClonedBytes ? arena.take(sizeBytes) : undefined
  const target = piece ?? Buffer.allocUnsafeSlow(sizeBytes)
  let filled = 0
  for (const { chunks } of response.partitions) filled = copyChunks(chunks, target, filled)
  response.release()
  return { partitions, sizeBytes, records: piece?.byteOffset ?? target }
}
