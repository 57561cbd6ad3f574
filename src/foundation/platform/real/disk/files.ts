import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { assert } from '../../../base/index.ts'
import { FileError, isOutOfFiles, systemCodeOf } from '../../errors.ts'
import {
  type DirectoryEntry,
  type DirectoryLock,
  diskBlockBytes,
  type FileHandle,
  type FileStat,
  type Files,
  type OpenMode,
} from '../../ports.ts'
import { nativeTimers } from '../native-timers.ts'
import { maxOpenFiles } from '../open-file-limit.ts'
import { BlockingReads } from './blocking-reads.ts'
import { isBusy, retryingWhileBusy, retryingWhileBusySync } from './busy-files.ts'
import { lockDirectory } from './directory-lock.ts'
import { checkLockedPath } from './locked-paths.ts'

/** Other users of the machine must not read records. The umask decides about the group, which a container may need. */
const directoryMode = 0o770
/** The journal lies in the data directory itself, which the operator may have left open. */
const fileMode = 0o660

const { O_CREAT, O_DIRECT, O_DSYNC, O_RDONLY, O_RDWR } = fs.constants
const openFlags = { read: O_RDONLY, write: O_RDWR, create: O_RDWR | O_CREAT, direct: O_RDWR } as const
const listing = { withFileTypes: true, encoding: 'utf8' } as const
const pageBytes = 4096
const maxDirectReadBytes = 1024 * 1024 + diskBlockBytes
const maxBlockingReadBytes = 64 * 1024

/** Files over node:fs. File descriptors and callbacks: node:fs/promises costs twice as much for each call. */
export class RealFiles implements Files {
  readonly isVolatile = false
  readonly #blocking = new BlockingReads(nativeTimers.monotonicMs)
  #diskReadCount = 0
  /** Idle memory of `readFromDisk`. It is costly to make, and only a recovery needs much of it. */
  readonly #idleBlocks: WeakRef<Buffer>[] = []

  withBlockingReads<T>(work: () => Promise<T>): Promise<T> {
    return this.#blocking.during(work)
  }

  hasReadFromDisk(): boolean {
    const before = this.#diskReadCount
    this.#diskReadCount = process.resourceUsage().fsRead
    return this.#diskReadCount !== before
  }

  allocateAligned(sizeBytes: number): Buffer {
    // Node's types lack the second parameter.
    return (Buffer.allocUnsafeSlow as (size: number, alignment: number) => Buffer)(sizeBytes, pageBytes)
  }

  async open(path: string, mode: OpenMode): Promise<FileHandle> {
    const opened = mode === 'read' ? this.#blocking.attempt(() => this.openSync(path, mode)) : undefined
    if (opened !== undefined) return opened
    const fd = await openSoon('open', checked(path), openFlags[mode])
    // Only Linux has O_DIRECT, and some of its file systems refuse it.
    if (mode !== 'direct' || O_DIRECT === undefined) return new RealFileHandle(path, fd, this.#blocking)
    const directFd = await openSoon('open', path, O_RDWR | O_DIRECT | O_DSYNC).catch(() => undefined)
    if (directFd === undefined) return new RealFileHandle(path, fd)
    return new DirectFileHandle(path, fd, new RealFileHandle(path, directFd))
  }

  openSync(path: string, mode: OpenMode): FileHandle {
    try {
      const fd = retryingWhileBusySync(() => fs.openSync(guarded('open', path), openFlags[mode], fileMode))
      return new RealFileHandle(path, fd, this.#blocking)
    } catch (error) {
      throw failure('open', path, error)
    }
  }

  async readFile(path: string, maxBytes: number): Promise<Buffer | undefined> {
    let file: FileHandle
    try {
      file = await this.open(path, 'read')
    } catch (error) {
      if (isMissing(error)) return undefined
      throw error
    }
    try {
      const sizeBytes = file.sizeSync()
      if (sizeBytes > maxBytes) throw new FileError('read', path, 'EFBIG')
      const content = Buffer.allocUnsafeSlow(sizeBytes)
      const readBytes = await file.read(content, 0)
      return content.subarray(0, readBytes)
    } finally {
      file.closeSync()
    }
  }

  async readFromDisk(path: string, target: Uint8Array, position: number): Promise<number | undefined> {
    const blocks = this.#idleBlocks.pop()?.deref() ?? this.allocateAligned(maxDirectReadBytes)
    try {
      const fd = await openSoon('open', checked(path), O_RDONLY | (O_DIRECT ?? 0))
      return await readBlocks(path, fd, blocks, target, position).finally(() => new RealFileHandle(path, fd).close())
    } catch (error) {
      // The file system has no O_DIRECT, the disk has larger blocks, or the memory is not aligned.
      if (error instanceof FileError && error.systemCode === 'EINVAL') return undefined
      throw error
    } finally {
      this.#idleBlocks.push(new WeakRef(blocks))
    }
  }

  async list(path: string): Promise<readonly DirectoryEntry[] | undefined> {
    let entries: fs.Dirent[]
    try {
      entries =
        this.#blocking.attempt(() => fs.readdirSync(checked(path), listing)) ??
        (await call<fs.Dirent[]>('list', path, (done) => fs.readdir(checked(path), listing, done)))
    } catch (error) {
      if (isMissing(error)) return undefined
      throw error
    }
    const listed: DirectoryEntry[] = []
    for (const entry of entries) {
      const { name } = entry
      if (entry.isSymbolicLink()) {
        const target = await this.stat(join(path, name)).catch(() => undefined)
        listed.push({ name, kind: target?.kind ?? 'file', isLink: true })
      } else listed.push({ name, kind: entry.isDirectory() ? 'directory' : 'file' })
    }
    return listed.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  async stat(path: string): Promise<FileStat | undefined> {
    try {
      const stat =
        this.#blocking.attempt(() => fs.statSync(checked(path))) ??
        (await call<fs.Stats>('stat', path, (done) => fs.stat(checked(path), done)))
      return { sizeBytes: stat.size, modifiedMs: stat.mtimeMs, kind: stat.isDirectory() ? 'directory' : 'file' }
    } catch (error) {
      if (isMissing(error)) return undefined
      throw error
    }
  }

  async kindOf(path: string): Promise<'file' | 'directory' | 'link' | undefined> {
    try {
      const stat = await call<fs.Stats>('stat', path, (done) => fs.lstat(checked(path), done))
      return stat.isSymbolicLink() ? 'link' : stat.isDirectory() ? 'directory' : 'file'
    } catch (error) {
      if (isMissing(error)) return undefined
      throw error
    }
  }

  /** Creates one level at a time: Node's recursive mkdir hangs on file systems such as /proc. */
  async makeDirectory(path: string): Promise<void> {
    const missing: string[] = []
    let present = resolve(checked(path))
    while ((await this.stat(present)) === undefined && dirname(present) !== present) {
      missing.push(present)
      present = dirname(present)
    }
    const found = await this.stat(present)
    if (found?.kind === 'file') throw new FileError('make directory', path, missing.length === 0 ? 'EEXIST' : 'ENOTDIR')
    for (const directory of missing.reverse()) await this.#makeOne(directory, path)
  }

  makeDirectorySync(path: string): void {
    try {
      fs.mkdirSync(guarded('make directory', path), directoryMode)
    } catch (error) {
      const isThere = systemCodeOf(error) === 'EEXIST' && fs.statSync(path, { throwIfNoEntry: false })?.isDirectory()
      if (isThere !== true) throw failure('make directory', path, error)
    }
  }

  async #makeOne(directory: string, path: string): Promise<void> {
    try {
      await guardedCall('make directory', path, (done) => fs.mkdir(directory, directoryMode, done))
    } catch (error) {
      const isThere = error instanceof FileError && error.systemCode === 'EEXIST'
      if (!isThere || (await this.stat(directory))?.kind !== 'directory') throw error
    }
  }

  rename(from: string, to: string): Promise<void> {
    return retryingWhileBusy(() => guardedCall('rename', from, (done) => fs.rename(from, guarded('rename', to), done)))
  }

  renameSync(from: string, to: string): void {
    try {
      retryingWhileBusySync(() => fs.renameSync(guarded('rename', from), guarded('rename', to)))
    } catch (error) {
      throw failure('rename', from, error)
    }
  }

  remove(path: string): Promise<void> {
    // Every replaced file comes here for a leftover that is mostly missing, and an error costs a stack trace.
    return retryingWhileBusy(() =>
      guardedCall('remove', path, (done) =>
        fs.unlink(path, (error) => done(isMissingCode(error?.code) ? null : error)),
      ),
    )
  }

  async removeDirectory(path: string): Promise<void> {
    try {
      await retryingWhileBusy(() => guardedCall('remove', path, (done) => fs.rmdir(path, done)))
    } catch (error) {
      if (!isMissing(error) && !(error instanceof FileError && error.systemCode === 'ENOTEMPTY')) throw error
    }
  }

  removeTree(path: string): Promise<void> {
    return retryingWhileBusy(() =>
      guardedCall('remove', path, (done) => fs.rm(path, { recursive: true, force: true }, done)),
    )
  }

  async syncDirectory(path: string): Promise<void> {
    if (process.platform === 'win32') return // a directory can't be opened there, and its names are durable by themselves
    const fd = await openSoon('sync', checked(path), O_RDONLY)
    try {
      await call('sync', path, (done) => fs.fsync(fd, done))
    } finally {
      new RealFileHandle(path, fd).closeSync()
    }
  }

  lockDirectory(path: string): Promise<DirectoryLock> {
    return lockDirectory(checked(path))
  }

  async space(path: string): Promise<{ freeBytes: number; totalBytes: number }> {
    const stat = await call<fs.StatsFs>('measure', path, (done) => fs.statfs(checked(path), done))
    // `bsize` is the preferred size of a transfer, which is 256 blocks in a bind mount of Docker Desktop.
    return { freeBytes: stat.bavail * stat.frsize, totalBytes: stat.blocks * stat.frsize }
  }

  maxOpen(): Promise<number> {
    return maxOpenFiles()
  }

  makeTemporaryDirectory(prefix: string): Promise<string> {
    const start = join(tmpdir(), prefix)
    return call<string>('make directory', start, (done) => fs.mkdtemp(start, done))
  }
}

/** Opens a file, retrying while it is busy, or the process or system is at its open-file limit. */
function openSoon(operation: string, path: string, flags: number): Promise<number> {
  const open = () => guardedCall<number>(operation, path, (done) => fs.open(path, flags, fileMode, done))
  return retryingWhileBusy(open, (error) => isOutOfFiles(error) || isBusy(error))
}

/** Fills `target` by reading whole blocks into `blocks`. Returns the number of bytes. */
async function readBlocks(path: string, fd: number, blocks: Buffer, target: Uint8Array, position: number) {
  let filled = 0
  while (filled < target.length) {
    const skipped = (position + filled) % diskBlockBytes
    const from = position + filled - skipped
    const length = Math.min(
      blocks.length,
      Math.ceil((position + target.length - from) / diskBlockBytes) * diskBlockBytes,
    )
    const count = await call<number>('read', path, (done) => fs.read(fd, blocks, 0, length, from, done))
    if (count <= skipped) break
    filled += blocks.copy(target, filled, skipped, count)
  }
  return filled
}

class RealFileHandle implements FileHandle {
  readonly path: string
  readonly #fd: number
  /** The first failed sync. The system drops the dirty pages with the error, so that a second sync would lie. */
  #syncFailure: FileError | undefined
  readonly #blocking: BlockingReads | undefined

  constructor(path: string, fd: number, blocking?: BlockingReads) {
    this.path = path
    this.#fd = fd
    this.#blocking = blocking
  }

  sizeSync(): number {
    return this.#run('stat', () => fs.fstatSync(this.#fd).size)
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.#run('write', () => {
      const only = chunks.length === 1 ? chunks[0] : undefined
      let rest = chunks
      let restBytes = only?.length ?? totalLength(chunks)
      while (restBytes > 0) {
        const written =
          only !== undefined && restBytes === only.length
            ? fs.writeSync(this.#fd, only, 0, only.length, position)
            : fs.writevSync(this.#fd, rest, position)
        if (written === restBytes) return
        if (written === 0) throw new FileError('write', this.path, 'EIO')
        rest = afterBytes(rest, written)
        restBytes -= written
        position += written
      }
    })
  }

  async write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    let rest = chunks
    let restBytes = totalLength(chunks)
    while (restBytes > 0) {
      const from = position
      const buffers = rest
      const written = await call<number>('write', this.path, (done) => fs.writev(this.#fd, buffers, from, done))
      if (written === restBytes) return
      if (written === 0) throw new FileError('write', this.path, 'EIO')
      rest = afterBytes(rest, written)
      restBytes -= written
      position += written
    }
  }

  readSync(target: Uint8Array, position: number): number {
    return this.#run('read', () => {
      let filled = 0
      while (filled < target.length) {
        const count = fs.readSync(this.#fd, target, filled, target.length - filled, position + filled)
        if (count === 0) break
        filled += count
      }
      return filled
    })
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    const isShort = target.length <= maxBlockingReadBytes
    const readBytes = isShort ? this.#blocking?.attempt(() => this.readSync(target, position)) : undefined
    if (readBytes !== undefined) return readBytes
    let filled = 0
    while (filled < target.length) {
      const at = filled
      const count = await call<number>('read', this.path, (done) =>
        fs.read(this.#fd, target, at, target.length - at, position + at, done),
      )
      if (count === 0) break
      filled += count
    }
    return filled
  }

  truncate(sizeBytes: number): Promise<void> {
    return call('truncate', this.path, (done) => fs.ftruncate(this.#fd, sizeBytes, done))
  }

  truncateSync(sizeBytes: number): void {
    this.#run('truncate', () => fs.ftruncateSync(this.#fd, sizeBytes))
  }

  async sync(): Promise<void> {
    if (this.#syncFailure !== undefined) throw this.#syncFailure
    try {
      await call('sync', this.path, (done) => fs.fdatasync(this.#fd, done))
    } catch (error) {
      this.#syncFailure = failure('sync', this.path, error)
      throw this.#syncFailure
    }
  }

  closeSync(): void {
    this.#run('close', () => fs.closeSync(this.#fd))
  }

  close(): Promise<void> {
    return call('close', this.path, (done) => fs.close(this.#fd, done))
  }

  #run<T>(operation: string, body: () => T): T {
    try {
      return body()
    } catch (error) {
      throw failure(operation, this.path, error)
    }
  }
}

/** Writes with O_DIRECT and O_DSYNC, which needs one trip to the thread pool in place of two. */
class DirectFileHandle extends RealFileHandle {
  readonly #direct: RealFileHandle
  #isRefused: boolean = false

  constructor(path: string, fd: number, direct: RealFileHandle) {
    super(path, fd)
    this.#direct = direct
  }

  override async write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    try {
      if (!this.#isRefused) return await this.#direct.write(chunks, position)
    } catch (error) {
      // The disk has larger blocks, or the memory is not aligned.
      if (!(error instanceof FileError && error.systemCode === 'EINVAL')) throw error
      this.#isRefused = true
    }
    await super.write(chunks, position)
  }

  override sync(): Promise<void> {
    return this.#isRefused ? super.sync() : Promise.resolve()
  }

  override async close(): Promise<void> {
    await Promise.all([this.#direct.close(), super.close()])
  }
}

type Start<T> = (done: (error: NodeJS.ErrnoException | null, result?: T) => void) => void

/** A call of node:fs as a promise that rejects with a `FileError`. */
function call<T = void>(operation: string, path: string, start: Start<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, result) => {
      // On success Node passes null, and Deno undefined.
      if (error) reject(failure(operation, path, error))
      else resolve(result as T)
    })
  })
}

/** A `call` that is refused in a directory that has taken the place of a locked one. */
function guardedCall<T = void>(operation: string, path: string, start: Start<T>): Promise<T> {
  const called = call<T>(operation, path, (done) => {
    guarded(operation, path)
    start(done)
  })
  return called.catch((error: unknown) => {
    // If the directory was replaced while the call waited for a thread, the system only says that a file is missing.
    if (isMissing(error)) checkLockedPath(operation, path)
    throw error
  })
}

function failure(operation: string, path: string, error: unknown): FileError {
  return error instanceof FileError ? error : new FileError(operation, path, systemCodeOf(error), { cause: error })
}

function isMissing(error: unknown): boolean {
  return error instanceof FileError && isMissingCode(error.systemCode)
}

/** True also when a part of the path is a file. */
function isMissingCode(code: string | undefined): boolean {
  return code === 'ENOENT' || code === 'ENOTDIR'
}

function checked(path: string): string {
  assert(isAbsolute(path), 'a path is absolute')
  return path
}

function guarded(operation: string, path: string): string {
  checkLockedPath(operation, checked(path))
  return path
}

function totalLength(chunks: readonly Uint8Array[]): number {
  let total = 0
  for (const chunk of chunks) total += chunk.length
  return total
}

/** `chunks` without their first `count` bytes. */
function afterBytes(chunks: readonly Uint8Array[], count: number): Uint8Array[] {
  const rest: Uint8Array[] = []
  for (const chunk of chunks) {
    if (count >= chunk.length) {
      count -= chunk.length
    } else {
      rest.push(count === 0 ? chunk : chunk.subarray(count))
      count = 0
    }
  }
  return rest
}

/** For files that settings name, such as certificates. They are on the disk even if a node's data is in memory. */
export const machineFiles: Pick<Files, 'readFile'> = new RealFiles()
