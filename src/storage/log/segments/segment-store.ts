import { join } from 'node:path'
import { assert, type Offset, type Uuid } from '../../../foundation/base/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'
import { partitionMetadataFile, partitionMetadataText, writeEpochs } from '../directory/checkpoint-files.ts'
import type { LogEnvironment, LogHost } from '../environment.ts'
import type { EpochEntry } from '../epoch-cache.ts'
import { removeOwnFile } from '../own-files.ts'
import { snapshotName } from '../producers/producer-replay.ts'
import type { BufferedFile, SharedMemory } from './buffered-file.ts'
import type { FileContent, PooledFile } from './handle-pool.ts'
import { PartitionFiles } from './partition-files.ts'
import { Segment, type SegmentEnd, type SegmentLimits } from './segment.ts'
import { replaceSegments } from './segment-replacement.ts'

/** A closed segment, with the state that must be durable before its records count as flushed. */
interface RolledSegment {
  readonly segment: Segment
  readonly snapshotOffset: Offset
  readonly snapshot: FileContent
}

/**
 * The files of one partition: its segments in offset order, and the producer snapshots. The last segment takes appends.
 * The store tracks which changes are not durable yet. `LocalLog` runs one asynchronous call at a time, while appends go
 * on.
 */
export class SegmentStore {
  readonly #environment: LogEnvironment
  #directory: string
  #host: LogHost
  readonly #topicId: Uuid
  readonly #onSyncWanted: () => void
  readonly #onRewriteFailed: (error: unknown) => void
  readonly #segments: Segment[]
  /** The last of `#segments`. Appends don't touch the array. */
  #active: Segment | undefined
  #hasFiles: boolean
  #hasDirectory: boolean
  #sizeBytes = 0
  #rewrites = 0
  #rewriting: Promise<unknown> | undefined
  /**
   * Oldest first. A segment counts as rolled until its indexes are stored. Before that they exist only in memory, so the
   * cache of indexes must not get the segment: it could drop them.
   */
  #rolled: RolledSegment[] = []
  /** The compacted segment that is being put in place. Its indexes are not stored yet either. */
  #replacement: Segment | undefined
  #newFiles: PooledFile[] = []
  #changedNames = 0
  #syncedNames = 0
  #mustSyncParent = false
  #snapshotOffset: Offset
  /** The rolls whose snapshot could not be stored. */
  #lostSnapshots: readonly Offset[] = []

  /** `segments` may be empty. `snapshotOffset` is the newest snapshot's offset, or -1 if there is none. */
  constructor(options: {
    readonly environment: LogEnvironment
    readonly host: LogHost
    readonly directory: string
    readonly topicId: Uuid
    readonly segments: Segment[]
    readonly snapshotOffset: Offset
    /** Too many files are open in the node: one with unsynced bytes can be closed once they are synced. */
    readonly onSyncWanted: () => void
    /** A truncation or a compaction has failed halfway, so the files no longer match the segments. No read has resumed yet. */
    readonly onRewriteFailed: (error: unknown) => void
  }) {
    this.#environment = options.environment
    this.#host = options.host
    this.#directory = options.directory
    this.#topicId = options.topicId
    this.#onSyncWanted = options.onSyncWanted
    this.#onRewriteFailed = options.onRewriteFailed
    this.#segments = options.segments
    this.#hasFiles = options.segments.length > 0
    this.#hasDirectory = this.#hasFiles
    this.#active = options.segments.at(-1)
    if (this.#active !== undefined) this.#active.log.onSyncWanted = this.#onSyncWanted
    this.#snapshotOffset = options.snapshotOffset
    for (const segment of options.segments) this.#sizeBytes += segment.sizeBytes
  }

  /** The partition's directory. */
  get directory(): string {
    return this.#directory
  }

  get segments(): readonly Segment[] {
    return this.#segments
  }

  /** The segment that takes appends. */
  get active(): Segment {
    const active = this.#active
    assert(active !== undefined, 'a log with files has a segment')
    return active
  }

  /** The directory and its files appear with the first append. */
  get hasFiles(): boolean {
    return this.#hasFiles
  }

  /** True if the directory exists, or its creation was attempted. */
  get hasDirectory(): boolean {
    return this.#hasDirectory
  }

  /** An append opens no file. */
  get isActiveOpen(): boolean {
    return this.#active?.log.isOpen === true
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Counts truncations, compactions and changes of directory. A read that overlaps one is repeated. */
  get rewrites(): number {
    return this.#rewrites
  }

  /** Set while a compaction renames files or a truncation cuts them. No read may begin until it has resolved. */
  get rewriting(): Promise<unknown> | undefined {
    return this.#rewriting
  }

  /** The closed segments, up to the first one that waits for a sync to store its indexes and snapshot. */
  get closed(): readonly Segment[] {
    // Retention may have removed a rolled segment before its sync.
    const open = this.#rolled.find(({ segment }) => this.has(segment))?.segment
    return this.#segments.slice(0, open === undefined ? -1 : this.#segments.indexOf(open))
  }

  /** Index of the segment that holds `offset`. */
  indexOf(offset: Offset): number {
    const segments = this.#segments
    let low = 0
    let high = segments.length - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (segments[middle]!.baseOffset <= offset) low = middle
      else high = middle - 1
    }
    return low
  }

  /** False for a segment that was removed or replaced. */
  has(segment: Segment): boolean {
    return this.#segments[this.indexOf(segment.baseOffset)] === segment
  }

  /** Marks the indexes of `segment` as recently used, so that the cache keeps them longer. */
  touchIndexes(segment: Segment): void {
    if (segment === this.#active || segment.indexes === undefined || !this.has(segment)) return
    if (segment === this.#replacement || this.#rolled.some((rolled) => rolled.segment === segment)) return
    this.#environment.indexCache.touch(segment)
  }

  // Appending

  /** Writes whole batches, which continue the log at `baseOffset`, to the active segment. `noteAppended` follows for each. */
  write(batches: Buffer, baseOffset: Offset): void {
    if (!this.#hasFiles) this.#createFiles(baseOffset)
    const { active } = this
    active.log.writeSync([batches], active.sizeBytes)
  }

  /** As `write`, for one batch that stays in `memory` until the segment writes it. See `BufferedFile.appendBehind`. */
  appendBehind(memory: SharedMemory, start: number, end: number, baseOffset: Offset, staysClosed: boolean): void {
    if (!this.#hasFiles) this.#createFiles(baseOffset)
    const { active } = this
    active.log.appendBehind(memory, start, end, active.sizeBytes, staysClosed)
  }

  /** Moves the end of the active segment over a batch, and notes it in the indexes. */
  noteAppended(view: BatchView, limits: SegmentLimits): void {
    const { active } = this
    const { sizeBytes } = view
    active.noteBatch(view, active.sizeBytes, limits)
    active.noteAppendTime()
    active.sizeBytes += sizeBytes
    this.#sizeBytes += sizeBytes
  }

  /** Creates the directory, `partition.metadata` and the first segment. The next sync makes them durable. */
  #createFiles(baseOffset: Offset): void {
    const { handles, platform } = this.#environment
    this.#hasDirectory = true
    platform.files.makeDirectorySync(this.directory)
    const segment = this.#createSegment(baseOffset)
    const metadata = handles.file(join(this.directory, partitionMetadataFile))
    try {
      metadata.writeSync([partitionMetadataText(this.#topicId)], 0)
    } catch (error) {
      // An empty segment stays behind. The next append uses it again, and a start removes it.
      segment.retire()
      metadata.discard()
      throw error
    }
    this.#newFiles.push(metadata)
    this.#activate(segment)
    this.#changedNames++
    this.#hasFiles = true
    this.#mustSyncParent = true
  }

  #activate(segment: Segment): void {
    this.#segments.push(segment)
    this.#active = segment
  }

  #createSegment(baseOffset: Offset): Segment {
    const segment = Segment.empty(this.#environment, this.directory, baseOffset, this.#environment.platform.clock.now())
    segment.log.createSync()
    segment.log.onSyncWanted = this.#onSyncWanted
    return segment
  }

  /**
   * Closes the active segment and begins the next at `baseOffset`. The next sync stores the closed segment's indexes
   * and the producer `snapshot`.
   */
  roll(baseOffset: Offset, snapshot: FileContent): void {
    if (!this.#hasFiles) {
      this.#createFiles(baseOffset)
      return
    }
    const old = this.active
    // These steps may fail. Only the active segment has bytes behind.
    old.log.writeBehindSync()
    // Without an index file, the loss of the first segment would look like retention.
    if (this.#segments.length === 1 && this.#environment.isInCluster) old.createIndexFile()
    const next = this.#createSegment(baseOffset)
    old.noteEnd()
    this.#rolled.push({ segment: old, snapshotOffset: baseOffset, snapshot })
    this.#activate(next)
    this.#changedNames++
  }

  // Syncing

  /**
   * Makes durable all that there is when this is called: contents first, then the names that lead to them. `epochs` are
   * stored, too, when there are some.
   */
  async sync(epochs: readonly EpochEntry[] | undefined): Promise<void> {
    const active = this.#active
    if (active === undefined) return
    const { files } = this.#environment.platform
    const rolled = [...this.#rolled]
    const newFiles = this.#newFiles
    const changedNames = this.#changedNames
    const mustSyncParent = this.#mustSyncParent
    this.#newFiles = []
    this.#mustSyncParent = false
    for (const { segment, snapshotOffset, snapshot } of rolled) {
      if (this.has(segment)) {
        await segment.log.sync()
        await segment.storeIndexes()
        await segment.storeAborted()
      }
      // A snapshot can be read only once, so a sync after a full disk must not try it again.
      this.#rolled.shift()
      this.touchIndexes(segment)
      try {
        await this.storeSnapshot(snapshotOffset, snapshot)
      } catch (error) {
        this.#lostSnapshots = [...this.#lostSnapshots, snapshotOffset]
        throw error
      }
    }
    // Nothing else may name the new segment for some seconds, so its loss would leave a log that looks whole.
    if (rolled.length > 0 && this.#environment.isInCluster) active.createIndexFile()
    // A new directory has two files, which are synced side by side: its first record waits for the disk often enough.
    await Promise.all([active.log.sync(), ...newFiles.map((file) => file.sync())])
    for (const file of newFiles) file.discard()
    await Promise.all([
      this.#syncNames(changedNames, epochs),
      mustSyncParent ? files.syncDirectory(this.#host.path) : undefined,
    ])
  }

  /** Epochs beside a torn `partition.metadata` would look like a directory of Apache Kafka, so that file comes first. */
  async storeEpochs(epochs: readonly EpochEntry[]): Promise<void> {
    await Promise.all(this.#newFiles.map((file) => file.sync()))
    await writeEpochs(this.#environment.platform.files, this.directory, epochs)
  }

  /** Syncs the directory's entries. Storing the epochs includes that sync. */
  async #syncNames(changedNames: number, epochs: readonly EpochEntry[] | undefined): Promise<void> {
    const { files } = this.#environment.platform
    if (epochs !== undefined) await writeEpochs(files, this.directory, epochs)
    else if (this.#syncedNames < changedNames) await files.syncDirectory(this.directory)
    this.#syncedNames = Math.max(this.#syncedNames, changedNames)
  }

  /** Stores indexes and producer state, so that a start needn't scan records. `sync` makes them durable. */
  async storeState(endOffset: Offset, snapshot: () => FileContent): Promise<void> {
    this.active.noteEnd()
    if (await this.active.storeIndexes()) this.#changedNames++
    if (this.#snapshotOffset === endOffset) return
    for (const { segment } of this.#rolled.filter(({ segment }) => this.has(segment))) {
      // The snapshot may have the offset of a roll, and then tells a start that the earlier segments are synced.
      await segment.log.sync()
      await segment.storeAborted()
    }
    await this.active.storeAborted()
    await this.storeSnapshot(endOffset, snapshot())
    this.#changedNames++
  }

  /** The offset of the newest stored snapshot; -1 if there is none. */
  get snapshotOffset(): Offset {
    return this.#snapshotOffset
  }

  /** As `storeState`, for a log that is synced up to `endOffset` and may get appends meanwhile. Durable when it resolves. */
  async storeIdleState(endOffset: Offset, snapshot: FileContent): Promise<void> {
    const { files } = this.#environment.platform
    const { active } = this
    await active.storeIndexes()
    await active.storeAborted()
    await this.storeSnapshot(endOffset, snapshot)
    await files.syncDirectory(this.directory)
    const needed = new Set([endOffset, ...this.#segments.map(({ baseOffset }) => baseOffset)])
    for (const offset of (await PartitionFiles.list(files, this.directory)).snapshots) {
      if (!needed.has(offset)) await removeOwnFile(this.#environment, join(this.directory, snapshotName(offset)))
    }
  }

  /** The next sync of the directory makes its name durable. */
  async storeSnapshot(offset: Offset, content: FileContent): Promise<void> {
    await this.#environment.handles.store(join(this.directory, snapshotName(offset)), content)
    this.#snapshotOffset = offset
  }

  /** True if the roll at `offset` could not store its snapshot. The segment before it counts as closed all the same. */
  hasLostSnapshot(offset: Offset): boolean {
    return this.#lostSnapshots.includes(offset)
  }

  /** True if a log that began at `offset` would have no usable snapshot, because that of a roll is lost or not written yet. */
  lacksSnapshotFrom(offset: Offset): boolean {
    const unstored = [...this.#lostSnapshots, ...this.#rolled.map(({ snapshotOffset }) => snapshotOffset)]
    return this.#snapshotOffset < offset && unstored.includes(offset)
  }

  /** Stores the producer state at the log end, on a full disk where `sync` may have stopped halfway. Durable when it resolves. */
  async storeLastSnapshot(endOffset: Offset, snapshot: () => FileContent): Promise<void> {
    const { files } = this.#environment.platform
    for (const segment of this.#segments.slice(this.closed.length)) {
      await segment.log.sync()
      await segment.storeAborted()
    }
    await this.storeSnapshot(endOffset, snapshot())
    await files.syncDirectory(this.directory)
  }

  /** The newest snapshot that is stored is at `offset`; -1: there is none. */
  noteSnapshot(offset: Offset): void {
    this.#snapshotOffset = offset
  }

  /** Returns the offsets of the remaining snapshots. */
  async removeSnapshotsAbove(offset: Offset): Promise<readonly Offset[]> {
    const { files } = this.#environment.platform
    const { snapshots } = await PartitionFiles.list(files, this.directory)
    for (const above of snapshots.filter((each) => each > offset)) {
      await removeOwnFile(this.#environment, join(this.directory, snapshotName(above)))
    }
    if (this.#snapshotOffset > offset) this.#snapshotOffset = -1
    return snapshots.filter((each) => each <= offset)
  }

  /** Replaces damaged batches with `bytes`, their sound copy. Durable when it resolves. */
  async overwrite(segment: Segment, bytes: Buffer, position: number): Promise<void> {
    await segment.log.write([bytes], position)
    await segment.log.sync()
    segment.timestampCheck.noteUnchecked(position)
    // Indexes that were rebuilt from the damaged segment end at the damage, and were not stored.
    if (this.closed.includes(segment)) {
      this.#environment.indexCache.forget(segment)
      segment.forgetBatches()
    }
    this.noteRewritten(segment)
  }

  /** Files of `segment` were corrected in place. Reads in flight are repeated, and a move compares its copy again. */
  noteRewritten(segment: Segment): void {
    this.#rewrites++
    this.touchIndexes(segment)
  }

  // Removing

  /** Runs `cut`, which truncates the files and sets the log's new end. Reads that are under way are repeated after it. */
  async whileTruncating(cut: () => Promise<void>): Promise<void> {
    this.#rewrites++
    this.#changedNames++
    await this.#whileRewriting(cut())
  }

  /** Keeps reads waiting until `change` has ended. */
  #whileRewriting<T>(change: Promise<T>): Promise<T> {
    const ended = change
      .catch((error: unknown) => {
        this.#onRewriteFailed(error)
        throw error
      })
      .finally(() => {
        this.#rewriting = undefined
      })
    this.#rewriting = ended.catch(() => {})
    return ended
  }

  /** Removes the segments after `cut`, last first, then truncates `cut` at `end`. */
  async truncateTo(cut: Segment, end: SegmentEnd): Promise<void> {
    await this.#prepareRemoval(end.endOffset)
    while (this.active !== cut) await this.#removeLast()
    this.#rolled = this.#rolled.filter(({ segment }) => segment !== cut && this.#segments.includes(segment))
    this.#environment.indexCache.forget(cut)
    this.#sizeBytes -= await cut.truncateTo(end)
  }

  /** Removes every segment, from the last on, and begins anew at `offset`. `whileEmpty` runs in between. */
  async startAfresh(offset: Offset, whileEmpty?: () => Promise<void>): Promise<void> {
    await this.#prepareRemoval(this.#segments[0]?.baseOffset ?? -1)
    while (this.#segments.length > 0) await this.#removeLast()
    this.#rolled = []
    await this.removeSnapshotsAbove(-1)
    if (whileEmpty !== undefined) await whileEmpty()
    if (!this.#hasFiles) {
      this.#createFiles(offset)
      return
    }
    this.#activate(this.#createSegment(offset))
    this.#changedNames++
  }

  /** A snapshot vouches for the `.txnindex` files below it, so it must be gone durably before one of them goes. */
  async #prepareRemoval(offset: Offset): Promise<void> {
    if (this.#segments.every(({ aborted }) => aborted.count === 0)) return
    await this.removeSnapshotsAbove(offset)
    await this.#environment.platform.files.syncDirectory(this.directory)
  }

  async #removeLast(): Promise<void> {
    const segment = this.#segments.pop()
    this.#active = this.#segments.at(-1)
    assert(segment !== undefined, 'there is a segment to remove')
    this.#sizeBytes -= segment.sizeBytes
    this.#environment.indexCache.forget(segment)
    await segment.remove()
  }

  /** Takes the first `count` segments, not all, out of use; their files are removed after `delayMs`. */
  async removeFirst(count: number, delayMs: number): Promise<void> {
    const renamed: string[] = []
    try {
      for (const segment of this.#segments.splice(0, count)) {
        this.#sizeBytes -= segment.sizeBytes
        this.#environment.indexCache.forget(segment)
        renamed.push(...(await segment.renameToDeleted()))
      }
    } finally {
      this.#changedNames++
      this.#host.remover.removeLater(renamed, delayMs)
    }
  }

  /**
   * Replaces the closed neighbours `old` with their compacted form. Their files are removed after `delayMs`. Durable
   * when it resolves.
   */
  async replace(old: readonly Segment[], cleaned: Segment, delayMs: number): Promise<void> {
    const first = this.#segments.indexOf(old[0]!)
    assert(first >= 0 && this.#segments[first + old.length - 1] === old.at(-1), 'the segments are neighbours')
    cleaned.endOffset = this.#segments[first + old.length]!.baseOffset
    if (old.some(({ timestampCheck }) => !timestampCheck.areHeadersRight)) cleaned.timestampCheck.noteUnchecked(0)
    // All in one turn: new reads wait for the renames, and reads in flight are repeated.
    this.#rewrites++
    for (const segment of old) {
      segment.retire()
      this.#environment.indexCache.forget(segment)
      this.#sizeBytes -= segment.sizeBytes
    }
    this.#sizeBytes += cleaned.sizeBytes
    this.#segments.splice(first, old.length, cleaned)
    this.#replacement = cleaned
    const onReplaced = (paths: readonly string[]) => this.#host.remover.removeLater(paths, delayMs)
    await this.#whileRewriting(replaceSegments(this.#environment, old, cleaned, onReplaced))
    this.#replacement = undefined
    await cleaned.timestampCheck.store()
    this.touchIndexes(cleaned)
  }

  /** See `LocalLog.useDirectory`. Reads in flight are done again. */
  useDirectory(host: LogHost, directory: string, logFiles: readonly BufferedFile[]): void {
    this.#rewrites++
    this.#host = host
    this.#directory = directory
    for (const file of this.#newFiles.splice(0)) file.discard()
    for (const [i, segment] of this.#segments.entries()) segment.useDirectory(directory, logFiles[i]!)
  }

  /** No index is looked up any more. */
  forgetIndexes(): void {
    for (const segment of this.#segments) this.#environment.indexCache.forget(segment)
  }

  /** No file is used any more: each is closed after the last call on it. */
  discardFiles(): void {
    for (const segment of this.#segments) segment.log.discard()
  }
}
