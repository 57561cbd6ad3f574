import type { DiskFile } from './disk-file.ts'
import type { DiskQueue } from './disk-queue.ts'
import type { Scheduler } from './scheduler.ts'

const pageBytes = 4096
/** Linux's `vm.dirty_expire_centisecs` and `vm.dirty_background_ratio`. */
const dirtyExpiryUs = 30_000_000
const maxDirtyShare = 0.1

interface Page {
  readonly file: CachedFile
  readonly index: number
  /** End of the read that fills the page. */
  readonly readyUs: number
}

class CachedFile {
  readonly pages = new Map<number, Page>()
  readonly dirty = new Set<Page>()
  dirtySinceUs = 0
  /** End of the last write to the disk. */
  writtenUs = 0
  /** The file has blocks up to here. A write beyond it changes the file system's own data. */
  allocatedBytes: number
  needsCommit = false

  constructor(sizeBytes: number) {
    this.allocatedBytes = sizeBytes
  }
}

/**
 * The page cache and file system above a capped disk. It holds no content: it only tells when a call is done. Methods
 * that take `nowUs` return that time, which is `nowUs` for a call that needs no disk.
 *
 * - A read queues its missing pages. There is no read-ahead.
 * - A write dirties pages. It first reads a page that it changes in part, if that page is missing.
 * - Dirty pages are written by a sync, after 30 s, or when they fill a tenth of the cache. A writer that reaches this
 *   limit again waits for the earlier write-back.
 * - The sync of a file that grew, or of a directory, ends with a commit of the file system: one small write, which
 *   concurrent syncs share.
 * - The least recently used clean pages make room. Names and sizes are always in memory.
 */
export class PageCache {
  readonly queue: DiskQueue
  /** Calls that waited for the disk on the event loop, and their total time. */
  readonly blocked = { reads: 0, writes: 0, totalUs: 0 }
  readonly #scheduler: Scheduler
  readonly #maxPages: number
  #files = new WeakMap<DiskFile, CachedFile>()
  /** Least recently used first. */
  readonly #clean = new Set<Page>()
  /** Kept between evictions: a new iterator would skip all deleted entries again. */
  #oldest: Iterator<Page, undefined> | undefined
  /** Oldest first. */
  readonly #dirtyFiles = new Set<CachedFile>()
  #dirtyPages = 0
  #writeBackEndUs = 0
  #isExpiryPlanned: boolean = false
  /** The syncs that wait for the next commit. Undefined while no commit runs. */
  #commitWaiters: (() => void)[] | undefined

  constructor(scheduler: Scheduler, queue: DiskQueue, sizeBytes: number) {
    this.#scheduler = scheduler
    this.queue = queue
    this.#maxPages = Math.ceil(sizeBytes / pageBytes)
  }

  read(nowUs: number, source: DiskFile, position: number, length: number): number {
    const file = this.#cached(source)
    const endByte = Math.min(position + length, source.sizeBytes)
    if (endByte <= position) return nowUs
    const end = Math.ceil(endByte / pageBytes)
    let doneUs = nowUs
    for (let index = Math.floor(position / pageBytes); index < end;) {
      const page = file.pages.get(index)
      if (page === undefined) {
        const first = index
        while (index < end && !file.pages.has(index)) index++
        doneUs = Math.max(doneUs, this.queue.add(nowUs, 'readBytes', (index - first) * pageBytes))
        for (let at = first; at < index; at++) this.#clean.add(addPage(file, at, doneUs))
      } else {
        doneUs = Math.max(doneUs, page.readyUs)
        if (this.#clean.delete(page)) this.#clean.add(page)
        index++
      }
    }
    this.#makeRoom()
    return doneUs
  }

  /** Call it before the content changes. */
  write(nowUs: number, target: DiskFile, position: number, length: number): number {
    if (length === 0) return nowUs
    const file = this.#cached(target)
    const endByte = position + length
    let doneUs = nowUs
    for (const edge of [position, endByte]) {
      const pageStart = edge - (edge % pageBytes)
      const keepsOldBytes = edge === position ? pageStart < target.sizeBytes : edge < target.sizeBytes
      if (edge > pageStart && keepsOldBytes) doneUs = this.read(doneUs, target, pageStart, 1)
    }
    if (file.dirty.size === 0) file.dirtySinceUs = nowUs
    this.#dirtyPages -= file.dirty.size
    for (let index = Math.floor(position / pageBytes); index * pageBytes < endByte; index++) {
      const page = file.pages.get(index) ?? addPage(file, index, 0)
      this.#clean.delete(page)
      file.dirty.add(page)
    }
    this.#dirtyPages += file.dirty.size
    this.#dirtyFiles.add(file)
    allocate(file, endByte)
    if (this.#dirtyPages > this.#maxPages * maxDirtyShare) {
      doneUs = Math.max(doneUs, this.#writeBackEndUs)
      for (const each of this.#dirtyFiles) this.#writeBackEndUs = this.#writeBack(doneUs, each)
    }
    this.#planExpiry()
    this.#makeRoom()
    return doneUs
  }

  readDirectly(nowUs: number, source: DiskFile, position: number, length: number): number {
    const sizeBytes = Math.min(length, source.sizeBytes - position)
    return sizeBytes > 0 ? this.queue.add(nowUs, 'readBytes', sizeBytes) : nowUs
  }

  /** A write with O_DIRECT and O_DSYNC. */
  writeDirectly(target: DiskFile, position: number, length: number, onDone: () => void): void {
    const file = this.#cached(target)
    allocate(file, position + length)
    for (let index = position / pageBytes; index * pageBytes < position + length; index++) {
      const page = file.pages.get(index)
      if (page !== undefined && this.#clean.delete(page)) file.pages.delete(index)
    }
    this.#endSync(file, this.queue.add(this.#scheduler.nowUs, 'writtenBytes', length), onDone)
  }

  sync(target: DiskFile, onDone: () => void): void {
    const file = this.#cached(target)
    this.#endSync(file, this.#writeBack(this.#scheduler.nowUs, file), onDone)
  }

  /** Makes the file system's own data durable. */
  commit(onDone: () => void): void {
    if (this.#commitWaiters === undefined) this.#beginCommit([onDone])
    else this.#commitWaiters.push(onDone)
  }

  /** Drops the pages past the file's new end, unwritten. A removed file has the size 0. */
  truncate(target: DiskFile, sizeBytes: number): void {
    const file = this.#cached(target)
    file.allocatedBytes = Math.min(file.allocatedBytes, sizeBytes)
    file.needsCommit = true
    for (const page of file.pages.values()) {
      if (page.index * pageBytes < sizeBytes) continue
      file.pages.delete(page.index)
      this.#clean.delete(page)
      if (file.dirty.delete(page)) this.#dirtyPages--
    }
    if (file.dirty.size === 0) this.#dirtyFiles.delete(file)
  }

  /** Drops all pages of a file, as if it had been written long ago. Its dirty pages cost nothing. */
  evict(target: DiskFile): void {
    this.truncate(target, 0)
    this.#files.delete(target)
  }

  /** Power is lost. */
  clear(): void {
    this.queue.clear()
    this.#files = new WeakMap()
    this.#clean.clear()
    this.#dirtyFiles.clear()
    this.#dirtyPages = 0
    this.#writeBackEndUs = 0
  }

  /** Calls `callback` at `timeUs`, or at once if that has come. It runs in the system, also while the process is blocked. */
  at(timeUs: number, callback: () => void): void {
    const delayUs = timeUs - this.#scheduler.nowUs
    if (delayUs > 0) this.#scheduler.schedule(delayUs, undefined, callback)
    else callback()
  }

  #cached(source: DiskFile): CachedFile {
    let file = this.#files.get(source)
    if (file === undefined) {
      file = new CachedFile(source.sizeBytes)
      this.#files.set(source, file)
    }
    return file
  }

  #writeBack(nowUs: number, file: CachedFile): number {
    const indexes = Array.from(file.dirty, ({ index }) => index).sort((a, b) => a - b)
    for (let first = 0, end = 1; first < indexes.length; end++) {
      if (indexes[end] === indexes[end - 1]! + 1) continue
      file.writtenUs = this.queue.add(nowUs, 'writtenBytes', (end - first) * pageBytes)
      first = end
    }
    for (const page of file.dirty) this.#clean.add(page)
    this.#dirtyPages -= file.dirty.size
    file.dirty.clear()
    this.#dirtyFiles.delete(file)
    return Math.max(nowUs, file.writtenUs)
  }

  #endSync(file: CachedFile, writtenUs: number, onDone: () => void): void {
    const { needsCommit } = file
    file.needsCommit = false
    this.at(writtenUs, needsCommit ? () => this.commit(onDone) : onDone)
  }

  #beginCommit(waiters: readonly (() => void)[]): void {
    const next: (() => void)[] = []
    this.#commitWaiters = next
    this.at(this.queue.add(this.#scheduler.nowUs, 'writtenBytes', pageBytes), () => {
      this.#commitWaiters = undefined
      if (next.length > 0) this.#beginCommit(next)
      for (const onDone of waiters) onDone()
    })
  }

  #planExpiry(): void {
    if (this.#isExpiryPlanned) return
    const [oldest] = this.#dirtyFiles
    if (oldest === undefined) return
    this.#isExpiryPlanned = true
    this.at(oldest.dirtySinceUs + dirtyExpiryUs, () => {
      const { nowUs } = this.#scheduler
      for (const file of this.#dirtyFiles) if (file.dirtySinceUs + dirtyExpiryUs <= nowUs) this.#writeBack(nowUs, file)
      this.#isExpiryPlanned = false
      this.#planExpiry()
    })
  }

  #makeRoom(): void {
    while (this.#clean.size > 0 && this.#clean.size + this.#dirtyPages > this.#maxPages) {
      this.#oldest ??= this.#clean.values()
      const page = this.#oldest.next().value!
      this.#clean.delete(page)
      page.file.pages.delete(page.index)
    }
  }
}

function addPage(file: CachedFile, index: number, readyUs: number): Page {
  const page = { file, index, readyUs }
  file.pages.set(index, page)
  return page
}

function allocate(file: CachedFile, endByte: number): void {
  if (endByte <= file.allocatedBytes) return
  file.allocatedBytes = endByte
  file.needsCommit = true
}
