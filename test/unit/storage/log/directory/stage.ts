import { vi } from 'vitest'
import type { Uuid } from '../../../../../src/foundation/base/index.ts'
import { FileError } from '../../../../../src/foundation/platform/index.ts'
import { type Logger, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { LogDirectory } from '../../../../../src/storage/log/directory/log-directory.ts'
import { type LogManager, type PartitionLog, StorageError } from '../../../../../src/storage/log/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import {
  appended,
  batchOf,
  type Keys,
  type OpenOptions,
  openLogs,
  readAll,
  recordsOf,
  topicConfig,
} from '../support.ts'

export const oldId = 'b2xkLW9yZGVycy10b3BpYw' as Uuid
export const newId = 'bmV3LW9yZGVycy10b3BpYw' as Uuid

/** The logs of one simulated node, for tests in which its disk fails. */
export class DiskStage {
  readonly simulation = createSimulation({ seed: 7 })
  readonly host = this.simulation.host('a')
  readonly disk = this.host.disk
  readonly warnings: string[] = []
  logs!: LogManager
  /** The manager's own, in the order of `log.dirs`. */
  directories: LogDirectory[] = []
  #options: OpenOptions = {}

  static async start(options: OpenOptions = {}): Promise<DiskStage> {
    return await new DiskStage().start(options)
  }

  async start(options = this.#options): Promise<this> {
    this.#options = options
    const warn = (_fields: object, message: string) => void this.warnings.push(message)
    const logger: Logger = { ...silentLogger, debug() {}, info() {}, warn, error: warn, child: () => logger }
    if (!this.host.isUp) this.host.restart()
    using load = vi.spyOn(LogDirectory.prototype, 'load')
    this.logs = await this.run(openLogs(this.host.platform, { logger, ...options }))
    this.directories = [...load.mock.contexts] as LogDirectory[]
    return this
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.simulation.run(work)
  }

  killAndStart(): Promise<this> {
    this.host.kill()
    return this.start()
  }

  /** Opens partition 0 of a topic. */
  open(topicId: Uuid, keys: Keys = {}, topic = 'orders'): Promise<PartitionLog> {
    const config = topicConfig({ 'retention.ms': -1, ...keys })
    return this.run(this.logs.getOrCreate({ topic, partition: 0, topicId, config }))
  }

  /** Appends and commits `count` batches of one record. */
  async write(log: PartitionLog, count: number, text = 'v'): Promise<void> {
    for (let i = 0; i < count; i++) appended(log, batchOf(1, text, { timestamp: this.host.platform.clock.now() }))
    await this.run(log.flush())
    log.setHighWatermark(log.logEndOffset)
  }

  async countRecords(log: PartitionLog): Promise<number> {
    return recordsOf(await this.run(readAll(log))).length
  }

  /** Every write to such a path fails, until the result is called. */
  fill(path = /./): () => void {
    return this.disk.failNext({ operation: 'write', code: 'ENOSPC', path, times: Number.POSITIVE_INFINITY })
  }

  /** Takes a directory offline, as a failed write does. The disk itself stays sound. */
  failDirectory(path: string, code: 'ENOSPC' | 'EIO'): void {
    const cause = new FileError('write', path, code)
    this.logs.failDirectory(path, new StorageError('The test has failed it', path, { cause }))
  }

  /** Creates or replaces a file, and its directory. */
  put(path: string, content: string | Buffer): void {
    this.disk.makeDirectory(path.slice(0, path.lastIndexOf('/')))
    this.disk.remove(path)
    this.disk.write(this.disk.file('write', path, true), path, [Buffer.from(content)], 0)
  }

  untilOnline(): Promise<void> {
    return this.simulation.runUntil(() => this.logs.directories().every(({ error }) => error === undefined))
  }

  bytesOf(path: string): Buffer {
    const file = this.disk.file('read', path, false)
    const bytes = Buffer.alloc(file.sizeBytes)
    file.read(bytes, 0)
    return bytes
  }

  /** The files below `path` whose name or contents match `pattern`. */
  filesWith(pattern: RegExp, path = '/data'): string[] {
    return this.disk.filesUnder(path).filter((file) => pattern.test(file) || pattern.test(`${this.bytesOf(file)}`))
  }
}
