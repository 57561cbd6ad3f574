import { dirname, join, resolve } from 'node:path'
import type { Uuid } from '../../../foundation/base/index.ts'
import { metadataLogDirectory, type ParsedConfig } from '../../../foundation/config/index.ts'
import {
  type DirectoryLock,
  FileError,
  type Files,
  type Platform,
  pauseUnlessAborted,
} from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { ClusterIdMismatchError, ForeignFormatError, isDamage, StorageError, storageErrorOf } from '../errors.ts'
import { PartitionFiles } from '../segments/partition-files.ts'
import { partitionMetadataFile } from './checkpoint-files.ts'
import { DiskReserve } from './disk-reserve.ts'
import {
  changeDirectoryId,
  type MetaProperties,
  parseMetaProperties,
  readMetaProperties,
  readMetaText,
  writeMetaProperties,
} from './meta-properties.ts'

/** Ids for the metadata directory. A used one gets another id only if its metadata log is lost. */
export interface NewIdentity {
  readonly clusterId: string
  readonly metadataDirectoryId: Uuid
}

interface ClaimOptions {
  readonly platform: Platform
  readonly logger: Logger
  readonly config: ParsedConfig
}

/** The result of `DirectoryClaims.label`, with the ids by path. */
export interface DirectoryLabels {
  readonly clusterId: string
  readonly directoryIds: ReadonlyMap<string, Uuid>
}

/** The claims as a log manager needs them. */
export type Claims = Pick<
  DirectoryClaims,
  'metadataDirectory' | 'logDirectories' | 'unopened' | 'label' | 'leaveOut' | 'release'
>

const watchIntervalMs = 250

/** A node's exclusive hold on its log directories and its metadata directory. Paths are absolute. */
export class DirectoryClaims {
  readonly metadataDirectory: string
  readonly logDirectories: readonly string[]
  /** Log directories that the node does without. */
  readonly unopened = new Map<string, StorageError>()
  readonly #options: ClaimOptions
  /** The usable directories. One that was never used has no properties. */
  readonly #metas = new Map<string, MetaProperties | undefined>()
  readonly #locks = new Map<string, DirectoryLock>()

  private constructor(options: ClaimOptions) {
    this.#options = options
    this.metadataDirectory = resolve(options.config.metadataLogDir)
    this.logDirectories = [...new Set(options.config.logDirs.map((path) => resolve(path)))]
  }

  /** Inspects every directory before it creates or locks any. Throws `DirectoryLockedError` or `StorageError`. */
  static async take(options: ClaimOptions): Promise<DirectoryClaims> {
    const claims = new DirectoryClaims(options)
    try {
      for (const path of new Set([...claims.logDirectories, claims.metadataDirectory])) {
        await claims.#inspect(path).catch((error: unknown) => claims.leaveOut(path, error))
      }
      for (const path of claims.#metas.keys())
        await claims.#lock(path).catch((error: unknown) => claims.leaveOut(path, error))
      return claims
    } catch (error) {
      await claims.release()
      throw error
    }
  }

  /** One thread's view of directories that were locked and labelled for it. Its `release` keeps the locks. */
  static borrow(options: ClaimOptions, labels: DirectoryLabels, unopened: ReadonlyMap<string, StorageError>): Claims {
    const claims = new DirectoryClaims(options)
    for (const [path, error] of unopened) claims.unopened.set(path, error)
    return Object.assign(claims, { label: async () => labels })
  }

  /** Writes meta.properties into new directories. Throws `ClusterIdMismatchError` if a used one has another owner. */
  async label(identity: NewIdentity | undefined): Promise<DirectoryLabels> {
    const { files, random } = this.#options.platform
    const { nodeId, values } = this.#options.config
    const known = [...this.#metas.values()].find((meta) => meta !== undefined)?.clusterId
    const clusterId = values.clusterId ?? known ?? identity?.clusterId ?? random.uuid()
    for (const [path, meta] of this.#metas) {
      if (meta === undefined) continue
      if (meta.clusterId !== clusterId) throw new ClusterIdMismatchError('cluster.id', path, meta.clusterId, clusterId)
      if (meta.nodeId !== nodeId) throw new ClusterIdMismatchError('node.id', path, String(meta.nodeId), String(nodeId))
    }
    const coordination = values.coordination === 'raft' ? undefined : values.coordination
    const directoryIds = new Map<string, Uuid>()
    for (const [path, meta] of this.#metas) {
      const given = path === this.metadataDirectory ? identity?.metadataDirectoryId : undefined
      const directoryId = given ?? meta?.directoryId ?? random.uuid()
      if (meta === undefined) await writeMetaProperties(files, path, { clusterId, nodeId, directoryId, coordination })
      else if (meta.directoryId !== directoryId) await changeDirectoryId(files, path, directoryId)
      directoryIds.set(path, directoryId)
    }
    return { clusterId, directoryIds }
  }

  /** Goes on without a directory whose disk failed. Throws for any other error, the last directory, or the metadata's. */
  leaveOut(path: string, error: unknown): void {
    if (!(error instanceof FileError || isDamage(error, !this.#options.config.isAlone))) throw error
    const failure = storageErrorOf(error, path)
    this.#metas.delete(path)
    this.unopened.set(path, failure)
    if (path === this.metadataDirectory || this.unopened.size >= this.logDirectories.length) throw failure
    this.#options.logger.error({ directory: path, error: failure }, 'log directory cannot be opened')
  }

  /** May be called again. A failed disk only costs the removal of its `.lock`, which the next start replaces. */
  async release(): Promise<void> {
    const locks = [...this.#locks.values()]
    this.#locks.clear()
    await Promise.allSettled(locks.map((lock) => lock.release()))
  }

  /**
   * Calls `onReplaced` once for each path that no longer leads to the locked directory. Without this, appends to open files would
   * go on, and be hidden under a new mount. Returns the function that ends the watch.
   */
  watch(onReplaced: (path: string, error: StorageError) => void): () => void {
    const { timers } = this.#options.platform
    const ended = new AbortController()
    const watchOne = async (check: () => Promise<void>) => {
      while (!ended.signal.aborted) {
        await check()
        await pauseUnlessAborted(timers, watchIntervalMs, ended.signal)
      }
    }
    for (const [path, { check }] of this.#locks) {
      if (check === undefined) continue
      watchOne(check).catch((error: unknown) => ended.signal.aborted || onReplaced(path, storageErrorOf(error, path)))
    }
    return () => ended.abort()
  }

  async #inspect(path: string): Promise<void> {
    const { files } = this.#options.platform
    const text = await readMetaText(files, path)
    const sign = await signOfKafka(files, path, text)
    if (sign !== undefined) {
      const message =
        `Directory ${path} belongs to Apache Kafka (${sign}). Rookery cannot take it over and has changed nothing: ` +
        'use an empty directory, and copy the topics with a client such as MirrorMaker'
      throw new ForeignFormatError(message, path)
    }
    const meta = text === undefined ? undefined : parseMetaProperties(text, path)
    if (meta !== undefined) checkCoordination(path, meta, this.#options.config.values.coordination)
    this.#metas.set(path, meta)
  }

  async #lock(path: string): Promise<void> {
    const { files } = this.#options.platform
    const isNew = this.#metas.get(path) === undefined
    if (isNew) await makeDurably(files, path)
    else await new DiskReserve(this.#options, path).releaseIfFull()
    this.#locks.set(path, await files.lockDirectory(path))
    // Another node may have used it since the inspection.
    if (isNew) this.#metas.set(path, await readMetaProperties(files, path))
  }
}

/** The other mode's metadata would not name this directory's partitions, and they would be deleted as strays. */
function checkCoordination(path: string, { coordination = 'raft' }: MetaProperties, configured: string): void {
  if (coordination === configured) return
  const message =
    `Directory ${path} was used with coordination=${coordination}, and this node has coordination=${configured}. ` +
    `There is no migration: set coordination=${coordination}, or use an empty directory`
  throw new ForeignFormatError(message, path)
}

/** Evidence that the directory is Apache Kafka's. One that `kafka-storage format` only prepared has no data, and can be used. */
async function signOfKafka(files: Files, path: string, meta: string | undefined): Promise<string | undefined> {
  if (meta !== undefined) {
    if (/^broker\.id=/m.test(meta)) return 'its meta.properties is that of a broker with ZooKeeper'
    // Java puts the date in a comment, and Rookery doesn't.
    if (!/^#\w/m.test(meta)) return undefined
    if (/^version=1\b/m.test(meta) && !/^directory\.id/m.test(meta)) return 'its meta.properties has no directory.id'
  }
  const metadataLog = await PartitionFiles.list(files, join(path, metadataLogDirectory))
  if (metadataLog.segments.length > 0) return 'it has a KRaft metadata log'
  for (const { name, kind, isLink } of (await files.list(path)) ?? []) {
    if (kind !== 'directory' || isLink === true || !/-\d+$/.test(name)) continue
    // It may be a user's directory that we can't read. Loading reports a fault in one of ours.
    const content = await files.readFile(join(path, name, partitionMetadataFile), 64 * 1024).catch(() => undefined)
    // Rookery ends this file with a line feed, and Kafka doesn't.
    if (content !== undefined) return /topic_id: [\w-]{22}$/.test(content.toString()) ? `it wrote ${name}` : undefined
  }
  return undefined
}

/** Creates a directory. The names that lead to it must outlive a power loss as well as its contents. */
async function makeDurably(files: Files, path: string): Promise<void> {
  const parents = new Set([dirname(path)])
  for (let at = path; at !== dirname(at); at = dirname(at)) {
    const found = await files.stat(at)
    if (found?.kind === 'file') {
      throw new StorageError(`${at} is not a directory: it is a file. Set log.dirs=DIR, or rename the file`, path)
    }
    if (found !== undefined) break
    parents.add(dirname(at))
  }
  await files.makeDirectory(path)
  for (const parent of parents) await files.syncDirectory(parent)
}
