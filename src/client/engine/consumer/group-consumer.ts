import { type ConsumerStatus, partitionName, type Uuid } from '../../../foundation/base/index.ts'
import { within } from '../../../foundation/platform/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { statusOf } from '../consumer-status.ts'
import { RequestRefusedError } from '../errors.ts'
import type { Outage } from '../outage.ts'
import { Backlog } from './backlog.ts'
import { type CommitMode, Committer } from './committer.ts'
import { Coordinator } from './coordinator.ts'
import { Dispatcher, type Handling } from './dispatcher.ts'
import { Feed, LostPositionError, type Position, type Start } from './feed.ts'
import { fetchPositions } from './group-offsets.ts'
import { rebalanceTimeoutMs } from './group-protocol.ts'
import { Member } from './member.ts'
import type { OwnedPartition } from './owned-partition.ts'
import type { Assigned } from './ownership.ts'
import { blockingAdvice, Pacing } from './pacing.ts'
import { Prefetcher } from './prefetcher.ts'
import type { Retries } from './retries.ts'
import type { Subscription } from './subscription.ts'
import { Upkeep } from './upkeep.ts'

export interface GroupConsumerOptions {
  readonly cluster: Cluster
  readonly groupId: string
  /** It has been refreshed. The consumer closes it. */
  readonly subscription: Subscription
  readonly instanceId: string | null
  readonly rack?: string | undefined
  /** Never tries the consumer protocol. */
  readonly isClassic: boolean
  readonly sessionTimeoutMs: number
  readonly commits: CommitMode
  readonly handling: Handling
  /** The retries of one loop. They may keep their outage in `lasting` while it lasts. */
  newRetries(lasting?: Set<Outage>): Retries
  /** Reports a problem that does not stop the consumer. */
  onProblem(error: unknown): void
  /** Chooses what to read in each partition, given the group's position. The results are in the order of `topicPartitions`. */
  rangesOf(
    topicPartitions: readonly (Assigned & { readonly committed: Position | null })[],
  ): Promise<readonly ReadRange[]>
  /** Returns where to go on. A rejection stops the consumer. */
  onLostPosition(error: LostPositionError): Promise<Start>
  /** Partitions were lost without a release. */
  onFenced?(error: ClientError): void
  /** Called after each assignment, and when a partition reaches the end of its range. */
  onChange(partitions: readonly OwnedPartition[]): void
}

interface ReadRange {
  readonly start: Start
  /** Exclusive. Default: no end. */
  readonly endOffset?: number
}

/** Handlers get half of the rebalance timeout, and the last commit gets most of the rest. */
const drainTimeoutMs = rebalanceTimeoutMs / 2
const lastCommitTimeoutMs = drainTimeoutMs - 5000
/** After a block, handlers wait at most this long for a heartbeat and a commit. A transaction has its own timeout. */
const catchUpTimeoutMs = 3000

/** A member of a consumer group: gives each assigned partition its feed, and releases it with a last commit. */
export class GroupConsumer {
  readonly #options: GroupConsumerOptions
  readonly #coordinator: Coordinator
  readonly #member: Member
  readonly #prefetcher: Prefetcher
  readonly #dispatcher: Dispatcher
  readonly #committer: Committer
  readonly #pacing: Pacing
  /** Partitions that the group has taken away while they had finished records to commit. */
  readonly #unsaved = new Map<string, OwnedPartition>()
  readonly #partitions = new Map<string, OwnedPartition>()
  /** Partitions that the member has asked to release. */
  readonly #releasing = new WeakSet<OwnedPartition>()
  /** The topic id under which each partition was last read. */
  readonly #topicIds = new Map<string, Uuid>()
  readonly #outages = new Set<Outage>()
  readonly #joined = Promise.withResolvers<void>()
  readonly #stopped = Promise.withResolvers<void>()
  /** Resolves when the partitions that were assigned last have their starts. */
  #placing: Promise<void> = Promise.resolve()
  #hasJoined = false
  #isStopping = false
  #hasStopped = false
  #drainMs = drainTimeoutMs
  #stopByMs = Number.POSITIVE_INFINITY
  #failure: { readonly error: unknown } | undefined

  constructor(options: GroupConsumerOptions) {
    const { cluster, groupId, commits, handling } = options
    const newRetries = () => options.newRetries(this.#outages)
    const { platform } = cluster
    this.#options = options
    this.#coordinator = new Coordinator(cluster, groupId)
    // A consumer that cannot join fails its start. Afterwards it may wait out an outage.
    const [early, later] = [cluster.retryState(), newRetries()]
    const current = () => (this.#hasJoined ? later : early)
    this.#member = new Member({
      ...options,
      coordinator: this.#coordinator,
      retries: { wait: (error) => current().wait(error), reset: () => current().reset() },
      start: (topicPartitions) => this.#start(topicPartitions),
      release: (topicPartition) => this.#release(this.#partitions.get(partitionName(topicPartition))!),
      loseAll: () => this.#onFenced(),
      onAssignment: () => this.#onAssignment(),
    })
    this.#prefetcher = new Prefetcher({
      cluster,
      sharesConnections: false,
      rack: options.rack,
      retries: newRetries(),
      onChange: (feed) => this.#dispatcher.wake(this.#partitions.get(partitionName(feed))!),
      onFailure: (error) => this.#fail(error),
    })
    this.#pacing = new Pacing({
      platform,
      concurrency: handling.concurrency,
      onConcurrency: (count) => {
        this.#dispatcher.concurrency = count
      },
    })
    const backlog = new Backlog()
    this.#dispatcher = new Dispatcher({
      backlog,
      platform,
      handling,
      claim: commits === 'before' ? (attempt) => this.#committer.claim(attempt) : undefined,
      onTurn: () => this.#onTurn(),
      onProgress: (partition) => {
        this.#pacing.onProgress()
        this.#committer.touch(partition)
      },
      onExhausted: (partition, feed) => this.#onExhausted(partition, feed),
      onFatal: (error) => this.#fail(error),
    })
    this.#committer = new Committer({
      platform,
      mode: commits,
      coordinator: this.#coordinator,
      member: this.#member,
      retries: newRetries(),
      backlog,
      pacing: this.#pacing,
      onTransaction: (ended) => {
        if (this.#pacing.recentBlockMs > 0) this.#dispatcher.hold(ended)
      },
      onRoom: () => this.#dispatcher.onRoom(),
      onUnknownOutcome: (partition) => void this.#restart(partition),
    })
  }

  /** Resolves when the member has its first assignment, and has committed the starts that it knows. */
  get joined(): Promise<void> {
    return this.#joined.promise
  }

  /** The consumer begins paused. */
  set isPaused(isPaused: boolean) {
    this.#dispatcher.isPaused = isPaused
  }

  status(): ConsumerStatus {
    const kept = [...this.#partitions.values()].filter(({ isLost }) => !isLost)
    const nowMs = this.#options.cluster.platform.clock.monotonic()
    return statusOf(
      this.#state,
      kept.map((each) => each.statusAt(nowMs)),
    )
  }

  /** Resolves after `stop`, when the finished records are committed and the group is left. Rejects if it cannot go on. */
  async run(): Promise<void> {
    const { cluster, subscription, newRetries } = this.#options
    const upkeep = new Upkeep({
      cluster,
      partitions: () => [...this.#partitions.values()],
      repeatCommit: (partition) => this.#committer.repeat(partition),
    })
    const abandon = (error: unknown) => {
      this.#loseAll()
      this.#fail(error)
    }
    this.#member.run().catch(abandon)
    this.#committer.run().catch(abandon)
    upkeep.run().catch(abandon)
    subscription
      .watch(newRetries(this.#outages), () => this.#member.wake())
      .catch((error: unknown) => this.#isStopping || this.#fail(error))
    await this.#stopped.promise
    subscription.close()
    upkeep.close()
    this.#prefetcher.close()
    await this.#member.leave(() => this.#stopByMs - cluster.platform.clock.monotonic())
    this.#pacing.close()
    this.#committer.close()
    this.#coordinator.close()
    this.#hasStopped = true
    if (this.#failure !== undefined) throw this.#failure.error
  }

  /** Handlers that still run after `timeoutMs` are aborted. A second call can only shorten the wait. */
  stop(timeoutMs = this.#drainMs): void {
    this.#isStopping = true
    this.#drainMs = timeoutMs
    this.#stopByMs = Math.min(this.#stopByMs, this.#options.cluster.platform.clock.monotonic() + timeoutMs)
    for (const partition of this.#partitions.values()) void this.#dispatcher.drain(partition, timeoutMs)
    this.#stopped.resolve()
  }

  /** Stops at once. Records since the last commit will be delivered again. */
  abandon(): void {
    this.#loseAll()
    this.stop(0)
  }

  get #state(): ConsumerStatus['state'] {
    if (this.#isStopping) return this.#hasStopped ? 'stopped' : 'stopping'
    if (this.#outages.size > 0 || this.#member.lacksResponse) return 'disconnected'
    const isMoving = ({ drained, feed }: OwnedPartition) => drained !== undefined || feed === undefined
    if (this.#member.isRebalancing || [...this.#partitions.values()].some(isMoving)) return 'rebalancing'
    return 'running'
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    if (!this.#isStopping) this.stop()
  }

  #onTurn(): void {
    this.#member.checkSession()
    if (!this.#pacing.takeDebt()) return
    const { cluster, commits } = this.#options
    const dirty = [...this.#partitions.values()].filter(({ isDirty }) => isDirty)
    const requests = [
      this.#member.renew(),
      this.#committer.settled,
      ...dirty.map((each) => this.#committer.flush(each)),
    ]
    this.#dispatcher.hold(within(cluster.platform.timers, catchUpTimeoutMs, Promise.all(requests)))
    if (typeof commits === 'object') this.#dispatcher.hold(this.#committer.settled)
  }

  #onFenced(): void {
    const { groupId, sessionTimeoutMs, commits, onFenced } = this.#options
    const held = [...this.#partitions.values()].filter(({ isLost }) => !isLost)
    const wasBusy = held.some(
      ({ runningCount, window, storedOffset }) => runningCount > 0 || window.finished.offset > storedOffset,
    )
    this.#loseAll()
    if (held.length === 0) return
    if (wasBusy) this.#pacing.onLostWork()
    for (const each of held) {
      if (commits === 'after' && each.window.finished.offset > each.storedOffset)
        this.#unsaved.set(partitionName(each.topicPartition), each)
    }
    const blockMs = this.#pacing.recentBlockMs
    const names = held.map(({ topicPartition }) => partitionName(topicPartition)).join(', ')
    const advice = blockMs >= sessionTimeoutMs / 4 ? `. ${blockingAdvice(blockMs)}` : ''
    const message = `Group ${groupId} has dropped this consumer, or could not be reached for a whole session. Its work on ${names} since the last commit may be repeated${advice}`
    onFenced?.(new ClientError('PARTITION_LOST', message))
  }

  #start(topicPartitions: readonly Assigned[]): void {
    const partitions = topicPartitions.map((topicPartition) => this.#dispatcher.open(topicPartition))
    for (const partition of partitions) this.#partitions.set(partitionName(partition.topicPartition), partition)
    const firstPass = Promise.withResolvers<void>()
    this.#placing = firstPass.promise
    this.#topicPartition(partitions, firstPass.resolve).then(firstPass.resolve, (error: unknown) => this.#fail(error))
  }

  #onAssignment(): void {
    this.#hasJoined = true
    void this.#placing.then(this.#joined.resolve)
    this.#options.onChange([...this.#partitions.values()])
  }

  /** Gives the partitions their feeds. `onPass` is called when those without an open transaction have theirs. */
  async #topicPartition(partitions: readonly OwnedPartition[], onPass: () => void): Promise<void> {
    const { cluster, groupId, rangesOf, newRetries } = this.#options
    const isWanted = ({ drained }: OwnedPartition) => drained === undefined && !this.#isStopping
    const retries = newRetries()
    // A commit for an earlier ownership may be under way, and the offsets would not show it yet.
    await this.#committer.settled
    for (let left = partitions.filter(isWanted); left.length > 0; left = left.filter(isWanted)) {
      try {
        const topicPartitions = left.map(({ topicPartition }) => topicPartition)
        const positions = await fetchPositions(this.#coordinator, topicPartitions, cluster.isolationLevel === 1)
        const stable = left.filter(({ topicPartition }) => positions.has(partitionName(topicPartition)))
        const resumed = await Promise.all(
          stable.map((each) => this.#resume(each, positions.get(partitionName(each.topicPartition))!)),
        )
        const ranges = await rangesOf(
          stable.map(({ topicPartition }, i) => ({ ...topicPartition, committed: resumed[i]! })),
        )
        for (const [i, partition] of stable.entries()) if (isWanted(partition)) this.#begin(partition, ranges[i]!)
        left = left.filter(({ topicPartition }) => !positions.has(partitionName(topicPartition)))
        await Promise.all(stable.map((partition) => this.#committer.flush(partition)))
        onPass()
        if (left.length > 0)
          throw new RequestRefusedError(`Offsets of group ${groupId}`, ErrorCode.UNSTABLE_OFFSET_COMMIT)
      } catch (error) {
        if (error instanceof ClientError) throw error
        if (left.some(isWanted)) await retries.wait(error)
      }
    }
  }

  /**
   * Returns the position to go on from. If nobody has moved it since this member was dropped, the records that were finished by
   * then are committed first. Otherwise a handler that blocks for a whole session would get its record for ever.
   */
  async #resume(partition: OwnedPartition, stable: Position | null): Promise<Position | null> {
    const name = partitionName(partition.topicPartition)
    const earlier = this.#unsaved.get(name)
    const offset = stable?.offset ?? -1
    this.#unsaved.delete(name)
    partition.committed = stable ?? undefined
    partition.storedOffset = offset
    partition.sentOffset = offset
    if (earlier === undefined || earlier.topicId !== partition.topicId) return stable
    if (offset !== earlier.storedOffset && offset !== earlier.sentOffset) return stable
    partition.window.skipTo(earlier.window.finished)
    await this.#committer.flush(partition)
    return earlier.window.finished
  }

  #begin(partition: OwnedPartition, { start, endOffset }: ReadRange): void {
    const { topicPartition } = partition
    const feed = new Feed(topicPartition, start, endOffset)
    const lastId = this.#topicIds.get(partitionName(topicPartition))
    feed.topicId = partition.topicId
    feed.groupId = this.#options.groupId
    // The broker forgets the offsets of a deleted topic. If the new topic has some, another member has dealt with the loss.
    if (lastId !== undefined && lastId !== (feed.topicId ?? lastId) && partition.committed === undefined) {
      feed.startAt({ offset: -1, leaderEpoch: -1 })
      feed.error = new LostPositionError('TOPIC_RECREATED', topicPartition, -1)
    }
    if (feed.topicId !== undefined) this.#topicIds.set(partitionName(topicPartition), feed.topicId)
    partition.feed = feed
    this.#prefetcher.add(feed)
    this.#dispatcher.wake(partition)
    // A process may live for less than the interval of the repeats.
    this.#committer.repeat(partition)
  }

  #onExhausted(partition: OwnedPartition, feed: Feed): void {
    const { error } = feed
    if (error === undefined) {
      partition.isAtEnd = true
      this.#options.onChange([...this.#partitions.values()])
    } else if (error instanceof LostPositionError) {
      this.#recover(partition, error, feed.endOffset).catch((error: unknown) => this.#fail(error))
    } else this.#fail(error)
  }

  async #recover(partition: OwnedPartition, loss: LostPositionError, endOffset: number): Promise<void> {
    const { cluster, onLostPosition } = this.#options
    const isRecreated = loss.code === 'TOPIC_RECREATED'
    if (!isRecreated) await this.#committer.flush(partition)
    partition.forgetPosition()
    const start = await onLostPosition(loss)
    await this.#committer.settled
    if (partition.drained !== undefined || this.#isStopping) return
    // The commit that was under way has set it again.
    partition.committed = undefined
    if (isRecreated) {
      partition.topicId = cluster.cachedTopic(loss.topicPartition.topic)?.topicId
      partition.storedOffset = -1
      this.#topicIds.delete(partitionName(loss.topicPartition))
    }
    this.#begin(partition, { start, endOffset })
  }

  async #release(partition: OwnedPartition): Promise<void> {
    const { platform, timeoutMs } = this.#options.cluster
    this.#releasing.add(partition)
    partition.isRepeatDue = false
    if (partition.feed !== undefined) this.#prefetcher.remove(partition.feed)
    await this.#dispatcher.drain(partition, this.#drainMs)
    // The group may have given the new topic's partition to another member, and then refuses every commit for it.
    const isRecreated = partition.topicId !== partition.topicPartition.topicId && !this.#isStopping
    const limitMs = Math.min(timeoutMs, isRecreated ? catchUpTimeoutMs : lastCommitTimeoutMs)
    const isOverdue = (await within(platform.timers, limitMs, this.#committer.flush(partition))) === 'overdue'
    // In a rebalance the next owner repeats the records. At a stop the caller must learn of it.
    if (isOverdue && this.#isStopping) {
      const message = `The offset of ${partitionName(partition.topicPartition)} was not committed within ${limitMs} ms`
      this.#fail(new ClientError('COMMIT_FAILED', message, { cause: this.#committer.lastError }))
    }
    this.#committer.release(partition)
    this.#partitions.delete(partitionName(partition.topicPartition))
  }

  /** Drops everything that is not committed, and reads on from the group's stable offset. */
  async #restart(partition: OwnedPartition): Promise<void> {
    if (partition.isLost) return
    this.#lose(partition, 'Its transaction has failed')
    await this.#dispatcher.drain(partition, this.#drainMs)
    if (!this.#releasing.has(partition) && !this.#isStopping) this.#start([partition.topicPartition])
  }

  #loseAll(): void {
    for (const partition of this.#partitions.values()) this.#lose(partition, 'The consumer no longer owns it')
  }

  #lose(partition: OwnedPartition, reason: string): void {
    const message = `The work on ${partitionName(partition.topicPartition)} will not be committed. ${reason}`
    if (partition.feed !== undefined) this.#prefetcher.remove(partition.feed)
    partition.feed = undefined
    this.#dispatcher.abort(partition, new ClientError('PARTITION_LOST', message))
    this.#committer.drop(partition)
  }
}
