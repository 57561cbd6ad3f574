import { join } from 'node:path'
import { hasRoomFor, isDiskFull, type Platform } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { removeOwnFile } from '../own-files.ts'

interface Environment {
  readonly platform: Pick<Platform, 'files' | 'random'>
  readonly logger: Logger
}

const fileName = '.rookery-reserve'
const mebibyte = 1024 * 1024
/** Enough for checkpoints, and for the metadata log to resume on the same disk: it needs 8 MiB free. */
const reserveBytes = 10 * mebibyte
/** A disk gets a reserve when its free space is in this range. Tests and small disks never pay for one. */
const minFreeBytes = 48 * mebibyte
const maxFreeBytes = 4096 * mebibyte
/** Free space that a full disk needs to come back online is twice this: a few batches and the files of a roll. */
const neededBytes = 4 * mebibyte
/** With less free space than this, a write is tried to see whether the disk is full. */
const nearlyFullBytes = 64 * 1024

/**
 * A file that holds space in a log directory. Deleting a topic and retention both write before they free anything, so
 * the file is removed when the disk is full.
 */
export class DiskReserve {
  readonly #environment: Environment
  readonly #directory: string
  readonly #path: string
  /** The file existed in this run, so a full disk is not used again before the file fits. */
  #isWanted = false

  constructor(environment: Environment, directory: string) {
    this.#environment = environment
    this.#directory = directory
    this.#path = join(directory, fileName)
  }

  /**
   * Writes the file if the disk is filling up. Throws `FileError` if the file exists and the disk is full, which an
   * idle log doesn't notice.
   */
  async keep(): Promise<void> {
    const { files } = this.#environment.platform
    const freeBytes = await this.#freeBytes()
    if (freeBytes > maxFreeBytes) return
    const sizeBytes = (await files.stat(this.#path).catch(() => undefined))?.sizeBytes
    if (sizeBytes !== undefined) this.#isWanted = true
    if (sizeBytes !== undefined && freeBytes < nearlyFullBytes) await this.#checkNotFull()
    else if ((sizeBytes ?? 0) < reserveBytes && freeBytes >= minFreeBytes) await this.#write()
  }

  /** Gives the space to the disk. Never rejects. */
  async release(): Promise<void> {
    const { platform, logger } = this.#environment
    try {
      if ((await platform.files.kindOf(this.#path)) !== 'file') return
      this.#isWanted = true
      await removeOwnFile(this.#environment, this.#path)
      logger.info({ path: this.#path }, 'reserve file removed to free up space')
    } catch (error) {
      logger.warn({ error }, 'reserve file cannot be removed')
    }
  }

  /** At a start, which writes too. Never rejects. */
  async releaseIfFull(): Promise<void> {
    if ((await this.#freeBytes()) < 2 * neededBytes) await this.release()
  }

  /** True if a disk that was full has room again, also for `pendingBytes`. The reserve is taken back first. */
  async hasRoom(pendingBytes: number): Promise<boolean> {
    const bytes = neededBytes + pendingBytes
    if (this.#isWanted && (await this.#environment.platform.files.kindOf(this.#path)) === undefined) {
      if ((await this.#freeBytes()) < reserveBytes + 2 * bytes || !(await this.#write())) return false
    }
    return await hasRoomFor(this.#environment.platform.files, this.#directory, bytes)
  }

  /** Infinity if it is unknown. */
  async #freeBytes(): Promise<number> {
    const space = await this.#environment.platform.files.space(this.#directory).catch(() => undefined)
    return space?.freeBytes ?? Number.POSITIVE_INFINITY
  }

  /** The free space that the system reports leaves out blocks that root may use. */
  async #checkNotFull(): Promise<void> {
    const path = join(this.#directory, '.rookery-probe')
    try {
      await this.#fill(path, nearlyFullBytes)
    } catch (error) {
      if (isDiskFull(error)) throw error
    } finally {
      await removeOwnFile(this.#environment, path).catch(() => {})
    }
  }

  /** Returns false after any fault: the logs report the faults of their disk. */
  async #write(): Promise<boolean> {
    try {
      await this.#fill(this.#path, reserveBytes)
      this.#isWanted = true
      return true
    } catch {
      await removeOwnFile(this.#environment, this.#path).catch(() => {})
      return false
    }
  }

  async #fill(path: string, sizeBytes: number): Promise<void> {
    const { files, random } = this.#environment.platform
    await removeOwnFile(this.#environment, path)
    const file = await files.open(path, 'create')
    try {
      // A file system that compresses would keep no space for zeros.
      const chunk = random.bytes(Math.min(sizeBytes, mebibyte))
      for (let at = 0; at < sizeBytes; at += chunk.length) await file.write([chunk], at)
      await file.sync()
    } finally {
      await file.close()
    }
  }
}
