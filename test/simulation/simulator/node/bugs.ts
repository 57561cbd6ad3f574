import type { FileHandle, Files, OpenMode } from '../../../../src/foundation/platform/index.ts'
import {
  HandlePool,
  type LogManagerOptions,
  openLogManager,
  type PooledFile,
} from '../../../../src/storage/log/index.ts'
import type { PlantedBug } from '../series.ts'
import { overriding, withFiles, withLogs } from './overriding.ts'
import type { RunOptions } from './run.ts'

/** What a wrong node would do: put between the real one and its parts, so that nothing in the node knows of it. */
type InjectedBug = PlantedBug & Pick<RunOptions, 'wrapPlatform' | 'openLogs'>

/** Not the metadata log's. */
const partitionFolder = /^\/data\/kafka\/(?!__cluster)[\w.-]+-\d+$/
const loss =
  /^(acknowledged records stay|the last record of each key stays|idempotent producers go on|what was read stays)/
const segmentFile = /\.log$/

export const bugs: Readonly<Record<string, InjectedBug>> = {
  'an answer comes before the sync': {
    property: loss,
    wrapPlatform: withFiles(withEarlySync),
  },

  "a partition's directory is not synced": {
    property: loss,
    wrapPlatform: withFiles((files) => ({
      syncDirectory: (path) => (partitionFolder.test(path) ? Promise.resolve() : files.syncDirectory(path)),
    })),
  },

  'a compacted segment replaces others before it is synced': {
    // The torn segment is reported as damaged.
    property: 'everything can be read',
    wrapPlatform: withFiles((files) => ({
      openSync: (path, mode) => {
        const handle = files.openSync(path, mode)
        return path.endsWith('.cleaned') ? overriding(handle, { sync: () => Promise.resolve() }) : handle
      },
    })),
  },

  'a duplicate is answered before its original is durable': {
    property: loss,
    openLogs: withLogs((logs) => ({
      getOrCreate: async (spec) => {
        const log = await logs.getOrCreate(spec)
        return overriding(log, {
          appendAsLeader: (records, appendOptions) => {
            const result = log.appendAsLeader(records, appendOptions)
            if (result instanceof Promise || !result.ok || !result.duplicate) return result
            return { ...result, lastOffset: -1 } // nothing to wait for
          },
        })
      },
    })),
  },

  'a handle with unsynced bytes is evicted': {
    property: loss,
    openLogs: (options: LogManagerOptions) =>
      openLogManager({ ...options, handles: new CarelessPool(options.platform.files, { maxOpen: 2 }) }),
  },
}

/** Syncs of segments are told as done when they begin. */
function withEarlySync(files: Files): Partial<Files> {
  const wrap = (handle: FileHandle): FileHandle => {
    const syncs = new Set<Promise<void>>()
    return overriding(handle, {
      sync: async () => {
        const sync = handle.sync().finally(() => syncs.delete(sync))
        syncs.add(sync)
      },
      close: async () => {
        await Promise.all(syncs)
        await handle.close()
      },
    })
  }
  return {
    open: async (path: string, mode: OpenMode) => {
      const handle = await files.open(path, mode)
      return segmentFile.test(path) ? wrap(handle) : handle
    },
    openSync: (path: string, mode: OpenMode) => {
      const handle = files.openSync(path, mode)
      return segmentFile.test(path) ? wrap(handle) : handle
    },
  }
}

class CarelessPool extends HandlePool {
  protected override mayClose(file: PooledFile): boolean {
    return file.leases === 0
  }
}
