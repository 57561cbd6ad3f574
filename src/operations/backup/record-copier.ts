import type { Cluster } from '../../client/engine/index.ts'
import { describeLogDirs, groupByLeader } from '../../client/engine/index.ts'
import {
  messageOf,
  type Offset,
  partitionName,
  RookeryError,
  type TopicPartition,
} from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import type { FollowedTopic, Notices, Stop } from '../copy/index.ts'
import {
  awaitOpenTransactions,
  Follower,
  isScheduleTopic,
  isTransient,
  policiesOf,
  reachableEndOffsets,
  readIfAllowed,
  type SourceTopic,
  targetsOf,
  tombstoneLifeMsOf,
  topicPartitionsOf,
} from '../copy/index.ts'
import type { Archive } from './archive.ts'
import { maxSkewMs, misdatedAmong } from './clocks.ts'
import {
  type Inventory,
  type PartitionRange,
  partitionIdOf,
  type Slice,
  type Snapshot,
  type SnapshotTopic,
  slicesFrom,
} from './format/index.ts'
import { withLosses } from './lost-records.ts'
import { heldSchedules } from './schedule-pairs.ts'
import { Scrubber } from './scrubber.ts'
import { SliceSink } from './slice-sink.ts'

interface CopiedRecords {
  readonly saved: readonly SnapshotTopic[]
  /** The reasons, by topic. */
  readonly failed: ReadonlyMap<string, string>
  /** It lists all slices of `saved`. */
  readonly inventory: Inventory
}

interface CopyOptions {
  readonly mode?: 'only-append'
  /** Records that the cluster has lost may expire. */
  readonly acceptsLoss?: boolean
  /** The listing that `base` comes from. */
  readonly snapshots: Inventory['snapshots']
}

/** A smaller compacted partition is not worth a new generation. */
const minRewriteBytes = 1024 * 1024
/** A slow object delays a snapshot no longer than this. The scrubber goes on meanwhile. */
const maxScrubWaitMs = 10_000
/** A store that loses slices so many times in a row fails their topics. */
const maxRounds = 5

/** The records of a backup: it keeps the slices in step with the source, and repairs what the store has lost. */
export class RecordCopier {
  readonly follower: Follower
  readonly #source: Cluster
  readonly #archive: Archive
  readonly #notices: Notices
  readonly #sink: SliceSink
  readonly #scrubber: Scrubber
  #scrubbing: Promise<void> | undefined
  #followed: ReadonlyMap<string, FollowedTopic> = new Map()
  /** The partitions that have differed from their copies since their last snapshot, by `partitionName`. */
  readonly #diverged = new Set<string>()

  constructor(source: Cluster, archive: Archive, notices: Notices) {
    this.#source = source
    this.#archive = archive
    this.#notices = notices
    this.#scrubber = new Scrubber(archive, source.platform.random.int(2 ** 30))
    this.#sink = new SliceSink(archive, (topicPartition, reason) =>
      notices.always(`${partitionName(topicPartition)} is copied anew. ${reason}`),
    )
    this.follower = new Follower({
      source,
      sink: this.#sink,
      onStopped: (topicPartition, stop) => this.#onStopped(topicPartition, stop),
      onSuspect: (text) => notices.once(text),
    })
  }

  get storedBytes(): number {
    return this.#sink.storedBytes
  }

  /** Sentences. Each keeps a restore to some time from being complete. */
  get damage(): readonly string[] {
    return this.#scrubber.problems
  }

  /** A partition whose slice is refused is reported by the next `copy`. */
  async flush(): Promise<void> {
    await this.#sink.flush()
  }

  /** Resolves when the store has slices with all that the source has now. A topic that fails holds up only its schedule topics. */
  async copy(
    topics: readonly SourceTopic[],
    base: Snapshot | undefined,
    timeMs: number,
    { mode, acceptsLoss = false, snapshots }: CopyOptions,
  ): Promise<CopiedRecords> {
    await this.#follow(topics, base, snapshots)
    if (mode === undefined) await this.#rewriteCompacted(topics)
    const failed = new Map<string, string>()
    const schedules = new Set(topics.filter(isScheduleTopic).map(({ name }) => name))
    for (let round = 1; ; round++) {
      const ends = await this.#catchUp(without(topics, failed), failed)
      const copied = topicPartitionsOf(without(topics, failed)).map((topicPartition) => {
        const stream = this.#sink.streamOf(topicPartition)!
        const { generation, startOffset } = stream
        // A schedule topic's later tombstones may lack their deliveries. `queue-cuts.ts` leaves those out of a restore.
        const lastOffset = schedules.has(topicPartition.topic) ? ends.get(partitionName(topicPartition))! : Infinity
        const endOffset = Math.min(stream.endOffset, Math.max(startOffset, lastOffset))
        return { topicPartition, stream, range: { generation, startOffset, endOffset } }
      })
      const refusals = await this.#sink.flush()
      for (const { name, topicId } of topics)
        if (refusals.has(topicId)) failed.set(name, refusals.get(topicId)!.message)
      const listing = round === 1 ? this.#archive.currentInventory() : this.#archive.readInventory()
      const inventory = await this.#confirmed(
        listing,
        topics,
        new Map(base?.topics.map((each) => [each.topicId, each])),
      )
      if (round === 1) await this.#scrub(inventory, base)
      const unsound = copied
        .filter(({ topicPartition }) => !failed.has(topicPartition.topic))
        .filter(
          ({ topicPartition, stream, range }) =>
            // A generation that began meanwhile is not complete.
            this.#sink.streamOf(topicPartition) !== stream ||
            range.endOffset < ends.get(partitionName(topicPartition))! ||
            !this.#checkStored(topicPartition, range, inventory),
        )
      if (unsound.length > 0 && round < maxRounds) continue
      for (const { topicPartition } of unsound)
        failed.set(topicPartition.topic, `The store keeps losing slices of ${partitionName(topicPartition)}`)
      const ranges = new Map(copied.map(({ topicPartition, range }) => [partitionName(topicPartition), range]))
      const saved = without(topics, failed).map((topic) => ({
        name: topic.name,
        topicId: topic.topicId,
        timeMs,
        settings: Object.fromEntries(topic.settings),
        skippedSettings: topic.skippedSettings,
        replicationFactor: topic.replicationFactor,
        hasAllKeys: true,
        partitions: topicPartitionsOf([topic]).map((topicPartition) => ranges.get(partitionName(topicPartition))!),
      }))
      const checked = await this.#withLosses(saved, acceptsLoss ? undefined : base, inventory, failed)
      for (const [name, reason] of heldSchedules(topics, failed)) failed.set(name, reason)
      return { saved: checked.filter(({ name }) => !failed.has(name)), failed, inventory }
    }
  }

  /** A topic that cannot be compared with its earlier generations is added to `failed`. */
  async #withLosses(
    topics: readonly SnapshotTopic[],
    base: Snapshot | undefined,
    inventory: Inventory,
    failed: Map<string, string>,
  ): Promise<SnapshotTopic[]> {
    const known = new Map(base?.topics.map((topic) => [topic.topicId, topic]))
    const hasDiverged = (topicPartition: TopicPartition) => this.#diverged.has(partitionName(topicPartition))
    const clusters = { source: this.#source, archive: this.#archive, inventory, hasDiverged }
    const saved: SnapshotTopic[] = []
    for (const topic of topics) {
      const [before, followed] = [known.get(topic.topicId), this.#followed.get(topic.name)!]
      try {
        saved.push(before === undefined ? topic : await withLosses(topic, before, { ...clusters, followed }))
      } catch (error) {
        if (!(error instanceof RookeryError)) throw error
        failed.set(topic.name, messageOf(error))
      }
    }
    return saved
  }

  /** The snapshot with these topics is stored, so their next generation needs a cause of its own. */
  noteSaved(topics: readonly SnapshotTopic[]): void {
    for (const { name, partitions } of topics) {
      for (const [partition, { generation }] of partitions.entries()) {
        const topicPartition = { topic: name, partition }
        if (this.#sink.streamOf(topicPartition)?.generation === generation)
          this.#diverged.delete(partitionName(topicPartition))
      }
    }
  }

  /** Returns the offsets that the copies had to reach, by `partitionName`. A topic that fails is added to `failed`. */
  async #catchUp(topics: readonly SourceTopic[], failed: Map<string, string>): Promise<ReadonlyMap<string, Offset>> {
    const reach = async (wanted: readonly SourceTopic[]) => {
      const { ends, failures } = await reachableEndOffsets(this.#source, topicPartitionsOf(wanted))
      const caughtUp = await this.follower.catchUpWhole(ends)
      for (const [name, reason] of [...failures, ...caughtUp.failed]) failed.set(name, reason)
      return caughtUp.wholeEnds
    }
    const wholeEnds = await reach(topics)
    // The targets come last, so that they have every delivery whose tombstone a schedule topic has.
    const sound = without(topics, failed)
    const targets = targetsOf(sound.filter(isScheduleTopic), sound)
    if (targets.length === 0) return wholeEnds
    // A commit's marker may reach the schedule topic first. A restore would abort the other half, and the job would be in neither.
    for (const open of await awaitOpenTransactions(this.#source, topicPartitionsOf(targets))) {
      const effect = 'If it has delivered scheduled jobs, the snapshot may lack them'
      this.#notices.once(`${partitionName(open)} has a transaction that does not end. ${effect}`)
    }
    return new Map([...wholeEnds, ...(await reach(targets))])
  }

  async #follow(
    topics: readonly SourceTopic[],
    base: Snapshot | undefined,
    snapshots: Inventory['snapshots'],
  ): Promise<void> {
    const nowMs = this.#source.platform.clock.now()
    const misdated = misdatedAmong(snapshots)
    // A date in the future would hide that the backup was away for longer than tombstones last.
    const trueTimeOf = (timeMs: number) => misdated.get(timeMs) ?? (timeMs > nowMs + maxSkewMs ? 0 : timeMs)
    const known = new Map(base?.topics.map((topic) => [topic.topicId, topic]))
    const isOpen = (topic: SourceTopic) =>
      topicPartitionsOf([topic]).every(
        (topicPartition) => this.#sink.streamOf(topicPartition)?.topicId === topic.topicId,
      )
    const isKnown = (topic: SourceTopic) => isOpen(topic) && known.has(topic.topicId)
    const inventory = topics.every(isKnown)
      ? undefined
      : await this.#confirmed(this.#archive.readInventory(), topics, known)
    const followed = topics.map(({ name, topicId, partitionCount, settings }) => {
      let beganMs = nowMs
      for (const topicPartition of inventory === undefined ? [] : topicPartitionsOf([{ name, partitionCount }])) {
        const range = known.get(topicId)?.partitions[topicPartition.partition]
        beganMs = Math.min(beganMs, inventory!.of(topicId, topicPartition.partition)[0]?.modifiedMs ?? nowMs)
        if (this.#sink.streamOf(topicPartition)?.topicId === topicId) continue
        this.#sink.open(topicPartition, topicId, inventory!, range)
        if (range !== undefined) this.#reportLoss(topicPartition, range, inventory!)
      }
      // The gaps that compaction has left since the last snapshot outlast a change of the policy.
      const earlier = new Map(Object.entries(known.get(topicId)?.settings ?? {}))
      const isCompacted = policiesOf(settings).isCompacted || policiesOf(earlier).isCompacted
      const times = {
        tombstoneLifeMs: tombstoneLifeMsOf(settings),
        caughtUpMs: trueTimeOf(known.get(topicId)?.timeMs ?? beganMs),
      }
      return { name, topicId, partitionCount, identity: topicId, isCompacted, ...times, skipsDeleted: false }
    })
    this.#followed = new Map(followed.map((topic) => [topic.name, topic]))
    this.follower.setTopics(followed)
    this.#sink.retain(new Set(topics.map(({ name }) => name)))
    // The cause of a stop may have been removed.
    for (const each of this.follower.partitions) {
      const stream = this.#sink.streamOf(each)!
      if (each.stop !== undefined || stream.refusal !== undefined) this.follower.restart(each)
      stream.refusal = undefined
    }
  }

  /**
   * Lists again if a saved partition has no slice at all. It would be copied again in its generation without any comparison, so
   * one bad listing could hide that the cluster has lost its records.
   */
  async #confirmed(
    listing: Promise<Inventory>,
    topics: readonly SourceTopic[],
    known: ReadonlyMap<string, SnapshotTopic>,
  ): Promise<Inventory> {
    const inventory = await listing
    const isUnlisted = ({ topicId }: SourceTopic) =>
      known
        .get(topicId)
        ?.partitions.some(
          ({ endOffset }, partition) => endOffset > 0 && !inventory.tables.has(partitionIdOf({ topicId, partition })),
        )
    return topics.some(isUnlisted) ? await this.#archive.readInventory() : inventory
  }

  #onStopped(topicPartition: TopicPartition, { cause, reason }: Stop): void {
    if (cause === 'old-format' || cause === 'refused') return
    if (cause === 'diverged') this.#diverged.add(partitionName(topicPartition))
    this.#notices.always(`${partitionName(topicPartition)} is copied anew. ${reason}`)
    this.#copyAnew(topicPartition)
  }

  #copyAnew(topicPartition: TopicPartition): void {
    this.#sink.beginGeneration(topicPartition)
    this.follower.restart(topicPartition)
  }

  /** False if the listing cannot restore `range`. The partition's copy then goes on from what the listing has. */
  #checkStored(topicPartition: TopicPartition, range: PartitionRange, inventory: Inventory): boolean {
    const { topicId } = this.#sink.streamOf(topicPartition)!
    const all = inventory.of(topicId, topicPartition.partition)
    // Another job has begun a generation, and this one will expire.
    const isOutdated = all.some(({ generation }) => generation > range.generation)
    if (isOutdated || this.#reportLoss(topicPartition, range, inventory)) {
      this.#sink.open(topicPartition, topicId, inventory, range)
      this.follower.restart(topicPartition)
      return false
    }
    const { damagedSlices } = this.#scrubber
    if (damagedSlices.size === 0) return true
    const intact = all.filter(({ key }) => !damagedSlices.has(key))
    if (coveredEnd(intact, range) >= range.endOffset) return true
    const { key } = slicesFrom(all, range.generation, range.startOffset).find((each) => damagedSlices.has(each.key))!
    this.#notices.always(`${partitionName(topicPartition)} is copied anew. ${damagedSlices.get(key)}`)
    this.#copyAnew(topicPartition)
    return false
  }

  /** True if the listing lacks a slice of `range`. */
  #reportLoss(topicPartition: TopicPartition, range: PartitionRange, inventory: Inventory): boolean {
    const end = coveredEnd(inventory.of(this.#sink.streamOf(topicPartition)!.topicId, topicPartition.partition), range)
    if (end >= range.endOffset) return false
    const lost = `The store has lost the slice of ${partitionName(topicPartition)} with offset ${end}`
    this.#notices.always(`${lost}. The records that the cluster still has are copied again`)
    return true
  }

  async #scrub(inventory: Inventory, base: Snapshot | undefined): Promise<void> {
    this.#scrubbing ??= this.#scrubber.scrub(inventory, base?.keptFromMs ?? 0).finally(() => {
      this.#scrubbing = undefined
    })
    this.#scrubbing.catch(() => undefined) // a failure that comes after the wait shows in a later round
    await Promise.race([this.#scrubbing, pause(this.#source.platform.timers, maxScrubWaitMs)])
    for (const problem of this.damage) this.#notices.once(`An earlier snapshot cannot be restored whole. ${problem}`)
  }

  /** Slices are never compacted, so a partition whose slices have twice its size is copied anew. */
  async #rewriteCompacted(topics: readonly SourceTopic[]): Promise<void> {
    const source = this.#source
    const storedBytesOf = (topicPartition: TopicPartition) => this.#sink.streamOf(topicPartition)!.storedBytes
    const compacted = topicPartitionsOf(topics.filter(({ settings }) => policiesOf(settings).isCompacted))
    const large = compacted.filter((topicPartition) => storedBytesOf(topicPartition) >= minRewriteBytes)
    try {
      for (const [leaderId, led] of await groupByLeader(source, large)) {
        const directories = await readIfAllowed(source, () => describeLogDirs(source, leaderId, led))
        if (directories === null)
          this.#notices.once('Sizes of compacted topics cannot be read: this user lacks Describe on the cluster')
        for (const replica of directories?.flatMap(({ replicas }) => replicas) ?? []) {
          if (storedBytesOf(replica) > 2 * replica.bytes) this.#copyAnew(replica)
        }
      }
    } catch (error) {
      // This only saves space, and can wait for a partition without a leader.
      if (!isTransient(error)) throw error
    }
  }
}

function without(topics: readonly SourceTopic[], failed: ReadonlyMap<string, string>): SourceTopic[] {
  return topics.filter(({ name }) => !failed.has(name))
}

function coveredEnd(slices: readonly Slice[], { generation, startOffset }: PartitionRange): Offset {
  return slicesFrom(slices, generation, startOffset).at(-1)?.endOffset ?? startOffset
}
