import type { Uuid } from '../../../../foundation/base/index.ts'
import { type Platform, pauseUnlessAborted } from '../../../../foundation/platform/index.ts'
import type { ErrorName } from '../../../../foundation/protocol/index.ts'
import { isStorable } from '../../../../foundation/protocol/index.ts'
import type { Logger } from '../../../../foundation/telemetry/index.ts'
import {
  alwaysMayBeStale,
  heartbeatMayBeStale,
  type MayBeStale,
  type Now,
  type RuntimeResult,
  type Ticket,
} from '../../runtime/index.ts'
import { type Effects, shown } from '../effects.ts'
import type { GroupMachine } from '../group-machine.ts'
import type { MemberConnection, Sender } from '../member-connections.ts'
import type { DeleteGroupResponse } from '../types.ts'
import type { PartitionCounts } from './share-group.ts'
import { type Deletion, type Initialization, indexes } from './state-changes.ts'
import type {
  EndOffsets,
  PartitionProgress,
  PortResult,
  ShareGroupDescription,
  ShareHeartbeatRequest,
  ShareHeartbeatResponse,
  ShareRefused,
  ShareResult,
  ShareStatePort,
  StartOffset,
  TopicIdPartition,
} from './types.ts'

export interface ShareGroupOptions {
  /** `group.share.max.size` */
  readonly maxSize: number
  readonly state: ShareStatePort
  /** How long a call of `state` retries (`share.coordinator.write.timeout.ms`). */
  readonly stateTimeoutMs: number
  readonly endOffsets: EndOffsets
}

const unavailable = async (partitions: readonly unknown[]) =>
  partitions.map(() => ({ ok: false, error: 'COORDINATOR_NOT_AVAILABLE' }) as const)

/** For a group coordinator without share coordinators. */
export const noShareState: ShareGroupOptions = {
  maxSize: 0,
  state: { initialize: unavailable, delete: unavailable, summaries: unavailable },
  stateTimeoutMs: 0,
  endOffsets: unavailable,
}

type Decide<T> = (machine: GroupMachine, now: Now, ticket: Ticket<T>) => Effects

interface Host {
  readonly platform: Pick<Platform, 'timers'>
  readonly logger: Logger
  run<T>(groupId: string, decide: Decide<T>, mayBeStale?: MayBeStale<T>, sender?: Sender): Promise<RuntimeResult<T>>
}

/** The result for each topic that a change touched: its error, or undefined for success. */
type TopicResults = ShareResult<{ readonly topics: ReadonlyMap<Uuid, ErrorName | undefined> }>

/** Kafka's limit, which is the length of a UUID. */
const maxMemberIdLength = 36
const maxClientIdLength = 1000
const initializationRetryMs = 500
const deletionRefusals = [
  'not-coordinator',
  'coordinator-load-in-progress',
  'coordinator-not-available',
  'group-id-not-found',
  'non-empty-group',
] as const

/** The share groups of this broker's group coordinator. Every method answers; none rejects. */
export class ShareGroupCoordinator {
  readonly #options: ShareGroupOptions
  readonly #host: Host
  /** The end of each group's queue of state changes. */
  readonly #changes = new Map<string, Promise<unknown>>()
  /** The groups whose offsets are being reset. */
  readonly #resetting = new Set<string>()
  readonly #stopping = new AbortController()

  constructor(options: ShareGroupOptions, host: Host) {
    this.#options = options
    this.#host = host
  }

  stop(): void {
    this.#stopping.abort()
  }

  /** Does not wait for missing state. The member is told to come back soon, and gets its partitions then. */
  async heartbeat(request: ShareHeartbeatRequest, connection?: MemberConnection): Promise<ShareHeartbeatResponse> {
    const message = problemOf(request)
    if (message !== undefined) return { ok: false, reason: 'invalid-request', message }
    const { groupId } = request
    // The member would get records by the old offsets, and the reset would then discard its progress.
    if (request.memberEpoch === 0 && this.#resetting.has(groupId)) return refusedFor('coordinator-load-in-progress')
    const clientId = request.clientId.slice(0, maxClientIdLength)
    const response = await this.#decide<ShareHeartbeatResponse>(
      groupId,
      (machine, now, ticket) =>
        machine.shareMembers.heartbeat({ ...request, clientId }, this.#options.maxSize, ticket, now),
      heartbeatMayBeStale,
      { memberId: request.memberId, connection },
    )
    if (response.ok && response.lacksState && !this.#changes.has(groupId)) {
      void this.#inOrder(groupId, () => this.#initializeSubscribed(request))
    }
    return response
  }

  describe(groupId: string): Promise<ShareGroupDescription> {
    return this.#decide<ShareGroupDescription>(
      groupId,
      (machine, now, ticket) => machine.shareMembers.describe(groupId, ticket, now),
      alwaysMayBeStale,
    )
  }

  /** The start offset and lag of `asked`, in its order. Null asks for all partitions that have state. */
  async progress(
    groupId: string,
    asked: readonly TopicIdPartition[] | null,
  ): Promise<ShareResult<{ readonly partitions: readonly PartitionProgress[] }>> {
    const counts = await this.#host.run<PartitionCounts>(
      groupId,
      (machine, now, ticket) => machine.shareState.initialized(groupId, ticket, now),
      alwaysMayBeStale,
    )
    if (!counts.ok) return refusedFor(counts.reason)
    const wanted =
      asked ??
      [...counts.value].flatMap(([topicId, count]) => indexes(count).map((partition) => ({ topicId, partition })))
    const stored = wanted.filter(
      ({ topicId, partition }) => partition >= 0 && partition < (counts.value.get(topicId) ?? 0),
    )
    // The ends are read last, so that no start offset is newer than its end.
    const summaries = await this.#options.state.summaries(stored.map((each) => ({ ...each, groupId })))
    const summaryOf = new Map(stored.map((each, i) => [each, summaries[i]!]))
    const started = [...summaryOf].flatMap(([each, summary]) => (summary.ok && summary.startOffset !== -1 ? each : []))
    const ends = await this.#options.endOffsets(started)
    const endOf = new Map(started.map((each, i) => [each, ends[i]!]))
    const partitions = wanted.map((each): PartitionProgress => {
      const [summary, end] = [summaryOf.get(each), endOf.get(each)]
      const unknown = { ...each, startOffset: -1, leaderEpoch: 0, lag: -1 } as const
      if (summary?.ok === false) return { ...unknown, error: summary.error }
      if (summary === undefined || end === undefined) return unknown
      const { startOffset, deliveryCompleteCount } = summary
      const known = { ...unknown, startOffset, leaderEpoch: Math.max(0, summary.leaderEpoch) }
      if (!end.ok) return { ...known, error: end.error }
      return { ...known, lag: Math.max(0, end.offset - startOffset - Math.max(0, deliveryCompleteCount)) }
    })
    return { ok: true, partitions }
  }

  /** Sets start offsets and forgets all deliveries of these partitions, which must exist. */
  async resetOffsets(groupId: string, offsets: readonly StartOffset[]): Promise<TopicResults> {
    if (!isValidGroupId(groupId)) return { ok: false, reason: 'invalid-group-id' }
    return await this.#inOrder(groupId, () => {
      this.#resetting.add(groupId)
      return this.#initialize(groupId, (machine, now, ticket) =>
        machine.shareState.beginReset(groupId, offsets, ticket, now),
      ).finally(() => this.#resetting.delete(groupId))
    })
  }

  /** A topic for which the group has no state is missing from the result. */
  async deleteOffsets(groupId: string, topicIds: readonly Uuid[]): Promise<TopicResults> {
    if (!isValidGroupId(groupId)) return { ok: false, reason: 'invalid-group-id' }
    return await this.#inOrder(groupId, () => this.#deleteState(groupId, topicIds))
  }

  /** Deletes the state first. If that fails, the group stays and the request can be repeated. */
  async deleteGroup(groupId: string): Promise<DeleteGroupResponse['reason']> {
    const result = await this.#inOrder(groupId, async () => {
      const deleted = await this.#deleteState(groupId, null)
      if (!deleted.ok) return deleted
      const removed = await this.#decide<ShareResult<object>>(groupId, (machine, now, ticket) =>
        machine.shareState.removeGroup(groupId, ticket, now),
      )
      if (removed.ok || removed.reason !== 'non-empty-group') return removed
      // A member has joined since the state went. NON_EMPTY_GROUP would say that nothing was deleted, but that member begins
      // as in a new group, just as if it had joined after the response.
      const isWhole = [...deleted.topics.values()].every((error) => error === undefined)
      return isWhole ? deleted : ({ ok: false, reason: 'coordinator-not-available' } as const)
    })
    return result.ok ? null : (deletionRefusals.find((each) => each === result.reason) ?? 'unknown-server-error')
  }

  async #initializeSubscribed({ groupId, mayRead }: ShareHeartbeatRequest): Promise<void> {
    const result = await this.#initialize(groupId, (machine, now, ticket) =>
      machine.shareState.beginInitialization(groupId, ticket, now, mayRead),
    )
    const error = result.ok ? [...result.topics.values()].find((each) => each !== undefined) : undefined
    if (error === undefined || this.#stopping.signal.aborted) return
    this.#host.logger.warn({ groupId: shown(groupId), error }, 'share partitions not initialized')
    // Each attempt writes records, and the next heartbeat would begin one at once.
    await this.#pause(initializationRetryMs)
  }

  async #initialize(groupId: string, begin: Decide<ShareResult<Initialization>>): Promise<TopicResults> {
    const begun = await this.#decide(groupId, begin)
    if (!begun.ok) return begun
    const { stateEpoch, partitions, followsDeletion } = begun
    if (partitions.length === 0) return { ok: true, topics: new Map() }
    // A deletion has no epoch. One that a former coordinator still retries would remove the new state.
    if (followsDeletion) await this.#pause(this.#options.stateTimeoutMs)
    if (this.#stopping.signal.aborted) return { ok: false, reason: 'not-coordinator' }
    const results = await this.#options.state.initialize(partitions.map((each) => ({ ...each, groupId, stateEpoch })))
    return await this.#finish(groupId, 'finishInitialization', partitions, results)
  }

  async #deleteState(groupId: string, topicIds: readonly Uuid[] | null): Promise<TopicResults> {
    const begun = await this.#decide<ShareResult<Deletion>>(groupId, (machine, now, ticket) =>
      machine.shareState.beginDeletion(groupId, topicIds, ticket, now),
    )
    if (!begun.ok) return begun
    const results = await this.#options.state.delete(begun.partitions.map((each) => ({ ...each, groupId })))
    // The finish removes the note that makes an initialization wait for the retries of a former coordinator.
    if (begun.followsDeletion && results.some(({ ok }) => ok)) await this.#pause(this.#options.stateTimeoutMs)
    if (this.#stopping.signal.aborted) return { ok: false, reason: 'not-coordinator' }
    return await this.#finish(groupId, 'finishDeletion', begun.partitions, results)
  }

  async #finish(
    groupId: string,
    step: 'finishInitialization' | 'finishDeletion',
    partitions: readonly TopicIdPartition[],
    results: readonly PortResult[],
  ): Promise<TopicResults> {
    const topics = new Map<Uuid, ErrorName | undefined>()
    for (const [i, { topicId }] of partitions.entries()) {
      const result = results[i]!
      topics.set(topicId, topics.get(topicId) ?? (result.ok ? undefined : result.error))
    }
    const done = [...topics.keys()].filter((topicId) => topics.get(topicId) === undefined)
    const finished = await this.#decide<ShareResult<object>>(groupId, (machine, now, ticket) =>
      machine.shareState[step](groupId, done, ticket, now),
    )
    return finished.ok ? { ok: true, topics } : finished
  }

  #inOrder<T>(groupId: string, change: () => Promise<T>): Promise<T> {
    const done = (this.#changes.get(groupId) ?? Promise.resolve()).then(change).finally(() => {
      if (this.#changes.get(groupId) === done) this.#changes.delete(groupId)
    })
    this.#changes.set(groupId, done)
    return done
  }

  async #decide<T>(
    groupId: string,
    decide: Decide<T>,
    mayBeStale?: MayBeStale<T>,
    sender?: Sender,
  ): Promise<T | ShareRefused> {
    const result = await this.#host.run(groupId, decide, mayBeStale, sender)
    return result.ok ? result.value : refusedFor(result.reason)
  }

  #pause(ms: number): Promise<void> {
    return pauseUnlessAborted(this.#host.platform.timers, ms, this.#stopping.signal)
  }
}

function refusedFor(reason: Extract<RuntimeResult<never>, { ok: false }>['reason']): ShareRefused {
  if (reason !== 'record-too-large') return { ok: false, reason }
  return { ok: false, reason: 'invalid-request', message: 'The change exceeds max.message.bytes of __consumer_offsets' }
}

function isValidGroupId(groupId: string): boolean {
  return groupId.trim() !== '' && isStorable(groupId)
}

function problemOf({ groupId, memberId, memberEpoch, rackId, subscribedTopicNames }: ShareHeartbeatRequest) {
  if (memberId.trim() === '' || memberId.length > maxMemberIdLength) {
    return `The member id must have 1 to ${maxMemberIdLength} characters`
  }
  if (!isValidGroupId(groupId)) return 'The group id is empty or too long'
  if (rackId !== null && (rackId.trim() === '' || !isStorable(rackId))) return 'The rack is empty or too long'
  if (memberEpoch < -1) return `Member epoch ${memberEpoch}: expected -1 or more`
  if (memberEpoch === 0 && !subscribedTopicNames?.length) return 'A member that joins must subscribe to a topic'
  return subscribedTopicNames?.every(isStorable) === false ? 'A topic name is too long' : undefined
}
