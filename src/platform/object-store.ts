import { RookeryError } from '../base/index.ts'

export interface StoredObject {
  /** Parts are separated by slashes. */
  readonly key: string
  readonly sizeBytes: number
  /** Milliseconds since 1970. */
  readonly modifiedMs: number
}

/** A bucket or a directory. Every call is limited in time, and throws `ObjectStoreError`. */
export interface ObjectStore {
  /** For messages. It holds no secret. */
  readonly url: string
  /** Durable when it resolves. Nobody ever sees a part of an object. */
  put(key: string, chunks: readonly Uint8Array[]): Promise<void>
  /** The object, or the bytes from `range.start` to `range.end`, exclusive. Undefined if there is none. The caller owns the memory. */
  get(key: string, range?: { readonly start: number; readonly end: number }): Promise<Buffer | undefined>
  /** All objects below `prefix`, which is empty or ends with a slash, sorted by key. */
  list(prefix: string): Promise<readonly StoredObject[]>
  /** The first parts of the keys that have a slash, sorted. */
  listTop(): Promise<readonly string[]>
  /** A missing object is no error. */
  delete(key: string): Promise<void>
  close(): void
}

export class ObjectStoreError extends RookeryError {
  override readonly code = 'OBJECT_STORE_FAILED'
  /** The same call may succeed later. */
  readonly retriable: boolean

  constructor(message: string, { retriable }: { readonly retriable: boolean }) {
    super(message)
    this.retriable = retriable
  }
}
