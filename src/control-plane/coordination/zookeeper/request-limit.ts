import type { Clock } from '../../../foundation/platform/index.ts'
import type { Operation, ZooKeeperSession } from './client/session.ts'
import { acrossReconnects, failedWith } from './retries.ts'
import { paths } from './znodes.ts'

/** A little below the default `jute.maxbuffer`, which the client does not exceed. */
const maxBytes = 950_000
/** Every ensemble takes this much. */
const safeBytes = 8192
/** Covers an operation's header and ACL, and its `Stat` in the response. */
const overheadBytes = 96
/** A connection is lost for other reasons too, but hardly so often, and only for the large request. */
const probeCount = 3
/** An operator may raise the limit. */
const memoryMs = 60_000

/** An upper bound on the size of the operations in a request. */
export function sizeOf(operations: readonly Operation[]): number {
  return operations.reduce(
    (sum, each) => sum + overheadBytes + each.path.length + ('data' in each ? (each.data?.length ?? 0) : 0),
    0,
  )
}

/** The ensemble's `jute.maxbuffer`. A server does not tell it: it only drops the connection for a larger request. */
export class RequestLimit {
  readonly #session: ZooKeeperSession
  readonly #clock: Pick<Clock, 'monotonic'>
  #dropped: { readonly bytes: number; readonly atMs: number } | undefined

  constructor(session: ZooKeeperSession, clock: Pick<Clock, 'monotonic'>) {
    this.#session = session
    this.#clock = clock
  }

  /** True if a request of this size is known to be too large. */
  excludes(bytes: number): boolean {
    const dropped = this.#dropped
    const isRecent = dropped !== undefined && this.#clock.monotonic() - dropped.atMs < memoryMs
    return bytes > maxBytes || (isRecent && bytes >= dropped.bytes)
  }

  /** Finds out by requests that change nothing. Throws `ZooKeeperError` if the session ends. */
  async admits(bytes: number): Promise<boolean> {
    if (bytes <= safeBytes) return true
    if (this.excludes(bytes)) return false
    for (let i = 0; i < probeCount; i++) {
      await acrossReconnects(() => this.#session.exists(paths.missing))
      try {
        await this.#session.setData(paths.missing, Buffer.alloc(bytes))
        return true
      } catch (error) {
        if (failedWith(error, 'no-node')) return true
        if (!failedWith(error, 'connection-loss')) throw error
      }
    }
    this.#dropped = { bytes, atMs: this.#clock.monotonic() }
    return false
  }
}

export function tooLargeText(group: readonly Operation[]): string {
  return (
    `A change of ${group[0]?.path} needs a request of up to ${sizeOf(group)} bytes, which ZooKeeper does not take. ` +
    `The limit is the servers' jute.maxbuffer, and at most ${maxBytes}`
  )
}
