import { RookeryError } from '../../../../foundation/base/index.ts'

/**
 * One ZooKeeper session. It moves between the ensemble's servers by itself, and is never reused after it has ended.
 *
 * - Requests are executed and answered in the order of the calls, so callers may pipeline them.
 * - A request made while disconnected waits for the next connection, or for the end of the session.
 * - A request in flight at a disconnect fails with 'connection-loss'. It may or may not have been executed.
 * - A watch fires once, survives reconnects, and never fires after the session has ended.
 * - Every method rejects with a `ZooKeeperError`.
 */
export interface ZooKeeperSession {
  readonly id: bigint
  /** The timeout that the server granted. */
  readonly timeoutMs: number
  readonly state: SessionState
  /** Returns the created path, which differs from `path` for a sequential znode. The default mode is 'persistent'. */
  create(path: string, data: Uint8Array | null, mode?: CreateMode): Promise<{ path: string; stat: Stat }>
  /** Without `version`, any version matches. */
  delete(path: string, version?: number): Promise<void>
  setData(path: string, data: Uint8Array | null, version?: number): Promise<Stat>
  /** Sets the watch even if the znode is missing. */
  exists(path: string, watch?: Watcher): Promise<Stat | undefined>
  /** Undefined if the znode is missing, and then no watch is set. The same holds for `getChildren`. */
  getData(path: string, watch?: Watcher): Promise<{ data: Buffer | null; stat: Stat } | undefined>
  getChildren(path: string, watch?: Watcher): Promise<string[] | undefined>
  /** All or nothing. The result has a `Stat` for each 'setData'. */
  multi(operations: readonly Operation[]): Promise<(Stat | undefined)[]>
  /** Waits until the connected server has caught up with the ensemble's leader. */
  sync(path: string): Promise<void>
  /** Ends the session, which removes its ephemeral znodes. Does not wait for an unreachable ensemble, and never rejects. */
  close(): Promise<void>
}

/**
 * 'disconnected' comes after two thirds of the timeout without a response, at the latest. 'expired' comes when a server
 * says so, or after the whole timeout by the monotonic clock (ZOOKEEPER-4508). 'expired' and 'closed' are final.
 */
export type SessionState = 'connected' | 'disconnected' | 'expired' | 'closed'

export type CreateMode = 'persistent' | 'ephemeral' | 'persistent-sequential' | 'ephemeral-sequential'

export type Watcher = (event: 'created' | 'deleted' | 'data-changed' | 'children-changed', path: string) => void

export type Operation =
  | { readonly type: 'check'; readonly path: string; readonly version: number }
  | { readonly type: 'create'; readonly path: string; readonly data: Uint8Array | null; readonly mode?: CreateMode }
  | { readonly type: 'setData'; readonly path: string; readonly data: Uint8Array | null; readonly version?: number }
  | { readonly type: 'delete'; readonly path: string; readonly version?: number }

export interface Stat {
  /** The transaction that created the znode. */
  readonly czxid: number
  /** The transaction that last changed its data. */
  readonly mzxid: number
  readonly mtimeMs: number
  readonly version: number
  /** The owning session, or 0 for a persistent znode. */
  readonly ephemeralOwner: bigint
  readonly childCount: number
}

export type ZooKeeperFailure =
  'connection-loss' | 'session-ended' | 'no-node' | 'node-exists' | 'bad-version' | 'not-empty' | 'other'

export class ZooKeeperError extends RookeryError {
  override readonly code = 'ZOOKEEPER'
  readonly reason: ZooKeeperFailure
  /** The index of the operation that made a multi fail. */
  readonly operationIndex: number | undefined

  constructor(reason: ZooKeeperFailure, message: string, operationIndex?: number) {
    super(message)
    this.reason = reason
    this.operationIndex = operationIndex
  }
}
