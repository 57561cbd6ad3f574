/** Looks into a node's directories before they are opened, to tell a new node from a member of a cluster. */
import { join } from 'node:path'
import type { Uuid } from '../../../foundation/base/index.ts'
import { metadataLogDirectory } from '../../../foundation/config/index.ts'
import { FileError, type Files } from '../../../foundation/platform/index.ts'
import { StorageError } from '../errors.ts'
import { cutRecordsDirectory, parsePartitionName } from '../own-files.ts'
import { readPartitionMetadata } from './checkpoint-files.ts'
import { contentsOf } from './foreign-entries.ts'
import { readMetaProperties } from './meta-properties.ts'

export interface ClusterData {
  /** From the first directory that has a meta.properties. That file alone may come from formatting. */
  readonly clusterId: string | undefined
  /** The path of a partition or a metadata log. Undefined if the node has never belonged to a cluster. */
  readonly path: string | undefined
}

/** Skips directories that can't be read: the node starts without those. Logs that were set aside don't count. */
export async function findClusterData(files: Files, directories: readonly string[]): Promise<ClusterData> {
  let clusterId: string | undefined
  let path: string | undefined
  for (const directory of directories) {
    clusterId ??= (await unlessUnreadable(readMetaProperties(files, directory)))?.clusterId
    path ??= await unlessUnreadable(firstDataIn(files, directory))
  }
  return { clusterId, path }
}

/** False also if the directory can't be read. */
export async function hasMetadataLog(files: Files, directory: string): Promise<boolean> {
  return ((await unlessUnreadable(files.list(join(directory, metadataLogDirectory)))) ?? []).length > 0
}

/** The names of the topics that have a partition in the directories, by topic id. Skips what can't be read. */
export async function findStoredTopics(files: Files, directories: readonly string[]): Promise<Map<Uuid, string>> {
  const topics = new Map<Uuid, string>()
  for (const directory of directories) {
    for (const name of (await unlessUnreadable(listPartitionNames(files, directory))) ?? []) {
      const topicId = await unlessUnreadable(readPartitionMetadata(files, join(directory, name)))
      if (topicId !== undefined) topics.set(topicId, parsePartitionName(name)!.topic)
    }
  }
  return topics
}

/** The names of the partitions in a log directory. */
export async function listPartitionNames(files: Files, directory: string): Promise<string[]> {
  const names: string[] = []
  for await (const name of partitionsIn(files, directory)) names.push(name)
  return names
}

async function* partitionsIn(files: Files, directory: string): AsyncGenerator<string> {
  for (const { name, kind } of (await files.list(directory)) ?? []) {
    if (kind !== 'directory' || parsePartitionName(name) === undefined) continue
    if ((await contentsOf(files, join(directory, name))) === 'own') yield name
  }
}

async function firstDataIn(files: Files, directory: string): Promise<string | undefined> {
  for await (const name of partitionsIn(files, directory)) return join(directory, name)
  if ((await readMetaProperties(files, directory)) === undefined) return undefined
  const cuts = join(directory, cutRecordsDirectory)
  const damagedLog = (await files.list(cuts))?.find(({ name }) => name.endsWith('-metadata'))
  return damagedLog && join(cuts, damagedLog.name, metadataLogDirectory)
}

async function unlessUnreadable<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading
  } catch (error) {
    if (error instanceof FileError || error instanceof StorageError) return undefined
    throw error
  }
}
