import { basename, dirname } from 'node:path/posix'
import { highWatermarkFile, logStartFile, recoveryPointFile } from '../../../../src/storage/log/index.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import type { SimulatedDisk } from '../platform/disk.ts'

export const logDirectory = '/data/kafka'
const cleanMarker = '.kafka_cleanshutdown'
const checkpoints = [recoveryPointFile, logStartFile, highWatermarkFile]
/** Not the metadata log's. */
const partitionFolder = /^(?!__cluster)[\w.-]+-\d+$/

/**
 * Checks the files that all threads of a node share, whenever one is replaced. A mistake in them harms clients only after
 * an unlucky crash, or after a downgrade.
 */
export class DirectoryWatch {
  readonly #disk: SimulatedDisk
  readonly #isLasting: (topic: string) => boolean
  /** By checkpoint: its partitions at the last look. */
  readonly #partitions = new Map<string, readonly string[]>()
  #isMarkedClean = false

  /** `isLasting` is true for topics whose partitions never leave the node. */
  constructor(disk: SimulatedDisk, isLasting: (topic: string) => boolean) {
    this.#disk = disk
    this.#isLasting = isLasting
  }

  /** Throws `PropertyViolation`. */
  onStart(): void {
    this.#isMarkedClean = false
    // A power loss may have taken the directory of a topic that is not synced.
    const isThere = (partition: string) => this.#isThere(partition)
    for (const name of checkpoints) this.#partitions.set(name, this.#partitionsIn(name).filter(isThere))
    this.#checkJournalMark()
  }

  /** Call when a file was renamed to `path`. Throws `PropertyViolation`. */
  onReplaced(path: string): void {
    if (dirname(path) !== logDirectory) return
    const name = basename(path)
    if (name === 'meta.properties') this.#checkJournalMark()
    else if (name === cleanMarker) this.#checkClosed()
    else if (checkpoints.includes(name)) this.#checkCheckpoint(name)
  }

  #checkJournalMark(): void {
    // A journal's files are created before the mark, and get their first commit after it.
    const journal = this.#names(logDirectory, /\.wal$/).find((name) => this.#text(name) !== '')
    if (journal === undefined || /^version=2$/m.test(this.#text('meta.properties'))) return
    throw new PropertyViolation('a directory with a journal is marked', `meta.properties does not announce ${journal}`)
  }

  #checkClosed(): void {
    this.#isMarkedClean = true
    for (const journal of this.#names(logDirectory, /\.wal$/)) failEarlyMarker(`${journal} is still there`)
    for (const folder of this.#names(logDirectory, partitionFolder)) {
      for (const name of this.#names(`${logDirectory}/${folder}`, /\.log$/)) {
        const segment = this.#disk.find(`${logDirectory}/${folder}/${name}`)
        if (segment?.kind === 'file' && segment.isDirty) failEarlyMarker(`${folder}/${name} is not synced`)
      }
    }
  }

  #checkCheckpoint(name: string): void {
    if (this.#isMarkedClean) failEarlyMarker(`${name} is written after it`)
    const partitions = this.#partitionsIn(name)
    const fail = (message: string) => {
      throw new PropertyViolation('a checkpoint has one line for each partition', `${name} ${message}`)
    }
    if (new Set(partitions).size < partitions.length) fail(`has ${partitions.join(', ')}`)
    for (const partition of this.#partitions.get(name) ?? []) {
      const isLasting = this.#isThere(partition) && this.#isLasting(partition.split(' ')[0]!)
      if (isLasting && !partitions.includes(partition)) fail(`has lost ${partition}`)
    }
    this.#partitions.set(name, partitions)
  }

  /** A fault during the first append leaves half a directory, which is no partition yet. */
  #isThere(partition: string): boolean {
    return this.#disk.find(`${logDirectory}/${partition.replace(' ', '-')}/partition.metadata`) !== undefined
  }

  /** Each as `topic partition`. */
  #partitionsIn(checkpoint: string): string[] {
    return this.#text(checkpoint).match(/^(?!crc32c )\S+ \d+(?= )/gm) ?? []
  }

  #names(folder: string, pattern: RegExp): string[] {
    return (this.#disk.list(folder) ?? []).map(({ name }) => name).filter((name) => pattern.test(name))
  }

  #text(name: string): string {
    const file = this.#disk.find(`${logDirectory}/${name}`)
    if (file?.kind !== 'file') return ''
    const bytes = Buffer.alloc(file.sizeBytes)
    file.read(bytes, 0)
    return bytes.toString()
  }
}

function failEarlyMarker(message: string): never {
  throw new PropertyViolation('the clean marker is written last', message)
}
