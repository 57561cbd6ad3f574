import { FileError, isDiskFull, pause, type Timers } from '../../../foundation/platform/index.ts'
import { RaftStorageError } from './errors.ts'
import type { KeyValueStore } from './key-value-store.ts'

/** Operations for recovering from a full disk. */
export interface FullDiskRecovery {
  /** True if the disk has room for the pending write and for reopening the store. */
  hasRoom(): Promise<boolean>
  /**
   * Reopens the closed store with all its writes, synced or not. The contents are rewritten to new files, so nothing
   * depends on a file whose write or sync failed. Throws if the disk is still full.
   */
  reopenStore(): Promise<KeyValueStore>
}

/** A Raft node's reaction to a full disk. */
export interface FullDiskPolicy {
  /** True: the write blocks the node until there is room. False: the write fails and the node stops. */
  mayWait(): boolean
  /** Called when the wait begins. */
  onFull(error: unknown): void
  /** Called when the store is writable again. */
  onRoom(): void
}

/** Interval between checks for free space. */
const retryMs = 1000

/** Waits for room on a full disk, if the policy allows it. */
export class FullDisk {
  readonly #recovery: FullDiskRecovery | undefined
  readonly #timers: Timers
  #policy: FullDiskPolicy | undefined
  readonly #stopped = Promise.withResolvers<void>()
  #isStopped: boolean = false
  #isWaiting: boolean = false

  /** Without `recovery` nothing is waited for. */
  constructor(recovery: FullDiskRecovery | undefined, timers: Timers) {
    this.#recovery = recovery
    this.#timers = timers
  }

  get isWaiting(): boolean {
    return this.#isWaiting
  }

  setPolicy(policy: FullDiskPolicy): void {
    this.#policy = policy
  }

  /** Fails the current wait and prevents new ones. */
  stop(): void {
    this.#isStopped = true
    this.#stopped.resolve()
  }

  /**
   * True if the write may be retried after `untilRoom`. Never true for a failed sync: the page cache may then hold data
   * that the disk lacks.
   */
  mayWaitAfter(error: unknown): boolean {
    if (!isDiskFull(error) || (error instanceof FileError && error.operation === 'sync')) return false
    return this.#recovery !== undefined && !this.#isStopped && this.#policy?.mayWait() === true
  }

  /** Closes `store`, which may hold a partial write, and reopens it once there is room. Throws `error` if stopped. */
  async untilRoom(store: KeyValueStore, error: unknown): Promise<KeyValueStore> {
    this.#isWaiting = true
    this.#policy?.onFull(error)
    try {
      await store.close()
      for (;;) {
        await Promise.race([pause(this.#timers, retryMs), this.#stopped.promise])
        if (this.#isStopped) throw error
        const reopened = await this.#reopen()
        if (reopened === undefined) continue
        this.#policy?.onRoom()
        return reopened
      }
    } finally {
      this.#isWaiting = false
    }
  }

  async #reopen(): Promise<KeyValueStore | undefined> {
    if (this.#recovery === undefined || !(await this.#recovery.hasRoom())) return undefined
    try {
      return await this.#recovery.reopenStore()
    } catch (error) {
      if (isDiskFull(error) || (error instanceof RaftStorageError && error.isDiskFull)) return undefined
      throw error
    }
  }
}
