import type { LeaderEpoch, Uuid } from '../../../foundation/base/index.ts'
import { offsetsTopic, partitionFor } from '../../../foundation/config/index.ts'
import {
  type HeapBudget,
  nextTurn,
  Pacer,
  type Platform,
  pause,
  type Time,
} from '../../../foundation/platform/index.ts'
import type { TransactionMarker } from '../../../foundation/protocol/index.ts'
import { isStorable } from '../../../foundation/protocol/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import type { TransactionMembership } from '../../replication/index.ts'
import {
  alwaysMayBeStale,
  CoordinatorRuntime,
  heartbeatMayBeStale,
  type MayBeStale,
  type Now,
  type Outcome,
  type PartitionStore,
  type ProducerRefusal,
  type RuntimeFailure,
  type RuntimeResult,
  type Ticket,
} from '../runtime/index.ts'
import { consumerProtocolOff, type GroupConfig } from './config.ts'
import { ConsumerCoordinator, type Viewer } from './consumer/consumer-coordinator.ts'
import type {
  ConsumerHeartbeatRequest,
  ConsumerHeartbeatResponse,
  DescribeConsumerGroupResponse,
} from './consumer/types.ts'
import { classicOnly, type GroupContext } from './context.ts'
import type { GroupTimer } from './effects.ts'
import type { Group } from './group.ts'
import { GroupMachine } from './group-machine.ts'
import { listFilterOf } from './list-filter.ts'
import { type MemberConnection, MemberConnections, type Sender } from './member-connections.ts'
import { GroupMetrics } from './metrics.ts'
import { type DeletedTopic, MissedDeletions, type OffsetRemoval, TopicDeletion } from './offset-rules.ts'
import { type GroupRecord, groupRecordCodec } from './records.ts'
import { noShareState, ShareGroupCoordinator, type ShareGroupOptions } from './share/share-group-coordinator.ts'
import type { EndOffsets } from './share/types.ts'
import { StartFinder } from './start-finder.ts'
import type {
  DeleteGroupResponse,
  DescribeGroupResponse,
  HeartbeatRequest,
  HeartbeatResponse,
  JoinGroupRequest,
  JoinGroupResponse,
  LeaveGroupRequest,
  LeaveGroupResponse,
  ListedGroup,
  ListGroupsRequest,
  ListGroupsResponse,
  OffsetCommitRequest,
  OffsetCommitResponse,
  OffsetDeleteRequest,
  OffsetDeleteResponse,
  OffsetFetchRequest,
  OffsetFetchResponse,
  SyncGroupRequest,
  SyncGroupResponse,
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponse,
} from './types.ts'

export interface GroupCoordinatorOptions {
  readonly config: GroupConfig
  /** Without it, only classic groups are served. */
  readonly context?: GroupContext
  /** Without it, no member can join a share group. */
  readonly share?: ShareGroupOptions
  /** Without it, no partition counts as empty at a group's start. */
  readonly endOffsets?: EndOffsets
  readonly store: PartitionStore
  /** Without it, offsets in transactions are refused. */
  readonly membership?: TransactionMembership
  readonly platform: Pick<Platform, 'clock' | 'timers' | 'random' | 'offload'>
  /** Time for sessions, rebalances and the retention of offsets; the platform's when left out. */
  readonly ruleTime?: Time | undefined
  readonly logger: Logger
  readonly metrics: Metrics
  /** Counts the groups' memory. The APIs ask it before they create a group. */
  readonly heap?: HeapBudget
  /** Partitions of `__consumer_offsets`; undefined while there is no such topic. */
  readonly partitionCount: () => number | undefined
  /** If given, a partition that was loaded drops its offsets of topics that are known to be deleted. */
  readonly wasDeleted?: (topicId: Uuid) => boolean
  /** `offsets.commit.timeout.ms` */
  readonly writeTimeoutMs: number
  /** Called when a group may have changed, or will change once pending writes are committed. */
  readonly onChange?: () => void
}

/** Client ids and instance ids are cut to this length, because strings on the wire have a limit. */
const maxClientIdLength = 1000
/** Groups that one turn of the event loop lists, describes, looks for offsets in, and deletes, each with an append. */
const listedPerTurn = 5000
const describedPerTurn = 500
const fetchesPerTurn = 100
const deletionsPerTurn = 50

/** Waits between two slices of a long request. It may throw to end a read. */
type NextTurn = () => Promise<void>
/** Between two tries to forget a deleted topic in a partition that is being loaded. */
const deleteTopicsRetryMs = 200

/**
 * The group coordinator on this broker. Every method answers; none rejects. Joins and syncs wait for as long
 * as the group does, whether or not their client is still there.
 */
export class GroupCoordinator {
  readonly shareGroups: ShareGroupCoordinator
  readonly #options: GroupCoordinatorOptions
  readonly #runtime: CoordinatorRuntime<GroupMachine, GroupRecord, GroupTimer>
  readonly #consumers: ConsumerCoordinator
  readonly #starts: StartFinder
  /** Undefined unless disconnected members are dropped early. */
  readonly #connections: MemberConnections | undefined
  /** All partitions look for a deleted topic at once, so they take turns. */
  readonly #deletionPacer: Pacer
  /** The groups were dropped while their members may still run. */
  #hasForgotten = false

  constructor(options: GroupCoordinatorOptions) {
    this.#options = options
    this.#deletionPacer = new Pacer(options.platform)
    const metrics = new GroupMetrics(options.metrics)
    const { config, store, platform, ruleTime, logger, writeTimeoutMs, onChange, wasDeleted } = options
    this.shareGroups = new ShareGroupCoordinator(options.share ?? noShareState, {
      platform,
      logger,
      run: (...input) => this.#run(...input),
    })
    this.#consumers = new ConsumerCoordinator({
      config: config.consumer ?? consumerProtocolOff,
      context: options.context ?? classicOnly,
      time: platform,
      account: options.heap?.open('groups'),
      run: (groupId, decide, mayBeStale, sender) =>
        this.#run(groupId, (machine, now, ticket) => decide(machine.consumers, now, ticket), mayBeStale, sender),
      newMemberId: () => platform.random.bytes(16).toString('base64url'),
      fencesUnknownMembers: () => ruleTime !== undefined || this.#hasForgotten,
    })
    this.#runtime = new CoordinatorRuntime({
      topic: offsetsTopic,
      store,
      clock: platform.clock,
      timers: platform.timers,
      ruleTime,
      offload: platform.offload,
      logger,
      codec: groupRecordCodec,
      heap: options.heap && { budget: options.heap, kind: 'groups' },
      createMachine: () => new GroupMachine(config, options.context, metrics),
      writeTimeoutMs,
      onChange,
      onLoaded: (partition) => {
        this.#deletionPacer.beginStretch() // the first slice comes before any request
        if (wasDeleted !== undefined) void this.#deleteTopics(partition, new MissedDeletions(wasDeleted))
        this.#starts.onLoaded(partition)
      },
      onWritten: (records, partition) => this.#starts.onWritten(records, partition),
      onNews: ({ message, fields }, partition) => logger.info({ partition, ...fields }, message),
    })
    this.#starts = new StartFinder(this.#runtime, platform, options.endOffsets)
    if (config.disconnectedMemberGraceMs === undefined) return
    this.#connections = new MemberConnections({
      clock: platform.clock,
      logger,
      machineOf: (partition) => this.#runtime.machineOf(partition),
      tell: (partition, decide) =>
        void this.#runtime.run<void>(
          partition,
          null,
          (machine, now, ticket) => decide(machine, now).respond(ticket, undefined),
          alwaysMayBeStale,
        ),
    })
  }

  /** See `CoordinatorRuntime.becomeLeader`. */
  becomeLeader(partition: number, leaderEpoch: LeaderEpoch): void {
    this.#runtime.becomeLeader(partition, leaderEpoch)
  }

  /** See `CoordinatorRuntime.resign`. */
  resign(partition: number, leaderEpoch: LeaderEpoch): void {
    this.#runtime.resign(partition, leaderEpoch)
  }

  stop(): void {
    this.shareGroups.stop()
    this.#starts.stop()
    this.#runtime.stop()
  }

  /** The internal topic was deleted or emptied. The next `becomeLeader` counts, whatever its leader epoch. */
  forget(): void {
    this.#hasForgotten = true
    this.#runtime.forget()
  }

  /** The loaded groups, for metrics. Lazy: it may be walked a piece in each turn of the event loop. */
  *groups(): Iterable<Pick<Group, 'groupId' | 'type' | 'state' | 'members' | 'offsets'>> {
    for (const machine of this.#runtime.machines) yield* machine.groups
  }

  /** The estimated memory of a group: 0 if there is none, and undefined unless this broker has its partition loaded. */
  sizeBytesOf(groupId: string): number | undefined {
    return this.#machineOf(groupId)?.sizeBytesOf(groupId)
  }

  /** The interval to tell a member of a consumer or share group: `intervalMs`, or less while a member is about to be dropped. */
  heartbeatIntervalOf(groupId: string, intervalMs: number): number {
    if (this.#connections === undefined) return intervalMs
    const { clock } = this.#options.ruleTime ?? this.#options.platform
    return (
      this.#machineOf(groupId)?.disconnected.heartbeatIntervalOf(groupId, intervalMs, clock.monotonic()) ?? intervalMs
    )
  }

  async joinGroup(request: JoinGroupRequest, connection?: MemberConnection): Promise<JoinGroupResponse> {
    const { groupId, memberId, sessionTimeoutMs } = request
    const { minSessionTimeoutMs, maxSessionTimeoutMs } = this.#options.config
    if (groupId === '' || !isStorable(groupId)) return { ok: false, reason: 'invalid-group-id', memberId }
    if (sessionTimeoutMs < minSessionTimeoutMs || sessionTimeoutMs > maxSessionTimeoutMs) {
      return { ok: false, reason: 'invalid-session-timeout', memberId }
    }
    const { protocolType, protocols, groupInstanceId } = request
    if (!isStorable(protocolType) || !protocols.every(({ name }) => isStorable(name))) {
      return { ok: false, reason: 'inconsistent-group-protocol', memberId }
    }
    if (groupInstanceId !== null && !isStorable(groupInstanceId)) {
      return { ok: false, reason: 'unknown-server-error', memberId }
    }
    // Metadata this large could never be stored, and would stay in memory as long as the member.
    if (protocols.reduce((sum, { metadata }) => sum + metadata.length, 0) > this.#maxRecordBytes(groupId)) {
      return { ok: false, reason: 'unknown-server-error', memberId }
    }
    const clientId = request.clientId.slice(0, maxClientIdLength)
    const newMemberId = memberId === '' ? this.#newMemberId(groupInstanceId ?? clientId) : memberId
    const result = await this.#run<JoinGroupResponse>(
      groupId,
      (machine, now, ticket) =>
        machine.classicProtocolOf(groupId).join({ ...request, clientId }, newMemberId, ticket, now),
      undefined,
      { memberId: newMemberId, connection },
    )
    return result.ok ? result.value : { ok: false, reason: orServerError(result.reason), memberId }
  }

  async syncGroup(request: SyncGroupRequest, connection?: MemberConnection): Promise<SyncGroupResponse> {
    if (request.groupId === '') return { ok: false, reason: 'invalid-group-id' }
    const result = await this.#run<SyncGroupResponse>(
      request.groupId,
      (machine, now, ticket) => machine.classicProtocolOf(request.groupId).sync(request, ticket, now),
      undefined,
      { memberId: request.memberId, connection },
    )
    // The rebalance was lost with the previous coordinator. This error makes older clients rejoin.
    if (!result.ok && result.reason === 'coordinator-load-in-progress') {
      return { ok: false, reason: 'rebalance-in-progress' }
    }
    return result.ok ? result.value : { ok: false, reason: orServerError(result.reason) }
  }

  async heartbeat(request: HeartbeatRequest, connection?: MemberConnection): Promise<HeartbeatResponse> {
    if (request.groupId === '') return { ok: false, reason: 'invalid-group-id' }
    const result = await this.#run<HeartbeatResponse>(
      request.groupId,
      (machine, now, ticket) => machine.classicProtocolOf(request.groupId).heartbeat(request, ticket, now),
      heartbeatMayBeStale,
      { memberId: request.memberId, connection },
    )
    if (result.ok) return result.value
    // As Kafka does: a client that is told of the load would ask again at once, and its session is fresh after it anyway.
    if (result.reason === 'coordinator-load-in-progress')
      return this.#options.store.isCutOff() ? { ok: false, reason: 'not-coordinator' } : { ok: true }
    return { ok: false, reason: orNotAvailable(result.reason) }
  }

  async leaveGroup(request: LeaveGroupRequest): Promise<LeaveGroupResponse> {
    if (request.groupId === '') return { ok: false, reason: 'invalid-group-id' }
    const result = await this.#run<LeaveGroupResponse>(request.groupId, (machine, now, ticket) =>
      machine.classicProtocolOf(request.groupId).leave(request, ticket, now),
    )
    return result.ok ? result.value : { ok: false, reason: orNotAvailable(result.reason) }
  }

  /** With `assignsMemberId` (version 0), a member may join without an id. */
  consumerGroupHeartbeat(
    request: ConsumerHeartbeatRequest,
    viewer: Viewer,
    assignsMemberId: boolean,
  ): Promise<ConsumerHeartbeatResponse> {
    const clientId = request.clientId.slice(0, maxClientIdLength)
    return this.#consumers.heartbeat({ ...request, clientId }, viewer, assignsMemberId)
  }

  /** A group of another type is 'group-id-not-found'. */
  describeConsumerGroup(groupId: string): Promise<DescribeConsumerGroupResponse> {
    return this.#consumers.describe(groupId)
  }

  /** The group id may be empty, as in commits of old clients. */
  async offsetCommit(request: OffsetCommitRequest): Promise<OffsetCommitResponse> {
    if (!isStorable(request.groupId)) return { ok: false, reason: 'invalid-group-id' }
    const result = await this.#run<OffsetCommitResponse>(request.groupId, (machine, now, ticket) =>
      machine.offsets.commit(request, ticket, now),
    )
    return result.ok ? result.value : { ok: false, reason: orServerError(result.reason) }
  }

  /** The offsets take effect when the transaction's commit marker arrives. */
  async txnOffsetCommit(request: TxnOffsetCommitRequest): Promise<TxnOffsetCommitResponse> {
    const { groupId, transaction } = request
    const { membership, partitionCount } = this.#options
    if (groupId === '' || !isStorable(groupId)) return { ok: false, reason: 'invalid-group-id' }
    const count = partitionCount()
    if (count === undefined || membership === undefined) return { ok: false, reason: 'not-coordinator' }
    const partition = partitionFor(groupId, count)
    const result = await this.#runtime.runInTransaction(
      partition,
      groupId,
      transaction,
      () => membership.confirm({ ...transaction, topic: offsetsTopic, partition }),
      (machine, now, ticket: Ticket<OffsetCommitResponse>) => machine.offsets.commit(request, ticket, now, true),
    )
    return result.ok ? result.value : { ok: false, reason: orServerError(result.reason) }
  }

  /** Writes a marker to a partition of `__consumer_offsets`. Resolves when it is committed. */
  endTransaction(partition: number, marker: TransactionMarker): Promise<RuntimeResult<void, ProducerRefusal>> {
    return this.#runtime.endTransaction(partition, marker)
  }

  /** One response for each request, in their order. */
  offsetFetch(
    requests: readonly OffsetFetchRequest[],
    turn: NextTurn = this.#nextTurn,
  ): Promise<readonly OffsetFetchResponse[]> {
    return this.#inTurns(requests, fetchesPerTurn, turn, async (request): Promise<OffsetFetchResponse> => {
      const result = await this.#run<OffsetFetchResponse>(
        request.groupId,
        (machine, now, ticket) => machine.offsets.fetch(request, ticket, now),
        () => request.mayBeStale === true,
      )
      if (result.ok) return result.value
      return { ok: false, groupId: request.groupId, reason: orNotAvailable(result.reason) }
    })
  }

  /** One response for each group, in their order. */
  describeGroups(groupIds: readonly string[]): Promise<readonly DescribeGroupResponse[]> {
    return this.#inTurns(
      groupIds,
      describedPerTurn,
      this.#nextTurn,
      async (groupId): Promise<DescribeGroupResponse> => {
        const result = await this.#run<DescribeGroupResponse>(
          groupId,
          (machine, now, ticket) => machine.describe(groupId, ticket, now),
          alwaysMayBeStale,
        )
        return result.ok ? result.value : { ok: false, groupId, reason: orNotAvailable(result.reason) }
      },
    )
  }

  /** The groups of all partitions that this broker coordinates; refused while one of them is being loaded. */
  async listGroups(request: ListGroupsRequest, turn: NextTurn = this.#nextTurn): Promise<ListGroupsResponse> {
    const filter = listFilterOf(request)
    const groups: ListedGroup[] = []
    const listedPartitions: number[] = []
    let listedInTurn = 0
    for (const partition of this.#runtime.partitions) {
      const list = await this.#runtime.run<readonly ListedGroup[]>(
        partition,
        null,
        (machine, now, ticket) => machine.list(filter, ticket, now),
        alwaysMayBeStale,
      )
      if (!list.ok) {
        if (list.reason === 'not-coordinator') continue
        const loads = list.reason === 'coordinator-load-in-progress'
        return { ok: false, reason: loads ? list.reason : 'coordinator-not-available' }
      }
      listedPartitions.push(partition)
      for (const group of list.value) groups.push(group)
      listedInTurn += list.value.length
      if (listedInTurn < listedPerTurn) continue
      listedInTurn = 0
      await turn()
    }
    const coverage = { partitionCount: this.#options.partitionCount() ?? 0, listedPartitions }
    return { ok: true, groups, ...(request.asksPartitions && { coverage }) }
  }

  /** One response for each group, in their order. */
  deleteGroups(groupIds: readonly string[], turn: NextTurn = this.#nextTurn): Promise<readonly DeleteGroupResponse[]> {
    return this.#inTurns(groupIds, deletionsPerTurn, turn, async (groupId) => ({
      groupId,
      reason: await this.#deleteGroup(groupId),
    }))
  }

  async #deleteGroup(groupId: string): Promise<DeleteGroupResponse['reason']> {
    for (let turn = 0; ; turn++) {
      const result = await this.#run<DeleteGroupResponse['reason'] | 'more' | 'share'>(
        groupId,
        (machine, now, ticket) => machine.offsets.deleteGroup(groupId, ticket, now),
      )
      if (!result.ok) return orServerError(result.reason)
      if (result.value === 'share') return await this.shareGroups.deleteGroup(groupId)
      // A group that only had offsets is gone with the last of them.
      if (result.value === 'group-id-not-found' && turn > 0) return null
      if (result.value !== 'more') return result.value
    }
  }

  async offsetDelete(request: OffsetDeleteRequest): Promise<OffsetDeleteResponse> {
    const result = await this.#run<OffsetDeleteResponse>(request.groupId, (machine, now, ticket) =>
      machine.offsets.deleteOffsets(request, ticket, now),
    )
    return result.ok ? result.value : { ok: false, reason: orServerError(result.reason) }
  }

  /** Deletes the offsets of deleted topics. Each broker does this for the groups that it coordinates. */
  async onTopicsDeleted(topics: readonly DeletedTopic[]): Promise<void> {
    if (topics.some(({ topic }) => topic === offsetsTopic)) this.forget()
    this.#deletionPacer.beginStretch()
    await Promise.all(
      this.#runtime.partitions.map((partition) => this.#deleteTopics(partition, new TopicDeletion(topics))),
    )
  }

  async #deleteTopics(partition: number, deletion: OffsetRemoval): Promise<void> {
    const { timers } = this.#options.platform
    for (;;) {
      if (this.#deletionPacer.isSpent) await this.#deletionPacer.nextTurn()
      const result = await this.#runtime.run<'done' | 'more'>(
        partition,
        null,
        (machine, now, ticket) => machine.offsets.deleteTopics(deletion, ticket, now),
        alwaysMayBeStale,
      )
      if (result.ok && result.value === 'done') return
      if (result.ok) await nextTurn(this.#options.platform.timers)
      else if (result.reason === 'not-coordinator') return
      else await pause(timers, deleteTopicsRetryMs)
    }
  }

  readonly #nextTurn: NextTurn = () => nextTurn(this.#options.platform.timers)

  /** One request may name every group that there is: the event loop turns between parts of the work. */
  async #inTurns<T, R>(
    asked: readonly T[],
    perTurn: number,
    turn: NextTurn,
    handle: (each: T) => Promise<R>,
  ): Promise<R[]> {
    const responses: Promise<R>[] = []
    for (const each of asked) {
      if (responses.length > 0 && responses.length % perTurn === 0) await turn()
      responses.push(handle(each))
    }
    return await Promise.all(responses)
  }

  #run<T>(
    groupId: string,
    decide: (machine: GroupMachine, now: Now, ticket: Ticket<T>) => Outcome<GroupRecord, GroupTimer>,
    mayBeStale?: MayBeStale<T>,
    sender?: Sender,
  ): Promise<RuntimeResult<T>> {
    const partitionCount = this.#options.partitionCount()
    if (partitionCount === undefined) return Promise.resolve({ ok: false, reason: 'not-coordinator' })
    const partition = partitionFor(groupId, partitionCount)
    const run = () => this.#runtime.run(partition, groupId, decide, mayBeStale)
    return (sender && this.#connections?.observe(partition, groupId, sender, run)) ?? run()
  }

  #machineOf(groupId: string): GroupMachine | undefined {
    const count = this.#options.partitionCount()
    return count === undefined ? undefined : this.#runtime.machineOf(partitionFor(groupId, count))
  }

  #maxRecordBytes(groupId: string): number {
    const { store, partitionCount } = this.#options
    const count = partitionCount()
    if (count === undefined) return Number.POSITIVE_INFINITY
    return store.maxBatchBytes({ topic: offsetsTopic, partition: partitionFor(groupId, count) })
  }

  /** `name-` and a random UUID in its usual text form. */
  #newMemberId(name: string): string {
    const bytes = this.#options.platform.random.bytes(16)
    bytes[6] = (bytes[6]! & 0x0f) | 0x40
    bytes[8] = (bytes[8]! & 0x3f) | 0x80
    const hex = bytes.toString('hex')
    const uuid = [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
    return `${name.slice(0, maxClientIdLength)}-${uuid}`
  }
}

/** Kafka reports a record that is too large as a server error, also for offsets. */
function orServerError<Reason extends string>(reason: Reason | 'record-too-large') {
  return reason === 'record-too-large' ? 'unknown-server-error' : reason
}

/** For requests that write nothing of their own: their response waited for a record of the group, which cannot be too large. */
function orNotAvailable(reason: RuntimeFailure) {
  return reason === 'record-too-large' ? 'coordinator-not-available' : reason
}
