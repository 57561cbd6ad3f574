import {
  type KeyValueStore,
  type Membership,
  MemoryStore,
  RaftStorage,
} from '../../../../../src/control-plane/raft/index.ts'
import type { QuorumState } from '../../../../../src/control-plane/raft/storage/quorum-state.ts'
import { FileError } from '../../../../../src/foundation/platform/index.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { membership } from './store-fixture.ts'

export const diskFull = (operation = 'write') => new FileError(operation, '/raft', 'ENOSPC')

/** Resolves when every promise that needs no timer has settled. */
export const settled = () => new Promise((resolve) => setImmediate(resolve))

/** A store and a quorum-state file in memory. It lists their operations, and can fail or delay each. */
export class WatchedDisk {
  readonly time = new ManualTime()
  readonly values = new MemoryStore()
  quorumState: QuorumState | undefined
  hasRoom = true
  /** Runs before each operation. */
  before: (operation: string) => unknown = () => undefined
  readonly #operations: string[] = []

  open(bootstrap: Membership = membership): Promise<RaftStorage> {
    const store: KeyValueStore = {
      get: (key) => this.values.get(key),
      iterate: (from, end) => this.values.iterate(from, end),
      batch: (batch, { sync }) => this.#note(sync ? 'sync' : 'write').then(() => this.values.apply(batch)),
      reclaim: () => this.#note('reclaim'),
      close: () => this.#note('close'),
    }
    const write = async (state: QuorumState) => {
      await this.#note(`quorum-state ${state.lastDurableIndex}`)
      this.quorumState = state
    }
    const quorumState = { read: async () => this.quorumState, write }
    const recovery = { hasRoom: async () => this.hasRoom, reopenStore: () => this.#note('reopen').then(() => store) }
    return RaftStorage.open({ store, quorumState, timers: this.time, bootstrap, recovery })
  }

  /** The operations since the last call. */
  takeOperations(): string[] {
    return this.#operations.splice(0)
  }

  failNext(error: Error): void {
    this.before = () => {
      this.before = () => undefined
      throw error
    }
  }

  /** Delays all operations until the returned function is called. */
  stall(): () => Promise<unknown> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.before = () => promise
    return () => {
      resolve()
      return settled()
    }
  }

  async advance(ms: number): Promise<void> {
    await settled()
    this.time.advance(ms)
    await settled()
  }

  /** The stored entries (l3), chunks (s3) and header of a partial snapshot (p). */
  async keys(): Promise<string> {
    const names: string[] = []
    for await (const [key] of this.values.iterate(Buffer.from('l'), Buffer.from('t'))) {
      names.push(String.fromCharCode(key[0]!) + (key[8] ?? ''))
    }
    return names.filter((name) => name !== 'm').join(' ')
  }

  async #note(operation: string): Promise<void> {
    this.#operations.push(operation)
    await this.before(operation)
  }
}
