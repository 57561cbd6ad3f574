/**
 * Minimal interface to the store under the Raft log: ordered keys, atomic batches. Level stands behind it in
 * production, a write-ahead log over the platform's files in simulation, a map for brokers that keep nothing.
 *
 * Keys compare byte by byte. After a rejected batch its outcome is unknown, and the store must be reopened before any
 * write. A disk without room is a `FileError` of which `isDiskFull` is true.
 */
export interface KeyValueStore {
  get(key: Uint8Array): Promise<Uint8Array | undefined>
  /** Ascending, from `from` inclusive to `end` exclusive. Concurrent writes may or may not be seen. */
  iterate(from: Uint8Array, end: Uint8Array): AsyncIterable<readonly [key: Uint8Array, value: Uint8Array]>
  /**
   * Atomic, even across a crash. Batches apply in call order, and a crash loses only the latest ones. Once a batch with
   * `sync` resolves, it and all earlier ones are durable.
   */
  batch(operations: readonly KeyValueOperation[], options: { readonly sync: boolean }): Promise<void>
  /** Frees the disk space of deleted keys. Batches go on meanwhile, iterators end. Never rejects. */
  reclaim?(): Promise<void>
  close(): Promise<void>
}

export type KeyValueOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array }
