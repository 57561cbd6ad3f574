/** The kinds of work that no acknowledgement waits for. */
export const diskUses = [
  /** A consumer reads records that are not in memory. */
  'backlog',
  /** A replica outside the ISR: the leader's reads, and the follower's writes. */
  'catch-up',
  'checkpoint',
  /** A log syncs a large amount of appends ahead of the checkpoint or roll that needs them. */
  'flush',
  'compaction',
  'move',
  'scrub',
  'upload',
] as const

export type DiskUse = (typeof diskUses)[number]

export interface DiskUser {
  readonly use: DiskUse
  /** Work that is overdue, in any unit. It is read again while the work waits. Without it, the work is never urgent. */
  readonly backlog?: number
  /** The backlog at which the work is most urgent; 1 when left out. */
  readonly limit?: number
}

export interface DiskTurn {
  /** Call once, with the bytes that were read or synced. */
  end(sizeBytes: number): void
}

/**
 * The disk of a log directory, for background work. A turn is for one piece of about 1 MiB: a read, or a write with its
 * sync. Never wait for a turn while holding a log's mutex, or another turn.
 */
export interface LogDisk {
  /** True while producers wait for this disk, and could not go faster. */
  readonly isLimit: boolean
  /** True while `isLimit` is, and for 10 s after it has been true for more than a moment. */
  readonly wasLimitLately: boolean
  /** True while producers use the disk. */
  readonly hasCommits: boolean
  /** A large write is synced each time that it has this many new bytes. */
  readonly syncBytes: number
  /** `sizeOf` is for a sync, which cannot be cut into pieces. It tells the size when the turn has come. */
  turn(user: DiskUser, sizeOf?: () => number): Promise<DiskTurn>
  /** Runs `work` in a turn. Rejects with the reason of `signal` if that is aborted during the wait. */
  run<T>(user: DiskUser, sizeBytes: number, work: () => Promise<T>, signal?: AbortSignal): Promise<T>
}
