import type { TopicPartition } from '../base/index.ts'
import {
  apis,
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
  decodeVersioned,
  ErrorCode,
  encodeVersioned,
  type JoinGroupResponse,
} from '../protocol/index.ts'
import type { Cluster } from './cluster.ts'
import { expectNoError } from './errors.ts'
import { assignedPartitions } from './membership.ts'
import { commitTopicsOf } from './offset-commit.ts'
import { groupByTopic } from './offsets.ts'
import { assignRanges } from './range-assignor.ts'

const protocolName = 'range'
const sessionTimeoutMs = 10_000
/** Time that other members get to rejoin in a rebalance. */
const rebalanceTimeoutMs = 60_000

/** After these errors the member joins again. GROUP_ID_NOT_FOUND means that the broker lost its data. */
const rejoinCodes: ReadonlySet<number> = new Set([
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.GROUP_ID_NOT_FOUND,
])

/**
 * A member of a classic consumer group, which shares partitions by Kafka's range assignor. `join` until it has
 * partitions; `heartbeat` at least every three seconds; join again when that, or `commit`, says so; `leave` at the end.
 */
export class GroupMember {
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #topics: readonly string[]
  #memberId = ''
  #generationId = -1

  constructor(cluster: Cluster, groupId: string, topics: readonly string[]) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#topics = topics
  }

  /** The partitions that are this member's now; waits for the other members. Throws `RequestRefusedError`. */
  async join(): Promise<readonly TopicPartition[]> {
    for (;;) {
      const joined = await this.#cluster.retrying(() => this.#join())
      if (joined === 'again') continue
      const assignment = await this.#cluster.retrying(() => this.#sync(joined))
      if (assignment !== 'again') return assignedPartitions(assignment)
    }
  }

  async heartbeat(): Promise<'ok' | 'rejoin'> {
    return await this.#cluster.retrying(async () => {
      const coordinator = await this.#cluster.coordinatorOf(this.#groupId)
      const { errorCode } = await coordinator.call(apis.Heartbeat, this.#identity())
      return this.#outcome('Heartbeat', errorCode)
    })
  }

  /** Each offset is the next one to read. Returns 'gone' if some partitions do not exist; the fetcher notices that too. */
  async commit(
    offsets: readonly (TopicPartition & { readonly nextOffset: number })[],
  ): Promise<'ok' | 'gone' | 'rejoin'> {
    if (offsets.length === 0) return 'ok'
    const { groupId, generationId, memberId } = this.#identity()
    const topics = commitTopicsOf(offsets.map((each) => ({ ...each, offset: each.nextOffset, metadata: null })))
    const request = { groupId, generationIdOrMemberEpoch: generationId, memberId, topics }
    return await this.#cluster.retrying(async () => {
      const coordinator = await this.#cluster.coordinatorOf(groupId)
      const answer = await coordinator.call(apis.OffsetCommit, request)
      const codes = answer.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
      const outcome = this.#outcome(
        'Commit',
        codes.find((code) => code !== 0 && code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) ?? 0,
      )
      return outcome === 'ok' && codes.includes(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) ? 'gone' : outcome
    })
  }

  /** The others get its partitions at once, not after the session's timeout. */
  async leave(): Promise<void> {
    const memberId = this.#memberId
    if (memberId === '') return
    this.#memberId = ''
    const coordinator = await this.#cluster.coordinatorOf(this.#groupId)
    await coordinator.call(apis.LeaveGroup, { groupId: this.#groupId, memberId })
  }

  async #join(): Promise<JoinGroupResponse | 'again'> {
    const coordinator = await this.#cluster.coordinatorOf(this.#groupId)
    const metadata = encodeVersioned(ConsumerProtocolSubscription, 1, { topics: this.#topics })
    const request = {
      groupId: this.#groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      memberId: this.#memberId,
      protocolType: 'consumer',
      protocols: [{ name: protocolName, metadata }],
    }
    const timeoutMs = rebalanceTimeoutMs + this.#cluster.timeoutMs
    const answer = await coordinator.call(apis.JoinGroup, request, { timeoutMs })
    if (answer.errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
      this.#memberId = answer.memberId
      return 'again'
    }
    if (this.#outcome('Joining', answer.errorCode) === 'rejoin') return 'again'
    this.#memberId = answer.memberId
    this.#generationId = answer.generationId
    return answer
  }

  async #sync(joined: JoinGroupResponse): Promise<Buffer | 'again'> {
    const assignments = joined.leader === this.#memberId && !joined.skipAssignment ? await this.#assign(joined) : []
    const coordinator = await this.#cluster.coordinatorOf(this.#groupId)
    const request = { ...this.#identity(), protocolType: 'consumer', protocolName, assignments }
    const answer = await coordinator.call(apis.SyncGroup, request, { timeoutMs: rebalanceTimeoutMs })
    return this.#outcome('Synchronizing', answer.errorCode) === 'rejoin' ? 'again' : answer.assignment
  }

  /** Computes each member's assignment, as the group's leader. */
  async #assign({ members }: JoinGroupResponse): Promise<{ memberId: string; assignment: Buffer }[]> {
    const subscriptions = members.map(({ memberId, metadata }) => {
      const { topics } = decodeVersioned(ConsumerProtocolSubscription, metadata, { newerAsNewest: true })
      return { memberId, topics }
    })
    const counts = new Map<string, number>()
    const known = new Map((await this.#cluster.allTopics()).map(({ name, partitions }) => [name, partitions.length]))
    for (const topic of new Set(subscriptions.flatMap(({ topics }) => topics))) counts.set(topic, known.get(topic) ?? 0)
    return [...assignRanges(subscriptions, counts)].map(([memberId, places]) => {
      const topics = groupByTopic(places).map(([topic, partitions]) => ({ topic, partitions }))
      const assignment = encodeVersioned(ConsumerProtocolAssignment, 1, { assignedPartitions: topics })
      return { memberId, assignment }
    })
  }

  #identity(): { groupId: string; generationId: number; memberId: string } {
    return { groupId: this.#groupId, generationId: this.#generationId, memberId: this.#memberId }
  }

  /** Throws `RequestRefusedError` for errors that a rejoin does not fix. */
  #outcome(what: string, errorCode: number): 'ok' | 'rejoin' {
    if (!rejoinCodes.has(errorCode)) {
      expectNoError(`${what} in group ${this.#groupId}`, errorCode)
      return 'ok'
    }
    const isForgotten = errorCode === ErrorCode.UNKNOWN_MEMBER_ID || errorCode === ErrorCode.GROUP_ID_NOT_FOUND
    if (isForgotten) this.#memberId = ''
    if (isForgotten || errorCode === ErrorCode.ILLEGAL_GENERATION) this.#generationId = -1
    return 'rejoin'
  }
}
