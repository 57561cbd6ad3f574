import { dirname } from 'node:path'
import { assert } from '../../../../src/foundation/base/index.ts'
import { DirectoryLockedError, FileError } from '../../../../src/foundation/platform/errors.ts'
import type {
  DirectoryEntry,
  DirectoryLock,
  FileHandle,
  FileStat,
  Files,
  OpenMode,
} from '../../../../src/foundation/platform/ports.ts'
import type { SimulatedDisk } from './disk.ts'
import type { DiskFile } from './disk-file.ts'
import type { PageCache } from './page-cache.ts'
import type { Prng } from './prng.ts'
import type { Process } from './process.ts'
import type { Scheduler } from './scheduler.ts'
import type { CallKind } from './slow-calls.ts'
import type { ThreadPool } from './thread-pool.ts'

/** What the files of one process stand on. */
interface FilesContext {
  readonly process: Process
  readonly scheduler: Scheduler
  readonly disk: SimulatedDisk
  readonly pool: ThreadPool
  /** Latencies, and names of temporary folders. */
  readonly random: Prng
  /** The wall clock, for times of files. */
  readonly now: () => number
}

/** The part of a call that waits for a capped disk. */
type DiskWork = (cache: PageCache, onDone: () => void) => void

const lockName = '.lock'
/** The other operations on a path are of the kind 'directory'. */
const callKinds: Readonly<Record<string, CallKind>> = {
  open: 'open',
  read: 'read',
  stat: 'stat',
  measure: 'stat',
  'sync directory': 'sync',
}

/**
 * The files of one process over the disk of its host. An asynchronous call takes effect when it completes: two that are under
 * way at once complete in either order, and a buffer that changes before its write completes shows in the file.
 */
export class SimulatedFiles implements Files {
  readonly isVolatile = false
  readonly #context: FilesContext
  readonly #locked = new Set<string>()

  constructor(context: FilesContext) {
    this.#context = context
  }

  async readFromDisk(path: string, target: Uint8Array, position: number): Promise<number | undefined> {
    if (!this.#context.disk.hasDirectReads) return undefined
    const file = await this.open(path, 'direct')
    return await file.read(target, position).finally(() => file.close())
  }

  allocateAligned(sizeBytes: number): Buffer {
    return Buffer.allocUnsafeSlow(sizeBytes)
  }

  open(path: string, mode: OpenMode): Promise<FileHandle> {
    return this.#call('open', path, () => this.#open(path, mode))
  }

  openSync(path: string, mode: OpenMode): FileHandle {
    const { process } = this.#context
    process.checkAlive()
    this.#record('open', path)
    return this.#open(path, mode)
  }

  readFile(path: string, maxBytes: number): Promise<Buffer | undefined> {
    const { disk, scheduler, process } = this.#context
    const work: DiskWork = (cache, onDone) => {
      const node = disk.find(path)
      cache.at(node?.kind === 'file' ? cache.read(scheduler.nowUs, node, 0, node.sizeBytes) : 0, onDone)
    }
    const read = () => {
      disk.checkFault('read', path)
      const node = disk.find(path)
      if (node === undefined) return undefined
      if (node.kind === 'directory') throw new FileError('read', path, 'EISDIR')
      if (node.sizeBytes > maxBytes) throw new FileError('read', path, 'EFBIG')
      const content = Buffer.allocUnsafeSlow(node.sizeBytes)
      node.read(content, 0)
      scheduler.trace.record(scheduler.nowUs, process.host, 'content', path, 0, content.length, [content])
      return content
    }
    return this.#call('read', path, read, work)
  }

  list(path: string): Promise<readonly DirectoryEntry[] | undefined> {
    return this.#call('list', path, () => {
      this.#context.disk.checkFault('list', path)
      return this.#context.disk.list(path)
    })
  }

  stat(path: string): Promise<FileStat | undefined> {
    return this.#call('stat', path, () => {
      this.#context.disk.checkFault('stat', path)
      const node = this.#context.disk.find(path)
      if (node === undefined) return undefined
      const isFile = node.kind === 'file'
      return {
        sizeBytes: isFile ? node.sizeBytes : 0,
        modifiedMs: isFile ? node.modifiedMs : 0,
        kind: node.kind,
      }
    })
  }

  async kindOf(path: string): Promise<'file' | 'directory' | undefined> {
    return (await this.stat(path))?.kind
  }

  makeDirectory(path: string): Promise<void> {
    return this.#call('make directory', path, () => {
      this.#context.disk.checkFault('make directory', path)
      this.#context.disk.makeDirectory(path)
    })
  }

  makeDirectorySync(path: string): void {
    const { disk, process } = this.#context
    process.checkAlive()
    this.#record('make directory', path)
    disk.checkFault('make directory', path)
    if (disk.find(dirname(path))?.kind !== 'directory') throw new FileError('make directory', path, 'ENOENT')
    disk.makeDirectory(path)
  }

  rename(from: string, to: string): Promise<void> {
    return this.#call('rename', from, () => {
      this.#record('rename to', to)
      this.#context.disk.checkFault('rename', from)
      this.#context.disk.rename(from, to)
    })
  }

  renameSync(from: string, to: string): void {
    const { disk, process } = this.#context
    process.checkAlive()
    this.#record('rename', from)
    this.#record('rename to', to)
    disk.checkFault('rename', from)
    disk.rename(from, to)
  }

  remove(path: string): Promise<void> {
    return this.#call('remove', path, () => {
      this.#context.disk.checkFault('remove', path)
      this.#context.disk.remove(path)
    })
  }

  removeDirectory(path: string): Promise<void> {
    return this.#call('remove directory', path, () => {
      const { disk } = this.#context
      disk.checkFault('remove', path)
      if (disk.list(path)?.length === 0) disk.removeTree(path)
    })
  }

  removeTree(path: string): Promise<void> {
    return this.#call('remove tree', path, () => {
      this.#context.disk.checkFault('remove', path)
      this.#context.disk.removeTree(path)
    })
  }

  syncDirectory(path: string): Promise<void> {
    return this.#call(
      'sync directory',
      path,
      () => {
        this.#context.disk.checkFault('sync', path)
        this.#context.disk.syncDirectory(path)
      },
      (cache, onDone) => cache.commit(onDone),
      this.#context.disk.syncUs,
    )
  }

  lockDirectory(path: string): Promise<DirectoryLock> {
    return this.#call('lock', path, () => {
      const { disk, process } = this.#context
      if (this.#locked.has(path)) throw new DirectoryLockedError(path, process.pid, true)
      if (disk.find(path)?.kind !== 'directory') throw new FileError('lock', path, 'ENOENT')
      // One left by an earlier process is stale: a host runs one at a time.
      const lockPath = `${path}/${lockName}`
      disk.remove(lockPath)
      const file = disk.file('lock', lockPath, true)
      disk.write(file, lockPath, [Buffer.from(String(process.pid))], 0)
      this.#locked.add(path)
      return {
        release: async () => {
          if (!this.#locked.delete(path)) return
          await this.#call('unlock', path, () => disk.remove(lockPath))
        },
      }
    })
  }

  space(path: string): Promise<{ freeBytes: number; totalBytes: number }> {
    return this.#call('measure', path, () => {
      const { disk } = this.#context
      if (disk.find(path) === undefined) throw new FileError('measure', path, 'ENOENT')
      const totalBytes = disk.capacityOf(path)
      return { freeBytes: Math.max(0, totalBytes - disk.usedBytes), totalBytes }
    })
  }

  async maxOpen(): Promise<number> {
    return Number.POSITIVE_INFINITY
  }

  makeTemporaryDirectory(prefix: string): Promise<string> {
    return this.#call('make directory', prefix, () => {
      const path = `/tmp/${prefix}${this.#context.random.next().toString(36)}`
      this.#context.disk.makeDirectory(path)
      return path
    })
  }

  #open(path: string, mode: OpenMode): FileHandle {
    const { disk } = this.#context
    disk.checkFault('open', path)
    return new SimulatedFileHandle(path, mode, disk.file('open', path, mode === 'create'), this.#context)
  }

  #record(operation: string, path: string): void {
    const { scheduler, process } = this.#context
    scheduler.trace.record(scheduler.nowUs, process.host, operation, path, 0, 0)
  }

  #call<T>(
    operation: string,
    path: string,
    body: () => T,
    work?: DiskWork,
    latencyUs = this.#context.disk.callUs,
  ): Promise<T> {
    return perform(this.#context, callKinds[operation] ?? 'directory', latencyUs, work, () => {
      this.#record(operation, path)
      return body()
    })
  }
}

class SimulatedFileHandle implements FileHandle {
  readonly path: string
  readonly #mode: OpenMode
  readonly #file: DiskFile
  readonly #context: FilesContext
  #inFlight = 0
  #isOpen: boolean = true
  #syncFailure: FileError | undefined
  /** Marks of the unsynced writes of a direct handle. Its sync covers only these, as with O_DSYNC. */
  readonly #ownWrites: number[] = []

  constructor(path: string, mode: OpenMode, file: DiskFile, context: FilesContext) {
    this.path = path
    this.#mode = mode
    this.#file = file
    this.#context = context
    if (context.disk.protectsOpenFiles) context.disk.openHandles.set(this, { file, process: context.process })
  }

  sizeSync(): number {
    this.#begin('size', 0, 0)
    return this.#file.sizeBytes
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.#begin('write', position, 0, chunks)
    const { disk, process } = this.#context
    if (disk.cache) this.#block('writes', disk.cache.write(process.nowUs, this.#file, position, lengthOf(chunks)))
    this.#write(chunks, position)
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    const work: DiskWork = (cache, onDone) => {
      if (this.#mode === 'direct') cache.writeDirectly(this.#file, position, lengthOf(chunks), onDone)
      else cache.at(cache.write(this.#context.scheduler.nowUs, this.#file, position, lengthOf(chunks)), onDone)
    }
    return this.#call(
      'write',
      () => {
        this.#begin('write', position, 0, chunks)
        this.#write(chunks, position)
      },
      work,
    )
  }

  readSync(target: Uint8Array, position: number): number {
    this.#begin('read', position, target.length)
    const { disk, process } = this.#context
    if (disk.cache) this.#block('reads', disk.cache.read(process.nowUs, this.#file, position, target.length))
    return this.#read(target, position)
  }

  read(target: Uint8Array, position: number): Promise<number> {
    const work: DiskWork = (cache, onDone) => {
      const way = this.#mode === 'direct' ? 'readDirectly' : 'read'
      cache.at(cache[way](this.#context.scheduler.nowUs, this.#file, position, target.length), onDone)
    }
    return this.#call(
      'read',
      () => {
        this.#begin('read', position, target.length)
        return this.#read(target, position)
      },
      work,
    )
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#call('write', () => this.truncateSync(sizeBytes))
  }

  truncateSync(sizeBytes: number): void {
    this.#begin('truncate', sizeBytes, 0)
    if (this.#mode === 'read') throw new FileError('truncate', this.path, 'EINVAL')
    this.#context.disk.truncate(this.#file, this.path, sizeBytes)
    this.#file.modifiedMs = this.#context.now()
  }

  async sync(): Promise<void> {
    if (this.#syncFailure !== undefined) throw this.#syncFailure
    const mark = this.#file.syncMark()
    const covered = this.#mode === 'direct' ? this.#ownWrites.splice(0) : mark
    // A direct write has waited for the disk already.
    const work: DiskWork = (cache, onDone) => (this.#mode === 'direct' ? onDone() : cache.sync(this.#file, onDone))
    const complete = () => {
      this.#begin('sync', mark, 0)
      this.#context.disk.completeSync(this.#file, this.path, covered)
    }
    try {
      await this.#call('sync', complete, work, this.#context.disk.syncUs)
    } catch (error) {
      if (error instanceof FileError) this.#syncFailure = error
      throw error
    }
  }

  close(): Promise<void> {
    assert(
      this.#context.process.isDead || this.#inFlight === 0,
      'a file is closed only when no call on it is in flight',
    )
    return this.#call('open', () => {
      this.#begin('close', 0, 0)
      this.#end()
    })
  }

  closeSync(): void {
    assert(this.#inFlight === 0, 'a file is closed only when no call on it is in flight')
    this.#begin('close', 0, 0)
    this.#end()
  }

  #end(): void {
    this.#isOpen = false
    this.#context.disk.openHandles.delete(this)
  }

  #write(chunks: readonly Uint8Array[], position: number): void {
    if (this.#mode === 'read') throw new FileError('write', this.path, 'EBADF')
    this.#context.disk.write(this.#file, this.path, chunks, position)
    if (this.#mode === 'direct') {
      assert(position % 4096 === 0 && chunks.every(({ length }) => length % 4096 === 0), 'a direct write is aligned')
      this.#ownWrites.push(this.#file.syncMark())
    }
    this.#file.modifiedMs = this.#context.now()
  }

  #read(target: Uint8Array, position: number): number {
    this.#context.disk.checkFault('read', this.path)
    return this.#mode === 'direct' ? this.#file.readFromDisk(target, position) : this.#file.read(target, position)
  }

  /** Traces a call, and throws when the process is dead or the handle closed. */
  #begin(operation: string, a: number, b: number, chunks?: readonly Uint8Array[]): void {
    const { process, scheduler } = this.#context
    process.checkAlive()
    scheduler.trace.record(scheduler.nowUs, process.host, operation, this.path, a, b, chunks)
    if (!this.#isOpen) throw new FileError(operation, this.path, 'EBADF')
  }

  /** The event loop waits for a capped disk until `doneUs`. */
  #block(kind: 'reads' | 'writes', doneUs: number): void {
    const { disk, process } = this.#context
    const waitUs = doneUs - process.nowUs
    if (waitUs <= 0) return
    disk.cache!.blocked[kind]++
    disk.cache!.blocked.totalUs += waitUs
    process.block(waitUs)
  }

  #call<T>(kind: CallKind, body: () => T, work?: DiskWork, latencyUs = this.#context.disk.callUs): Promise<T> {
    this.#inFlight++
    return perform(this.#context, kind, latencyUs, work, () => {
      this.#inFlight--
      return body()
    })
  }
}

/** An asynchronous call. On a capped disk it takes a thread of the pool, and `work` comes between its latency and `body`. */
function perform<T>(
  { process, random, disk: { cache, slowCalls }, pool }: FilesContext,
  kind: CallKind,
  latencyUs: readonly [number, number],
  work: DiskWork | undefined,
  body: () => T,
): Promise<T> {
  const call = (delayUs: number): Promise<T> => {
    if (cache === undefined) return process.perform(delayUs, body)
    return new Promise((resolve) => {
      const wait = (onDone: () => void) => (work === undefined ? onDone() : work(cache, onDone))
      pool.run(delayUs, wait, () => resolve(process.perform(0, body)))
    })
  }
  const delayUs = random.between(...latencyUs)
  return slowCalls?.run(process, kind, delayUs, call) ?? call(delayUs)
}

function lengthOf(chunks: readonly Uint8Array[]): number {
  return chunks.reduce((total, { length }) => total + length, 0)
}
