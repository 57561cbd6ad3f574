import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { messageOf, metadataTopic } from '../../foundation/base/index.ts'
import type { Files } from '../../foundation/platform/index.ts'
import {
  BatchTooLargeError,
  CorruptBatchError,
  maxConsumedBatchBytes,
  openRecordBytes,
  readRecords,
} from '../../foundation/protocol/index.ts'
import {
  decodeProducerSnapshot,
  type EpochEntry,
  type Evidence,
  evidenceAtEnd,
  evidenceOfOrphan,
  gapCauseOf,
  highWatermarkFile,
  IndexComparison,
  type InspectedLog,
  judge,
  type KnownDirectory,
  type KnownOffsets,
  knownOffsetsOf,
  logStartFile,
  offsetEntryBytes,
  offsetFaultOf,
  offsetLimit,
  PartitionFiles,
  readEpochs,
  readInspectedLog,
  readKnownDirectory,
  readMetaProperties,
  readPartitionMetadata,
  recoveryPointFile,
  segmentFileName,
  timeEntryBytes,
  type Verdict,
} from '../../storage/log/index.ts'
import type { Findings } from './findings.ts'
import { readIndexFile, withoutRoom } from './index-files.ts'
import type { PartitionDirectory, SegmentFile } from './partition-directory.ts'
import { type ScanEnd, type ScanFault, type ScannedBatch, scanSegment } from './scan.ts'
import { TransactionCheck } from './transaction-check.ts'

export interface VerifyOptions {
  readonly files: Files
  readonly findings: Findings
  /** A broker may be writing, so a truncated tail may soon be complete. */
  readonly isMoving: boolean
  /** Unpacks batches and looks at each record. */
  readonly records: boolean
  /** Only some segments are verified, so checks of the whole log are skipped. */
  readonly isPart?: boolean
  /** The journal has records of the partition that its segments lack. */
  readonly isJournaled?: boolean
  /** Called with the number of bytes read since its last call. */
  readonly onRead: (bytes: number) => void
}

/** Contents of a log directory's checkpoint files. */
export interface Checkpoints extends KnownDirectory {
  /** The last broker shut down cleanly. */
  readonly isClean: boolean
  /** False if the directory has no `meta.properties`, as when a partition's directory was copied out of its log directory. */
  readonly isLogDirectory: boolean
}

/** Limit of remembered gaps. A compacted log may have one before each batch, and is recognized only at its end. */
const maxGaps = 1000

/** Reads a log directory's checkpoints. Call it before reading the partitions, which only grow. */
export async function readCheckpoints(directory: string, { files, findings }: VerifyOptions): Promise<Checkpoints> {
  const known = await readKnownDirectory(files, directory, (name, error) => findings.fault(name, messageOf(error)))
  const has = async (name: string) => (await files.stat(join(directory, name))) !== undefined
  return { ...known, isClean: await has('.kafka_cleanshutdown'), isLogDirectory: await has('meta.properties') }
}

/** Verifies the directory's identity and its entries other than partitions. */
export async function verifyDirectory(
  directory: string,
  partitions: readonly PartitionDirectory[],
  checkpoints: Checkpoints,
  { files, findings, isMoving }: VerifyOptions,
): Promise<void> {
  try {
    const meta = await readMetaProperties(files, directory)
    if (meta === undefined)
      findings.note('meta.properties', "The file is missing, so the directory's cluster and node are unknown")
  } catch (error) {
    findings.fault('meta.properties', messageOf(error))
  }
  if (!checkpoints.isClean && !isMoving) {
    findings.note(
      '.kafka_cleanshutdown',
      'The file is missing: the last shutdown was unclean, and the next start runs recovery',
    )
  }
  const known = new Set(partitions.map(({ name }) => name))
  for (const name of await readdir(directory)) {
    if (/-(?:delete|stray|future)$/.test(name)) {
      findings.note(name, 'Skipped: the partition is being deleted or moved, or is a stray')
    }
  }
  const tables: readonly (readonly [string, Checkpoints['logStarts']])[] = [
    [recoveryPointFile, checkpoints.recoveryPoints],
    [logStartFile, checkpoints.logStarts],
    [highWatermarkFile, checkpoints.highWatermarks],
  ]
  for (const [file, offsets] of tables) {
    const gone = [...offsets].filter(([name, { offset }]) => !known.has(name) && offset > 0).map(([name]) => name)
    if (gone.length === 0) continue
    const shown = gone.slice(0, 3).join(', ') + (gone.length > 3 ? ` and ${gone.length - 3} more` : '')
    findings.note(file, `The checkpoint lists partitions that are not here: ${shown}; they may have been deleted since`)
  }
}

/** Verifies every file of a partition's directory. */
export async function verifyPartition(
  directory: PartitionDirectory,
  checkpoints: Checkpoints,
  options: VerifyOptions,
): Promise<void> {
  // The verifier reports a damaged `partition.metadata` itself.
  const topicId = await readPartitionMetadata(options.files, directory.path).catch(() => undefined)
  const known = knownOffsetsOf(checkpoints, directory.name, topicId)
  const log = await readInspectedLog(options.files, directory.path, directory.files, known).catch((error: unknown) => {
    options.findings.fault(`${directory.name}/tiering-checkpoint`, messageOf(error))
  })
  if (log !== undefined) await new PartitionVerifier(directory, checkpoints, known, log, options).run()
}

/** Offsets that no batch has. The verdict on them waits until the whole log has shown whether it was compacted. */
interface Gap {
  readonly evidence: Evidence
  /** The gap lies before a synced batch. */
  readonly isConfirmed?: boolean
  readonly file: string
  readonly position: number
  readonly message: string
}

/** The files don't say whether their node has peers. The stricter verdict of a cluster leaves no fault out. */
function verdictOn(evidence: Evidence): Verdict {
  return judge(evidence, true)
}

/**
 * Checks one partition's directory for `rookery log verify`, and changes no file. It reads every batch once, and compares it
 * with its neighbours, the indexes and the leader epochs. Then it checks the snapshots and the directory's checkpoints.
 *
 * Say that a batch has a wrong CRC. The verifier reports its file and position, and asks the table in
 * `integrity/verdicts.ts` what a node would do there. It then goes on with the next segment, so that one run names the
 * faults of all segments.
 */
class PartitionVerifier {
  readonly #directory: PartitionDirectory
  readonly #checkpoints: Checkpoints
  readonly #known: KnownOffsets
  readonly #log: InspectedLog
  readonly #options: VerifyOptions
  readonly #findings: Findings
  readonly #transactions: TransactionCheck
  /** Sorted; empty when there is no file, or a damaged one. */
  #epochs: readonly EpochEntry[] = []
  #hasEpochs = false
  /** End offset of the last batch, exclusive. */
  #endOffset = 0
  /** Expected base offset of the next batch. Undefined before the first batch and after an untrusted header. */
  #nextOffset: number | undefined
  #lastEpoch = -1
  readonly #gaps: Gap[] = []
  /** The checkpoint says so, the topic is internal, or a batch has fewer records than offsets. */
  #isCompacted: boolean

  constructor(
    directory: PartitionDirectory,
    checkpoints: Checkpoints,
    known: KnownOffsets,
    log: InspectedLog,
    options: VerifyOptions,
  ) {
    this.#known = known
    this.#log = log
    this.#directory = directory
    this.#checkpoints = checkpoints
    this.#options = options
    this.#findings = options.findings
    // A running broker may replace a segment after its index was read.
    const indexedOffset = options.isMoving ? 0 : (directory.files.snapshots.at(-1) ?? 0)
    this.#transactions = new TransactionCheck(options.findings, indexedOffset)
    this.#isCompacted = log.cleanedOffset >= 0 || directory.topic.startsWith('__')
  }

  async run(): Promise<void> {
    const { segments, name, path } = this.#directory
    this.#findings.counts.partitions++
    await this.#readMetadata(path)
    if (segments.length === 0 && this.#directory.topic === metadataTopic) {
      this.#findings.note(name, 'Skipped: the broker checks its metadata log at each start')
      return
    }
    const bases = this.#directory.files.segments
    for (const segment of segments) {
      await this.#readable(segment, bases.find((next) => next > segment.baseOffset) ?? Number.POSITIVE_INFINITY)
    }
    this.#judgeGaps()
    if (this.#options.isPart === true) return
    await this.#judgeOrphans()
    this.#transactions.onEnd(name)
    await this.#snapshots()
    this.#offsets()
    const left = this.#directory.files.names.filter((each) => /\.(?:cleaned|swap|deleted|tmp)$/.test(each))
    if (left.length > 0) {
      const others = left.length === 1 ? '' : ` and ${left.length - 1} more`
      this.#findings.note(name, `${left[0]}${others}: temporary files of an unfinished operation, such as compaction`)
    }
  }

  async #readMetadata(path: string): Promise<void> {
    const { files } = this.#options
    try {
      await readPartitionMetadata(files, path)
    } catch (error) {
      this.#findings.fault(`${this.#directory.name}/partition.metadata`, messageOf(error))
    }
    const file = `${this.#directory.name}/leader-epoch-checkpoint`
    try {
      this.#epochs = await readEpochs(files, path)
      this.#hasEpochs = this.#epochs.length > 0
    } catch (error) {
      this.#findings.fault(file, messageOf(error))
    }
    for (const [i, entry] of this.#epochs.entries()) {
      const before = this.#epochs[i - 1]
      if (before === undefined || (before.epoch < entry.epoch && before.startOffset <= entry.startOffset)) continue
      this.#findings.fault(
        file,
        `Epoch ${entry.epoch} from ${entry.startOffset} follows ${before.epoch} from ${before.startOffset}`,
      )
      this.#hasEpochs = false
    }
  }

  /** Reports a read error as a fault of this segment, so that the others are still verified. */
  async #readable(segment: SegmentFile, nextBase: number): Promise<void> {
    try {
      await this.#segment(segment, nextBase)
    } catch (error) {
      const { code, path } = error as NodeJS.ErrnoException
      if (code === undefined) throw error
      this.#nextOffset = undefined
      const file = path === undefined ? segment.name : `${this.#directory.name}/${basename(path)}`
      if (code === 'ENOENT' && this.#options.isMoving)
        this.#findings.note(file, 'The file was deleted during the check')
      else this.#findings.fault(file, `The file cannot be read (${code})`)
    }
  }

  /** `nextBase` is the base offset of the next segment; infinite for the last one. */
  async #segment(segment: SegmentFile, nextBase: number): Promise<void> {
    const { findings, onRead } = this.#options
    findings.counts.segments++
    const indexes = await this.#indexes(segment, nextBase === Number.POSITIVE_INFINITY)
    // A gap between two segments is judged at the end of the first.
    if (this.#nextOffset !== undefined) this.#nextOffset = Math.max(this.#nextOffset, segment.baseOffset)
    const scan = scanSegment(segment.path, onRead)
    for (;;) {
      const step = await scan.next()
      if (step.done === true) {
        findings.counts.bytes += step.value.fileBytes
        indexes.finish(step.value.endPosition)
        return await this.#onSegmentEnd(segment, nextBase, step.value)
      }
      for (const batch of step.value) {
        indexes.visit(batch.view, batch.position)
        this.#onBatch(segment, nextBase, batch)
      }
    }
  }

  async #indexes(segment: SegmentFile, isLast: boolean): Promise<IndexComparison> {
    const { findings, isMoving } = this.#options
    const stem = segment.path.slice(0, -'.log'.length)
    const name = segment.name.slice(0, -'.log'.length)
    // The last segment's indexes are completed when it is closed. A start after a crash rebuilds them.
    const isRebuilt = isLast && (isMoving || !this.#checkpoints.isClean)
    const report = (extension: string, message: string, position: number) => {
      const file = `${name}.${extension}`
      if (isRebuilt) findings.note(file, `${message}; the next start rebuilds this index`, position)
      else findings.fault(file, message, position)
    }
    const [offsetBytes, timeBytes, transactions] = await Promise.all(
      ['.index', '.timeindex', '.txnindex'].map((suffix) => readIndexFile(`${stem}${suffix}`)),
    )
    if (!isLast && (offsetBytes === undefined || timeBytes === undefined)) {
      findings.note(segment.name, "The segment's index is missing; the next start rebuilds it")
    }
    this.#transactions.onSegment(`${name}.txnindex`, transactions, segment.baseOffset)
    const [offsets, times] = [withoutRoom(offsetBytes, offsetEntryBytes), withoutRoom(timeBytes, timeEntryBytes)]
    return new IndexComparison(segment.baseOffset, offsets, times, report)
  }

  #onBatch(segment: SegmentFile, nextBase: number, { view, position, crc, isWhole }: ScannedBatch): void {
    const file = segment.name
    const findings = this.#findings
    findings.counts.batches++
    const { baseOffset, lastOffset } = view
    if (crc === 'wrong') {
      const message = `CRC mismatch in the batch with offsets ${baseOffset} to ${lastOffset}: the data is corrupt`
      findings.fault(file, `${message}${this.#consequenceOfBadBatch(segment, nextBase)}`, position)
      // The batch's header may be damaged too.
      this.#endOffset = Math.max(this.#endOffset, lastOffset + 1)
      this.#nextOffset = undefined
      return
    }
    findings.counts.records += view.recordCount
    this.#checkOffsets(segment, nextBase, view, position)
    if (view.recordCount < view.lastOffsetDelta + 1 && !view.isControl) this.#isCompacted = true
    this.#nextOffset = lastOffset + 1
    this.#endOffset = Math.max(this.#endOffset, lastOffset + 1)
    this.#transactions.onBatch(view)
    this.#checkEpoch(file, view.leaderEpoch, baseOffset, position)
    if (this.#options.records && isWhole) this.#checkRecords(file, view, position)
  }

  #checkOffsets(segment: SegmentFile, nextBase: number, view: ScannedBatch['view'], position: number): void {
    const { baseOffset, lastOffset } = view
    const { name: file } = segment
    const next = this.#nextOffset
    const from = next ?? segment.baseOffset
    const { recoveryPoint } = this.#known
    // A running broker may have truncated the log, or merged segments, since the recovery point and the listing were read.
    const limit = this.#options.isMoving
      ? Number.POSITIVE_INFINITY
      : offsetLimit(from, nextBase, next === undefined ? 0 : recoveryPoint)
    const fault = offsetFaultOf(baseOffset, lastOffset, from, limit)
    const report = (message: string) => this.#findings.fault(file, message, position)
    if (fault === 'offset jumps') {
      const bound = limit === nextBase ? 'the next segment begins' : 'the synced records end'
      report(`The batch with offsets ${baseOffset} to ${lastOffset} reaches past offset ${limit}, where ${bound}`)
    } else if (baseOffset < segment.baseOffset) {
      report(`Offset ${baseOffset} is below the segment's base offset, ${segment.baseOffset}`)
    } else if (fault !== undefined) {
      report(`Offset ${baseOffset} is repeated: the previous batch ends at offset ${from - 1}`)
    } else if (
      next !== undefined &&
      baseOffset > Math.max(next, this.#known.logStartOffset) &&
      this.#gaps.length < maxGaps
    ) {
      const message = `Before this batch offsets ${next} to ${baseOffset - 1} are missing`
      this.#gaps.push({
        evidence: { finding: 'gap' },
        isConfirmed: lastOffset < recoveryPoint,
        file,
        position,
        message,
      })
    }
  }

  #checkEpoch(file: string, epoch: number, baseOffset: number, position: number): void {
    if (epoch < this.#lastEpoch) {
      this.#findings.fault(file, `Leader epoch ${epoch} follows epoch ${this.#lastEpoch}`, position)
      return
    }
    this.#lastEpoch = epoch
    const first = this.#epochs[0]
    if (!this.#hasEpochs || first === undefined || epoch < 0 || baseOffset < first.startOffset) return
    const entry = this.#epochs.findLast(({ startOffset }) => startOffset <= baseOffset)!
    if (entry.epoch === epoch) return
    // A sync stores the epochs, so the checkpoint may lack those of the unsynced batches.
    const isSynced = baseOffset < this.#known.recoveryPoint || (this.#checkpoints.isClean && !this.#options.isMoving)
    const isAhead = epoch > this.#epochs.at(-1)!.epoch && verdictOn({ finding: 'wrong epoch', isSynced }) !== 'damaged'
    const message = `Offset ${baseOffset} was written in leader epoch ${epoch}, and leader-epoch-checkpoint says ${entry.epoch}`
    if (isAhead)
      this.#findings.note(file, `${message}; the checkpoint is out of date, and the next start updates it`, position)
    else this.#findings.fault(file, message, position)
  }

  #checkRecords(file: string, view: ScannedBatch['view'], position: number): void {
    try {
      for (const _ of readRecords(view, openRecordBytes(view, maxConsumedBatchBytes)));
    } catch (error) {
      if (!(error instanceof CorruptBatchError || error instanceof BatchTooLargeError)) throw error
      this.#findings.fault(
        file,
        `The records of offsets ${view.baseOffset} to ${view.lastOffset}: ${error.message}`,
        position,
      )
    }
  }

  async #onSegmentEnd(segment: SegmentFile, nextBase: number, end: ScanEnd): Promise<void> {
    if (end.fault !== undefined) this.#onBadEnd(segment, nextBase, end, end.fault)
    if (nextBase === Number.POSITIVE_INFINITY) return
    const endOffset = Math.max(this.#endOffset, segment.baseOffset)
    // A copied directory has no checkpoint that says how far it was synced, so its closed segments count as synced.
    const log = this.#checkpoints.isLogDirectory ? this.#log : { ...this.#log, recoveryPoint: nextBase }
    const evidence = await evidenceAtEnd(log, { segment: segment.baseOffset, endOffset, fault: undefined }, nextBase)
    if (evidence.finding === 'nothing') return
    const message = `After the last batch offsets ${endOffset} to ${nextBase - 1} are missing`
    this.#gaps.push({ evidence, file: segment.name, position: end.endPosition, message })
  }

  #onBadEnd(segment: SegmentFile, nextBase: number, end: ScanEnd, fault: ScanFault): void {
    const { name } = segment
    const rest = end.fileBytes - end.endPosition
    if (nextBase === Number.POSITIVE_INFINITY && this.#options.isMoving) {
      this.#findings.note(
        name,
        `The last ${rest} bytes are an incomplete batch; a write may be in progress`,
        end.endPosition,
      )
      return
    }
    const what = {
      truncated: `The file ends in the middle of a batch: the last ${rest} bytes are incomplete`,
      zeros: `The last ${rest} bytes are zero: preallocated space, or a lost write`,
      format: `The remaining ${rest} bytes are not a batch of format version 2`,
      length: `The remaining ${rest} bytes begin with a batch that has invalid lengths`,
    }[fault]
    this.#findings.fault(name, `${what}${this.#consequenceOfBadBatch(segment, nextBase)}`, end.endPosition)
  }

  #consequenceOfBadBatch({ baseOffset }: SegmentFile, nextBase: number): string {
    // A clean shutdown has synced every closed segment, even if the checkpoint has no recovery point.
    const isClosedCleanly = this.#checkpoints.isClean && nextBase !== Number.POSITIVE_INFINITY
    const isSynced = isClosedCleanly || Math.max(this.#endOffset, baseOffset) < this.#known.recoveryPoint
    return this.#consequenceOf(verdictOn({ finding: 'bad batch', isSynced }))
  }

  /** The end of the message on a damaged or torn range. */
  #consequenceOf(verdict: Verdict): string {
    if (verdict === 'damaged') return '; these records had been synced, so the log is damaged'
    const exception = this.#options.isJournaled === true ? ', unless the journal has the records' : ''
    return `; this is above the recovery point (${this.#known.recoveryPoint}), so the next start truncates it${exception}`
  }

  #judgeGaps(): void {
    const { mayHaveGaps } = this.#checkpoints.marks.get(this.#directory.name) ?? {}
    // Earlier releases and Apache Kafka don't record that a log may have gaps. A flipped bit in a synced batch would make it
    // overlap the next batch or the recovery point, which is a fault of its own. So any other synced gap was written that way.
    const isUnknown = mayHaveGaps === undefined && !this.#isCompacted
    const written = isUnknown ? this.#gaps.find(({ isConfirmed }) => isConfirmed) : undefined
    if (written !== undefined) {
      const reason = 'this is normal in a mirrored topic, and the directory does not say whether the topic is one'
      this.#findings.note(written.file, `${written.message}; ${reason}`, written.position)
    }
    const gapCause = gapCauseOf(this.#isCompacted, mayHaveGaps ?? written !== undefined)
    for (const { evidence, file, position, message } of this.#gaps) {
      const verdict = verdictOn({ ...evidence, gapCause })
      if (verdict === 'sound') continue
      const causes = evidence.finding === 'gap' ? 'compacted or mirrored' : 'compacted'
      const end = verdict === 'suspect' ? `, and the topic is not known to be ${causes}` : this.#consequenceOf(verdict)
      this.#findings.fault(file, `${message}${end}`, position)
    }
  }

  async #judgeOrphans(): Promise<void> {
    const { files, isMoving } = this.#options
    const { name, path } = this.#directory
    for (const baseOffset of this.#directory.files.orphans) {
      const verdict = verdictOn(evidenceOfOrphan(this.#log, baseOffset))
      if (verdict === 'sound') continue
      // The listing may have caught a running broker between two of a segment's files.
      if (isMoving && !(await PartitionFiles.list(files, path)).orphans.includes(baseOffset)) continue
      const consequence = verdict === 'torn' ? '; the next start removes them' : this.#consequenceOf(verdict)
      const file = `${name}/${segmentFileName(baseOffset, 'log')}`
      this.#findings.fault(file, `The segment is missing, and only its indexes are left${consequence}`)
    }
  }

  async #snapshots(): Promise<void> {
    const { findings, isMoving } = this.#options
    for (const offset of this.#directory.files.snapshots) {
      const each = segmentFileName(offset, 'snapshot')
      const file = `${this.#directory.name}/${each}`
      const bytes = await readFile(join(this.#directory.path, each)).catch(() => undefined)
      if (bytes === undefined) continue // removed meanwhile
      const entries = decodeProducerSnapshot(bytes)
      if (entries === undefined) findings.fault(file, 'The producer snapshot is corrupt: its CRC or length is wrong')
      const beyond = entries?.find(({ lastOffset }) => lastOffset >= offset)
      if (beyond !== undefined) {
        findings.fault(
          file,
          `The snapshot at offset ${offset} has producer ${beyond.producerId} at the later offset ${beyond.lastOffset}`,
        )
      }
      const end = this.#logEndOffset
      if (offset > end && !isMoving)
        findings.fault(file, `The snapshot is at offset ${offset}, but the log ends at ${end}`)
    }
  }

  /** Exclusive. */
  get #logEndOffset(): number {
    return Math.max(this.#endOffset, this.#directory.segments.at(-1)?.baseOffset ?? 0)
  }

  /** Checks this partition's entries in the directory's checkpoints. */
  #offsets(): void {
    const { findings, isMoving } = this.#options
    const { name } = this.#directory
    if (this.#directory.topic === metadataTopic) return
    const end = this.#logEndOffset
    const { recoveryPoint, logStartOffset, highWatermark } = this.#known
    const report = (file: string, what: string, offset: number) => {
      if (!isMoving)
        findings.fault(file, `The ${what} of ${name} is ${offset}, but its log ends at ${end}: records are missing`)
    }
    if (verdictOn({ finding: 'end of log', isSynced: end < recoveryPoint }) !== 'sound')
      report(recoveryPointFile, 'recovery point', recoveryPoint)
    if (logStartOffset > end) report(logStartFile, 'log start offset', logStartOffset)
    if (highWatermark > end) report(highWatermarkFile, 'high watermark', highWatermark)
    const epochs = `${name}/leader-epoch-checkpoint`
    const last = this.#epochs.at(-1)
    if (last !== undefined && last.startOffset > end && !isMoving) {
      findings.fault(epochs, `Epoch ${last.epoch} begins at offset ${last.startOffset}, but the log ends at ${end}`)
    }
  }
}
