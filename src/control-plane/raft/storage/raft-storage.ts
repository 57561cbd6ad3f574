/**
 * Stores a node's Raft entries, its vote and its snapshot in a key-value store, which is LevelDB outside tests.
 *
 * Raft is safe only if a node never forgets a vote or an entry that it has confirmed. But LevelDB opens without an error after
 * damage that has cost it synced writes, so we cannot rely on the store alone. Each entry carries its own checksum and that of
 * the entry before it. And a separate file, `quorum-state`, notes the term, the vote and the last durable entry. `load.ts`
 * compares the two at each start.
 *
 * Say that the file names entry 500, and the store ends at 480. The node then knows that it has lost entries, and does not vote
 * as if it had them. The file must never claim more than the store has, so it is written after the store, and lowered before
 * entries are replaced. A new vote goes into the file at once. For entries the file may lag by 100 ms or 256 entries, which
 * spares each commit a second sync.
 *
 * All writes go through one queue: each starts when the one before it has finished. After a failed write or sync nobody knows
 * what is on the disk. So nothing more is written, and every later call rejects with the first error. There are two exceptions:
 *
 * - On a full disk, if `setFullDiskPolicy` allows it, the write blocks the queue until there is room. The store is then
 *   reopened and verified, and the write is repeated. That is safe, because nothing of it was acknowledged, and a repeat
 *   changes nothing.
 * - Without a free file descriptor, the write of `quorum-state` waits for one. To Raft that looks like a slow disk.
 */
import { crc32 } from 'node:zlib'
import { assert, messageOf } from '../../../foundation/base/index.ts'
import { isDiskFull, isOutOfFiles, pause, type Timer, type Timers } from '../../../foundation/platform/index.ts'
import { MemoryLog } from '../core/memory-log.ts'
import type {
  Entry,
  HardState,
  LogIndex,
  LogView,
  Membership,
  PartialSnapshot,
  Ready,
  Snapshot,
  SnapshotChunk,
  Term,
} from '../core/types.ts'
import {
  chunkKey,
  crcOf,
  decodeChunk,
  encodeChunk,
  encodeChunkBytes,
  encodeEntry,
  encodeHardState,
  encodeManifest,
  encodePartialHeader,
  entryKey,
  formatKey,
  formatVersion,
  hardStateKey,
  type Manifest,
  manifestKey,
  manifestOf,
  partialKey,
  seal,
} from './encoding.ts'
import { RaftStorageError } from './errors.ts'
import { FullDisk, type FullDiskPolicy, type FullDiskRecovery } from './full-disk.ts'
import type { KeyValueOperation, KeyValueStore } from './key-value-store.ts'
import { type KeptPartial, loadState } from './load.ts'
import type { QuorumState, QuorumStateStore } from './quorum-state.ts'

export interface RaftStorageOptions {
  /** Closed by `RaftStorage.close`. */
  readonly store: KeyValueStore
  /** Undefined for a store that is not meant to survive its process. */
  readonly quorumState: QuorumStateStore | undefined
  readonly timers: Timers
  /**
   * Initial voters for an empty store, the same on all of them. An empty list joins an existing quorum, as a node with
   * a wiped disk must. Undefined refuses an empty store. Ignored once the store is formatted.
   */
  readonly bootstrap: Membership | undefined
  /** If omitted, a full disk is fatal like any other failure. */
  readonly recovery?: FullDiskRecovery
}

/** The parts of a `Ready` that go to the disk. */
export type Persistable = Pick<Ready, 'entriesToPersist' | 'hardState' | 'snapshot' | 'snapshotChunks'>

/** Maximum lag of the quorum-state file behind the log. It bounds how much a damaged log can lose unnoticed. */
const quorumStateDelayMs = 100
const quorumStateMaxLag = 256
const outOfFilesRetryMs = 100

const deletesPerBatch = 1000

/** The Raft state of one node on disk, mirrored in memory for the core. */
export class RaftStorage {
  #store: KeyValueStore
  /** True while waiting for disk space, and after that wait fails. */
  #isStoreClosed: boolean = false
  readonly #fullDisk: FullDisk
  readonly #quorumState: QuorumStateStore | undefined
  readonly #timers: Timers
  readonly #log: MemoryLog
  #hardState: HardState
  #notedHardState: HardState | undefined
  /** CRC of each stored entry, by index. */
  readonly #crcs: Map<LogIndex, number>
  /** CRC that the first entry after the snapshot links to. */
  #chainCrc: number
  #chunkCount: number
  /** First entry in the store, which may be one that the log in memory uses only as its base. */
  #firstStoredIndex: LogIndex
  /** The partly received snapshot, stored separately until it is complete. */
  #partial: KeptPartial | undefined
  /** Contents of the quorum-state file. */
  #recordedState: QuorumState | undefined
  #quorumStateTimer: Timer | undefined
  /** False during the start and the stop, which must end. */
  #waitsForFiles: boolean = false
  #queue: Promise<void> = Promise.resolve()
  #failure: RaftStorageError | undefined
  #failureListener: ((error: RaftStorageError) => void) | undefined

  /**
   * Reads and checks everything. Throws `RaftStorageError` when the store is damaged, has lost what it once had, is
   * newer than this program, or is empty with nothing to bootstrap; the store is then closed.
   */
  static async open(options: RaftStorageOptions): Promise<RaftStorage> {
    const { store, quorumState, bootstrap } = options
    try {
      if (bootstrap !== undefined) await formatIfEmpty(store, quorumState, bootstrap)
      const loaded = await loadState(store, await quorumState?.read(), quorumState !== undefined)
      const storage = new RaftStorage(options, loaded)
      if (quorumState !== undefined && loaded.recordedState === undefined)
        await storage.#enqueue(() => storage.#record())
      storage.#waitsForFiles = true
      return storage
    } catch (error) {
      await store.close().catch(() => undefined) // the first error is the one to tell
      throw asStorageError(error, 'Cannot open the Raft log')
    }
  }

  private constructor(options: RaftStorageOptions, loaded: Awaited<ReturnType<typeof loadState>>) {
    this.#store = options.store
    this.#fullDisk = new FullDisk(options.recovery, options.timers)
    this.#quorumState = options.quorumState
    this.#timers = options.timers
    this.#log = new MemoryLog(loaded.snapshot, loaded.entries)
    this.#hardState = loaded.hardState
    this.#crcs = loaded.crcs
    this.#chainCrc = loaded.manifest.chainCrc
    this.#chunkCount = loaded.manifest.chunkCount
    this.#firstStoredIndex = loaded.entries[0]?.index ?? ((loaded.snapshot.index + 1) as LogIndex)
    this.#recordedState = loaded.recordedState
    this.#partial = loaded.partial
  }

  /** The durable log. */
  get log(): LogView {
    return this.#log
  }

  /** The voters as of the last durable entry. */
  get membership(): Membership {
    return this.#log.membershipAt(this.#log.lastIndex)
  }

  get hardState(): HardState {
    return this.#hardState
  }

  /** The snapshot transfer that the core can resume. */
  get partialSnapshot(): PartialSnapshot | undefined {
    return this.#partial && { header: this.#partial.header, nextOffset: this.#partial.bytes }
  }

  /** Called at the first failure, including one of a background write. */
  onFailure(listener: (error: RaftStorageError) => void): void {
    this.#failureListener = listener
  }

  /** Enables waiting on a full disk. The policy may allow it only for a sole voter, which never replaces entries. */
  setFullDiskPolicy(policy: FullDiskPolicy): void {
    this.#fullDisk.setPolicy(policy)
  }

  /** A write waits until the disk has room. */
  get waitsForRoom(): boolean {
    return this.#fullDisk.isWaiting
  }

  /** Fails any write that waits for disk space or a file descriptor, and prevents new waits. */
  stopWaiting(): void {
    this.#waitsForFiles = false
    this.#fullDisk.stop()
  }

  /** Durable when it resolves; `log` and `hardState` show it from then on. */
  persist(ready: Persistable): Promise<void> {
    return this.#enqueue(() => this.#persist(ready))
  }

  /** Only the commit index moved: it is written with the next batch, as losing it costs nothing. */
  noteCommit(hardState: HardState): void {
    this.#notedHardState = hardState
  }

  async #persist(ready: Persistable): Promise<void> {
    const { entriesToPersist, hardState, snapshot, snapshotChunks } = ready
    const hasState = entriesToPersist.length > 0 || hardState !== undefined || snapshot !== undefined
    if (hasState) await this.#persistState(entriesToPersist, hardState, snapshot)
    // Chunks come after the snapshot: they may start another one and replace its chunks.
    for (const chunk of snapshotChunks) await this.#keepChunk(chunk)
  }

  async #persistState(
    entriesToPersist: readonly Entry[],
    hardState: HardState | undefined = this.#notedHardState,
    snapshot?: Snapshot,
  ): Promise<void> {
    this.#notedHardState = undefined
    const firstReplaced = snapshot !== undefined ? this.#firstStoredIndex : (entriesToPersist[0]?.index ?? Infinity)
    if (firstReplaced <= this.#log.lastIndex) await this.#recordBelow(firstReplaced as LogIndex, snapshot !== undefined)
    const operations: KeyValueOperation[] = []
    let lastIndex = this.#log.lastIndex
    let previousCrc = this.#crcAt(((entriesToPersist[0]?.index ?? lastIndex + 1) - 1) as LogIndex)
    const manifest = snapshot === undefined ? undefined : this.#manifestOfIncoming(snapshot)
    if (snapshot !== undefined && manifest !== undefined) {
      operations.push({ type: 'put', key: manifestKey, value: encodeManifest(manifest) })
      operations.push({ type: 'delete', key: partialKey })
      for (let i = 0; i < this.#chunkCount; i++) {
        operations.push({ type: 'delete', key: chunkKey(this.#log.snapshot.index, i) })
      }
      for (let index = this.#firstStoredIndex; index <= lastIndex; index++) {
        operations.push({ type: 'delete', key: entryKey(index) })
      }
      lastIndex = snapshot.index
      previousCrc = manifest.chainCrc
    }
    assert(previousCrc !== undefined, 'an entry follows one whose CRC is known')
    const newCrcs: number[] = []
    for (const entry of entriesToPersist) {
      const value = encodeEntry(entry, previousCrc)
      previousCrc = crcOf(value)
      newCrcs.push(previousCrc)
      operations.push({ type: 'put', key: entryKey(entry.index), value })
    }
    const newLastIndex = entriesToPersist.at(-1)?.index ?? lastIndex
    for (let index = newLastIndex + 1; index <= lastIndex; index++) {
      operations.push({ type: 'delete', key: entryKey(index as LogIndex) })
    }
    if (hardState !== undefined) operations.push({ type: 'put', key: hardStateKey, value: encodeHardState(hardState) })
    if (operations.length > 0) await this.#batch(operations, { sync: true })

    const isVoteChanged =
      hardState !== undefined &&
      (hardState.term !== this.#hardState.term || hardState.votedFor !== this.#hardState.votedFor)
    if (hardState !== undefined) this.#hardState = hardState
    if (snapshot !== undefined && manifest !== undefined) {
      this.#log.install(snapshot)
      this.#partial = undefined
      this.#crcs.clear()
      this.#chainCrc = manifest.chainCrc
      this.#chunkCount = manifest.chunkCount
      this.#firstStoredIndex = (snapshot.index + 1) as LogIndex
    }
    this.#log.append(entriesToPersist)
    for (let index = newLastIndex + 1; index <= lastIndex; index++) this.#crcs.delete(index as LogIndex)
    entriesToPersist.forEach((entry, i) => {
      this.#crcs.set(entry.index, newCrcs[i]!)
    })
    if (isVoteChanged || snapshot !== undefined) await this.#record()
    else if (entriesToPersist.length > 0) await this.#recordSoon()
  }

  /** The chunks are already stored, so writing this manifest installs the snapshot. */
  #manifestOfIncoming(snapshot: Snapshot): Manifest {
    const partial = this.#partial
    assert(partial?.header.index === snapshot.index, 'the chunks of a snapshot come before it')
    return { ...manifestOf(snapshot, undefined), chunkCount: partial.chunkCount }
  }

  /** Not synced: a crash may cost some of the last chunks, which are then asked for again. */
  async #keepChunk({ header, offset, data }: SnapshotChunk): Promise<void> {
    const operations: KeyValueOperation[] = []
    if (offset === 0) {
      operations.push(...this.#dropPartial(), { type: 'put', key: partialKey, value: encodePartialHeader(header) })
      this.#partial = { header, chunkCount: 0, bytes: 0 }
    }
    const partial = this.#partial
    assert(partial?.header.index === header.index && partial.bytes === offset, 'chunks come in order')
    const key = chunkKey(header.index, partial.chunkCount)
    // A snapshot without data has no chunk, but a header.
    if (data.length > 0) operations.push({ type: 'put', key, value: encodeChunkBytes(data) })
    await this.#batch(operations, { sync: false })
    const chunkCount = partial.chunkCount + (data.length > 0 ? 1 : 0)
    this.#partial = { header, chunkCount, bytes: offset + data.length }
  }

  /** Forgets the partial snapshot, and returns the operations that delete it from the store. */
  #dropPartial(): KeyValueOperation[] {
    const partial = this.#partial
    if (partial === undefined) return []
    this.#partial = undefined
    const operations: KeyValueOperation[] = [{ type: 'delete', key: partialKey }]
    for (let i = 0; i < partial.chunkCount; i++) {
      operations.push({ type: 'delete', key: chunkKey(partial.header.index, i) })
    }
    return operations
  }

  /**
   * Puts together the snapshot at `index`, all of whose chunks were persisted. Undefined when they aren't what the
   * header says, or not there any more: it has to be sent anew.
   */
  async assembleSnapshot(index: LogIndex): Promise<Snapshot | undefined> {
    let snapshot: Snapshot | undefined
    await this.#enqueue(async () => {
      const partial = this.#partial
      if (partial?.header.index !== index || partial.bytes !== partial.header.totalBytes) return
      const { header } = partial
      const chunks: Uint8Array[] = []
      for (let i = 0; i < partial.chunkCount; i++) {
        const value = await this.#store.get(chunkKey(index, i))
        if (value === undefined) throw new RaftStorageError(`Chunk ${i} of the snapshot at index ${index} is missing`)
        chunks.push(decodeChunk(value))
      }
      const data = Buffer.concat(chunks)
      if (crc32(data) === header.dataCrc) {
        snapshot = { index, term: header.term, membership: header.membership, data }
      } else {
        await this.#batch(this.#dropPartial(), { sync: false })
      }
    })
    return snapshot
  }

  /**
   * Saves `data`, the local state as of the committed entry `index`. The last `keptEntries` entries that it covers stay
   * in the log, for followers that are a little behind. Without effect when the log has a snapshot as new. `data` must
   * not change afterwards.
   */
  async saveSnapshot(index: LogIndex, data: Uint8Array, keptEntries: number): Promise<void> {
    const term = this.#log.term(index)
    if (index <= this.#log.snapshot.index) return
    assert(typeof term === 'number', 'a snapshot is of an entry in the log')
    const snapshot: Snapshot = { index, term, membership: this.#log.membershipAt(index), data }
    const manifest = manifestOf(snapshot, this.#crcAt(index))
    // A partial snapshot up to this index is obsolete, and its chunk keys may collide.
    await this.#enqueue(async () => {
      if (this.#partial === undefined || this.#partial.header.index > index) return
      await this.#batch(this.#dropPartial(), { sync: false })
    })
    // Each chunk waits in the queue by itself, so that votes and entries get in between.
    for (let chunk = 0; chunk < manifest.chunkCount; chunk++) {
      await this.#enqueue(() => this.#writeChunk(snapshot, chunk))
    }
    await this.#enqueue(async () => {
      const previous = this.#log.snapshot
      const isOvertaken = index <= previous.index // by one from the leader
      const [staleIndex, staleCount] = isOvertaken ? [index, manifest.chunkCount] : [previous.index, this.#chunkCount]
      const operations: KeyValueOperation[] = []
      if (!isOvertaken) operations.push({ type: 'put', key: manifestKey, value: encodeManifest(manifest) })
      if (staleIndex !== previous.index || !isOvertaken) {
        for (let i = 0; i < staleCount; i++) operations.push({ type: 'delete', key: chunkKey(staleIndex, i) })
      }
      await this.#batch(operations, { sync: true })
      if (isOvertaken) return
      this.#log.replaceSnapshot(snapshot)
      this.#chainCrc = manifest.chainCrc
      this.#chunkCount = manifest.chunkCount
    })
    await this.#compact((index - keptEntries) as LogIndex)
    await this.#store.reclaim?.()
  }

  /** Deletes the entries below `index`. The one at `index` stays, since its term must remain known. */
  async #compact(index: LogIndex): Promise<void> {
    if (index < this.#log.firstIndex) return
    this.#log.compact(index)
    // Not synced and in ascending order: after a crash the log only starts a little earlier.
    while (this.#firstStoredIndex < index) {
      await this.#enqueue(async () => {
        const end = Math.min(index, this.#firstStoredIndex + deletesPerBatch) as LogIndex
        const operations: KeyValueOperation[] = []
        for (let at = this.#firstStoredIndex; at < end; at++) {
          operations.push({ type: 'delete', key: entryKey(at) })
          this.#crcs.delete(at)
        }
        if (operations.length > 0) await this.#batch(operations, { sync: false })
        this.#firstStoredIndex = Math.max(this.#firstStoredIndex, end) as LogIndex
      })
    }
  }

  /** Not synced: the manifest's later sync covers it. */
  #writeChunk(snapshot: Snapshot, chunk: number): Promise<void> {
    const operation = {
      type: 'put',
      key: chunkKey(snapshot.index, chunk),
      value: encodeChunk(snapshot.data, chunk),
    } as const
    return this.#batch([operation], { sync: false })
  }

  /** Waits for what is queued, brings the quorum-state file up to date, closes the store. */
  async close(): Promise<void> {
    this.#waitsForFiles = false
    this.#quorumStateTimer?.cancel()
    this.#quorumStateTimer = undefined
    const flush = async (): Promise<void> => {
      if (this.#notedHardState !== undefined) await this.#persistState([])
      await this.#record()
    }
    await this.#enqueue(flush).catch(() => undefined) // the failure was already reported
    if (!this.#isStoreClosed) await this.#store.close()
  }

  #crcAt(index: LogIndex): number | undefined {
    return index === this.#log.snapshot.index ? this.#chainCrc : this.#crcs.get(index)
  }

  // ---- a full disk ----

  #batch(operations: readonly KeyValueOperation[], options: { readonly sync: boolean }): Promise<void> {
    return this.#withRoom(() => this.#store.batch(operations, options))
  }

  async #withRoom(write: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await write()
      } catch (error) {
        if (!this.#fullDisk.mayWaitAfter(error)) throw error
        this.#isStoreClosed = true
        this.#store = await this.#fullDisk.untilRoom(this.#store, error)
        this.#isStoreClosed = false
        await this.#checkReopened()
      }
    }
  }

  /** Verifies that the reopened store has everything that was durable. It may also have the failed write. */
  async #checkReopened(): Promise<void> {
    const { lastIndex } = this.#log
    const hasQuorumState = this.#quorumState !== undefined
    const { manifest, crcs, hardState } = await loadState(this.#store, this.#recordedState, hasQuorumState, {
      tidies: false,
    })
    const crc = lastIndex === manifest.index ? manifest.chainCrc : crcs.get(lastIndex)
    const { term, votedFor } = this.#hardState
    const hasVote = hardState.term > term || (hardState.term === term && hardState.votedFor === votedFor)
    if (crc === this.#crcAt(lastIndex) && hasVote) return
    throw new RaftStorageError(`The Raft log lost entries up to ${lastIndex} while the disk was full`)
  }

  // ---- the quorum-state file ----

  /** Brings the quorum-state file up to date. */
  async #record(): Promise<void> {
    this.#quorumStateTimer?.cancel()
    this.#quorumStateTimer = undefined
    const { lastIndex } = this.#log
    await this.#writeQuorumState(lastIndex, this.#crcAt(lastIndex))
  }

  /** Entries from `index` on are about to be replaced: the file must not claim them when a crash comes in between. */
  async #recordBelow(index: LogIndex, isWholeLog: boolean): Promise<void> {
    if (this.#recordedState === undefined || this.#recordedState.lastDurableIndex < index) return
    const lowered = isWholeLog ? this.#log.snapshot.index : ((index - 1) as LogIndex)
    await this.#writeQuorumState(lowered, this.#crcAt(lowered))
  }

  async #writeQuorumState(lastDurableIndex: LogIndex, lastDurableCrc: number | undefined): Promise<void> {
    if (this.#quorumState === undefined) return
    assert(lastDurableCrc !== undefined, 'the CRC of a stored entry is known')
    const { term, votedFor } = this.#hardState
    const told = this.#recordedState
    if (
      told?.term === term &&
      told.votedFor === votedFor &&
      told.lastDurableIndex === lastDurableIndex &&
      told.lastDurableCrc === lastDurableCrc
    ) {
      return
    }
    const state: QuorumState = { term, votedFor, lastDurableIndex, lastDurableCrc }
    const file = this.#quorumState
    while (this.#recordedState !== state) {
      try {
        await this.#withRoom(() => file.write(state))
        this.#recordedState = state
      } catch (error) {
        if (!isOutOfFiles(error) || !this.#waitsForFiles) throw error
        await pause(this.#timers, outOfFilesRetryMs)
      }
    }
  }

  /** Updates the file within `quorumStateDelayMs`, or now if it is `quorumStateMaxLag` entries behind. */
  async #recordSoon(): Promise<void> {
    if (this.#quorumState === undefined) return
    if (this.#log.lastIndex - (this.#recordedState?.lastDurableIndex ?? 0) >= quorumStateMaxLag)
      return await this.#record()
    this.#quorumStateTimer ??= this.#timers.set(quorumStateDelayMs, () => {
      this.#quorumStateTimer = undefined
      this.#enqueue(() => this.#record()).catch(() => undefined) // told to the listener, and by the next call
    })
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const run = async (): Promise<void> => {
      if (this.#failure !== undefined) throw this.#failure
      try {
        await work()
      } catch (error) {
        this.#failure = asStorageError(error, isDiskFull(error) ? fullDiskText : 'Cannot write the Raft log')
        this.#failureListener?.(this.#failure)
        throw this.#failure
      }
    }
    const result = this.#queue.then(run)
    this.#queue = result.catch(() => undefined) // each caller handles its own result
    return result
  }
}

const fullDiskText =
  'The disk of the metadata log is full, so this node is stopping: free up space, then start it again'

function asStorageError(error: unknown, what: string): RaftStorageError {
  if (error instanceof RaftStorageError) return error
  return new RaftStorageError(`${what}: ${messageOf(error)}`, { cause: error })
}

/**
 * Writes the bootstrap snapshot (index 0: the voters and nothing else) and an empty hard state into a store that never
 * held anything. A quorum-state file beside an empty store is left for `loadState` to refuse.
 */
async function formatIfEmpty(
  store: KeyValueStore,
  quorumState: QuorumStateStore | undefined,
  membership: Membership,
): Promise<void> {
  for await (const _ of store.iterate(new Uint8Array(0), Uint8Array.of(255))) return
  if ((await quorumState?.read()) !== undefined) return
  const snapshot: Snapshot = { index: 0 as LogIndex, term: 0 as Term, membership, data: new Uint8Array(0) }
  const hardState: HardState = { term: 0 as Term, votedFor: null, votedDirectoryId: null, commitIndex: 0 as LogIndex }
  await store.batch(
    [
      { type: 'put', key: formatKey, value: seal([1, formatVersion]) },
      { type: 'put', key: manifestKey, value: encodeManifest(manifestOf(snapshot, undefined)) },
      { type: 'put', key: hardStateKey, value: encodeHardState(hardState) },
    ],
    { sync: true },
  )
}
