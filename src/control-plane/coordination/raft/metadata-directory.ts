import { join, resolve } from 'node:path'
import { isUuid, type Uuid } from '../../../foundation/base/index.ts'
import { metadataLogDirectory, type ParsedConfig } from '../../../foundation/config/index.ts'
import { type Files, replaceFile } from '../../../foundation/platform/index.ts'
import { type ClusterData, findClusterData, hasMetadataLog, readMetaProperties } from '../../../storage/log/index.ts'
import { RaftStorageError } from '../../raft/index.ts'
import { CoordinationError } from '../coordination-error.ts'
import { NodeMark } from './node-mark.ts'

/** The id of a directory that is about to become a voter's; gone once its log is begun. */
const formingFile = 'forming.id'

const idAdvice =
  'If the file is lost, stop the node and run rookery quorum rescue without --execute: it prints the lines'

type DirectoryConfig = Pick<ParsedConfig, 'values' | 'roles' | 'logDirs' | 'metadataLogDir'>

/** A node with a metadata log. */
export interface UsedDirectory {
  readonly hasLog: true
  readonly clusterId: string
  readonly directoryId: Uuid
}

/** A node without one. If it has other data of a cluster, or its `NodeMark`, it may join that cluster, but never forms one. */
export interface UnusedDirectory extends ClusterData {
  readonly hasLog: false
  /** Set after a crash during formation. */
  readonly formingId: Uuid | undefined
}

/** The directory of `metadata.log.dir`, before its log is opened. */
export class MetadataDirectory {
  readonly path: string
  readonly logPath: string
  readonly mark: NodeMark | undefined
  readonly #files: Files
  readonly #config: DirectoryConfig

  constructor(files: Files, config: DirectoryConfig) {
    this.path = resolve(config.metadataLogDir)
    this.logPath = join(this.path, metadataLogDirectory)
    this.mark = NodeMark.of(files, config)
    this.#files = files
    this.#config = config
  }

  /** Changes nothing. Throws `RaftStorageError` if the settings seem to name the wrong directory, or `StorageError`. */
  async inspect(): Promise<UsedDirectory | UnusedDirectory> {
    const files = this.#files
    const { path } = this
    const meta = await readMetaProperties(files, path)
    const forming = (await files.readFile(join(path, formingFile), 1024))?.toString()
    // A formation writes meta.properties before the log. With another id, the log was put here since.
    const hasLog = (await hasMetadataLog(files, path)) && (meta === undefined || meta.directoryId !== forming)
    if (hasLog && meta !== undefined) return { hasLog, clusterId: meta.clusterId, directoryId: meta.directoryId }
    const others = this.#config.logDirs.map((each) => resolve(each)).filter((each) => each !== path)
    const found = await findClusterData(files, [path, ...others])
    // A plain broker loses nothing in a new directory: it copies the metadata again.
    const isInPlaceNeeded = this.#config.roles.controller || meta !== undefined
    if (isInPlaceNeeded && hasLog && found.clusterId !== undefined) throw movedWithoutId(path)
    let data = hasLog ? this.logPath : found.path
    for (const other of others) {
      if (!(await hasMetadataLog(files, other))) continue
      if (isInPlaceNeeded) throw logIsElsewhere(path, other)
      data ??= join(other, metadataLogDirectory)
    }
    if (this.mark !== undefined && (await this.mark.formerClusterId()) !== undefined) data ??= this.mark.path
    const formingId = forming !== undefined && isUuid(forming) ? forming : undefined
    return { hasLog: false, clusterId: found.clusterId, path: data, formingId }
  }

  /** For a node without peers. Throws `CoordinationError` if it has lost its log. */
  checkAlone(found: UsedDirectory | UnusedDirectory): void {
    if (found.hasLog || found.path === undefined || found.path === this.logPath) return
    throw new CoordinationError('wrong-cluster', this.lossOfLog(found.path))
  }

  /** Stores the directory's id before peers may record it as a voter's. */
  async beginForming(directoryId: Uuid): Promise<void> {
    await this.#files.makeDirectory(this.path)
    await replaceFile(this.#files, this.path, formingFile, Buffer.from(directoryId))
  }

  /** Call it once the log exists. */
  async endForming(): Promise<void> {
    await this.#files.remove(join(this.path, formingFile))
    // If a power loss brought it back, the node would wait for all voters again.
    await this.#files.syncDirectory(this.path)
  }

  /** Explains why a node with the data at `dataPath` forms no cluster. */
  lossOfLog(dataPath: string): string {
    if (dataPath === this.logPath) return `${lacksId(this.path)}, so this node does not form a new cluster. ${idAdvice}`
    if (dataPath === this.mark?.path) {
      return (
        `Directory ${this.path} is empty, but ${dataPath} says that this node has run before, so it does not form a new cluster. ` +
        'Check that its volume is mounted. If a majority of voters has lost its disks, run rookery quorum rescue on a node that has the metadata. ' +
        'To begin again without the data, stop all nodes and run rookery quorum form-anew on each'
      )
    }
    return (
      `Directory ${this.path} has no metadata log, but this node has data of a cluster (${dataPath}), so it does not form a new one. ` +
      'Check that metadata.log.dir and log.dirs are as before, and that their volumes are mounted. ' +
      'If a majority of voters has lost its log, run rookery quorum rescue on a node that has one. ' +
      'If no node has one, stop all nodes and run rookery quorum form-anew on each: it sets the partitions aside for a new cluster. ' +
      'The runbook "Metadata that is lost or older than the logs" has all steps'
    )
  }
}

/** The log is in the first of `log.dirs` by default, so a new order must not pass for its loss. */
function logIsElsewhere(directory: string, other: string): RaftStorageError {
  return new RaftStorageError(
    `Directory ${directory} has no metadata log, but ${other} has one. Set metadata.log.dir=${other}. To use ${directory} ` +
      `instead, follow the runbook "Move the metadata log". If the log in ${other} is out of date, move its ${metadataLogDirectory} away`,
  )
}

function movedWithoutId(directory: string): RaftStorageError {
  return new RaftStorageError(
    `${lacksId(directory)}. Copy that file from the directory in which the log was before. ${idAdvice}`,
  )
}

function lacksId(directory: string): string {
  return `Directory ${directory} has a metadata log but no meta.properties, which identifies the voter`
}
