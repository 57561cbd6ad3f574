import type { Cluster } from '../../client/engine/index.ts'
import { connectionErrorText, fetchRaw, type RawPartition, RequestRefusedError } from '../../client/engine/index.ts'
import {
  freeBuffer,
  type Offset,
  partitionName,
  RookeryError,
  type TopicPartition,
} from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import type { BatchSink, Chunk } from './batch-sink.ts'
import { isTransient, MirrorError } from './errors.ts'
import { type Cursor, FollowedPartition } from './followed-partition.ts'
import { Chase } from './holes.ts'
import { type FollowedTopic, findResumePoints, type Stop } from './resume-point.ts'
import { unconfirmedViewOf } from './view-confirmation.ts'

export interface FollowerOptions {
  readonly source: Cluster
  readonly sink: BatchSink
  readonly onStopped: (topicPartition: TopicPartition, stop: Stop) => void
  /** Records that the source deleted were passed over, because the topic allows it. `endOffset` is exclusive. */
  readonly onSkipped?: (topicPartition: TopicPartition, fromOffset: Offset, endOffset: Offset) => void
  /** Gets a sentence about a copy that may differ from its source, and goes on. The sentence may come again. */
  readonly onSuspect: (text: string) => void
}

type PartitionProgress = Readonly<
  Pick<FollowedPartition, 'topic' | 'partition' | 'copiedOffset' | 'sourceEndOffset' | 'caughtUpMs' | 'stop' | 'holes'>
>

/** The result of a wait for copies that lack no key. */
export interface CaughtUp {
  /** By `partitionName`: the offset that was asked for, or the later one at which a compacted partition is whole. */
  readonly wholeEnds: ReadonlyMap<string, Offset>
  /** The reasons, by topic. */
  readonly failed: ReadonlyMap<string, string>
}

type Failure = 'stopped' | 'outrun'

const fetchLimits = { maxWaitMs: 500, maxBytes: 4 * 1024 * 1024, partitionMaxBytes: 4 * 1024 * 1024 }
/** A request costs both sides time for each partition, also for those that don't fit into the response. */
const maxBacklogPartitions = 64
const fullFetchIntervalMs = 500
const tickMs = 100
const pollMs = 50
const trimIntervalMs = 1000
const leaderCheckIntervalMs = 5000

/**
 * Copies the batches of a cluster's partitions to a sink, up to their high watermarks. Each source leader has a loop, which
 * fetches the next batches while the sink stores the previous ones. A failure takes only its partitions out of the loop.
 */
export class Follower {
  copiedBytes = 0
  /** The last transient failure. Undefined once every partition is in a loop again. */
  waitingFor: string | undefined
  readonly #options: FollowerOptions
  /** Long polls would delay other requests on a shared connection. */
  readonly #fetching: Cluster
  readonly #partitions = new Map<string, FollowedPartition>()
  /** The partitions of each leader's loop, by broker id. */
  readonly #loops = new Map<number, Set<FollowedPartition>>()
  /** Partitions in a loop, or with a chunk in flight. */
  readonly #busy = new Set<FollowedPartition>()
  readonly #running = new Set<Promise<void>>()
  #bug: { readonly error: unknown } | undefined
  #isStopped: boolean = false

  constructor(options: FollowerOptions) {
    this.#options = options
    this.#fetching = options.source.sibling()
  }

  get partitions(): readonly PartitionProgress[] {
    return [...this.#partitions.values()]
  }

  /** From now on exactly these topics are followed. */
  setTopics(topics: readonly FollowedTopic[]): void {
    const byName = new Map(topics.map((topic) => [topic.name, topic]))
    for (const [name, each] of this.#partitions) {
      const topic = byName.get(each.topic)
      if (topic?.identity === each.of.identity) {
        each.of = topic
        continue
      }
      each.cursor = undefined
      this.#partitions.delete(name)
    }
    for (const topic of topics) {
      for (let partition = 0; partition < topic.partitionCount; partition++) {
        const name = partitionName({ topic: topic.name, partition })
        if (!this.#partitions.has(name)) this.#partitions.set(name, new FollowedPartition(topic, partition))
      }
    }
  }

  /** Forgets the partition's position, and the reason why it has stopped. */
  restart(topicPartition: TopicPartition): void {
    const old = this.#partitions.get(partitionName(topicPartition))
    if (old === undefined) return
    old.cursor = undefined
    this.#partitions.set(partitionName(topicPartition), new FollowedPartition(old.of, old.partition))
  }

  /** Copies while `work` runs. No chunk is in flight afterwards. Only one call is allowed. */
  async whileRunning<T>(work: () => Promise<T>): Promise<T> {
    const running = this.#run()
    running.catch(() => undefined) // it stops the follower, and is thrown below
    try {
      return await work()
    } finally {
      this.stop()
      await running
    }
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Throws after `stop`. */
  requireRunning(): void {
    if (this.#isStopped) throw new MirrorError('The command was interrupted. Run it again to go on from here')
  }

  /** Resolves when the copies have reached the offsets, by `partitionName`. Throws if one stops, or nothing moves for a timeout. */
  async catchUp(ends: ReadonlyMap<string, Offset>): Promise<void> {
    await this.#waitFor(ends, (_each, offset) => offset, ['stopped'])
  }

  /**
   * For a source that is still being written: a compacted partition goes on until it lacks no key, as `holes.ts` explains.
   * A topic that fails holds up no other. The failures in `fatal` are thrown instead.
   */
  async catchUpWhole(ends: ReadonlyMap<string, Offset>, fatal: readonly Failure[] = []): Promise<CaughtUp> {
    return await this.#waitFor(ends, ({ holes }, offset) => holes.wholeEndFrom(offset), fatal)
  }

  /** The copies of these topics get no batch that is fetched from now on. */
  freeze(topics: ReadonlySet<string>): void {
    for (const each of this.#partitions.values()) {
      if (!topics.has(each.topic)) continue
      each.isFrozen = true
      each.cursor = undefined
    }
  }

  async #waitFor(
    ends: ReadonlyMap<string, Offset>,
    goalFrom: (each: PartitionProgress, offset: Offset) => Offset,
    fatal: readonly Failure[],
  ): Promise<CaughtUp> {
    const { platform, timeoutMs } = this.#options.source
    const failed = new Map<string, string>()
    const fail = ({ topic }: TopicPartition, reason: string, failure: Failure = 'stopped') => {
      if (fatal.includes(failure)) throw new MirrorError(reason)
      if (!failed.has(topic)) failed.set(topic, reason)
    }
    const goalOf = (each: PartitionProgress) => goalFrom(each, ends.get(partitionName(each))!)
    const chases = new Map<PartitionProgress, Chase>()
    let wholeEnds: Map<string, Offset>
    let moved = { sum: -1, atMs: 0 }
    for (;;) {
      this.requireRunning()
      const awaited = [...this.#partitions.values()].filter(
        (each) => ends.has(partitionName(each)) && !failed.has(each.topic),
      )
      for (const each of awaited)
        if (each.stop) fail(each, `${partitionName(each)} cannot be copied: ${each.stop.reason}`)
      // Without a cursor, nobody has checked that the copy is still a prefix of the source.
      const isThere = (each: FollowedPartition) => each.cursor !== undefined && each.copiedOffset! >= goalOf(each)
      const behind = awaited.filter((each) => !each.stop && !isThere(each))
      if (behind.length === 0) {
        wholeEnds = new Map(awaited.map((each) => [partitionName(each), goalOf(each)]))
        break
      }
      for (const each of behind) {
        if ((each.copiedOffset ?? -1) >= goalOf(each)) continue
        if (!chases.has(each)) chases.set(each, new Chase(ends.get(partitionName(each))!))
        if (!chases.get(each)!.goesOn(each.copiedOffset ?? -1, goalOf(each))) fail(each, outrunText(each), 'outrun')
      }
      // Only these count: a busy partition that has caught up must not hide one that stands still.
      const sum = behind.reduce((total, { copiedOffset = -1 }) => total + copiedOffset + 2, 0)
      if (sum !== moved.sum) moved = { sum, atMs: platform.clock.monotonic() }
      if (platform.clock.monotonic() - moved.atMs > timeoutMs) {
        const reason = this.waitingFor ?? 'no records arrive'
        for (const each of behind) fail(each, `The copy of ${partitionName(each)} has stalled: ${reason}`)
      }
      await pause(platform.timers, pollMs, { keepsAlive: true })
    }
    await this.#trim()
    return { wholeEnds, failed }
  }

  async #run(): Promise<void> {
    const { clock, timers } = this.#options.source.platform
    let trimmedMs = clock.monotonic()
    let checkedMs = trimmedMs
    try {
      while (!this.#isStopped) {
        await this.#attempt(() => this.#admit())
        if (clock.monotonic() - trimmedMs >= trimIntervalMs) {
          await this.#attempt(() => this.#trim())
          trimmedMs = clock.monotonic()
        }
        if (clock.monotonic() - checkedMs >= leaderCheckIntervalMs) {
          await this.#attempt(() => this.#checkLeaders())
          checkedMs = clock.monotonic()
        }
        await pause(timers, tickMs, { keepsAlive: true })
      }
    } finally {
      this.stop()
      await Promise.all(this.#running)
    }
    if (this.#bug !== undefined) throw this.#bug.error
  }

  stop(): void {
    this.#isStopped = true
    this.#fetching.close()
  }

  /** Moves the sink's start offsets up to those of the source. */
  async #trim(): Promise<void> {
    const cuts = [...this.#partitions.values()].flatMap((each) => {
      const { topic, partition, dueStartOffset: beforeOffset } = each
      return beforeOffset === undefined || each.stop !== undefined ? [] : [{ topic, partition, beforeOffset, each }]
    })
    if (cuts.length > 0) await this.#options.sink.deleteBefore(cuts)
    for (const { each, beforeOffset } of cuts) each.sinkStartOffset = beforeOffset
  }

  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (this.#isStopped) return
      if (!isTransient(error) && !(error instanceof RequestRefusedError)) throw error
      this.waitingFor = connectionErrorText(error)
    }
  }

  /** Puts the partitions that are in no loop into their leader's. */
  async #admit(): Promise<void> {
    const { source } = this.#options
    const idle = [...this.#partitions.values()].filter(
      (each) => each.stop === undefined && !each.isFrozen && !this.#busy.has(each),
    )
    if (idle.length === 0) return
    source.forgetTopics()
    await source.refresh([...new Set(idle.map(({ topic }) => topic))])
    const unplaced = idle.filter(({ cursor }) => cursor === undefined)
    const points = unplaced.length === 0 ? undefined : await this.#findPoints(unplaced)
    this.waitingFor = undefined
    for (const each of idle) {
      try {
        const point = points?.get(partitionName(each))
        if (point instanceof Error) throw point
        if (this.#partitions.get(partitionName(each)) !== each || each.isFrozen) continue
        if (point !== undefined && 'cause' in point) {
          this.#halt(each, point)
          continue
        }
        if (point !== undefined) each.resumeAt(point, source.platform.clock.now())
        this.#join(await source.leaderIdOf(each.topic, each.partition), each)
      } catch (error) {
        this.#fail(each, error)
      }
    }
  }

  /** A leader that is cut off seems to have lost records, so a partition stops only by a confirmed view. */
  async #findPoints(topicPartitions: readonly FollowedPartition[]): ReturnType<typeof findResumePoints> {
    const { source, sink } = this.#options
    const points = new Map(await findResumePoints(source, sink, topicPartitions))
    const stopped = topicPartitions.filter((each) => {
      const point = points.get(partitionName(each))
      return point !== undefined && !(point instanceof Error) && 'cause' in point
    })
    if (stopped.length === 0) return points
    const epochs = stopped.map((each) => source.leaderEpochOf(each))
    const unconfirmed = await unconfirmedViewOf(source, [...new Set(stopped.map(({ topic }) => topic))])
    for (const [index, each] of stopped.entries()) {
      if (unconfirmed === undefined && source.leaderEpochOf(each) === epochs[index]) continue
      const name = partitionName(each)
      points.set(name, unconfirmed ?? new RequestRefusedError(`Partition ${name}`, ErrorCode.FENCED_LEADER_EPOCH))
    }
    return points
  }

  /** A leader that is cut off answers without an error. The other brokers drop it from their lists. */
  async #checkLeaders(): Promise<void> {
    const { source } = this.#options
    await source.refresh([])
    const orphans = [...this.#loops].flatMap(([leaderId, members]) =>
      source.addresses.has(leaderId) ? [] : [...members],
    )
    if (orphans.length > 0) await source.refresh([...new Set(orphans.map(({ topic }) => topic))])
  }

  #join(leaderId: number, each: FollowedPartition): void {
    if (this.#isStopped) return
    each.leaderEpoch = this.#options.source.leaderEpochOf(each)
    this.#busy.add(each)
    const members = this.#loops.get(leaderId)
    if (members !== undefined) {
      members.add(each)
      return
    }
    const created = new Set([each])
    this.#loops.set(leaderId, created)
    const running: Promise<void> = this.#loop(leaderId, created)
      .catch((error: unknown) => {
        this.#bug ??= { error }
        this.stop()
      })
      .finally(() => this.#running.delete(running))
    this.#running.add(running)
  }

  async #loop(leaderId: number, members: Set<FollowedPartition>): Promise<void> {
    const { clock } = this.#options.source.platform
    let appending: Promise<void> | undefined
    let fullFetchMs = Number.NEGATIVE_INFINITY
    try {
      await this.#fetching.refresh([])
      const connection = await this.#fetching.broker(leaderId)
      while (!this.#isStopped) {
        const backlog = clock.monotonic() - fullFetchMs < fullFetchIntervalMs ? backlogOf(members) : undefined
        if (backlog === undefined) fullFetchMs = clock.monotonic()
        const asked = backlog ?? this.#nextFetch(members)
        if (asked.size === 0) break
        const positions = [...asked.keys()].map(({ position }) => position)
        const [fetched] = await Promise.all([fetchRaw(connection, positions, fetchLimits), appending])
        appending = this.#append(this.#chunksOf(asked, fetched, members))
      }
    } catch (error) {
      if (!this.#isStopped) for (const each of members) this.#fail(each, error)
      const [first] = members
      if (first !== undefined && !this.#isStopped) this.#options.source.distrustSourceOf(first)
    } finally {
      this.#loops.delete(leaderId)
      await appending
      for (const each of members) this.#release(each)
    }
  }

  /** The members that go on, with their cursors. The others leave the loop: none of them has a chunk in flight. */
  #nextFetch(members: Set<FollowedPartition>): Map<FollowedPartition, Cursor> {
    const asked = new Map<FollowedPartition, Cursor>()
    for (const each of members) {
      if (each.cursor !== undefined && each.stop === undefined) asked.set(each, each.cursor)
      else if (members.delete(each)) this.#busy.delete(each)
    }
    return asked
  }

  /**
   * A partition that has left its loop is compared with its copy again. The source may have gone back to a snapshot of its
   * volumes meanwhile, and then has other records in the same leader epoch. Or it may have removed tombstones.
   */
  #release(each: FollowedPartition): void {
    this.#busy.delete(each)
    each.cursor = undefined
  }

  #chunksOf(
    asked: ReadonlyMap<FollowedPartition, Cursor>,
    fetched: ReadonlyMap<string, RawPartition>,
    members: Set<FollowedPartition>,
  ): Map<FollowedPartition, Chunk> {
    const nowMs = this.#options.source.platform.clock.now()
    const chunks = new Map<FollowedPartition, Chunk>()
    for (const [each, cursor] of asked) {
      const response = fetched.get(partitionName(each))
      if (response === undefined || each.cursor !== cursor || each.stop !== undefined || this.#isStopped) continue
      const isReplaced = this.#options.source.leaderEpochOf(each) > each.leaderEpoch
      const errorCode = isReplaced ? ErrorCode.FENCED_LEADER_EPOCH : response.errorCode
      if (errorCode !== ErrorCode.NONE) {
        if (errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE)
          this.#fail(each, new RequestRefusedError(`Fetch of ${partitionName(each)}`, errorCode))
        members.delete(each)
        this.#release(each)
        continue
      }
      const { fetchOffset } = cursor
      const chunk = each.take(response, nowMs)
      if (each.stop !== undefined) this.#halt(each, each.stop)
      if (chunk === undefined) continue
      if (chunk.followsDeletion) this.#options.onSkipped?.(each, chunk.fromOffset, fetchOffset)
      if (each.mayKeepDeletedKeys) this.#options.onSuspect(slowerThanTombstonesText(each))
      chunks.set(each, chunk)
      // A broker fills its response in the order of the request, so the others go first next time.
      members.delete(each)
      members.add(each)
    }
    return chunks
  }

  async #append(chunks: ReadonlyMap<FollowedPartition, Chunk>): Promise<void> {
    if (chunks.size === 0) return
    const { sink } = this.#options
    const all = await sink.append([...chunks.values()])
    const results = all.values()
    for (const [each, { endOffset, batches }] of chunks) {
      const result = results.next().value!
      if (result.ok) {
        each.noteCopied(endOffset)
        this.copiedBytes += batches.length
      } else if (result.isRetriable) {
        each.cursor = undefined
        this.waitingFor = result.reason
      } else {
        this.#halt(each, { cause: 'refused', reason: result.reason })
      }
    }
    // The chunks share one response. After a failure a socket may still be sending it.
    if (!sink.keepsBatches && all.every(({ ok }) => ok)) for (const { batches } of chunks.values()) freeBuffer(batches)
  }

  #fail(each: FollowedPartition, error: unknown): void {
    if (isTransient(error)) this.waitingFor = connectionErrorText(error)
    else if (error instanceof RookeryError) this.#halt(each, { cause: 'refused', reason: error.message })
    else throw error
  }

  #halt(each: FollowedPartition, stop: Stop): void {
    each.stop = stop
    this.#options.onStopped(each, stop)
  }
}

function slowerThanTombstonesText(topicPartition: TopicPartition): string {
  const cause = 'because its copy was behind for longer than delete.retention.ms'
  return `Keys that were deleted meanwhile may be back in the copy of ${partitionName(topicPartition)}, ${cause}`
}

function outrunText(topicPartition: TopicPartition): string {
  const cause = `${partitionName(topicPartition)} is written and compacted faster than it is copied, so its copy may lack keys`
  return `${cause}. Use a faster link, or set min.compaction.lag.ms in the source to more than a copy takes`
}

/** The first members that are known to be behind, if there are so many that the others can wait. */
function backlogOf(members: ReadonlySet<FollowedPartition>): Map<FollowedPartition, Cursor> | undefined {
  const backlog = new Map<FollowedPartition, Cursor>()
  for (const each of members) {
    const { cursor, stop, sourceEndOffset = 0 } = each
    if (cursor !== undefined && stop === undefined && cursor.fetchOffset < sourceEndOffset) backlog.set(each, cursor)
    if (backlog.size === maxBacklogPartitions) return backlog
  }
  return undefined
}
