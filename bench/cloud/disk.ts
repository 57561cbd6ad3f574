import { readFileSync, writeFileSync } from 'node:fs'
import { mkdir, open } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Caps } from './caps.ts'
import type { CloudOptions } from './options.ts'
import { Emulator, run } from './programs.ts'

const burstMs = 100
const sectorBytes = 512
/** The block queue of a cloud's volume. */
const queueSettings = { max_sectors_kb: '256', write_cache: 'write through', rotational: '0', nr_requests: '64' }
/** ext4 would otherwise zero its inode tables during the first measurements. */
const mountOptions = { xfs: 'noatime', ext4: 'noatime,noinit_itable' }

export interface DiskOptions extends Pick<CloudOptions, 'fileSystem' | 'hasBurst'> {
  /** The directory of the compiled programs. */
  readonly programs: string
  readonly caps: Caps
  readonly gibibytes: number
}

/** The work of a disk since it was made. */
export interface DiskCounts {
  readonly reads: number
  readonly readBytes: number
  readonly writes: number
  readonly writtenBytes: number
}

/** A file system on a loop device over volume.c. The page cache and the block layer above the caps are the kernel's own. */
export class Disk implements AsyncDisposable {
  readonly path: string
  readonly #options: DiskOptions
  readonly #cleanUp = new AsyncDisposableStack()
  #volume!: Emulator
  #device = ''
  #caps: Caps

  constructor(path: string, options: DiskOptions) {
    this.path = path
    this.#options = options
    this.#caps = options.caps
  }

  async create(): Promise<void> {
    const { programs, gibibytes, fileSystem } = this.#options
    const volumePath = `${this.path}.volume`
    await Promise.all([mkdir(this.path), mkdir(volumePath)])
    const args = [volumePath, String(gibibytes)]
    this.#volume = this.#cleanUp.use(await Emulator.start(join(programs, 'volume'), args, this.#settings()))
    this.#cleanUp.defer(async () => void (await run('umount', '--lazy', volumePath)))
    this.#device = await run('losetup', '--find', '--show', '--direct-io=on', join(volumePath, 'disk'))
    // A device that is detached while it is open goes with its last user, however this process ends.
    this.#cleanUp.use(await open(this.#device))
    await run('losetup', '--detach', this.#device)
    this.#tuneQueue()
    await run(`mkfs.${fileSystem}`, '-q', this.#device)
    await this.#mount()
    this.#cleanUp.defer(async () => void (await run('umount', this.path)))
  }

  setCaps(caps: Caps): void {
    this.#caps = caps
    this.#volume.set(this.#settings())
  }

  /** Gets the memory for so many new megabytes now, so that a measurement doesn't pay for it. */
  reserve(megabytes: number): Promise<void> {
    return this.#volume.setAndWait(this.#settings(megabytes))
  }

  /** Empties the page cache of this disk. No file may be open. */
  async remount(): Promise<void> {
    await run('umount', this.path)
    await this.#mount()
  }

  async sync(): Promise<void> {
    await run('sync', '--file-system', this.path)
  }

  counts(): DiskCounts {
    const fields = readFileSync(this.#sysPath('stat'), 'latin1').trim().split(/\s+/).map(Number)
    const [reads = 0, , readSectors = 0, , writes = 0, , writtenSectors = 0] = fields
    return { reads, readBytes: readSectors * sectorBytes, writes, writtenBytes: writtenSectors * sectorBytes }
  }

  [Symbol.asyncDispose](): Promise<void> {
    // The unmount writes back whatever is dirty, and nobody measures that.
    this.#volume?.set([1e4, 1e6, 0, 0, 0])
    return this.#cleanUp.disposeAsync()
  }

  #settings(reserveMegabytes = 0): number[] {
    const { megabytesPerSecond, operationsPerSecond, latencyMs } = this.#caps
    return [megabytesPerSecond, operationsPerSecond, latencyMs, this.#options.hasBurst ? burstMs : 0, reserveMegabytes]
  }

  /** The settings outlive the device's use, so they are put back for its next user. */
  #tuneQueue(): void {
    for (const [name, value] of Object.entries(queueSettings)) {
      const path = this.#sysPath(`queue/${name}`)
      const before = readFileSync(path, 'latin1')
      const restore = () => writeFileSync(path, before)
      writeFileSync(path, value)
      process.once('exit', restore)
      this.#cleanUp.defer(() => {
        process.off('exit', restore)
        restore()
      })
    }
  }

  async #mount(): Promise<void> {
    await run('mount', '-o', mountOptions[this.#options.fileSystem], this.#device, this.path)
  }

  #sysPath(name: string): string {
    return `/sys/block/${basename(this.#device)}/${name}`
  }
}
