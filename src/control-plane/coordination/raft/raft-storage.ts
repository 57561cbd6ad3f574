import type { Platform } from '../../../foundation/platform/index.ts'
import { type Membership, openDurableStorage, openMemoryStorage, type RaftStorage } from '../../raft/index.ts'

export interface RaftStorageRequest {
  readonly directory: string
  readonly platform: Platform
  /** Decides when a sync of the Raft log may run: before those of partitions, but not all at once. */
  readonly scheduleSync: (work: () => Promise<void>) => Promise<void>
  /** The first voters; undefined when there must be a log already. */
  readonly bootstrap: Membership | undefined
}

/** The Raft log in Level, beside the partitions. Loads Level. */
export function raftStorageOnDisk(request: RaftStorageRequest): Promise<RaftStorage> {
  const { directory, platform, bootstrap, scheduleSync } = request
  const { files, timers } = platform
  return openDurableStorage({ files, timers, directory, bootstrap, scheduleSync })
}

/** A Raft log that ends with its process. Loads nothing. */
export function memoryRaftStorage({ platform, bootstrap }: RaftStorageRequest): Promise<RaftStorage> {
  return openMemoryStorage({ timers: platform.timers, bootstrap })
}
