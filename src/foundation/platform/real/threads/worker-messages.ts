import type { Socket } from 'node:net'
import type { MessagePort } from 'node:worker_threads'
import type { LockedPath } from '../disk/locked-paths.ts'

/** A task for a worker. One is under way in each worker at a time, so a response needs no id. */
export interface OffloadRequest {
  readonly module: string
  readonly name: string
  readonly input: unknown
}

export type OffloadResponse = ({ readonly result: unknown } | { readonly error: string }) & { readonly usedMs: number }

/** The `workerData` of a new thread. */
export interface ThreadStart {
  readonly module: string
  readonly name: string
  readonly input: unknown
  /** The parent's compile cache, if any. The thread loads many of the same modules. */
  readonly compileCache: string | undefined
  readonly lockedPaths: readonly LockedPath[]
  /** Set for a member of a group. `ports` leads to the other members, except member 0. */
  readonly group?: { readonly index: number; readonly ports: readonly (MessagePort | undefined)[] } | undefined
}

/** A message to a member of a group that carries a socket. */
export interface SocketMessage {
  readonly givenSocket: Socket
  readonly note: unknown
}
