import { forEachBounded, RookeryError, zeroUuid } from '../../base/index.ts'
import { listAcls } from '../../client/admin/acls/index.ts'
import type { Cluster } from '../../client/index.ts'
import {
  connectionFaultText,
  describeLogDirs,
  groupByLeader,
  isPermissionFault,
  listQuotas,
  listUsers,
  type Place,
  placeName,
  RequestRefusedError,
} from '../../client/index.ts'
import { type ObjectStore, pause } from '../../platform/index.ts'
import { ErrorCode } from '../../protocol/index.ts'
import { MirrorError } from '../mirror/errors.ts'
import { Follower } from '../mirror/follower.ts'
import { readGroups } from '../mirror/group-offsets.ts'
import { endOffsets } from '../mirror/quiet.ts'
import type { Stop } from '../mirror/resume-point.ts'
import {
  checkReadable,
  describeSource,
  policiesOf,
  type SourceTopic,
  selectorOf,
  tombstoneLifeMsOf,
} from '../mirror/source-topics.ts'
import { placesOf } from '../mirror/target-topics.ts'
import {
  encodeSnapshot,
  expiredObjects,
  type Inventory,
  type Snapshot,
  type SnapshotTopic,
  snapshotKey,
} from './format/index.ts'
import { SliceSink } from './slice-sink.ts'
import { readInventory, readSnapshot } from './stored-backup.ts'

export interface BackupOptions {
  readonly source: Cluster
  readonly store: ObjectStore
  /** Names or patterns. Without any, all topics whose names don't begin with two underscores. */
  readonly topics: readonly string[]
  /** Snapshots stay this long, and so do the records that they need. The newest always stays. */
  readonly keepMs: number
  readonly onNotice: (text: string) => void
}

export interface BackupResult {
  readonly clusterId: string
  readonly timeMs: number
  readonly topics: readonly string[]
  readonly groups: number
  /** Written since the result before. */
  readonly newBytes: number
}

const pollMs = 50
const retryMs = 5000
/** A smaller compacted partition is not worth a new generation. */
const minRewriteBytes = 1024 * 1024
const maxConcurrentDeletions = 16

/** Copies a running cluster into a store. The store holds all of its state. */
export class Backup {
  readonly follower: Follower
  readonly #options: BackupOptions
  readonly #clusterId: string
  readonly #sink: SliceSink
  readonly #noticed = new Set<string>()
  /** As of the last snapshot. */
  #inventory: Inventory
  #newest: Snapshot | undefined
  #reportedBytes = 0

  /** Checks the source and the store. */
  static async open(options: BackupOptions): Promise<Backup> {
    const { source, store, topics: patterns } = options
    const { clusterId, topics } = await describeSource(source, selectorOf(patterns))
    await checkReadable(source, patterns, topics)
    if (!/^[\w-]+$/.test(clusterId) || topics.some(({ topicId }) => topicId === zeroUuid)) {
      throw new MirrorError('A backup needs a plain cluster id, and topic ids, which Kafka has from 2.8 on')
    }
    const inventory = await readInventory(store, clusterId)
    const key = inventory.snapshots.at(-1)?.key
    return new Backup(options, clusterId, inventory, key === undefined ? undefined : await readSnapshot(store, key))
  }

  private constructor(options: BackupOptions, clusterId: string, inventory: Inventory, newest: Snapshot | undefined) {
    this.#options = options
    this.#clusterId = clusterId
    this.#inventory = inventory
    this.#newest = newest
    this.#sink = new SliceSink(options.store, clusterId)
    this.follower = new Follower({
      source: options.source,
      sink: this.#sink,
      onStopped: (place, stop) => this.#onStopped(place, stop),
    })
  }

  /** The time of the newest snapshot in the store. */
  get newestTimeMs(): number | undefined {
    return this.#newest?.timeMs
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
          if (!(error instanceof RookeryError)) throw error
          if (this.follower.isStopped) return
          this.#options.onNotice(`The backup is unfinished, and is tried again: ${connectionFaultText(error)}`)
          dueMs = clock.monotonic() + Math.min(intervalMs, retryMs)
          for (const each of this.follower.partitions) if (each.stop !== undefined) this.follower.restart(each)
          // The other partitions' records are safe then, and a restore finds them.
          await this.#sink.flush().catch(() => undefined)
        }
      }
    })
  }

  /** After `follower.stop`, the records in memory are still written. */
  async #whileCopying<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await this.follower.whileRunning(work)
    } finally {
      await this.#sink.flush()
    }
  }

  #onStopped(place: Place, { cause, reason }: Stop): void {
    if (cause === 'old-format' || cause === 'refused') return
    this.#options.onNotice(`${placeName(place)} is copied anew. ${reason}`)
    this.#copyAnew(place)
  }

  #copyAnew(place: Place): void {
    this.#sink.beginGeneration(place)
    this.follower.restart(place)
  }

  async #takeSnapshot(): Promise<BackupResult> {
    const { source, store, topics: patterns } = this.#options
    const timeMs = Math.max(source.platform.clock.now(), (this.#newest?.timeMs ?? 0) + 1)
    const { clusterId, topics } = await describeSource(source, selectorOf(patterns))
    if (clusterId !== this.#clusterId)
      throw new MirrorError(`The source is cluster ${clusterId} now, not ${this.#clusterId}`)
    this.#follow(topics, timeMs)
    // Before the ends, so that no offset lies beyond them.
    const groups = await readGroups(source, new Set(topics.map(({ name }) => name)))
    await this.#rewriteCompacted(topics)
    const copied = await this.#copyAll(topics, timeMs)
    const snapshot = {
      clusterId,
      timeMs,
      ...this.#withUnselected(copied, groups, await this.#liveTopicIds()),
      ...(await this.#access()),
    }
    await store.put(snapshotKey(clusterId, timeMs), [encodeSnapshot(snapshot)])
    this.#newest = snapshot
    await this.#expire()
    const newBytes = this.#sink.storedBytes - this.#reportedBytes
    this.#reportedBytes = this.#sink.storedBytes
    return { clusterId, timeMs, topics: topics.map(({ name }) => name), groups: groups.length, newBytes }
  }

  #follow(topics: readonly SourceTopic[], nowMs: number): void {
    const known = new Map(this.#newest?.topics.map((topic) => [topic.topicId, topic]))
    const followed = topics.map(({ name, topicId, partitionCount, settings, skippedSettings }) => {
      if (skippedSettings.length > 0) this.#notice(`Topic ${name}: not backed up: ${skippedSettings.join(', ')}`)
      let beganMs = nowMs
      for (const place of placesOf([{ name, partitionCount }])) {
        this.#sink.open(place, topicId, this.#inventory, known.get(topicId)?.partitions[place.partition])
        beganMs = Math.min(beganMs, this.#inventory.of(topicId, place.partition)[0]?.modifiedMs ?? nowMs)
      }
      const { isCompacted } = policiesOf(settings)
      const times = { tombstoneLifeMs: tombstoneLifeMsOf(settings), caughtUpMs: known.get(topicId)?.timeMs ?? beganMs }
      return { name, topicId, partitionCount, identity: topicId, isCompacted, ...times, skipsDeleted: false }
    })
    this.follower.setTopics(followed)
  }

  /** Resolves when slices have all that the source has now. */
  async #copyAll(topics: readonly SourceTopic[], timeMs: number): Promise<SnapshotTopic[]> {
    const places = placesOf(topics)
    for (;;) {
      await this.follower.catchUp(await endOffsets(this.#options.source, places))
      const streams = places.map((place) => this.#sink.streamOf(place))
      const starts = new Map(streams.map((stream) => [stream, stream!.startOffset]))
      await this.#sink.flush()
      // A generation that began meanwhile is not complete.
      if (places.some((place, index) => this.#sink.streamOf(place) !== streams[index])) continue
      return topics.map((topic) => ({
        name: topic.name,
        topicId: topic.topicId,
        timeMs,
        settings: Object.fromEntries(topic.settings),
        partitions: placesOf([topic]).map((place) => {
          const stream = this.#sink.streamOf(place)!
          return { generation: stream.generation, startOffset: starts.get(stream)!, endOffset: stream.storedOffset }
        }),
      }))
    }
  }

  /** Slices are never compacted, so a partition whose slices have twice its size is copied anew. */
  async #rewriteCompacted(topics: readonly SourceTopic[]): Promise<void> {
    const { source } = this.#options
    const storedBytesOf = (place: Place) => this.#sink.streamOf(place)!.storedBytes
    const compacted = placesOf(topics.filter(({ settings }) => policiesOf(settings).isCompacted))
    const large = compacted.filter((place) => storedBytesOf(place) >= minRewriteBytes)
    for (const [leaderId, led] of await source.retrying(() => groupByLeader(source, large))) {
      const directories = await this.#ifTold('Sizes of compacted topics', () => describeLogDirs(source, leaderId, led))
      for (const replica of directories?.flatMap(({ replicas }) => replicas) ?? []) {
        if (storedBytesOf(replica) > 2 * replica.bytes) this.#copyAnew(replica)
      }
    }
  }

  async #liveTopicIds(): Promise<ReadonlySet<string>> {
    const { source } = this.#options
    return new Set((await source.retrying(() => source.refresh(null))).topics.map(({ topicId }) => topicId))
  }

  /** A backup of some topics must not make those of an earlier backup look deleted. */
  #withUnselected(
    topics: readonly SnapshotTopic[],
    groups: Snapshot['groups'],
    liveTopicIds: ReadonlySet<string>,
  ): Pick<Snapshot, 'topics' | 'groups'> {
    const selected = new Set(topics.map(({ name }) => name))
    const others =
      this.#newest?.topics.filter((each) => !selected.has(each.name) && liveTopicIds.has(each.topicId)) ?? []
    const names = new Set(others.map(({ name }) => name))
    const commits = new Map(groups.map((group) => [group.groupId, [...group.commits]]))
    for (const { groupId, commits: earlier } of this.#newest?.groups ?? []) {
      const kept = earlier.filter(({ topic }) => names.has(topic))
      if (kept.length > 0) commits.set(groupId, [...(commits.get(groupId) ?? []), ...kept])
    }
    return { topics: [...topics, ...others], groups: [...commits].map(([groupId, own]) => ({ groupId, commits: own })) }
  }

  async #access(): Promise<Pick<Snapshot, 'acls' | 'quotas' | 'users'>> {
    const { source } = this.#options
    return {
      acls: await this.#ifTold('ACLs', () => listAcls(source, [{}])),
      quotas: await this.#ifTold('Quotas', () => listQuotas(source, {}, { strict: false })),
      users: await this.#ifTold('User names', async () => (await listUsers(source)).map(({ name }) => name)),
    }
  }

  /** Null if the source has no such thing, or this user may not see it. */
  async #ifTold<T>(subject: string, read: () => Promise<T>): Promise<T | null> {
    try {
      return await this.#options.source.retrying(read)
    } catch (error) {
      if (!(error instanceof RequestRefusedError)) throw error
      const isAbsent = [ErrorCode.SECURITY_DISABLED, ErrorCode.UNSUPPORTED_VERSION].some(
        (code) => code === error.errorCode,
      )
      if (isAbsent) return null
      if (!isPermissionFault(error)) throw error
      this.#notice(`${subject} cannot be read: this user lacks Describe or DescribeConfigs on the cluster`)
      return null
    }
  }

  async #expire(): Promise<void> {
    const { store, keepMs } = this.#options
    const newest = this.#newest!
    this.#inventory = await readInventory(store, this.#clusterId)
    const { snapshots } = this.#inventory
    // The last one before the limit stays too, since a restore to the limit needs it.
    const index = snapshots.findLastIndex(({ timeMs }) => timeMs <= newest.timeMs - keepMs)
    if (index <= 0) return
    const topicIds = new Set<string>()
    for (const { key } of snapshots.slice(0, index)) {
      for (const { topicId } of (await readSnapshot(store, key)).topics) topicIds.add(topicId)
    }
    const keys = expiredObjects(this.#inventory, await readSnapshot(store, snapshots[index]!.key), topicIds)
    for (const key of keys.slice(0, index)) await store.delete(key)
    await forEachBounded(keys.slice(index), maxConcurrentDeletions, (key) => store.delete(key))
  }

  #notice(text: string): void {
    if (!this.#noticed.has(text)) this.#options.onNotice(text)
    this.#noticed.add(text)
  }
}
