import { type Offset, partitionName, type TopicPartition } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import { describeLogDirs, groupByLeader } from '../../client/index.ts'
import { pause } from '../../platform/index.ts'
import type { Notices, Stop } from '../copy/index.ts'
import {
  Follower,
  isTransient,
  placesOf,
  policiesOf,
  reachableEndOffsets,
  readIfAllowed,
  type SourceTopic,
  tombstoneLifeMsOf,
} from '../copy/index.ts'
import type { Archive } from './archive.ts'
import {
  type Inventory,
  type PartitionRange,
  type Slice,
  type Snapshot,
  type SnapshotTopic,
  slicesFrom,
} from './format/index.ts'
import { Scrubber } from './scrubber.ts'
import { SliceSink } from './slice-sink.ts'

interface CopiedRecords {
  readonly saved: readonly SnapshotTopic[]
  /** The reasons, by topic. */
  readonly failed: ReadonlyMap<string, string>
  /** It lists all slices of `saved`. */
  readonly inventory: Inventory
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

  constructor(source: Cluster, archive: Archive, notices: Notices) {
    this.#source = source
    this.#archive = archive
    this.#notices = notices
    this.#scrubber = new Scrubber(archive, source.platform.random.int(2 ** 30))
    this.#sink = new SliceSink(archive, (place, reason) =>
      notices.always(`${partitionName(place)} is copied anew. ${reason}`),
    )
    this.follower = new Follower({ source, sink: this.#sink, onStopped: (place, stop) => this.#onStopped(place, stop) })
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

  /** Resolves when the store has slices with all that the source has now. A topic that fails holds up no other. */
  async copy(
    topics: readonly SourceTopic[],
    base: Snapshot | undefined,
    timeMs: number,
    mode?: 'only-append',
  ): Promise<CopiedRecords> {
    await this.#follow(topics, base, timeMs)
    if (mode === undefined) await this.#rewriteCompacted(topics)
    const failed = new Map<string, string>()
    for (let round = 1; ; round++) {
      const { ends, failures } = await reachableEndOffsets(this.#source, placesOf(without(topics, failed)))
      for (const [name, reason] of [...failures, ...(await this.follower.tryCatchUp(ends))]) failed.set(name, reason)
      const copied = placesOf(without(topics, failed)).map((place) => {
        const stream = this.#sink.streamOf(place)!
        const { generation, startOffset, endOffset } = stream
        return { place, stream, range: { generation, startOffset, endOffset } }
      })
      const refusals = await this.#sink.flush()
      for (const { name, topicId } of topics)
        if (refusals.has(topicId)) failed.set(name, refusals.get(topicId)!.message)
      const inventory = await (round === 1 ? this.#archive.currentInventory() : this.#archive.readInventory())
      if (round === 1) await this.#scrub(inventory, base)
      const unsound = copied
        .filter(({ place }) => !failed.has(place.topic))
        .filter(
          ({ place, stream, range }) =>
            // A generation that began meanwhile is not complete.
            this.#sink.streamOf(place) !== stream ||
            range.endOffset < ends.get(partitionName(place))! ||
            !this.#checkStored(place, range, inventory),
        )
      if (unsound.length > 0 && round < maxRounds) continue
      for (const { place } of unsound)
        failed.set(place.topic, `The store keeps losing slices of ${partitionName(place)}`)
      const ranges = new Map(copied.map(({ place, range }) => [partitionName(place), range]))
      const saved = without(topics, failed).map((topic) => ({
        name: topic.name,
        topicId: topic.topicId,
        timeMs,
        settings: Object.fromEntries(topic.settings),
        skippedSettings: topic.skippedSettings,
        replicationFactor: topic.replicationFactor,
        partitions: placesOf([topic]).map((place) => ranges.get(partitionName(place))!),
      }))
      return { saved, failed, inventory }
    }
  }

  async #follow(topics: readonly SourceTopic[], base: Snapshot | undefined, nowMs: number): Promise<void> {
    const known = new Map(base?.topics.map((topic) => [topic.topicId, topic]))
    const isOpen = (topic: SourceTopic) =>
      placesOf([topic]).every((place) => this.#sink.streamOf(place)?.topicId === topic.topicId)
    const isKnown = (topic: SourceTopic) => isOpen(topic) && known.has(topic.topicId)
    const inventory = topics.every(isKnown) ? undefined : await this.#archive.readInventory()
    const followed = topics.map(({ name, topicId, partitionCount, settings }) => {
      let beganMs = nowMs
      for (const place of inventory === undefined ? [] : placesOf([{ name, partitionCount }])) {
        const range = known.get(topicId)?.partitions[place.partition]
        beganMs = Math.min(beganMs, inventory!.of(topicId, place.partition)[0]?.modifiedMs ?? nowMs)
        if (this.#sink.streamOf(place)?.topicId === topicId) continue
        this.#sink.open(place, topicId, inventory!, range)
        if (range !== undefined) this.#reportLoss(place, range, inventory!)
      }
      const { isCompacted } = policiesOf(settings)
      const times = { tombstoneLifeMs: tombstoneLifeMsOf(settings), caughtUpMs: known.get(topicId)?.timeMs ?? beganMs }
      return { name, topicId, partitionCount, identity: topicId, isCompacted, ...times, skipsDeleted: false }
    })
    this.follower.setTopics(followed)
    this.#sink.retain(new Set(topics.map(({ name }) => name)))
    // The cause of a stop may have been removed.
    for (const each of this.follower.partitions) {
      const stream = this.#sink.streamOf(each)!
      if (each.stop !== undefined || stream.refusal !== undefined) this.follower.restart(each)
      stream.refusal = undefined
    }
  }

  #onStopped(place: TopicPartition, { cause, reason }: Stop): void {
    if (cause === 'old-format' || cause === 'refused') return
    this.#notices.always(`${partitionName(place)} is copied anew. ${reason}`)
    this.#copyAnew(place)
  }

  #copyAnew(place: TopicPartition): void {
    this.#sink.beginGeneration(place)
    this.follower.restart(place)
  }

  /** False if the listing cannot restore `range`. The partition's copy then goes on from what the listing has. */
  #checkStored(place: TopicPartition, range: PartitionRange, inventory: Inventory): boolean {
    const { topicId } = this.#sink.streamOf(place)!
    const all = inventory.of(topicId, place.partition)
    // Another job has begun a generation, and this one will expire.
    const isOutdated = all.some(({ generation }) => generation > range.generation)
    if (isOutdated || this.#reportLoss(place, range, inventory)) {
      this.#sink.open(place, topicId, inventory, range)
      this.follower.restart(place)
      return false
    }
    const { damagedSlices } = this.#scrubber
    if (damagedSlices.size === 0) return true
    const intact = all.filter(({ key }) => !damagedSlices.has(key))
    if (coveredEnd(intact, range) >= range.endOffset) return true
    const { key } = slicesFrom(all, range.generation, range.startOffset).find((each) => damagedSlices.has(each.key))!
    this.#notices.always(`${partitionName(place)} is copied anew. ${damagedSlices.get(key)}`)
    this.#copyAnew(place)
    return false
  }

  /** True if the listing lacks a slice of `range`. */
  #reportLoss(place: TopicPartition, range: PartitionRange, inventory: Inventory): boolean {
    const end = coveredEnd(inventory.of(this.#sink.streamOf(place)!.topicId, place.partition), range)
    if (end >= range.endOffset) return false
    const lost = `The store has lost the slice of ${partitionName(place)} with offset ${end}`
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
    const storedBytesOf = (place: TopicPartition) => this.#sink.streamOf(place)!.storedBytes
    const compacted = placesOf(topics.filter(({ settings }) => policiesOf(settings).isCompacted))
    const large = compacted.filter((place) => storedBytesOf(place) >= minRewriteBytes)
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
