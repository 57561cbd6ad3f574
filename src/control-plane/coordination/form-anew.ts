import { basename, resolve } from 'node:path'
import { forEachBounded } from '../../foundation/base/index.ts'
import type { ParsedConfig } from '../../foundation/config/index.ts'
import type { Platform } from '../../foundation/platform/index.ts'
import { type Logger, Metrics } from '../../foundation/telemetry/index.ts'
import {
  DirectoryClaims,
  findClusterData,
  hasMetadataLog,
  isDamage,
  listPartitionNames,
  metaPropertiesFile,
  openLogManager,
  removeMetaProperties,
  StorageError,
  setMetadataLogAside,
} from '../../storage/log/index.ts'
import { NodeMark } from './raft/node-mark.ts'

interface FormAnewOptions {
  readonly platform: Platform
  readonly logger: Logger
  readonly config: ParsedConfig
}

/** The parts of a cluster that a node has. */
interface Belongings {
  /** Undefined if the node has not run yet. */
  readonly clusterId: string | undefined
  /** By name, such as `orders-0`. */
  readonly partitions: readonly string[]
  /** The directories that have a metadata log. */
  readonly metadataLogsIn: readonly string[]
}

/** Logs that are closed and renamed at a time. They share the writes of the checkpoints. */
const maxConcurrentLogs = 64

/** Only reads. */
export async function findBelongings({ platform: { files }, config }: FormAnewOptions): Promise<Belongings> {
  const directories = directoriesOf(config)
  const partitions = await Promise.all(directories.map((each) => listPartitionNames(files, each)))
  const hasLog = await Promise.all(directories.map((each) => hasMetadataLog(files, each)))
  const { clusterId } = await findClusterData(files, directories)
  return {
    clusterId: clusterId ?? (await NodeMark.of(files, config)?.formerClusterId()),
    partitions: partitions.flat().sort(),
    metadataLogsIn: directories.filter((_, i) => hasLog[i]),
  }
}

/**
 * Makes a stopped node a new one, which forms or joins a cluster at its next start. Its partitions are set aside, and its
 * metadata log moves to `cut-records/`. It can be repeated after a crash. Throws `DirectoryLockedError`,
 * `ClusterIdMismatchError` or `StorageError`.
 */
export async function formAnew(options: FormAnewOptions): Promise<void> {
  try {
    await setAllAside(options)
  } catch (cause) {
    // The file is not replaced here, because without it nothing shows that the directory is this node's.
    if (!isDamage(cause, true) || basename(cause.path) !== metaPropertiesFile) throw cause
    const remedy = `Rename ${cause.path}, and run this command again: the new cluster does not need that file`
    throw new StorageError(`${cause.message}. ${remedy}`, cause.path, { cause })
  }
}

async function setAllAside(options: FormAnewOptions): Promise<void> {
  const claims = await DirectoryClaims.take(options)
  try {
    // Opening replays the journals, and the locks must outlast the logs.
    const borrowed = DirectoryClaims.borrow(options, await claims.label(undefined), claims.unopened)
    const logs = await openLogManager({ ...options, metrics: new Metrics(), claims: borrowed })
    try {
      for (const { error } of logs.directoryStates()) if (error !== undefined) throw error
      await forEachBounded(logs.partitions(), maxConcurrentLogs, ({ topic, partition }) =>
        logs.setAside(topic, partition, 'formed-anew'),
      )
    } finally {
      await logs.close()
    }
    for (const directory of (await findBelongings(options)).metadataLogsIn) {
      await setMetadataLogAside(options, directory, 'formed-anew')
    }
    // With a new cluster id, the peers refuse a node that still has the old metadata.
    for (const directory of directoriesOf(options.config)) await removeMetaProperties(options, directory)
    await NodeMark.of(options.platform.files, options.config)?.remove()
  } finally {
    await claims.release()
  }
}

function directoriesOf({ metadataLogDir, logDirs }: ParsedConfig): string[] {
  return [...new Set([metadataLogDir, ...logDirs].map((each) => resolve(each)))]
}
