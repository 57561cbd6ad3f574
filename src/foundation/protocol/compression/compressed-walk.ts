/** Checks the records of a compressed batch while they are decompressed, so that memory doesn't depend on their size. */
import type { ChargedAccount, Offload, OffloadTask, Platform, Timers } from '../../platform/index.ts'
import { BatchView } from '../batches/batch-view.ts'
import { walkChunks } from '../batches/records.ts'
import { BatchTooLargeError, CorruptBatchError, MissingCodecError, UndecodableBatchError } from '../encoding-errors.ts'
import { codecById, decompressInChunks } from './compression.ts'
import { type Flaw, flaws } from './flaws.ts'
import { maxShortBytes, maxUnpackedBytes } from './unpack-limits.ts'

/**
 * Up to this decompressed size, a walk holds the event loop no longer than the append of an uncompressed batch of 1 MiB.
 * The trip to a worker would double its cost.
 */
const maxInlineBytes = 1024 * 1024
const maxInlineGzipBytes = 256 * 1024
/** Empty frames and blocks take time too. */
const maxInlineChunks = 512
/** One request can have thousands of batches. After this many of the largest size in one turn, the rest has to wait. */
const maxInlineWalksPerTurn = 4
/** The walks of each node's current turn. A small one counts as a fraction. */
const walksOfTurn = new WeakMap<Timers, number>()

type Workers = Pick<Platform, 'offload' | 'timers'>

interface WalkLimits {
  /** Both are sizes after decompression. */
  readonly maxBytes: number
  readonly maxRecordBytes: number
  /** The walk ends with 'too-large' beyond this many chunks. */
  readonly maxChunks?: number
  /** Set for a first attempt, which ends with 'too-large' beyond this size. */
  readonly giveUpBytes?: number
  /**
   * The legal timestamps of a new batch, both inclusive. Its walk ends early once it has found something to report or to
   * correct in more than `maxUnpackedBytes`, because the caller must refuse such a batch.
   */
  readonly legalTimes?: readonly [min: number, max: number]
}

const noLimits: WalkLimits = { maxBytes: Number.POSITIVE_INFINITY, maxRecordBytes: Number.POSITIVE_INFINITY }

/** Errors lose their class on the way from a worker, so they travel as values. */
export type CompressedWalk =
  | (ReturnType<typeof walkChunks> & { readonly flaw: Flaw | undefined; readonly chunkCount: number })
  | {
      readonly ok: false
      readonly problem: 'invalid-record' | 'undecodable' | 'too-large' | 'missing-codec'
      readonly reason: string
    }

/**
 * As `walkRecords`. A large batch is walked by a worker. A small one that does not fit into this turn waits for the next turn
 * of `account`, and must not change meanwhile. Without an account, a worker gets a copy of it.
 */
export function walkCompressed(
  batch: BatchView,
  { offload, timers }: Workers,
  limits = noLimits,
  account?: ChargedAccount,
): CompressedWalk | Promise<CompressedWalk> {
  const inlineBytes = codecById(batch.codecId) === 'gzip' ? maxInlineGzipBytes : maxInlineBytes
  const onWorker = () => walkOnWorker(batch, offload, limits, account)
  const inline = () => {
    const walked = walk(batch, {
      ...limits,
      maxBytes: Math.min(limits.maxBytes, inlineBytes),
      maxChunks: maxInlineChunks,
    })
    const walks = walksOfTurn.get(timers) ?? 0
    if (walks === 0) timers.defer(() => walksOfTurn.delete(timers))
    walksOfTurn.set(
      timers,
      walks +
        (walked.ok
          ? Math.max(
              Math.max(walked.sizeBytes, batch.sizeBytes) / inlineBytes,
              (walked.chunkCount - 1) / maxInlineChunks,
            )
          : 1),
    )
    return isTooLarge(walked) ? onWorker() : walked
  }
  if (2 * batch.sizeBytes > inlineBytes) return onWorker()
  if ((walksOfTurn.get(timers) ?? 0) < maxInlineWalksPerTurn) return inline()
  return account?.queueTurn?.().then(inline) ?? onWorker()
}

async function walkOnWorker(
  batch: BatchView,
  offload: Offload,
  limits: WalkLimits,
  account: ChargedAccount | undefined,
): Promise<CompressedWalk> {
  // An exact copy: a slice would be cloned with all of the memory it is part of.
  const bytes = new Uint8Array(batch.bytes)
  const walked = await offload.run(walkTask, { bytes, limits: { ...limits, giveUpBytes: maxShortBytes } }, account)
  return isTooLarge(walked) && limits.maxBytes > maxShortBytes
    ? await offload.run(walkTask, { bytes, limits }, account)
    : walked
}

function isTooLarge(walked: CompressedWalk): boolean {
  return !walked.ok && walked.problem === 'too-large'
}

/**
 * The largest timestamp of a stored batch. Releases up to 0.7 stored compressed batches unchecked, so the header of one
 * may be older than its records. Without `workers` it blocks for a batch of any size.
 */
export async function checkedMaxTimestamp(batch: BatchView, workers?: Workers): Promise<number> {
  const { maxTimestamp, headerTimestamp } = batch
  if (!batch.hasCompressedTimestamps) return maxTimestamp
  const walked = workers ? await walkCompressed(batch, workers) : walk(batch, noLimits)
  const isUsable = walked.ok && Number.isSafeInteger(walked.maxTimestamp)
  return isUsable ? Math.max(maxTimestamp, walked.maxTimestamp) : headerTimestamp
}

/** Runs in a worker, which loads this module by itself. */
export const walkTask = /* @__PURE__ */ createTask()

/** A function, so that the client's bundle can drop the task with its `import.meta`. */
function createTask(): OffloadTask<{ readonly bytes: Uint8Array; readonly limits: WalkLimits }, CompressedWalk> {
  return {
    module: import.meta.url,
    name: 'walkTask',
    sizeOf: ({ bytes }) => bytes.length,
    isLong: ({ limits }) => limits.giveUpBytes === undefined,
    run: ({ bytes, limits }) => walk(new BatchView(Buffer.from(bytes.buffer)), limits),
  }
}

function walk(
  batch: BatchView,
  { maxBytes, maxRecordBytes, legalTimes, giveUpBytes = maxBytes, maxChunks = Number.POSITIVE_INFINITY }: WalkLimits,
): CompressedWalk {
  const codec = codecById(batch.codecId)
  if (codec === undefined || codec === 'none') {
    return { ok: false, problem: 'undecodable', reason: `Codec ${batch.codecId} is no compression codec` }
  }
  let flaw: Flaw | undefined
  const decompressed = decompressInChunks(codec, batch.recordBytes, Math.min(maxBytes, giveUpBytes), (found) => {
    if (found === flaws.zstdUnfinished) throw new UndecodableBatchError(`Record batch has ${found.text}`)
    if (flaw?.isTakenByKafka !== false) flaw = found
  })
  const counter = { chunkCount: 0 }
  const chunks = counted(decompressed, counter, maxChunks, maxBytes)
  const isRefused = (soFar: ReturnType<typeof walkChunks>): boolean => {
    if (legalTimes === undefined || soFar.sizeBytes <= maxUnpackedBytes) return false
    const isIllegal = (time: number) => time !== -1 && (time < legalTimes[0] || time > legalTimes[1])
    return (
      flaw?.isTakenByKafka === false ||
      soFar.hasWrongOffsets ||
      isIllegal(soFar.minTimestamp) ||
      isIllegal(soFar.maxTimestamp)
    )
  }
  try {
    try {
      return { ...walkChunks(batch, chunks, maxRecordBytes, isRefused), flaw, ...counter }
    } finally {
      // A problem of the codec or of the size tells more than the invalid record that it leads to.
      if (Number.isFinite(maxBytes)) for (const _ of chunks);
      else chunks.return()
    }
  } catch (error) {
    if (error instanceof BatchTooLargeError) return { ok: false, problem: 'too-large', reason: error.message }
    if (error instanceof MissingCodecError) return { ok: false, problem: 'missing-codec', reason: error.message }
    if (error instanceof UndecodableBatchError) return { ok: false, problem: 'undecodable', reason: error.message }
    if (error instanceof CorruptBatchError) return { ok: false, problem: 'invalid-record', reason: error.message }
    throw error
  }
}

function* counted(chunks: Iterable<Buffer>, counter: { chunkCount: number }, maxChunks: number, maxBytes: number) {
  for (const chunk of chunks) {
    if (++counter.chunkCount > maxChunks) throw new BatchTooLargeError(maxBytes)
    yield chunk
  }
}
