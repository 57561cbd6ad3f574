/**
 * The file of `node.mark.file` says that this node has run in a cluster. A node that starts before its volume is mounted
 * sees empty directories, and only this file tells it from a new node. The file holds the cluster's id.
 */
import { basename, dirname, resolve, sep } from 'node:path'
import { ConfigError, type ParsedConfig } from '../../../foundation/config/index.ts'
import { FileError, type Files, replaceFile } from '../../../foundation/platform/index.ts'

const key = 'node.mark.file'
const maxMarkBytes = 1024

export class NodeMark {
  readonly path: string
  readonly #files: Files
  readonly #givenClusterId: string | null

  /** Undefined without the setting. Throws `ConfigError`. */
  static of(files: Files, config: Pick<ParsedConfig, 'values' | 'logDirs' | 'metadataLogDir'>): NodeMark | undefined {
    const { values, logDirs, metadataLogDir } = config
    if (!values.nodeMarkFile) return undefined
    const path = resolve(values.nodeMarkFile)
    const around = [metadataLogDir, ...logDirs].find((directory) => path.startsWith(`${resolve(directory)}${sep}`))
    if (around === undefined) return new NodeMark(files, path, values.clusterId)
    const message = `${key}=${values.nodeMarkFile} is in ${around}, and would be missing with that volume. Expected a path outside the data directories`
    throw new ConfigError([{ key, message }])
  }

  private constructor(files: Files, path: string, givenClusterId: string | null) {
    this.#files = files
    this.path = path
    this.#givenClusterId = givenClusterId
  }

  /** The cluster in which the node has run, unless `cluster.id` now asks for another. Throws `ConfigError`. */
  async formerClusterId(): Promise<string | undefined> {
    const marked = await this.#read()
    return this.#givenClusterId === null || this.#givenClusterId === marked ? marked : undefined
  }

  /**
   * Returns a warning if the directory takes no file, as on a read-only mount of the settings. The node runs without the
   * mark then. Throws `ConfigError` if the directory is missing.
   */
  async write(clusterId: string): Promise<string | undefined> {
    if ((await this.#read()) === clusterId) return undefined
    const content = Buffer.from(`cluster.id=${clusterId}\n`)
    return await replaceFile(this.#files, dirname(this.path), basename(this.path), content).then(
      () => undefined,
      (error: unknown) => this.warningOf(error),
    )
  }

  /** Judges a failure to write the mark. Throws `ConfigError` if it keeps the node from starting. */
  warningOf(error: unknown): string {
    if (!(error instanceof FileError) || ['ENOENT', 'ENOTDIR'].includes(error.systemCode)) return this.#refuse(error)
    return `${key}=${this.path} cannot be written (${error.systemCode}), so a start without the data volume could form an empty cluster. Choose a directory that the node may write`
  }

  /** Throws `ConfigError`. */
  async remove(): Promise<void> {
    if ((await this.#read()) === undefined) return
    await this.#files.remove(this.path).catch(this.#refuse)
    await this.#files.syncDirectory(dirname(this.path)).catch(this.#refuse)
  }

  async #read(): Promise<string | undefined> {
    const content = await this.#files.readFile(this.path, maxMarkBytes).catch(this.#refuse)
    if (content === undefined) return undefined
    const clusterId = /^cluster\.id=(\S+)\s*$/.exec(content.toString())?.[1]
    if (clusterId !== undefined) return clusterId
    const message = `${key}=${this.path}: Rookery did not write that file, and does not replace it. Expected a path that is not in use`
    throw new ConfigError([{ key, message }])
  }

  readonly #refuse = (cause: unknown): never => {
    if (!(cause instanceof FileError)) throw cause
    const message = `${key}=${this.path}: ${cause.message}. Expected a file in a directory that the node may write`
    throw new ConfigError([{ key, message }], { cause })
  }
}
