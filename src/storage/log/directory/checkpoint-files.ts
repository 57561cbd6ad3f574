import { join } from 'node:path'
import { isUuid, type LeaderEpoch, type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import { type Files, nextTurn, replaceFile, type Timers } from '../../../foundation/platform/index.ts'
import { crc32c } from '../../../foundation/protocol/index.ts'
import type { EpochEntry } from '../epoch-cache.ts'
import { refuseNewer, StorageError } from '../errors.ts'

export const recoveryPointFile = 'recovery-point-offset-checkpoint'
export const highWatermarkFile = 'replication-offset-checkpoint'
export const logStartFile = 'log-start-offset-checkpoint'
export const cleanerFile = 'cleaner-offset-checkpoint'
export const leaderEpochFile = 'leader-epoch-checkpoint'
export const partitionMetadataFile = 'partition.metadata'

/**
 * A wrong offset would delete records or serve uncommitted ones, so these checkpoints end with a checksum. It has the form
 * of a partition that can't exist, which Kafka's format allows and older releases drop.
 */
export const offsetFiles: readonly string[] = [recoveryPointFile, highWatermarkFile, logStartFile, cleanerFile]
const checksumEntry = 'crc32c 9999999999 '

const maxCheckpointBytes = 256 * 1024 * 1024

/**
 * Entries of a checkpoint; none if there is no file. The file has its version, the number of entries, and the entries, one
 * a line. Version 0 is Kafka's. Version 1 adds a last line with the CRC-32C of the entries. A later version needs a
 * checksum that covers the version too: see `FlippedVersionError`.
 */
export async function readLines(files: Files, path: string, maxVersion = 0): Promise<readonly string[]> {
  const content = await files.readFile(path, maxCheckpointBytes)
  if (content === undefined) return []
  const [version = '', count, ...lines] = content.toString('utf8').split('\n')
  if (lines.at(-1) === '') lines.pop()
  refuseNewer(path, version, maxVersion, (known) => 'entries' in parseLines(String(known), count, [...lines]))
  const parsed = parseLines(version, count, lines)
  if ('fault' in parsed) throw new StorageError(`Checkpoint ${path} is damaged: ${parsed.fault}`, path)
  return parsed.entries
}

/** Takes the checksum off `lines`. */
function parseLines(
  version: string,
  count: string | undefined,
  lines: string[],
): { readonly entries: string[] } | { readonly fault: string } {
  const checksum = version === '1' ? lines.pop() : undefined
  if (!/^\d$/.test(version) || count !== String(lines.length)) return { fault: 'its line count or version is wrong' }
  const entry = lines.at(-1)?.startsWith(checksumEntry) ? lines.pop() : undefined
  if (version === '1' ? checksum !== checksumOf(lines) : entry !== undefined && entry !== checksumEntryOf(lines)) {
    return { fault: 'its checksum does not match' }
  }
  return { entries: lines }
}

export function writeLines(
  files: Files,
  directory: string,
  name: string,
  lines: readonly string[],
  version = 0,
  options?: { readonly isDurable: boolean },
): Promise<void> {
  const entries = offsetFiles.includes(name) && lines.length > 0 ? [...lines, checksumEntryOf(lines)] : lines
  const all = [version, entries.length, ...entries, ...(version === 0 ? [] : [checksumOf(lines)])]
  return replaceFile(files, directory, name, Buffer.from(`${all.join('\n')}\n`), options)
}

function checksumOf(lines: readonly string[]): string {
  return `crc32c ${crc32c(Buffer.from(lines.join('\n')))}`
}

function checksumEntryOf(lines: readonly string[]): string {
  return `${checksumEntry}${crc32c(Buffer.from(lines.join('\n')))}`
}

export function damagedLine(path: string, line: string): StorageError {
  return new StorageError(`Checkpoint ${path} is damaged at line '${line.slice(0, 100)}'`, path)
}

const linesPerTurn = 1000

/** One line for each partition, in several turns of the event loop if there are many. `values` must not change meanwhile. */
export async function linesInTurns<Value>(
  timers: Timers,
  values: ReadonlyMap<string, Value>,
  textOf: (value: Value) => string = String,
): Promise<string[]> {
  const lines: string[] = []
  for (const [name, value] of values) {
    lines.push(lineOf(name, textOf(value)))
    if (lines.length % linesPerTurn === 0) await nextTurn(timers)
  }
  return lines
}

/** The line `<topic> <partition> <value>` for the partition `name`. */
export function lineOf(name: string, value: string): string {
  const dash = name.lastIndexOf('-')
  return `${name.slice(0, dash)} ${name.slice(dash + 1)} ${value}`
}

/** Epochs of one partition, as `epoch startOffset` lines. */
export async function readEpochs(files: Files, directory: string): Promise<readonly EpochEntry[]> {
  const path = join(directory, leaderEpochFile)
  const entries: EpochEntry[] = []
  for (const line of await readLines(files, path)) {
    const match = /^(\d{1,10}) (\d{1,16})$/.exec(line)
    if (match === null) throw damagedLine(path, line)
    entries.push({ epoch: Number(match[1]) as LeaderEpoch, startOffset: Number(match[2]) })
  }
  return entries
}

export async function writeEpochs(files: Files, directory: string, entries: readonly EpochEntry[]): Promise<void> {
  const lines = entries.map((entry) => `${entry.epoch} ${entry.startOffset}`)
  await writeLines(files, directory, leaderEpochFile, lines)
}

/** Contents of `partition.metadata`: the id of the topic that owns the directory. */
export function partitionMetadataText(topicId: Uuid): Buffer {
  return Buffer.from(`version: 0\ntopic_id: ${topicId}\n`)
}

/** Topic ids are random, so two whose texts differ in one bit are the same id, and one of them is damaged. */
export function isOneBitFrom(topicId: Uuid, other: Uuid): boolean {
  if (topicId === other) return false
  const wrong = [...topicId].map((char, i) => char.charCodeAt(0) ^ other.charCodeAt(i)).filter((bits) => bits !== 0)
  return wrong.length === 1 && (wrong[0]! & (wrong[0]! - 1)) === 0
}

/** Undefined when there is no such file, or when a crash tore it while it was written first. */
export async function readPartitionMetadata(files: Files, directory: string): Promise<Uuid | undefined> {
  const path = join(directory, partitionMetadataFile)
  const content = await files.readFile(path, 64 * 1024)
  const text = content?.toString('utf8') ?? ''
  refuseNewer(path, /^version: (\d+)\n/.exec(text)?.[1], 0, () => /^version: \d\ntopic_id: \S{22}\n$/.test(text))
  if (content === undefined || content.length < partitionMetadataText(zeroUuid).length || content.includes(0)) {
    return undefined
  }
  const match = /^version: 0\ntopic_id: (\S{22})\n$/.exec(text)
  const topicId = match?.[1]
  if (topicId === undefined || !isUuid(topicId) || topicId === zeroUuid) {
    throw new StorageError(`File ${path} is damaged: it names no topic id`, path)
  }
  return topicId
}
