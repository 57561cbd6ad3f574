import type { Cluster } from '../../client/engine/index.ts'
import { connectionErrorText, UnconfirmedViewError } from '../../client/engine/index.ts'
import { counted, RookeryError, zeroUuid } from '../../foundation/base/index.ts'
import { offsetsTopic } from '../../foundation/config/index.ts'
import { type ObjectStore, ObjectStoreError, pause } from '../../foundation/platform/index.ts'
import type { Follower } from '../copy/index.ts'
import {
  checkReadable,
  copySelectorOf,
  describeSource,
  type ListedTopic,
  MirrorError,
  Notices,
  readUnselectedQueueParts,
  type SourceTopic,
} from '../copy/index.ts'
import { Archive, isoTime, type View } from './archive.ts'
import { ExpiryClock, maxClockLeadMs, maxSkewMs, misdatedAmong } from './clocks.ts'
import { readClusterParts, unreadParts } from './cluster-parts.ts'
import { mayLackRecordsText } from './cuts.ts'
import { expire } from './expire.ts'
import {
  encodeFormatMarker,
  formatMarkerKey,
  type Inventory,
  mergeSnapshots,
  type Snapshot,
  type SnapshotTopic,
  selectionIdOf,
  snapshotKey,
} from './format/index.ts'
import {
  defaultKeepMs,
  joined,
  keepText,
  type Names,
  nextKeep,
  readBase,
  unlistedAmong,
  withUnreadKeeps,
} from './history.ts'
import { type LostPartition, lossReasons } from './lost-records.ts'
import {
  ClusterLostError,
  checkSameCluster,
  confirmDeleted,
  knownTopicIdsOf,
  type NamedTopic,
  setAsideAmong,
} from './lost-topics.ts'
import { RecordCopier } from './record-copier.ts'
import { retryingStore } from './retrying-store.ts'
import { heldSchedules, readSelector } from './schedule-pairs.ts'

export interface BackupOptions {
  readonly source: Cluster
  readonly store: ObjectStore
  /** Names or patterns; all topics if empty. A schedule topic and its target are saved together if either matches. */
  readonly topics: readonly string[]
  /** Snapshots stay at least this long, and so do the records that they need. The location remembers it. */
  readonly keepMs?: number | undefined
  /** `keepMs` replaces a longer time that the location remembers. */
  readonly shortensKeep?: boolean | undefined
  /** The first snapshot gives up what the cluster has lost: all of the location's topics, or records of some partitions. */
  readonly acceptsLoss?: boolean | undefined
  readonly onNotice: (text: string) => void
}

export interface BackupResult {
  readonly clusterId: string
  readonly timeMs: number
  readonly topics: readonly string[]
  /** Selected topics that this snapshot could not save. It has their earlier state, if there is one. */
  readonly failedTopics: readonly { readonly name: string; readonly reason: string }[]
  /** Partitions that have lost records in the cluster. The backup keeps those. */
  readonly lostPartitions: readonly LostPartition[]
  /** Consumer groups and share groups. */
  readonly groups: number
  /** Written since the result before. */
  readonly newBytes: number
  /** The reason why old objects could not be deleted; null if they were. */
  readonly expiryError: string | null
}

const pollMs = 50
const retryMs = 5000

/** Copies a running cluster into a store. The store holds all of its state. */
export class Backup {
  readonly #options: BackupOptions
  readonly #archive: Archive
  readonly #records: RecordCopier
  readonly #notices: Notices
  readonly #expiryClock: ExpiryClock
  /** The snapshot that this job wrote last, in case that the store loses it. */
  #last: { readonly key: string; readonly snapshot: Snapshot } | undefined
  #newestTimeMs: number | undefined
  #result: BackupResult | undefined
  #reportedBytes = 0

  /** Checks the source and the store. */
  static async open(options: BackupOptions): Promise<Backup> {
    const { source, store, topics: patterns } = options
    await source.tryConfirmView()
    const { clusterId, topics } = await describeSource(source, copySelectorOf(patterns))
    await checkReadable(source, patterns, topics)
    if (!/^[\w-]+$/.test(clusterId) || topics.some(({ topicId }) => topicId === zeroUuid)) {
      throw new MirrorError('A backup needs a plain cluster id, and topic ids, which Kafka has from 2.8 on')
    }
    const archive = new Archive(retryingStore(store, source.platform.timers), clusterId)
    const names = await archive.listSnapshots()
    const { snapshot } = await archive.viewAt(names)
    const misdated = misdatedAmong(names)
    const selected = new Set<string>(topics.map(({ topicId }) => topicId))
    const times = (snapshot?.topics.filter(({ topicId }) => selected.has(topicId)) ?? [])
      .map(({ timeMs }) => misdated.get(timeMs) ?? timeMs)
      .filter((timeMs) => timeMs <= source.platform.clock.now() + maxSkewMs)
    const parts =
      patterns.length === 0
        ? []
        : (await readUnselectedQueueParts(source, await readSelector(source, patterns))).values()
    for (const text of parts) options.onNotice(text)
    return new Backup(options, archive, times.length === 0 ? undefined : Math.min(...times))
  }

  private constructor(options: BackupOptions, archive: Archive, newestTimeMs: number | undefined) {
    this.#options = options
    this.#archive = archive
    this.#newestTimeMs = newestTimeMs
    this.#notices = new Notices(options.onNotice)
    this.#expiryClock = new ExpiryClock(options.source.platform.clock)
    this.#records = new RecordCopier(options.source, archive, this.#notices)
  }

  get follower(): Follower {
    return this.#records.follower
  }

  /** The time of the newest snapshot that saved all selected topics. */
  get newestTimeMs(): number | undefined {
    return this.#newestTimeMs
  }

  /** The numbers of problems that need an operator, by kind. */
  get problems(): Readonly<Record<string, number>> {
    return {
      damage: this.#records.damage.length,
      expiry: (this.#result?.expiryError ?? null) === null ? 0 : 1,
      loss: this.#result?.lostPartitions.length ?? 0,
      topic: this.#result?.failedTopics.length ?? 0,
    }
  }

  /** Copies all records that the source has now. */
  once(): Promise<BackupResult> {
    return this.#whileCopying(() => this.#takeSnapshot())
  }

  /** Copies until `follower.stop`, with a snapshot in each interval. A failed one is reported and tried again. */
  async follow(intervalMs: number, onSnapshot: (result: BackupResult) => void): Promise<void> {
    const { clock, timers } = this.#options.source.platform
    await this.#whileCopying(async () => {
      let dueMs = clock.monotonic()
      while (!this.follower.isStopped) {
        await pause(timers, pollMs, { keepsAlive: true })
        if (clock.monotonic() < dueMs) continue
        dueMs = clock.monotonic() + intervalMs
        try {
          onSnapshot(await this.#takeSnapshot())
        } catch (error) {
          if (!(error instanceof RookeryError) || error instanceof ClusterLostError) throw error
          if (this.follower.isStopped) return
          this.#options.onNotice(`The backup is unfinished, and is tried again: ${connectionErrorText(error)}`)
          dueMs = clock.monotonic() + Math.min(intervalMs, retryMs)
          // The other partitions' records are safe then, and a restore finds them.
          await this.#records.flush().catch(() => undefined)
        }
      }
    })
  }

  /** After `follower.stop`, the records in memory are still written. */
  async #whileCopying<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await this.follower.whileRunning(work)
    } finally {
      await this.#records.flush().finally(() => this.#archive.store.close())
    }
  }

  /**
   * A listing may lack snapshots, and a snapshot that is built on it would forget their `--keep` and their topics. So this begins
   * again, once, if a later listing shows such snapshots. They are then in `missed`.
   */
  async #takeSnapshot(missed: Names = []): Promise<BackupResult> {
    const { source, topics: patterns, acceptsLoss } = this.#options
    const startedMs = source.platform.clock.now()
    const names = joined(missed, await this.#archive.listSnapshots())
    const view = await readBase(this.#archive, names)
    for (const reason of view.damaged.values())
      this.#notices.once(`${reason}. The backup goes on from an earlier snapshot`)
    const { snapshot: stored, unread } = await withUnreadKeeps(this.#archive, names, view)
    const { snapshot: late } = await this.#archive.viewAt(missed)
    const earlier = [late ?? [], stored ?? [], this.#last?.snapshot ?? []].flat()
    const base = new Set(earlier).size > 1 ? mergeSnapshots(earlier) : earlier[0]
    const timeMs = Math.max(source.platform.clock.now(), (names.at(-1)?.timeMs ?? 0) + 1, (base?.timeMs ?? 0) + 1)
    this.#noteClocks(names, view, timeMs)
    const unconfirmed = await source
      .confirmView()
      .catch((error: unknown) => (error instanceof UnconfirmedViewError ? error : Promise.reject(error)))
    const isSelected = await readSelector(source, patterns)
    const { clusterId, topics, listed, denied } = await describeSource(source, isSelected, 'skip-denied')
    if (clusterId !== this.#archive.clusterId) {
      throw new MirrorError(`The source is cluster ${clusterId} now, not ${this.#archive.clusterId}`)
    }
    const identity = {
      clusterId,
      timeMs,
      previous: [...new Set([...view.parts.keys(), ...(this.#last === undefined ? [] : [this.#last.key])])],
      unsavedTopics: listed.filter(({ isInternal }) => !isInternal).map(({ name }) => name),
      witnessIds: knownTopicIdsOf(listed),
      unread,
    }
    if (unconfirmed !== undefined) {
      const outcome = await this.#salvage(identity, topics, base, names, unconfirmed.message)
      throw new MirrorError(`${unconfirmed.message}. ${outcome}, and nothing has expired`)
    }
    const isAccepted = acceptsLoss === true && this.#last === undefined
    if (base !== undefined && !isAccepted) await checkSameCluster(source, base, listed, topics)
    // Before the ends, so that no offset lies beyond them.
    const unreadGroups = new Map<string, string>()
    const parts = await readClusterParts(source, topics, base, timeMs, (reason) =>
      unreadGroups.set(offsetsTopic, reason),
    )
    for (const text of parts.leftOut) this.#notices.once(text)
    const copying = { acceptsLoss: isAccepted, snapshots: names }
    const { saved: copied, failed, inventory } = await this.#records.copy(topics, base, timeMs, copying)
    const missedIn = (listing: Names) => unlistedAmong(listing, names, startedMs, this.#last?.key)
    if (missed.length === 0 && missedIn(inventory.snapshots).length > 0)
      return await this.#takeSnapshot(missedIn(inventory.snapshots))

    const liveIds = new Set<string>(listed.map(({ topicId }) => topicId))
    const unseen = (base?.topics ?? []).filter(({ topicId }) => !liveIds.has(topicId))
    const absent = await confirmDeleted(source, [...unseen, ...topics.filter(({ name }) => failed.has(name))])
    const hidden = unseen.filter((topic) => isSelected(topic.name) && !absent.includes(topic))
    const held = heldSchedules(
      topics.filter(({ name }) => !failed.has(name)),
      new Set([...denied.keys(), ...hidden.map(({ name }) => name)]),
    )
    const saved = copied.filter(({ name }) => !held.has(name))
    const { lostIds, heldMs } = await this.#findLost(absent, saved, base, timeMs)
    const deleted = absent.filter(({ topicId }) => !lostIds.has(topicId))
    const failedTopics = [
      ...[...failed, ...denied].filter(([name]) => !deleted.some((topic) => topic.name === name)),
      ...unreadGroups,
      ...hidden.map(
        ({ name }) => [name, 'This user cannot see it any more, and it was not seen to be deleted'] as const,
      ),
      ...held,
    ].map(([name, reason]) => ({ name, reason }))
    if (saved.length === 0 && topics.length > 0 && failedTopics.length > 0)
      throw new MirrorError(failedTopics[0]!.reason)

    const { keep, limitMs: keepLimitMs } = this.#keepAt(base, timeMs, names)
    const limitMs = Math.min(keepLimitMs, heldMs)
    const own: Snapshot = {
      ...identity,
      finishedMs: source.platform.clock.now(),
      keep,
      keptFromMs: limitMs,
      setAsideIds: [...lostIds],
      topics: saved,
      deletedTopics: deleted.map(({ name, topicId }) => ({ name, topicId, timeMs })),
      ...parts,
    }
    const snapshot = await this.#write(mergeSnapshots(base === undefined ? [own] : [base, own]), inventory)
    this.#records.noteSaved(saved)
    this.#nameLeftOut(snapshot, listed, saved)
    if (failedTopics.length === 0) this.#newestTimeMs = Math.min(timeMs, source.platform.clock.now())
    const { expiryError, unlisted } = await this.#expire(snapshot, inventory, view, limitMs, missedIn)
    if (missed.length === 0 && unlisted.length > 0) return await this.#takeSnapshot(unlisted)
    // An empty mount point, or a typo, looks like a new location.
    if (names.length === 0)
      this.#notices.always(`${this.#archive.store.url} had no backup of this cluster, so a new one has begun`)
    const newBytes = this.#records.storedBytes - this.#reportedBytes
    this.#reportedBytes = this.#records.storedBytes
    const groups = parts.groups.length + parts.shareGroups.length
    this.#result = {
      clusterId,
      timeMs,
      topics: saved.map(({ name }) => name),
      failedTopics,
      lostPartitions: saved.flatMap(lossReasons),
      groups,
      newBytes,
      expiryError,
    }
    return this.#result
  }

  /**
   * Saves the records of a broker that may be cut off, because it may also be the last one. Its word replaces nothing that
   * the store has: no topic, setting, offset or ACL. Returns a sentence.
   */
  async #salvage(
    identity: Pick<Snapshot, 'clusterId' | 'timeMs' | 'previous' | 'unsavedTopics' | 'witnessIds' | 'unread'>,
    topics: readonly SourceTopic[],
    base: Snapshot | undefined,
    snapshots: Names,
    reason: string,
  ): Promise<string> {
    const stored = new Map(base?.topics.map((topic) => [topic.name, topic]))
    const fitting = topics.filter(({ name, topicId, partitionCount }) => {
      const known = stored.get(name)
      if (known === undefined) return base?.deletedTopics.every((each) => each.topicId !== topicId) ?? true
      return known.topicId === topicId && known.partitions.length <= partitionCount
    })
    const { saved, inventory } = await this.#records.copy(fitting, base, identity.timeMs, {
      mode: 'only-append',
      snapshots,
    })
    if (saved.length === 0) return 'No topic could be saved'
    const own: Snapshot = {
      ...unreadParts,
      keep: null,
      keptFromMs: 0,
      deletedTopics: [],
      ...base,
      ...identity,
      witnessIds: base?.witnessIds ?? identity.witnessIds,
      finishedMs: this.#options.source.platform.clock.now(),
      topics: saved.map((topic) => ({ ...topic, settings: stored.get(topic.name)?.settings ?? topic.settings })),
      leftOut: [`${mayLackRecordsText}, and has no new offsets or settings. ${reason}`],
    }
    await this.#write(mergeSnapshots(base === undefined ? [own] : [base, own]), inventory)
    return `Its records of ${counted(saved.length, 'topic')} are saved`
  }

  /**
   * Finds the topics that the metadata has lost. They stay in the snapshots, unless a new topic has taken the name or an
   * earlier run could not see their logs. Then only a restore to `heldMs` brings them back, so that time must not expire.
   */
  async #findLost(
    absent: readonly NamedTopic[],
    saved: readonly SnapshotTopic[],
    base: Snapshot | undefined,
    timeMs: number,
  ): Promise<{ lostIds: Set<string>; heldMs: number }> {
    const leftMs = (name: string) => (saved.some((each) => each.name === name) ? timeMs : Number.POSITIVE_INFINITY)
    const missing = [
      ...absent.map(({ name, topicId }) => ({ name, topicId, timeMs: leftMs(name) })),
      ...(base?.deletedTopics ?? []),
    ]
    const lost = await setAsideAmong(this.#options.source, missing, base?.setAsideIds ?? [])
    for (const { name, timeMs } of lost) {
      const way = Number.isFinite(timeMs)
        ? `. A restore with --until ${isoTime(timeMs - 1)} has it, so nothing later expires until they are discarded`
        : ''
      this.#notices.once(`Topic ${name} is missing, but was not deleted: brokers have set its logs aside${way}`)
    }
    const heldMs = Math.min(...lost.map((topic) => topic.timeMs - 1))
    return { lostIds: new Set(lost.map(({ topicId }) => topicId)), heldMs }
  }

  #noteClocks(names: Names, { parts }: View, timeMs: number): void {
    const newest = names.at(-1)
    if (newest === undefined || this.#last !== undefined) return
    const { finishedMs } = parts.get(newest.key) ?? {}
    this.#expiryClock.noteEarlier(
      Math.min(misdatedAmong(names).get(newest.timeMs) ?? newest.timeMs, finishedMs ?? Infinity),
    )
    if (timeMs > this.#options.source.platform.clock.now() + maxSkewMs) {
      const cause = `The last snapshot is dated ${isoTime(newest.timeMs)}, so its clock was ahead, or this machine's is behind`
      this.#notices.once(`${cause}. New snapshots are dated after it`)
    }
  }

  #keepAt(base: Snapshot | undefined, timeMs: number, names: Names): { keep: Snapshot['keep']; limitMs: number } {
    const { source, keepMs, shortensKeep } = this.#options
    const shortens = shortensKeep === true && this.#last === undefined
    const { keep, appliedMs } = nextKeep(base, { keepMs, shortens, timeMs })
    if (keepMs !== undefined && keepMs < appliedMs) {
      const texts = `${keepText(appliedMs)}, so a --keep of ${keepText(keepMs)} does not apply`
      this.#notices.once(`This location keeps snapshots for ${texts}. Add --shorten-keep to delete the older ones`)
    } else if (keepMs !== undefined && keepMs !== (base?.keep?.ms ?? defaultKeepMs)) {
      this.#notices.once(`This location keeps snapshots for ${keepText(keepMs)} from now on`)
    }
    const nowMs = this.#expiryClock.now(appliedMs)
    // A pause of about `--keep`, or about the usual one, is a schedule, as of a weekly backup.
    const usualMs = names.length < 2 ? 0 : names.at(-1)!.timeMs - names.at(-2)!.timeMs
    if (source.platform.clock.now() - nowMs > 2 * Math.max(appliedMs, usualMs, maxClockLeadMs)) {
      this.#notices.once(
        "By this machine's clock, all earlier snapshots are older than --keep. They stay for now, in case that clock is ahead",
      )
    }
    // Another job's clock may have moved `timeMs` into the future.
    return { keep, limitMs: Math.min(timeMs, nowMs + 1) - appliedMs }
  }

  async #write(merged: Snapshot, { tables, snapshots }: Inventory): Promise<Snapshot> {
    const archive = this.#archive
    const { clusterId } = archive
    // A deletion is remembered while the store has a slice of the topic, or a snapshot that may name it.
    const stored = new Set([...tables.values()].map(({ location }) => location.topicId))
    const oldestMs = snapshots[0]?.timeMs ?? 0
    const deletedTopics = merged.deletedTopics.filter(({ topicId, timeMs }) => stored.has(topicId) || timeMs > oldestMs)
    const snapshot = { ...merged, deletedTopics }
    const selectionId = selectionIdOf(this.#options.topics)
    if (selectionId !== '' && this.#last === undefined)
      await archive.put(formatMarkerKey(clusterId), [encodeFormatMarker()])
    const key = snapshotKey(clusterId, snapshot.timeMs, selectionId)
    await archive.putSnapshot(key, snapshot)
    this.#last = { key, snapshot }
    return snapshot
  }

  #nameLeftOut(snapshot: Snapshot, listed: readonly ListedTopic[], saved: readonly SnapshotTopic[]): void {
    for (const { name, skippedSettings = [] } of saved) {
      if (skippedSettings.length > 0) this.#notices.once(`Topic ${name}: not backed up: ${skippedSettings.join(', ')}`)
    }
    const { brokerSettings, unsavedTopics } = snapshot
    if (brokerSettings !== null && brokerSettings.length > 0) {
      this.#notices.once(`Settings of brokers are not backed up: ${brokerSettings.join(', ')}`)
    }
    const isSelected = copySelectorOf(this.#options.topics)
    const unselected = listed.filter(({ name }) => !isSelected(name) && unsavedTopics.includes(name))
    if (this.#options.topics.length === 0 && unselected.length > 0) {
      this.#notices.once(`These topics are backed up only by name: ${unselected.map(({ name }) => name).join(', ')}`)
    }
  }

  /**
   * `expiryError` is the reason if it failed. The snapshot counts all the same, and the next one tries again. Nothing is deleted if
   * the store has `unlisted` snapshots, which `snapshot` should have been built on.
   */
  async #expire(
    snapshot: Snapshot,
    inventory: Inventory,
    view: View,
    limitMs: number,
    missedIn: (listing: Names) => Names,
  ): Promise<{ expiryError: string | null; unlisted: Names }> {
    const done = { expiryError: null, unlisted: [] }
    try {
      const names = await this.#archive.listSnapshots()
      const unlisted = missedIn(names)
      if (unlisted.length > 0) return { ...done, unlisted }
      const own = names.find(({ key }) => key === this.#last!.key)
      // A snapshot that is unreadable, or that another job has just written, may ask for a longer time.
      const newest = await withUnreadKeeps(this.#archive, names, await this.#archive.viewAt(names))
      const isLonger = (newest.snapshot?.keep?.ms ?? 0) > (snapshot.keep?.ms ?? 0)
      const mayKeepLonger = names.some(({ key, timeMs }) => view.damaged.has(key) && timeMs > limitMs)
      if (own === undefined || isLonger || (mayKeepLonger && view.snapshot === undefined)) return done
      const leadMs = this.#options.source.platform.clock.now() - own.modifiedMs
      if (own.modifiedMs > 0 && leadMs > maxClockLeadMs) {
        return {
          ...done,
          expiryError: `This machine's clock is ahead of the store's, which shows ${isoTime(own.modifiedMs)}`,
        }
      }
      await expire(this.#archive, { ...inventory, snapshots: names }, newest.snapshot ?? snapshot, limitMs)
      return done
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error
      return { ...done, expiryError: error.message }
    }
  }
}
