/** Unusual forms in which a producer can compress records, and what a leader must do with each. */
import { constants, crc32, gzipSync, zstdCompressSync } from 'node:zlib'
import lz4 from 'lz4-napi'
import { BatchView, batchHeaderBytes, type Codec, codecId, compress } from '../../../src/foundation/protocol/index.ts'

type Pack = (bytes: Buffer) => Buffer

const hex = (text: string) => Buffer.from(text, 'hex')
const uint32 = (value: number) => Buffer.from(new Uint32Array([value]).buffer)
const text = Buffer.from('and some more text')
const nothing = Buffer.alloc(0)
const skippableFrame = hex('532a4d1802000000ffff')

const halves =
  (pack: Pack): Pack =>
  (bytes) =>
    Buffer.concat([pack(bytes.subarray(0, bytes.length >> 1)), pack(bytes.subarray(bytes.length >> 1))])
const around =
  (before: Buffer, pack: Pack, after: Buffer = nothing): Pack =>
  (bytes) =>
    Buffer.concat([before, pack(bytes), after])
const cut =
  (pack: Pack, count: number): Pack =>
  (bytes) =>
    pack(bytes).subarray(0, -count)
const flipped =
  (pack: Pack, at: number): Pack =>
  (bytes) => {
    const packed = pack(bytes)
    packed[(at + packed.length) % packed.length]! ^= 1
    return packed
  }

const zstdWithChecksum: Pack = (bytes) => zstdCompressSync(bytes, { params: { [constants.ZSTD_c_checksumFlag]: 1 } })
const gzipWithAllFields: Pack = (bytes) => {
  const header = Buffer.concat([hex('1f8b081e0000000000030400aabb0000'), Buffer.from('name\0comment\0')])
  return Buffer.concat([header, uint32(crc32(header)).subarray(0, 2), gzipSync(bytes).subarray(10)])
}
/** Headers of frames with blocks of up to 4 MiB. */
const [lz4Independent, lz4Linked] = [hex('04224d18607073'), hex('04224d184070df')]
const lz4Stored: Pack = (bytes) => Buffer.concat([uint32(2 ** 31 + bytes.length), bytes])
const lz4Block: Pack = (bytes) => {
  const block = lz4.compressSync(bytes).subarray(4)
  return Buffer.concat([uint32(block.length), block])
}

/** The first word of a name is the codec. */
const forms = {
  stored: {
    'gzip with every header field': gzipWithAllFields,
    'lz4 with a stored block': around(lz4Independent, lz4Stored, uint32(0)),
    'zstd in two frames': halves(zstdWithChecksum),
    'zstd after an empty frame': around(zstdCompressSync(nothing), zstdCompressSync),
    'zstd between skippable frames': around(skippableFrame, zstdCompressSync, skippableFrame),
  },
  repacked: {
    'lz4 followed by text': around(nothing, (bytes) => compress('lz4', bytes), text),
    'snappy in two streams': halves((bytes) => compress('snappy', bytes)),
    'gzip after an empty member': around(gzipSync(nothing), gzipSync),
    'gzip in two members': halves(gzipSync),
    'gzip followed by text': around(nothing, gzipSync, text),
    'lz4 with linked blocks': around(lz4Linked, halves(lz4Block), uint32(0)),
    'lz4 with an empty first block': around(lz4Independent, around(lz4Stored(nothing), lz4Block), uint32(0)),
  },
  refused: {
    'gzip without its trailer': cut(gzipSync, 8),
    'gzip with a wrong checksum': flipped(gzipSync, -6),
    'gzip with a wrong size': flipped(gzipSync, -1),
    'gzip with a damaged header': flipped(gzipWithAllFields, 5),
    'lz4 without its end mark': around(lz4Independent, lz4Block),
    'zstd without a last block': (bytes) => zstdCompressSync(bytes, { finishFlush: constants.ZSTD_e_flush }),
    'zstd with half a checksum': cut(zstdWithChecksum, 2),
    'zstd with a wrong checksum': flipped(zstdWithChecksum, -1),
    'zstd followed by text': around(nothing, zstdCompressSync, text),
  },
} satisfies Record<string, Record<string, Pack>>

/** `of` compresses an uncompressed batch. */
export const compressedForms = Object.entries(forms).flatMap(([outcome, packs]) =>
  Object.entries(packs).map(([name, pack]) => {
    const codec = name.split(' ')[0] as Codec
    const of = (batch: Buffer) => withPackedRecords(batch, codec, pack(batch.subarray(batchHeaderBytes)))
    return { name, outcome, codec, of }
  }),
)

/** A batch with the header of `batch`, and a valid checksum whatever `packed` holds. */
export function withPackedRecords(batch: Buffer, codec: Codec, packed: Buffer): Buffer {
  const result = Buffer.concat([batch.subarray(0, batchHeaderBytes), packed])
  new BatchView(result).stampPacked(codecId(codec), result.length)
  return result
}
