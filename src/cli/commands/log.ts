import { stat } from 'node:fs/promises'
import { counted, messageOf } from '../../foundation/base/index.ts'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { type DumpedBatch, type DumpedRecord, type DumpedRest, dumpSegments } from '../log-files/dump.ts'
import { type Finding, Findings } from '../log-files/findings.ts'
import { journalNotes } from '../log-files/journal.ts'
import {
  type LogPath,
  lockHolderOf,
  logDirectoryOf,
  openLogPath,
  type PartitionDirectory,
} from '../log-files/partition-directory.ts'
import { readCheckpoints, verifyDirectory, verifyPartition } from '../log-files/verify.ts'
import { formatJson, formatText } from '../records/record-text.ts'
import {
  BufferedOutput,
  endWithReader,
  note,
  type OutputOptions,
  Progress,
  show,
  sizeText,
  timeText,
} from '../terminal/output.ts'
import { printable, printableJson } from '../terminal/table.ts'

export interface DumpOptions extends OutputOptions {
  readonly records?: boolean
  /** Both inclusive. */
  readonly from?: number
  readonly to?: number
}

/** Prints the batches of segments or of partitions, and their records when asked. Reads only. */
export async function dump(paths: readonly string[], options: DumpOptions): Promise<void> {
  const { from = 0, to = Number.MAX_SAFE_INTEGER } = options
  if (from > to) throw new UsageError(`--from ${from} is greater than --to ${to}`)
  endWithReader()
  const logs: Exclude<LogPath, { readonly kind: 'directory' }>[] = []
  // Check all paths before printing anything.
  for (const path of paths) {
    const log = await openLogPath(path)
    if (log.kind === 'directory') {
      const [first] = log.partitions
      const help = first === undefined ? 'It contains no partitions' : `It contains ${first.name}, for example`
      throw new UsageError(`${path} is a log directory, but dump takes a partition directory or a segment. ${help}`)
    }
    logs.push(log)
  }
  const output = new BufferedOutput()
  const holders = new Map<string, string | undefined>()
  const journals = new Map<string, ReadonlyMap<string, string>>()
  for (const [index, log] of logs.entries()) {
    const directory = logDirectoryOf(log)
    if (!holders.has(directory)) {
      const holder = await warnOfHolder(log)
      holders.set(directory, holder)
      journals.set(directory, await readJournalNotes(directory, holder, (message) => note(`rookery: ${message}`)))
    }
    const journaled = journals.get(directory)?.get(log.partition.name)
    if (journaled !== undefined) note(`rookery: ${log.partition.name}: ${journaled}`)
    if (index > 0 && options.json !== true) await output.add('\n')
    await dumpOne(log, { from, to, isMoving: holders.get(directory) !== undefined }, options, output)
  }
  await output.flush()
}

async function dumpOne(
  log: Exclude<LogPath, { readonly kind: 'directory' }>,
  { from, to, isMoving }: { readonly from: number; readonly to: number; readonly isMoving: boolean },
  options: DumpOptions,
  output: BufferedOutput,
): Promise<void> {
  const { partition } = log
  const segments = log.kind === 'segment' ? [log.segment] : partition.segments
  if (segments.length === 0) note(`rookery: ${partition.name} has no segments`)
  const withRecords = options.records === true
  let file = ''
  const dumped = dumpSegments({
    topic: partition.topic,
    segments,
    fromOffset: from,
    toOffset: to,
    records: withRecords,
  })
  for await (const each of dumped) {
    // A batch that a running broker is still writing is not damage.
    if (isDamaged(each) && !(isMoving && each.kind === 'rest')) process.exitCode = exitCodes.error
    if (options.json === true) for (const line of jsonLines(each, partition)) await output.add(line)
    else {
      if (each.file !== file) await output.add(`${file === '' ? '' : '\n'}${printable(each.file)}\n${batchTitle}`)
      file = each.file
      for (const line of each.kind === 'rest' ? [`${restText(each)}\n`] : batchLines(each, partition))
        await output.add(line)
    }
  }
}

export interface VerifyOptions extends OutputOptions {
  readonly records?: boolean
}

/** Checks every batch and every file beside them. Reads only; the exit code says whether there was a fault. */
export async function verify(path: string, options: VerifyOptions): Promise<void> {
  endWithReader()
  const log = await openLogPath(path)
  const holder = await warnOfHolder(log)
  const findings = new Findings()
  const partitions =
    log.kind === 'directory'
      ? log.partitions
      : [log.kind === 'segment' ? { ...log.partition, segments: [log.segment] } : log.partition]
  const progress = new Progress()
  const totalBytes = progress.isShown ? await bytesOf(partitions) : 0
  let readBytes = 0
  const verifying = {
    files: createRealPlatform().files,
    findings,
    isMoving: holder !== undefined,
    records: options.records === true,
    onRead: (bytes: number) => {
      readBytes += bytes
      progress.show(
        () => `${sizeText(readBytes)} of ${sizeText(totalBytes)}, ${counted(findings.faultCount, 'fault')}`,
        readBytes / totalBytes,
      )
    },
  }
  const directory = logDirectoryOf(log)
  const checkpoints = await readCheckpoints(directory, verifying)
  if (log.kind === 'directory') await verifyDirectory(directory, partitions, checkpoints, verifying)
  const journaled = await readJournalNotes(directory, holder, (message) => findings.fault('journal', message))
  for (const partition of partitions) {
    const message = journaled.get(partition.name)
    if (message !== undefined) findings.note(partition.name, message)
    await verifyPartition(partition, checkpoints, {
      ...verifying,
      isPart: log.kind === 'segment',
      isJournaled: message !== undefined,
    })
  }
  progress.clear()
  const result = { path: log.path, inUseBy: holder ?? null, ...findings.counts, faults: findings.faultCount }
  await show(options, { ...result, findings: findings.all }, () => reportText(findings))
  if (findings.faultCount > 0) process.exitCode = exitCodes.error
}

/** Warns if a process holds the directory and may be writing. Returns that holder. */
async function warnOfHolder(log: LogPath): Promise<string | undefined> {
  const holder = await lockHolderOf(logDirectoryOf(log))
  if (holder !== undefined) {
    note(`rookery: ${logDirectoryOf(log)} is in use by ${holder}: its files may change while they are read`)
  }
  return holder
}

function readJournalNotes(
  directory: string,
  holder: string | undefined,
  onDamage: (message: string) => void,
): Promise<ReadonlyMap<string, string>> {
  return journalNotes(directory, holder !== undefined).catch((error: unknown) => {
    onDamage(messageOf(error))
    return new Map()
  })
}

async function bytesOf(partitions: readonly PartitionDirectory[]): Promise<number> {
  let sum = 0
  for (const { segments } of partitions) {
    for (const { path } of segments) sum += (await stat(path).catch(() => undefined))?.size ?? 0
  }
  return sum
}

function reportText(findings: Findings): string {
  const { partitions, segments, batches, records, bytes } = findings.counts
  const lines = findings.all.map(findingText)
  const seen = [
    counted(partitions, 'partition'),
    counted(segments, 'segment'),
    `${batches} batch${batches === 1 ? '' : 'es'}`,
    counted(records, 'record'),
    sizeText(bytes),
  ]
  const faults = findings.faultCount === 0 ? 'no faults' : counted(findings.faultCount, 'fault')
  return `${lines.map((line) => `${line}\n`).join('')}${seen.join(', ')}: ${faults}\n`
}

function findingText({ level, file, position, message }: Finding): string {
  const location = position === undefined ? file : `${file} at ${position}`
  return printable(`${level === 'fault' ? 'FAULT' : 'NOTE '} ${location}: ${message}`)
}

function isDamaged(each: DumpedBatch | DumpedRest): boolean {
  if (each.kind === 'rest') return each.fault !== 'zeros'
  return each.crc === 'wrong' || each.recordsFault !== undefined
}

/** The columns of a batch, with their minimum widths. */
const batchColumns: readonly (readonly [title: string, width: number, value: (batch: DumpedBatch) => string])[] = [
  ['OFFSETS', 15, ({ baseOffset, lastOffset }) => `${baseOffset}-${lastOffset}`],
  ['RECORDS', 7, ({ recordCount }) => `${recordCount}`],
  ['POSITION', 10, ({ position }) => `${position}`],
  ['BYTES', 8, ({ sizeBytes }) => `${sizeBytes}`],
  ['EPOCH', 5, ({ leaderEpoch }) => `${leaderEpoch}`],
  [
    'LAST TIME',
    24,
    ({ maxTimestamp, timestampType }) => timeText(maxTimestamp) + (timestampType === 'append' ? '*' : ''),
  ],
  ['CODEC', 6, ({ codec }) => codec],
  ['PRODUCER', 10, ({ producerId, producerEpoch }) => (producerId < 0 ? '-' : `${producerId}/${producerEpoch}`)],
  ['SEQUENCE', 8, ({ producerId, baseSequence }) => (producerId < 0 ? '-' : `${baseSequence}`)],
  ['CRC', 5, ({ crc }) => (crc === 'ok' ? 'ok' : 'WRONG')],
  ['KIND', 0, kindOf],
]

const batchTitle = `${batchColumns
  .map(([title, width]) => title.padEnd(width))
  .join(' ')
  .trimEnd()}\n`

function kindOf({ isControl, isTransactional }: DumpedBatch): string {
  if (isControl) return 'control'
  return isTransactional ? 'transactional' : ''
}

function* batchLines(batch: DumpedBatch, partition: PartitionDirectory): Generator<string> {
  const line = batchColumns.map(([, width, value]) => value(batch).padEnd(width)).join(' ')
  yield `${line.trimEnd()}\n`
  for (const each of batch.records) yield recordText(each, partition)
  if (batch.recordsFault !== undefined) yield `  !! ${printable(batch.recordsFault)}\n`
}

const recordFormat = {
  keySeparator: ': ',
  keyFormat: 'text',
  valueFormat: 'text',
  nullText: 'null',
  details: true,
  printableOnly: true,
} as const

function recordText({ record, meaning }: DumpedRecord, { topic, partition }: PartitionDirectory): string {
  if (meaning !== undefined) return `  ${record.offset} ${printableJson(meaning)}\n`
  const text = formatText({ ...record, topic, partition }, recordFormat).toString()
  return `  ${printable(text.slice(0, -1))}
`
}

function restText({ position, bytes, fault }: DumpedRest): string {
  const what = {
    truncated: 'are an incomplete batch',
    zeros: 'are zero',
    format: 'are not a batch of format version 2',
    length: 'begin with a batch that has invalid lengths',
  }[fault]
  return `!! The last ${bytes} bytes, from position ${position}, ${what}`
}

/** A batch is one object, each of its records another. */
function* jsonLines(each: DumpedBatch | DumpedRest, { topic, partition }: PartitionDirectory): Generator<string> {
  const { records, ...header } = { records: [], ...each }
  yield `${printableJson(header)}\n`
  for (const { record, meaning } of records) {
    const fields = JSON.parse(formatJson({ ...record, topic, partition })) as object
    yield `${printableJson({ kind: 'record', ...fields, ...(meaning === undefined ? {} : { meaning }) })}\n`
  }
}
