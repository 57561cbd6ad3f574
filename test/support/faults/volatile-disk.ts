import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { until } from '../condition.ts'
import { temporaryFolder } from '../temporary-folder.ts'

const fileSystem = process.env.ROOKERY_POWER_FS ?? 'ext4'
const formats: Readonly<Record<string, readonly string[]>> = {
  ext4: ['-qF', '-m0', '-b4096', '-Enodiscard,assume_storage_prezeroed=1'],
  xfs: ['-qfK'],
}
/** A log directory uses its journal only with more than 1 GiB free. Untouched blocks take no memory. */
const mebibytes = 2048

async function run(program: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` }
  return (await promisify(execFile)(program, args, { env })).stdout
}

/** A real file system on a disk in memory that has a volatile write cache. Needs root, a C compiler, FUSE and loop devices. */
export class VolatileDisk implements AsyncDisposable {
  /** Where it is mounted. */
  readonly path: string
  readonly #home: Awaited<ReturnType<typeof temporaryFolder>>
  #server: ChildProcess | undefined
  #responses: AsyncIterator<string> | undefined

  static async make(): Promise<VolatileDisk> {
    const disk = new VolatileDisk(await temporaryFolder())
    try {
      await disk.#start()
      return disk
    } catch (error) {
      await disk[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(home: Awaited<ReturnType<typeof temporaryFolder>>) {
    this.#home = home
    this.path = join(home.path, 'mounted')
  }

  get #device(): string {
    return join(this.#home.path, 'fuse/disk')
  }

  async #start(): Promise<void> {
    const format = formats[fileSystem]
    if (format === undefined) throw new Error(`ROOKERY_POWER_FS=${fileSystem}: expected ext4 or xfs`)
    const [program, fuse] = [join(this.#home.path, 'disk'), join(this.#home.path, 'fuse')]
    await run('cc', '-O1', '-o', program, join(import.meta.dirname, 'volatile-disk.c'))
    await mkdir(fuse)
    const server = spawn(program, [fuse, String(mebibytes)], { stdio: ['pipe', 'pipe', 'inherit'] })
    server.stdin.on('error', () => {})
    this.#server = server
    this.#responses = createInterface(server.stdout)[Symbol.asyncIterator]()
    await this.tell('ok')
    await run(`mkfs.${fileSystem}`, ...format, this.#device)
    await this.#mount()
  }

  /** A command of volatile-disk.c. */
  async tell(command: string): Promise<void> {
    this.#server!.stdin!.write(`${command}\n`)
    if ((await this.#responses!.next()).done) throw new Error('The disk has ended: it needs root and /dev/fuse')
  }

  /** Drops the page cache and mounts the disk again. No process may use it. */
  async reboot(): Promise<void> {
    await this.#unmount()
    await this.#mount()
  }

  async #mount(): Promise<void> {
    await this.tell('ok')
    await mkdir(this.path)
    await run('mount', '-t', fileSystem, '-o', 'loop', this.#device, this.path)
  }

  async #unmount(): Promise<void> {
    await run('umount', this.path)
    // Another test's new mount namespace has a copy of the mount, which keeps the device. Removing the directory detaches all copies.
    await rmdir(this.path)
    await until(async () => (await run('losetup', '-j', this.#device)) === '', 'the loop device is free')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const server = this.#server
    if (server?.exitCode === null) {
      const ended = once(server, 'exit')
      await this.tell('dead').catch(() => {})
      await this.#unmount().catch(() => {})
      server.stdin!.end()
      await ended
    }
    await this.#home[Symbol.asyncDispose]()
  }
}

/** The disks stop first, so nothing more is synced. Each block in their caches survives with a chance of `keptPercent`. */
export async function losePower(
  disks: readonly VolatileDisk[],
  killProcesses: () => Promise<unknown>,
  keptPercent: number,
): Promise<void> {
  await Promise.all(disks.map((disk) => disk.tell('hang')))
  const killed = killProcesses()
  await Promise.all(disks.map((disk) => disk.tell(`cut ${keptPercent}`)))
  await killed
  for (const disk of disks) await disk.reboot()
}
