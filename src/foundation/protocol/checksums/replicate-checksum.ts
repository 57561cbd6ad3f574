/**
 * The checksums of Replicate. They cover every field that a batch's own CRC does not, because one flipped bit in an offset
 * could delete or acknowledge records. Each is the CRC-32C of its values as big-endian doubles.
 */

import { int32At } from '../encoding/int64.ts'
import { maxWholeCopyBytes } from '../kernels/kernels.ts'
import type { ReplicateRequest, ReplicateResponse } from '../messages/replicate.ts'
import { crc32cOf } from './crc32c.ts'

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

/** The largest size that `copyInput` copies without making a view of the filled part. */
const scratchBytes = maxWholeCopyBytes
const scratch = new Uint8Array(scratchBytes)
const scratchView = new DataView(scratch.buffer)
let filledBytes = 0
let crc = 0

export function requestChecksum(request: Omit<ReplicateRequest, 'checksum'>): number {
  const { ended, subscriptions, progress } = request
  add(request.replicaId)
  add(request.replicaEpoch)
  add(request.thread)
  add(request.threadCount)
  add(request.window)
  add(request.maxWaitMs)
  add(request.maxBytes)
  add(request.partitionMaxBytes)
  add(request.doneBytes)
  add(ended.length)
  add(subscriptions.length)
  ended.forEach(add)
  subscriptions.forEach(addSubscription)
  progress.forEach(addProgress)
  return finish()
}

function addSubscription(subscription: ReplicateRequest['subscriptions'][number]): void {
  const { topicId } = subscription
  for (let i = 0; i < topicId.length; i++) add(topicId.charCodeAt(i))
  add(subscription.id)
  add(subscription.partition)
  add(subscription.currentLeaderEpoch)
  add(subscription.fetchOffset)
  add(subscription.lastFetchedEpoch)
  add(subscription.logStartOffset)
  add(subscription.maxReadOffset)
}

function addProgress(progress: ReplicateRequest['progress'][number]): void {
  add(progress.id)
  add(progress.storedOffset)
  add(progress.logStartOffset)
  add(progress.maxReadOffset)
}

export function responseChecksum({ errorCode, partitions }: CheckedResponse): number {
  add(errorCode)
  add(partitions.length)
  partitions.forEach(addPartition)
  return finish()
}

function addPartition(partition: CheckedResponse['partitions'][number]): void {
  const { divergingEpoch, records } = partition
  add(partition.id)
  add(partition.errorCode)
  add(partition.offset)
  add(partition.highWatermark)
  add(partition.logStartOffset)
  add(divergingEpoch?.epoch ?? -1)
  add(divergingEpoch?.endOffset ?? -1)
  if (Buffer.isBuffer(records)) addBatches(records)
  else records?.forEach(addBatches)
}

function addBatches(bytes: Buffer): void {
  for (let at = 0; at + uncoveredBytes <= bytes.length;) {
    const length = int32At(bytes, at + 8) >>> 0
    add(int32At(bytes, at))
    add(int32At(bytes, at + 4))
    add(length)
    add(int32At(bytes, at + 12))
    add(bytes[at + 16]!)
    at += lengthEnd + length
  }
}

/** Takes one value for speed: a rest parameter would allocate an array in each call. */
function add(value: number): void {
  if (filledBytes + 8 > scratchBytes) flush()
  scratchView.setFloat64(filledBytes, value)
  filledBytes += 8
}

function flush(): void {
  crc = crc32cOf(scratch, 0, filledBytes, crc)
  filledBytes = 0
}

function finish(): number {
  flush()
  const result = crc
  crc = 0
  return result
}
