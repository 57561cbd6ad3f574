import { sep } from 'node:path'
import { assert, Deque } from '../../../foundation/base/index.ts'
import { FileError, type FileHandle, type Files, isOutOfFiles } from '../../../foundation/platform/index.ts'

/** Most files that one append opens at once. The first append to a partition needs them all. */
const filesOfAppend = 2

/**
 * The open files of all partitions. At most `maxOpen` of them are idle.
 *
 * A file with I/O in flight or unsynced bytes is never closed. Its error would be lost with the handle, and a later
 * sync through another handle could not be trusted. So busy files may exceed the bound. Beyond `maxBusy`, the logs of
 * unsynced files are asked to sync. At `hardLimit` one more open fails with EMFILE, and appends wait for room first.
 * Only the write of accepted appends may exceed it, because its failure would take the directory offline.
 */
export class HandlePool {
  readonly files: Files
  readonly #maxOpen: number
  readonly #maxBusy: number
  readonly #hardLimit: number
  /** Open files that may be closed, the longest unused first. */
  readonly #idle = new Set<PooledFile>()
  /** Written to, and not yet asked to be synced, the longest so first. */
  readonly #unsynced = new Set<PooledFile>()
  readonly #closing = new Set<Promise<void>>()
  /** Discarded files that are still open, because of a call in flight or a close. */
  readonly #discarded = new Map<PooledFile, PromiseWithResolvers<void>>()
  readonly #waiting = new Deque<() => void>()
  #openCount = 0
  #isUsingRoom: boolean = false

  /** `maxBusy`: `maxOpen` when left out. `hardLimit`: infinity when left out. */
  constructor(
    files: Files,
    options: { readonly maxOpen: number; readonly maxBusy?: number; readonly hardLimit?: number },
  ) {
    const { maxOpen, maxBusy = maxOpen, hardLimit = Number.POSITIVE_INFINITY } = options
    assert(maxOpen >= 1 && hardLimit >= filesOfAppend, 'an append can open its files')
    this.files = files
    this.#maxOpen = maxOpen
    this.#maxBusy = maxBusy
    this.#hardLimit = hardLimit
  }

  /** A file at `path`, opened when it is first used. */
  file(path: string): PooledFile {
    return new PooledFile(this, path)
  }

  /** Overwrites a file in place, and syncs it. */
  async store(path: string, content: FileContent): Promise<void> {
    const file = this.file(path)
    try {
      let sizeBytes = 0
      for (const { position, bytes } of Buffer.isBuffer(content) ? [{ position: 0, bytes: content }] : content) {
        await file.write([bytes], position)
        sizeBytes = Math.max(sizeBytes, position + bytes.length)
      }
      await file.truncate(sizeBytes)
      await file.sync()
    } finally {
      file.discard()
    }
  }

  get openCount(): number {
    return this.#openCount
  }

  /** True if the handle of `file` can be closed safely. */
  protected mayClose(file: PooledFile): boolean {
    return file.leases === 0 && !file.hasUnsyncedBytes
  }

  /** False while an append that has to open its files should wait. */
  get hasRoom(): boolean {
    return this.#openCount - this.#idle.size + filesOfAppend <= this.#hardLimit
  }

  /** True if one more open file would close another, or force a sync. */
  get isFull(): boolean {
    return this.#openCount >= this.#maxOpen
  }

  /** True if one more busy file would force a sync. */
  get wouldForceSync(): boolean {
    return this.#openCount - this.#idle.size >= Math.max(this.#maxBusy, this.#maxOpen)
  }

  /** Does `work`, which opens the files of an append at once, when there is room; in the order of the calls. */
  whenRoom<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.pushBack(() => {
        try {
          resolve(work())
        } catch (error) {
          reject(error)
        }
      })
      this.#askForSyncs()
      this.#useRoom()
    })
  }

  /** @internal A handle for `path`. Throws `FileError`, with EMFILE also at the pool's own limit. */
  openHandle(path: string, mode: 'write' | 'create', mayExceedLimit: boolean): FileHandle {
    if (this.#openCount >= this.#hardLimit && !this.#closeIdle(this.#hardLimit - 1) && !mayExceedLimit) {
      throw new FileError('open', path, 'EMFILE')
    }
    const handle = this.#openSync(path, mode)
    this.#openCount++
    return handle
  }

  /** If the process is out of file descriptors, closes the idle files to open this one. */
  #openSync(path: string, mode: 'write' | 'create'): FileHandle {
    try {
      return this.files.openSync(path, mode)
    } catch (error) {
      if (!isOutOfFiles(error) || !this.#closeIdle(Math.floor(this.#openCount / 2))) throw error
      return this.files.openSync(path, mode)
    }
  }

  /** @internal The file is used: not to be closed. */
  onUsed(file: PooledFile): void {
    this.#idle.delete(file)
  }

  /** @internal Something was written to the file. */
  onWritten(file: PooledFile): void {
    this.#unsynced.add(file)
  }

  /** @internal A use has ended. */
  onReleased(file: PooledFile): void {
    if (!file.isOpen) return
    const isIdle = this.mayClose(file)
    if (isIdle) {
      this.#idle.add(file)
      this.#unsynced.delete(file)
      this.#useRoom()
    }
    this.keepBounds()
  }

  /** @internal Closes idle files, or asks for syncs, if too many are open. */
  keepBounds(): void {
    if (this.#openCount > this.#maxOpen && !this.#closeIdle(this.#maxOpen)) this.#askForSyncs()
  }

  #useRoom(): void {
    if (this.#isUsingRoom) return // the callbacks release files
    this.#isUsingRoom = true
    while (this.#waiting.length > 0 && this.hasRoom) this.#waiting.popFront()?.()
    this.#isUsingRoom = false
  }

  /** Closes the longest unused until no more than `count` are open; false when too few are idle. */
  #closeIdle(count: number): boolean {
    for (const oldest of this.#idle) {
      if (this.#openCount <= count) break
      this.#idle.delete(oldest)
      this.#openCount--
      try {
        oldest.takeHandle()?.closeSync()
      } catch {
        // The error breaks no promise: data that had to be durable was synced before.
      }
    }
    return this.#openCount <= count
  }

  /** Requests syncs for as many files as exceed the bound. Each file is asked once for its unsynced bytes. */
  #askForSyncs(): void {
    let missing = this.#openCount - this.#idle.size - this.#maxBusy
    for (const file of this.#unsynced) {
      if (missing-- <= 0) return
      this.#unsynced.delete(file)
      file.onSyncWanted?.()
    }
  }

  /** @internal Closes in the background: the handle has nothing left to lose. */
  closeHandle(file: PooledFile): void {
    this.#idle.delete(file)
    this.#unsynced.delete(file)
    const handle = file.takeHandle()
    if (handle === undefined) return
    this.#openCount--
    this.#useRoom()
    // An error here breaks no promise, as in `#closeIdle`.
    const closing = handle
      .close()
      .catch(() => {})
      .then(() => {
        this.#closing.delete(closing)
        this.#discarded.get(file)?.resolve()
        this.#discarded.delete(file)
      })
    this.#closing.add(closing)
  }

  /** @internal The file is open, and is closed after its last call. */
  onDiscarded(file: PooledFile): void {
    if (!this.#discarded.has(file)) this.#discarded.set(file, Promise.withResolvers())
  }

  /** Resolves when the discarded files in `directory` are closed. Windows can't rename a directory with open files. */
  async whenClosedIn(directory: string): Promise<void> {
    const prefix = `${directory}${sep}`
    await Promise.all(
      [...this.#discarded].flatMap(([{ path }, { promise }]) => (path.startsWith(prefix) ? promise : [])),
    )
  }

  /** Resolves when no handle is being closed any more. */
  async drained(): Promise<void> {
    while (this.#closing.size > 0) await Promise.all(this.#closing)
  }
}

/** A part of a file. Its bytes are valid until the next piece is asked for. */
export interface FilePiece {
  readonly position: number
  readonly bytes: Buffer
}

/** A whole file, or pieces that can be read once and are made one turn of the event loop at a time. */
export type FileContent = Buffer | Iterable<FilePiece>

/** One file of a `HandlePool`. Positions and sizes are in bytes. Not opened before its first use. */
export class PooledFile {
  readonly path: string
  /** Asks the file's writer for a sync, after which it can be closed. */
  onSyncWanted: (() => void) | undefined
  /** False while `path` may still name the file that this one replaces. An open then fails as if the file were missing. */
  isInPlace = true
  readonly #pool: HandlePool
  #handle: FileHandle | undefined
  #leases = 0
  #writes = 0
  #syncedWrites = 0
  #discarded = false

  constructor(pool: HandlePool, path: string) {
    this.#pool = pool
    this.path = path
  }

  get isOpen(): boolean {
    return this.#handle !== undefined
  }

  get isDiscarded(): boolean {
    return this.#discarded
  }

  /** Calls in flight. */
  get leases(): number {
    return this.#leases
  }

  /** Something was written that no sync has covered. */
  get hasUnsyncedBytes(): boolean {
    return this.#syncedWrites < this.#writes
  }

  /** Makes the file when it is missing. */
  createSync(): void {
    this.#open('create')
    this.#pool.onReleased(this)
  }

  sizeSync(): number {
    const handle = this.#open('write')
    try {
      return handle.sizeSync()
    } finally {
      this.#pool.onReleased(this)
    }
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    const handle = this.#open('create')
    this.#noteWrite()
    handle.writeSync(chunks, position)
    this.#pool.onReleased(this)
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    return this.#lease('create', async (handle) => {
      this.#noteWrite()
      await handle.write(chunks, position)
      // A sync that began meanwhile may have missed these bytes.
      if (!this.#discarded) this.#noteWrite()
    })
  }

  /** Opens the file for a write that will follow. The caller's `hasUnsyncedBytes` must be true until then. */
  protected openForWrite(mayExceedLimit = false): void {
    this.#open('create', mayExceedLimit)
    this.#pool.onWritten(this)
    this.#pool.keepBounds()
  }

  readSync(target: Uint8Array, position: number): number {
    const handle = this.#open('write')
    try {
      return handle.readSync(target, position)
    } finally {
      this.#pool.onReleased(this)
    }
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#lease('write', (handle) => handle.read(target, position))
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#lease('create', (handle) => {
      this.#noteWrite()
      return handle.truncate(sizeBytes)
    })
  }

  /** Covers every write that was made before the call. `always`: also those of an earlier process. */
  async sync(options?: { readonly always: boolean }): Promise<void> {
    if (options?.always === true) this.#open('write')
    else if (!this.hasUnsyncedBytes) return
    const handle = this.#handle
    if (handle === undefined) return
    const writes = this.#writes
    this.#leases++
    this.#pool.onUsed(this)
    try {
      await handle.sync()
      this.#syncedWrites = writes
    } finally {
      this.#leases--
      this.#settle()
    }
  }

  /** Gives up a file that is renamed or removed. Its bytes no longer matter, and its handle closes after the last call. */
  discard(): void {
    this.#discarded = true
    if (this.isOpen) this.#pool.onDiscarded(this)
    this.#syncedWrites = this.#writes
    this.#settle()
  }

  /** @internal For the pool, which closes it. */
  takeHandle(): FileHandle | undefined {
    const handle = this.#handle
    this.#handle = undefined
    return handle
  }

  #noteWrite(): void {
    this.#writes++
    this.#pool.onWritten(this)
  }

  #open(mode: 'write' | 'create', mayExceedLimit = false): FileHandle {
    assert(!this.#discarded, 'a discarded file is not used again')
    if (this.#handle === undefined) {
      if (!this.isInPlace) throw new FileError('open', this.path, 'ENOENT')
      this.#handle = this.#pool.openHandle(this.path, mode, mayExceedLimit)
      // Bytes that wait in memory keep it open, whoever has opened it.
      if (this.hasUnsyncedBytes) this.#pool.onWritten(this)
    } else this.#pool.onUsed(this)
    return this.#handle
  }

  async #lease<T>(mode: 'write' | 'create', use: (handle: FileHandle) => Promise<T>): Promise<T> {
    const handle = this.#open(mode)
    this.#leases++
    try {
      return await use(handle)
    } finally {
      this.#leases--
      this.#settle()
    }
  }

  #settle(): void {
    if (this.#discarded) {
      if (this.#leases === 0) this.#pool.closeHandle(this)
    } else {
      this.#pool.onReleased(this)
    }
  }
}
