/** Compressed data that Rookery's decoders can read, but some consumers cannot. A leader repacks or refuses such a batch. */
type Flaw =
  /** Java's consumer supports only independent blocks. */
  | 'lz4-linked-blocks'
  /** Java's consumer takes an empty block for the end of the frame. */
  | 'lz4-empty-block'
  /** The last match is closer to the block's end than the format allows. */
  | 'lz4-late-match'
  /** Java ignores bytes after the last member, but node:zlib fails on them. */
  | 'gzip-trailing-bytes'
  /** The last frame stops after a whole block. Release 0.8 stored such batches on Node 22. */
  | 'zstd-unfinished'

export type OnFlaw = (flaw: Flaw) => void
