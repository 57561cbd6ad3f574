/** Decompresses and compresses the records of a batch in a worker. */
import type { Offload, OffloadTask } from '../../platform/index.ts'
import type { BatchView } from '../batches/batch-view.ts'
import { codecOf, renumberRecords } from '../batches/records.ts'
import { BatchTooLargeError, CorruptBatchError, MissingCodecError } from '../encoding-errors.ts'
import { type Codec, compress, decompress } from './compression.ts'
import { maxShortBytes } from './unpack-limits.ts'

interface Recoding {
  readonly from: Codec
  readonly to: Codec
  readonly level?: number | undefined
  /** The limit of the decompressed records, also after they were renumbered. */
  readonly maxBytes: number
  /** The number of records, if they need the offset deltas 0, 1, 2 ... */
  readonly renumberedCount?: number | undefined
}

type RecodeInput = Recoding & { readonly bytes: Uint8Array }

/** Errors lose their class on the way from a worker, so they travel as values. */
type RecodeResult =
  | { readonly bytes: Uint8Array }
  | { readonly problem: 'too-large' }
  | { readonly problem: 'missing'; readonly codec: string; readonly reason: string }
  | { readonly problem: 'corrupt'; readonly message: string }

/** `openRecordBytes` off the event loop. The packed bytes are copied before it returns. */
export async function openRecordBytesOff(batch: BatchView, maxBytes: number, offload: Offload): Promise<Buffer> {
  const from = codecOf(batch)
  return from === 'none' ? batch.recordBytes : await recode(batch.recordBytes, { from, to: 'none', maxBytes }, offload)
}

/** `bytes` are copied before it returns. Throws the errors of `decompress`. */
export async function recode(bytes: Buffer, recoding: Recoding, offload: Offload): Promise<Buffer> {
  // An exact copy: a slice would be cloned with all of the memory it is part of.
  const input = { ...recoding, bytes: new Uint8Array(bytes) }
  let result = await offload.run(recodeTask, { ...input, maxBytes: Math.min(input.maxBytes, maxShortBytes) })
  if ('problem' in result && result.problem === 'too-large' && input.maxBytes > maxShortBytes)
    result = await offload.run(recodeTask, input)
  if ('bytes' in result) return Buffer.from(result.bytes.buffer, result.bytes.byteOffset, result.bytes.byteLength)
  if (result.problem === 'too-large') throw new BatchTooLargeError(recoding.maxBytes)
  if (result.problem === 'missing') throw new MissingCodecError(result.codec, result.reason)
  throw new CorruptBatchError(result.message)
}

/** Runs in a worker, which loads this module by itself. */
export const recodeTask = /* @__PURE__ */ createTask()

/** A function, so that the client's bundle can drop the task with its `import.meta`. */
function createTask(): OffloadTask<RecodeInput, RecodeResult> {
  return {
    module: import.meta.url,
    name: 'recodeTask',
    sizeOf: ({ bytes }) => bytes.length,
    isLong: ({ maxBytes }) => maxBytes > maxShortBytes,
    run,
  }
}

function run({ bytes, from, to, level, maxBytes, renumberedCount }: RecodeInput): RecodeResult {
  let records = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  try {
    if (from !== 'none') records = decompress(from, records, maxBytes)
    if (renumberedCount !== undefined) records = renumberRecords(records, renumberedCount)
    if (records.length > maxBytes) return { problem: 'too-large' }
    return { bytes: to === 'none' ? records : compress(to, records, level) }
  } catch (error) {
    if (error instanceof BatchTooLargeError) return { problem: 'too-large' }
    if (error instanceof MissingCodecError) return { problem: 'missing', codec: error.codec, reason: error.reason }
    // Compaction passes over a corrupt batch for good, so a lack of memory must not look like one.
    if (error instanceof CorruptBatchError && !isOutOfMemory(error.cause))
      return { problem: 'corrupt', message: error.message }
    throw error
  }
}

/** By the texts of V8, zstd and zlib. zstd's "Frame requires too much memory" is a problem of the batch. */
function isOutOfMemory(cause: unknown): boolean {
  return /allocat|insufficient memory/i.test(String(cause))
}
