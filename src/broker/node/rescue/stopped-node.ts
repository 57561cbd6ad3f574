import { join, resolve } from 'node:path'
import { StoredCopy } from '../../../control-plane/coordination/index.ts'
import { UsageError, type Uuid } from '../../../foundation/base/index.ts'
import { metadataLogDirectory } from '../../../foundation/config/index.ts'
import { adviseStoppingNode } from '../../../foundation/platform/index.ts'
import { isDamage, listCutCopies, metaPropertiesFile, readMetaProperties } from '../../../storage/log/index.ts'
import type { NodeOptions } from '../running-node.ts'

export type RescueEnvironment = Pick<
  NodeOptions,
  'config' | 'platform' | 'logger' | 'openRaftStorage' | 'loadPeerServices'
>

/** A stopped node, whose metadata directory is locked. Its log is closed, so that it can be copied. */
export interface StoppedNode {
  readonly directory: string
  readonly directoryId: Uuid
  readonly clusterId: string
  /** The node's metadata log. */
  readonly current: StoredCopy
  /** As `current`, but after a rejoin that no quorum has followed, it is the log that the rejoin set aside. */
  readonly newest: StoredCopy
  /** Opens the node's log for one change. */
  change<T>(work: (copy: StoredCopy) => Promise<T>): Promise<T>
}

/** Throws `UsageError` if the settings don't fit the directory, and `DirectoryLockedError` if the node runs. */
export async function withStoppedNode<T>(
  { config, platform, openRaftStorage }: RescueEnvironment,
  use: (node: StoppedNode) => Promise<T>,
): Promise<T> {
  const { files } = platform
  const directory = resolve(config.metadataLogDir)
  const logPath = join(directory, metadataLogDirectory)
  const meta = await readMetaProperties(files, directory).catch((error: unknown) => {
    if (!isDamage(error, false)) throw error
    return undefined
  })
  if ((await files.stat(join(logPath, 'log'))) === undefined) {
    throw new UsageError(
      `${directory} has no metadata log: give the node's settings with --config, as for rookery start. For a cluster of start --nodes, give its local-cluster.properties`,
    )
  }
  if (meta !== undefined && meta.nodeId !== config.nodeId) {
    throw new UsageError(
      `node.id=${config.nodeId}: ${directory} belongs to node ${meta.nodeId}; give that node's settings`,
    )
  }
  const withCopy = async <Result>(path: string, work: (copy: StoredCopy) => Promise<Result>) => {
    const storage = await openRaftStorage({
      directory: path,
      platform,
      bootstrap: undefined,
      scheduleSync: (sync) => sync(),
    })
    try {
      return await work(new StoredCopy(storage))
    } finally {
      await storage.close()
    }
  }
  const read = (path: string) => withCopy(path, async (copy) => copy)
  const lock = await files.lockDirectory(directory).catch(adviseStoppingNode)
  try {
    const current = await read(logPath)
    if (meta === undefined || ![meta.clusterId, ''].includes(current.image.clusterId))
      throw lostIdentity(current, directory, config.nodeId, platform.random.uuid())
    const isRejoining = current.image.clusterId === '' && current.image.index > 0
    const kept = (isRejoining ? await listCutCopies(files, directory) : []).findLast(
      ({ cause }) => cause === 'rejoined',
    )
    const newest = kept === undefined ? current : await read(kept.path)
    const { directoryId, clusterId } = meta
    return await use({ directory, directoryId, clusterId, current, newest, change: (work) => withCopy(logPath, work) })
  } finally {
    await lock.release()
  }
}

/** The log knows what the file had. Only the operator knows that the volume is this node's, so the file is not written here. */
function lostIdentity({ image, voters }: StoredCopy, directory: string, nodeId: number, newId: Uuid): UsageError {
  const problem = `${directory} has a metadata log but no ${metaPropertiesFile} that fits it`
  if (image.clusterId === '') return new UsageError(`${problem}, and the log is empty: rescue another node`)
  const directoryId = voters.find(({ id }) => id === nodeId)?.directoryId ?? newId
  return new UsageError(
    `${problem}. That needs no rescue. If this is the volume of node ${nodeId}, write these lines to ${join(directory, metaPropertiesFile)}, and start the node:\n` +
      `version=1\ncluster.id=${image.clusterId}\nnode.id=${nodeId}\ndirectory.id=${directoryId}`,
  )
}
