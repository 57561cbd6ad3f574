/**
 * The checksums of Replicate. They cover every field that a batch's own CRC does not, because one flipped bit in an offset
 * could delete or acknowledge records. Each is the CRC-32C of its values as big-endian doubles.
 */

import type { ReplicateRequest, ReplicateResponse } from '../messages/replicate.ts'
import { crc32c } from './crc32c.ts'

type Pushed = ReplicateResponse['partitions'][number]

interface CheckedResponse {
  readonly errorCode: number
  readonly partitions: readonly (Omit<Pushed, 'divergingEpoch' | 'records'> & {
    readonly divergingEpoch?: Pushed['divergingEpoch']
    /** Each buffer has whole batches. */
    readonly records: Buffer | readonly Buffer[] | null
  })[]
}

/** A batch begins with its base offset, its length, its leader epoch and its magic byte. Its CRC covers none of them. */
const uncoveredBytes = 17
const lengthEnd = 12

const scratch = new Uint8Array(4096)
const scratchView = new DataView(scratch.buffer)
let filledBytes = 0
let crc = 0

export function requestChecksum(request: Omit<ReplicateRequest, 'checksum'>): number {
  const { replicaId, replicaEpoch, thread, threadCount, window, maxWaitMs, maxBytes, partitionMaxBytes } = request
  add(replicaId, replicaEpoch, thread, threadCount, window, maxWaitMs, maxBytes, partitionMaxBytes)
  add(request.doneBytes, request.ended.length, request.subscriptions.length)
  for (const id of request.ended) add(id)
  for (const each of request.subscriptions) {
    for (let i = 0; i < each.topicId.length; i++) add(each.topicId.charCodeAt(i))
    add(each.id, each.partition, each.currentLeaderEpoch, each.fetchOffset, each.lastFetchedEpoch)
    add(each.logStartOffset, each.maxReadOffset)
  }
  for (const each of request.progress) add(each.id, each.storedOffset, each.logStartOffset, each.maxReadOffset)
  return finish()
}

export function responseChecksum({ errorCode, partitions }: CheckedResponse): number {
  add(errorCode, partitions.length)
  for (const { id, errorCode, offset, highWatermark, logStartOffset, divergingEpoch, records } of partitions) {
    add(
      id,
      errorCode,
      offset,
      highWatermark,
      logStartOffset,
      divergingEpoch?.epoch ?? -1,
      divergingEpoch?.endOffset ?? -1,
    )
    if (Buffer.isBuffer(records)) addBatches(records)
    else if (records !== null) for (const chunk of records) addBatches(chunk)
  }
  return finish()
}

function addBatches(bytes: Buffer): void {
  for (let at = 0; at + uncoveredBytes <= bytes.length; ) {
    const length = bytes.readUInt32BE(at + 8)
    add(bytes.readInt32BE(at), bytes.readInt32BE(at + 4), length, bytes.readInt32BE(at + 12), bytes[at + 16]!)
    at += lengthEnd + length
  }
}

function add(...values: number[]): void {
  if (filledBytes + 8 * values.length > scratch.length) flush()
  for (let i = 0; i < values.length; i++, filledBytes += 8) scratchView.setFloat64(filledBytes, values[i]!)
}

function flush(): void {
  crc = crc32c(scratch.subarray(0, filledBytes), crc)
  filledBytes = 0
}

function finish(): number {
  flush()
  const result = crc
  crc = 0
  return result
}
