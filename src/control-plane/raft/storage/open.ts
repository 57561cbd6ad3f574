import { dirname } from 'node:path'
import { type Files, hasRoomFor, type Timers } from '../../../foundation/platform/index.ts'
import type { Membership } from '../core/types.ts'
import type { KeyValueStore } from './key-value-store.ts'
import { forgetUnfinishedStore, openLevelStore } from './level-store.ts'
import { MemoryStore } from './memory-store.ts'
import { quorumStateFile } from './quorum-state.ts'
import { RaftStorage } from './raft-storage.ts'

/** See `RaftStorageOptions` for `bootstrap`. */
export interface OpenOptions {
  readonly timers: Timers
  readonly bootstrap: Membership | undefined
}

/** Space needed to open a store: Level rewrites its write-ahead log, up to 4 MiB, to another file. */
const bytesToOpen = 4 << 20

/** Runs a sync when the process's flush scheduler allows it. Settles as `work` does. */
export type ScheduleSync = (work: () => Promise<void>) => Promise<void>

/**
 * On disk: Level in `<directory>/log`, a second record of what was durable in `<directory>/quorum-state`. Makes the directory (not its
 * parent) when it is missing.
 */
export async function openDurableStorage(
  options: OpenOptions & {
    readonly files: Files
    readonly directory: string
    readonly scheduleSync: ScheduleSync
    /** Opens the store in a directory; Level when left out. A simulation has one of its own. */
    readonly openStore?: (directory: string, files: Files) => Promise<KeyValueStore>
  },
): Promise<RaftStorage> {
  const { files, directory, timers, bootstrap, scheduleSync } = options
  await files.makeDirectory(directory)
  await files.syncDirectory(dirname(directory))
  const openStore = options.openStore ?? openLevelStore
  const sync: ScheduleSync = (write) =>
    scheduleSync(async () => {
      await write()
      // On macOS, Level's fsync stops at the drive's cache. Node syncs with F_FULLFSYNC, which flushes that whole
      // cache.
      if (openStore === openLevelStore && process.platform === 'darwin') await files.syncDirectory(`${directory}/log`)
    })
  const open = async () => withScheduledSyncs(await openStore(`${directory}/log`, files), sync)
  if (openStore === openLevelStore) await forgetUnfinishedStore(files, `${directory}/log`)
  const store = await open()
  await files.syncDirectory(directory)
  const recovery = { hasRoom: () => hasRoomFor(files, directory, bytesToOpen), reopenStore: open }
  return await RaftStorage.open({ store, quorumState: quorumStateFile(files, directory), timers, bootstrap, recovery })
}

/** Opens volatile storage, without loading Level. */
export async function openMemoryStorage({ timers, bootstrap }: OpenOptions): Promise<RaftStorage> {
  return await RaftStorage.open({ store: new MemoryStore(), quorumState: undefined, timers, bootstrap })
}

/**
 * Level syncs in libuv's thread pool like everyone else: its syncs are scheduled together with those of the partitions.
 */
function withScheduledSyncs(store: KeyValueStore, scheduleSync: ScheduleSync): KeyValueStore {
  return {
    get: (key) => store.get(key),
    iterate: (from, end) => store.iterate(from, end),
    batch: (operations, options) => {
      const write = () => store.batch(operations, options)
      return options.sync ? scheduleSync(write) : write()
    },
    reclaim: async () => await store.reclaim?.(),
    close: () => store.close(),
  }
}
