import { join } from 'node:path'
import { isUuid, type Uuid } from '../../../foundation/base/index.ts'
import { type Files, replaceFile } from '../../../foundation/platform/index.ts'
import { refuseNewer, StorageError } from '../errors.ts'
import { type Remover, removeOwnFile } from '../own-files.ts'

export const metaPropertiesFile = 'meta.properties'

/** Contents of meta.properties, version 1: the cluster and node that own a log directory. */
export interface MetaProperties {
  readonly clusterId: string
  readonly nodeId: number
  /** Tells this directory from the others of the node. */
  readonly directoryId: Uuid
  /** The setting `coordination`. Absent for 'raft'. */
  readonly coordination?: string | undefined
}

/** Undefined when the directory was never used. Throws `StorageError` when the file can't be understood. */
export async function readMetaProperties(files: Files, directory: string): Promise<MetaProperties | undefined> {
  const text = await readMetaText(files, directory)
  return text === undefined ? undefined : parseMetaProperties(text, directory)
}

export async function readMetaText(files: Files, directory: string): Promise<string | undefined> {
  return (await files.readFile(join(directory, metaPropertiesFile), 64 * 1024))?.toString('utf8')
}

export function parseMetaProperties(text: string, directory: string): MetaProperties {
  const path = join(directory, metaPropertiesFile)
  const values = new Map<string, string>()
  for (const line of text.split(/\r?\n/)) {
    const match = /^\s*([^#!=\s][^=\s]*)\s*=\s*(.*?)\s*$/.exec(line)
    if (match !== null) values.set(match[1]!, match[2]!)
  }
  const version = values.get('version')
  refuseNewer(path, version, 2)
  const clusterId = values.get('cluster.id')
  const nodeId = values.get('node.id')
  if (
    (version !== '1' && version !== '2') ||
    clusterId === undefined ||
    clusterId === '' ||
    !/^\d{1,10}$/.test(nodeId ?? '')
  ) {
    throw new StorageError(`File ${path} is not a version 1 meta.properties with cluster.id and node.id`, path)
  }
  const directoryId = values.get('directory.id')
  if (directoryId === undefined) throw new StorageError(`File ${path} has no directory.id`, path)
  // Peers would reject every message of this node.
  if (!isUuid(directoryId)) throw new StorageError(`File ${path} is damaged: its directory.id is no UUID`, path)
  return {
    clusterId,
    nodeId: Number(nodeId),
    directoryId,
    coordination: values.get('coordination'),
  }
}

export async function writeMetaProperties(files: Files, directory: string, meta: MetaProperties): Promise<void> {
  const text = `#\nversion=1\ncluster.id=${meta.clusterId}\nnode.id=${meta.nodeId}\ndirectory.id=${meta.directoryId}\n`
  const mode = meta.coordination === undefined ? '' : `coordination=${meta.coordination}\n`
  await replaceFile(files, directory, metaPropertiesFile, Buffer.from(text + mode))
}

/** Makes a directory without partitions a new one, durably. */
export async function removeMetaProperties(environment: Remover, directory: string): Promise<void> {
  await removeOwnFile(environment, join(directory, metaPropertiesFile))
  await environment.platform.files.syncDirectory(directory)
}

/** Changes the directory id, and keeps the rest of the file. */
export async function changeDirectoryId(files: Files, directory: string, directoryId: Uuid): Promise<void> {
  const text = (await readMetaText(files, directory)) ?? ''
  const changed = text.replace(/^([ \t]*directory\.id[ \t]*=[ \t]*)\S+/m, (_, key) => `${key}${directoryId}`)
  await replaceFile(files, directory, metaPropertiesFile, Buffer.from(changed))
}

/**
 * Sets the file's version to 2 while the directory has a journal, and back to 1 afterwards. A release that knows no
 * journal would lose its records, and it refuses version 2. Durable when it resolves.
 */
export async function markJournal(files: Files, directory: string, hasJournal: boolean): Promise<void> {
  const text = await readMetaText(files, directory)
  const marked = text?.replace(/^([ \t]*version[ \t]*=[ \t]*)[12]\b/m, (_, key) => `${key}${hasJournal ? 2 : 1}`)
  if (marked !== undefined && marked !== text)
    await replaceFile(files, directory, metaPropertiesFile, Buffer.from(marked))
}

/** True if the last run left `markJournal` set. */
export async function isMarkedWithJournal(files: Files, directory: string): Promise<boolean> {
  return /^[ \t]*version[ \t]*=[ \t]*2\b/m.test((await readMetaText(files, directory)) ?? '')
}
