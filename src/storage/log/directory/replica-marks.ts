import { join } from 'node:path'
import { Coalesced, type LeaderEpoch, type Offset, type ProducerId, type Uuid } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import type { Files, Timers } from '../../../foundation/platform/index.ts'
import type { DirectoryFiles } from '../log-share.ts'
import { linesInTurns, readLines } from './checkpoint-files.ts'

export const marksFile = { name: 'replica-marks-checkpoint', version: 1, isRemovedIfEmpty: false }

/** Why a replica may have lost records that it acknowledged. */
export type DoubtReason = 'directory' | 'unsynced' | 'cut' | 'files-missing' | 'damaged'

export interface Marks {
  /** The id in `partition.metadata`, to detect a change of that file. */
  readonly topicId?: Uuid | undefined
  readonly doubt?: DoubtReason | undefined
  /** The log may acknowledge records before it syncs them. A crash turns this into doubt. */
  readonly isUnsynced?: true | undefined
  /** Base offset of a segment in which damage was found. Every start checks it until the log is repaired. */
  readonly damagedSegment?: Offset | undefined
  /** The directory's journal was damaged. The log is not loaded until it has another replica, or `log repair` has run. */
  readonly awaitsRepair?: true | undefined
  /** See `CheckedSegment`. The mark stays until the topic's settings are known, which decide whether a gap is possible. */
  readonly gapOffset?: Offset | undefined
  /**
   * True if the topic is or was mirrored or compacted, so the log may skip offsets. Undefined in the directory of an
   * earlier release. It is also true once the loss of segments has been accepted.
   */
  readonly mayHaveGaps?: boolean | undefined
  /** The store has the records below this offset, as far as this replica last knew. */
  readonly uploadedOffset?: Offset | undefined
  /** The log's segments with records at a clean stop, and else a lower bound. See `integrity/removed-segments.ts`. */
  readonly segmentCount?: number | undefined
  /** The base offset of the last segment that a lower bound covers. Undefined if the count is of all. An earlier release drops it. */
  readonly lastCountedOffset?: Offset | undefined
  /** When the scrubber began its last pass that found nothing, in milliseconds since 1970. */
  readonly scrubbedMs?: number | undefined
  /** The log ends these when it leads, if they are still open. An earlier release drops the mark. */
  readonly cutTransactions?: readonly CutTransaction[] | undefined
  /** The log's end before a repair. A leader goes on from there, or groups would skip new records. An earlier release drops it. */
  readonly cutEndOffset?: Offset | undefined
  /** See `LogManager.noteAssigned`. An earlier release drops it when it stores the marks. */
  readonly assignment?: Assignment | undefined
}

export type SegmentCount = Pick<Marks, 'segmentCount' | 'lastCountedOffset'>

/** The metadata that last assigned a replica to this broker. */
export interface Assignment {
  readonly topicId: Uuid
  /** In the metadata's history. The log only stores it. */
  readonly position: string
  readonly leaderEpoch: LeaderEpoch
}

/** A transaction that has no marker before a cut. See `integrity/cut-transactions.ts`. */
export interface CutTransaction {
  readonly producerId: ProducerId
  readonly firstOffset: Offset
  /** 'unknown' is treated as 'abort', and only `log repair` notes it. 'open': it had not ended, so its coordinator still ends it. */
  readonly result: 'commit' | 'abort' | 'unknown' | 'open'
}

const none: Marks = {}

/** True if a log with these settings may be given batches that skip offsets, by a mirror or by a compacting leader. */
export function mayCopyGaps({ wasMirrored, cleanupPolicy }: TopicConfig): boolean {
  return wasMirrored || cleanupPolicy.compact
}

/**
 * A directory's `replica-marks-checkpoint`, with lines `<topic> <partition> <key>=<value>...`. A reader ignores unknown
 * keys. Marks change in memory, and only through the named transitions; `save` makes them durable.
 */
export class ReplicaMarks {
  readonly #marks = new Map<string, Marks>()
  readonly #saves: Coalesced
  #changes = 0
  #savedChanges = 0

  /** `guard` runs each write, and takes the directory offline if it fails. */
  constructor(
    files: Pick<DirectoryFiles, 'saveLines'>,
    timers: Timers,
    guard: (write: () => Promise<void>) => Promise<void>,
  ) {
    const write = async () => {
      const changes = this.#changes
      await files.saveLines(marksFile, await linesInTurns(timers, new Map(this.#marks), textOf))
      this.#savedChanges = changes
    }
    this.#saves = new Coalesced(() => guard(write))
  }

  async read(files: Files, directory: string, isOwn: (name: string) => boolean): Promise<void> {
    for (const [name, marks] of await readMarks(files, directory)) if (isOwn(name)) this.#marks.set(name, marks)
  }

  names(): string[] {
    return [...this.#marks.keys()]
  }

  get(name: string): Marks {
    return this.#marks.get(name) ?? none
  }

  // Doubt and damage

  /** The first reason stays, unless the new one is 'damaged', which also says that cut records are being kept. */
  doubt(name: string, reason: DoubtReason): void {
    if (reason === 'damaged' || this.get(name).doubt === undefined) this.#set(name, { doubt: reason })
  }

  /** The replica is in sync again. */
  clearDoubt(name: string): void {
    this.#set(name, { doubt: undefined })
  }

  /** Every load checks all batches from the segment at `baseOffset` on, until one succeeds or the log is cut. */
  checkFrom(name: string, baseOffset: Offset | undefined): void {
    this.#set(name, { damagedSegment: baseOffset })
  }

  /** A load has succeeded, or a repair is about to cut the damage off. */
  endCheck(name: string): void {
    this.#set(name, { damagedSegment: undefined })
  }

  awaitRepair(name: string): void {
    this.#set(name, { awaitsRepair: true })
  }

  /** Another replica or the operator has taken responsibility for the records of a damaged journal. */
  stopAwaitingRepair(name: string): void {
    this.#set(name, { awaitsRepair: undefined })
  }

  /** Recovery has found a gap before the last batch, which can't be judged without the topic's settings. */
  deferGap(name: string, gapOffset: Offset): void {
    this.#set(name, { gapOffset })
  }

  /** Returns the offset of `deferGap`, and removes the mark. */
  takeGap(name: string): Offset | undefined {
    const { gapOffset } = this.get(name)
    this.#set(name, { gapOffset: undefined })
    return gapOffset
  }

  /** A repair or a start is about to cut off markers. An earlier attempt had more files to go by, so its results stay. */
  noteCutTransactions(name: string, transactions: readonly CutTransaction[]): void {
    const earlier = this.get(name).cutTransactions ?? []
    const isNew = ({ producerId, firstOffset, result }: CutTransaction) =>
      result !== 'open' && !earlier.some((each) => each.producerId === producerId && each.firstOffset === firstOffset)
    const added = transactions.filter(isNew)
    if (added.length > 0) this.#set(name, { cutTransactions: [...earlier, ...added] })
  }

  /** Every transaction that began below `stableOffset` has a marker that no truncation or crash can take. */
  settleCutTransactions(name: string, stableOffset: Offset): void {
    if (this.get(name).cutTransactions?.every(({ firstOffset }) => firstOffset < stableOffset))
      this.#set(name, { cutTransactions: undefined })
  }

  /** Drops all notes but `kept`, because a leader has the real markers. */
  forgetCutTransactions(name: string, kept: readonly CutTransaction[] = []): void {
    this.#set(name, { cutTransactions: kept.length === 0 ? undefined : kept })
  }

  noteCutEnd(name: string, endOffset: Offset): void {
    if (endOffset > (this.get(name).cutEndOffset ?? 0)) this.#set(name, { cutEndOffset: endOffset })
  }

  settleCutEnd(name: string, flushedOffset: Offset): void {
    if (flushedOffset >= (this.get(name).cutEndOffset ?? Infinity)) this.#set(name, { cutEndOffset: undefined })
  }

  /** Must be durable before the log acknowledges a record that it hasn't synced. */
  beginUnsynced(name: string): void {
    this.#set(name, { isUnsynced: true })
  }

  /** The log is synced, and from now on syncs before it acknowledges. */
  endUnsynced(name: string): void {
    this.#set(name, { isUnsynced: undefined })
  }

  // Facts about a log's files

  /** The first id stays, so that a later change of `partition.metadata` shows. */
  noteTopicId(name: string, topicId: Uuid): void {
    if (this.get(name).topicId === undefined) this.#set(name, { topicId })
  }

  /** The files that the id belonged to have left this directory. */
  forgetTopicId(name: string): void {
    this.#set(name, { topicId: undefined, mayHaveGaps: undefined })
    this.noteSegmentCount(name, {})
  }

  /** Once the mark is true it outlasts a change of the topic's settings, as the gaps do. */
  noteGaps(name: string, mayHaveGaps: boolean): void {
    if (this.get(name).mayHaveGaps !== true) this.#set(name, { mayHaveGaps })
  }

  /** Pass no count before the log's files change. */
  noteSegmentCount(name: string, { segmentCount, lastCountedOffset }: SegmentCount): void {
    this.#set(name, { segmentCount, lastCountedOffset })
  }

  noteUploaded(name: string, endOffset: Offset): void {
    this.#set(name, { uploadedOffset: endOffset > 0 ? endOffset : undefined })
  }

  noteScrubbed(name: string, scrubbedMs: number): void {
    this.#set(name, { scrubbedMs })
  }

  /** The upload, the scrub and the repair were those of another log of this name. */
  forgetProgress(name: string): void {
    this.#set(name, {
      uploadedOffset: undefined,
      scrubbedMs: undefined,
      cutTransactions: undefined,
      cutEndOffset: undefined,
    })
  }

  // Replicas that come and go

  noteAssigned(name: string, assignment: Assignment): void {
    this.#set(name, { assignment })
  }

  /** The replica is moving here from `source`. */
  copyFrom(name: string, source: ReplicaMarks): void {
    this.#set(name, source.get(name))
  }

  /**
   * The log's files are deleted. Doubt stays, because the node may get a new replica of the partition. Returns true if
   * the removed marks would stop that replica, and so must be saved.
   */
  noteDeleted(name: string): boolean {
    this.forgetTopicId(name)
    this.#set(name, { assignment: undefined })
    this.forgetProgress(name)
    return this.#set(name, { damagedSegment: undefined, awaitsRepair: undefined, gapOffset: undefined })
  }

  /** The node no longer has the partition. */
  forget(name: string): void {
    if (this.#marks.delete(name)) this.#changes++
  }

  get hasUnsavedChanges(): boolean {
    return this.#savedChanges < this.#changes
  }

  /** Makes all changes so far durable. Writes nothing if there are none, unless `always`. */
  async save(always = false): Promise<void> {
    if (always || this.hasUnsavedChanges) await this.#saves.run()
  }

  /** Undefined removes a mark. Returns true if anything changed. */
  #set(name: string, change: Marks): boolean {
    const before = this.get(name)
    if ((Object.keys(change) as (keyof Marks)[]).every((key) => change[key] === before[key])) return false
    const after = { ...before, ...change }
    if (Object.values(after).every((value) => value === undefined)) this.#marks.delete(name)
    else this.#marks.set(name, after)
    this.#changes++
    return true
  }
}

/** The stored marks, by partition name. */
export async function readMarks(files: Files, directory: string): Promise<Map<string, Marks>> {
  const marks = new Map<string, Marks>()
  for (const line of await readLines(files, join(directory, marksFile.name), marksFile.version)) {
    const [topic, partition, ...fields] = line.split(' ')
    marks.set(`${topic}-${partition}`, marksOf(fields))
  }
  return marks
}

/** Runs for every partition whenever a topic is created, so it makes few objects. */
function textOf(marks: Marks): string {
  const { assignment } = marks
  const fields: string[] = []
  const add = (key: string, value: string | number | boolean | undefined): void => {
    if (value !== undefined) fields.push(`${key}=${value}`)
  }
  add('id', marks.topicId)
  add('doubt', marks.doubt)
  add('unsynced', marks.isUnsynced)
  add('damaged', marks.damagedSegment)
  add('held', marks.awaitsRepair)
  add('gap', marks.gapOffset)
  add('sparse', marks.mayHaveGaps)
  add('segments', marks.segmentCount)
  add('counted', marks.lastCountedOffset)
  add('scrubbed', marks.scrubbedMs)
  add('uploaded', marks.uploadedOffset)
  add('ending', marks.cutTransactions?.map((each) => `${each.producerId}@${each.firstOffset}@${each.result}`).join(','))
  add('resumes', marks.cutEndOffset)
  add('assigned', assignment && `${assignment.topicId}@${assignment.position}@${assignment.leaderEpoch}`)
  return fields.join(' ')
}

function marksOf(fields: readonly string[]): Marks {
  const values = Object.fromEntries(fields.map((field) => field.split('=')))
  const { id, doubt, unsynced, damaged, held, gap, sparse, segments, counted } = values
  const { scrubbed, uploaded, ending, resumes, assigned } = values
  const [topicId, position, epoch = -1] = assigned?.split('@') ?? []
  return {
    assignment: position === undefined ? undefined : { topicId, position, leaderEpoch: Number(epoch) as LeaderEpoch },
    topicId: id,
    doubt,
    isUnsynced: unsynced === undefined ? undefined : true,
    damagedSegment: damaged === undefined ? undefined : Number(damaged),
    awaitsRepair: held === undefined ? undefined : true,
    gapOffset: gap === undefined ? undefined : Number(gap),
    mayHaveGaps: sparse === undefined ? undefined : sparse === 'true',
    segmentCount: segments === undefined ? undefined : Number(segments),
    lastCountedOffset: counted === undefined ? undefined : Number(counted),
    uploadedOffset: uploaded === undefined ? undefined : Number(uploaded),
    scrubbedMs: scrubbed === undefined ? undefined : Number(scrubbed),
    cutEndOffset: resumes === undefined ? undefined : Number(resumes),
    cutTransactions: ending?.split(',').map(cutTransactionOf),
  }
}

function cutTransactionOf(text: string): CutTransaction {
  const [producerId, firstOffset, result] = text.split('@')
  return {
    producerId: Number(producerId) as ProducerId,
    firstOffset: Number(firstOffset),
    result: result as CutTransaction['result'],
  }
}
