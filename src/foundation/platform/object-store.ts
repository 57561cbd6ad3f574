import { RookeryError } from '../base/index.ts'

export interface StoredObject {
  /** Parts are separated by slashes. */
  readonly key: string
  readonly sizeBytes: number
  /** Milliseconds since 1970. */
  readonly modifiedMs: number
}

export interface ListOptions {
  /** Only keys that sort after this one. */
  readonly after?: string | undefined
  /** The store may stop once it has this many objects. A shorter result is complete. */
  readonly limit?: number
  /** For a long listing. The store may pass objects to this function, in any order, and leave them out of its result. */
  readonly onPage?: (objects: readonly StoredObject[]) => void
  /** Runs the request for each page after the first. It may repeat the request, so that a failure does not lose the pages before. */
  readonly retrying?: <T>(request: () => Promise<T>) => Promise<T>
}

/** A bucket or a directory. Calls throw `ObjectStoreError`. A bucket's call ends when `signal` is aborted, or after two minutes without one. */
export interface ObjectStore {
  /** For messages. It holds no secret. */
  readonly url: string
  /** The last deletion has shown a versioned bucket, which hides an object and frees no space. */
  readonly keepsDeleted?: boolean
  /** Durable when it resolves. Nobody ever sees a part of an object. */
  put(key: string, chunks: readonly Uint8Array[], signal?: AbortSignal): Promise<void>
  /** The object, or the bytes from `range.start` to `range.end`, exclusive. Undefined if there is none. The caller owns the memory. */
  get(
    key: string,
    range?: { readonly start: number; readonly end: number },
    signal?: AbortSignal,
  ): Promise<Buffer | undefined>
  /** All objects below `prefix`, which is empty or ends with a slash, sorted by key. */
  list(prefix: string, options?: ListOptions, signal?: AbortSignal): Promise<readonly StoredObject[]>
  /** The directories directly below `prefix`, sorted. One of them may be empty. */
  listTop(prefix?: string, signal?: AbortSignal): Promise<readonly string[]>
  /** A missing object is no error. */
  delete(key: string, signal?: AbortSignal): Promise<void>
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
