import type { TopicConfig } from '../../../foundation/config/index.ts'
import type { Offload } from '../../../foundation/platform/index.ts'
import {
  BatchView,
  batchHeaderBytes,
  type Codec,
  codecById,
  codecId,
  maxUnpackedBytes,
  recode,
} from '../../../foundation/protocol/index.ts'

/** `recordBytes` packed by `codec` at the topic's level, in a worker. Themselves when the codec is none. */
export async function packRecords(
  codec: Codec,
  recordBytes: Buffer,
  config: TopicConfig,
  offload: Offload,
): Promise<Uint8Array> {
  if (codec === 'none') return recordBytes
  const recoding = { from: 'none', to: codec, level: levelOf(codec, config), maxBytes: recordBytes.length } as const
  return await recode(recordBytes, recoding, offload)
}

/** A new batch with the header and the records of `view`, packed by `codec`. Throws the errors of `recode`. */
export async function repackBatch(
  view: BatchView,
  codec: Codec,
  config: TopicConfig,
  offload: Offload,
  mustRenumber: boolean,
): Promise<BatchView> {
  const from = codecById(view.codecId)!
  // Uncompressed records are in memory already. Only compaction would have to decompress them again.
  const maxBytes = from === 'none' && !config.cleanupPolicy.compact ? view.sizeBytes : maxUnpackedBytes
  const renumberedCount = mustRenumber ? view.recordCount : undefined
  const recoding = { from, to: codec, level: levelOf(codec, config), maxBytes, renumberedCount }
  const packed = await recode(view.recordBytes, recoding, offload)
  const batch = Buffer.allocUnsafe(batchHeaderBytes + packed.length)
  view.bytes.copy(batch, 0, 0, batchHeaderBytes)
  batch.set(packed, batchHeaderBytes)
  const repacked = new BatchView(batch)
  repacked.stampPacked(codecId(codec), batch.length)
  return repacked
}

/** Undefined where the library has no levels. */
function levelOf(codec: Codec, config: TopicConfig): number | undefined {
  if (codec === 'gzip') return config.compressionGzipLevel
  return codec === 'zstd' ? config.compressionZstdLevel : undefined
}
