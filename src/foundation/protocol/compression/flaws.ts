/** A form of compressed data that Rookery's decoders can read, but some consumers cannot. A leader compresses it anew. */
export interface Flaw {
  readonly text: string
  /** True if Java reads the form, and so Kafka stores it. Such a batch stays as it is if it is too large to compress anew. */
  readonly isTakenByKafka: boolean
}

export const flaws = {
  lz4LinkedBlocks: { text: 'linked LZ4 blocks', isTakenByKafka: false },
  /** Java takes an empty block for the end of the frame. */
  lz4EmptyBlock: { text: 'an empty LZ4 block', isTakenByKafka: false },
  lz4LateMatch: { text: 'an LZ4 match too close to the end of its block', isTakenByKafka: false },
  /** A leader refuses this one. Release 0.8 stored it on Node 22. */
  zstdUnfinished: { text: 'an unfinished zstd frame', isTakenByKafka: false },
  /** librdkafka reads only one gzip member, snappy stream or LZ4 frame, and nothing after it. */
  bytesAfterStream: { text: 'bytes after its first compressed stream', isTakenByKafka: true },
} as const

export type OnFlaw = (flaw: Flaw) => void
