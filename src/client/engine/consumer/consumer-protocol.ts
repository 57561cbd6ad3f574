import type { Uuid } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { BrokerConnection } from '../connection.ts'
import {
  type Beat,
  type GroupProtocol,
  type MemberIdentity,
  type ProtocolOptions,
  rebalanceTimeoutMs,
} from './group-protocol.ts'
import type { Assigned, Ownership } from './ownership.ts'

const joiningEpoch = 0
const leavingEpoch = -1
/** A static member that leaves with this epoch keeps its partitions until its session ends. */
const restartingEpoch = -2
/** Version 0 is the early access of Kafka 3.7 to 3.9. */
const minVersion = 1
/** The first interval after a change. More partitions may be on their way, and Kafka would make the member wait 5 s for them. */
const firstIntervalMs = 100
const instanceRetryMs = 1000

/** After these errors the member joins again. GROUP_ID_NOT_FOUND means that the group was deleted. */
const fencedCodes: readonly number[] = [
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.GROUP_ID_NOT_FOUND,
]
/** Responses to a join that mean: the cluster has the protocol switched off, or cannot convert this classic group. */
const classicCodes: readonly number[] = [ErrorCode.UNSUPPORTED_VERSION, ErrorCode.GROUP_ID_NOT_FOUND]

/** ConsumerGroupHeartbeat (KIP-848). The coordinator assigns, and the member releases only the partitions that move. */
export class ConsumerProtocol implements GroupProtocol {
  /** Set once it is clear that the member needs the classic protocol. */
  isUnavailable = false
  readonly #options: ProtocolOptions
  readonly #memberId: string
  #epoch = joiningEpoch
  /** The state that the coordinator has acknowledged. Undefined if a response may have been lost. */
  #acknowledged: string | undefined
  /** The last assignment, until the names of all its topics are known. */
  #unresolved: readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[] | undefined
  #intervalMs = firstIntervalMs
  #instanceWaitMs = 0

  constructor(options: ProtocolOptions, memberId: string) {
    this.#options = options
    this.#memberId = memberId
  }

  get identity(): MemberIdentity {
    const { coordinator, instanceId } = this.#options
    return { groupId: coordinator.groupId, memberId: this.#memberId, generation: this.#epoch, instanceId }
  }

  get isRebalancing(): boolean {
    return this.#epoch === joiningEpoch
  }

  async beat({ held }: Pick<Ownership, 'held'>): Promise<Beat> {
    const { coordinator, subscription, sessionTimeoutMs } = this.#options
    const byTopic = Map.groupBy(held, ({ topicId }) => topicId!)
    const state = {
      rebalanceTimeoutMs,
      subscribedTopicNames: subscription.names,
      topicPartitions: [...byTopic].map(([topicId, own]) => ({
        topicId,
        partitions: own.map((each) => each.partition),
      })),
    }
    const stateText = JSON.stringify(state)
    const isJoining = this.#epoch === joiningEpoch
    // A request with the whole state is answered with the whole assignment.
    const request = { ...this.#fields(this.#epoch), ...(stateText !== this.#acknowledged && state) }
    this.#acknowledged = undefined
    const response = await coordinator.ask(async (connection) =>
      isServed(connection) ? await connection.call(apis.ConsumerGroupHeartbeat, request) : undefined,
    )
    // The protocol may also be switched off under a running member.
    const refusals = isJoining ? classicCodes : [ErrorCode.UNSUPPORTED_VERSION]
    if (response === undefined || refusals.includes(response.errorCode)) {
      this.isUnavailable = true
      return { isFenced: true, nextMs: 0 }
    }
    const { errorCode, errorMessage, memberEpoch, heartbeatIntervalMs, assignment } = response
    if (!isJoining && fencedCodes.includes(errorCode)) {
      this.rejoin()
      return { isFenced: true, nextMs: 0 }
    }
    // A process that was killed keeps its instance id until its session ends. A longer wait means that it is alive.
    if (errorCode === ErrorCode.UNRELEASED_INSTANCE_ID && this.#instanceWaitMs < 2 * sessionTimeoutMs) {
      this.#instanceWaitMs += instanceRetryMs
      return { nextMs: instanceRetryMs }
    }
    coordinator.check('Heartbeat', errorCode, errorMessage)
    this.#instanceWaitMs = 0
    this.#acknowledged = stateText
    this.#intervalMs = Math.min(
      heartbeatIntervalMs,
      memberEpoch === this.#epoch ? 2 * this.#intervalMs : firstIntervalMs,
    )
    this.#epoch = memberEpoch
    this.#unresolved = assignment?.topicPartitions ?? this.#unresolved ?? (isJoining ? [] : undefined)
    const target = await this.#resolve()
    return { ...(target && { target }), nextMs: this.#intervalMs }
  }

  rejoin(): void {
    this.#epoch = joiningEpoch
    this.#acknowledged = undefined
    this.#unresolved = undefined
  }

  async leave(): Promise<void> {
    const request = this.#fields(this.#options.instanceId === null ? leavingEpoch : restartingEpoch)
    const { coordinator } = this.#options
    const { errorCode } = await coordinator.ask((connection) => connection.call(apis.ConsumerGroupHeartbeat, request))
    coordinator.check('Leaving', errorCode)
  }

  /** The assignment by topic name. The coordinator may know of a topic before this member does. */
  async #resolve(): Promise<Assigned[] | undefined> {
    const { subscription } = this.#options
    const assignment = this.#unresolved?.filter(({ partitions }) => partitions.length > 0)
    if (assignment === undefined) return undefined
    const namesById = () => new Map([...subscription.shapes].map(([name, { topicId }]) => [topicId, name]))
    let names = namesById()
    if (assignment.some(({ topicId }) => !names.has(topicId))) {
      await subscription.refresh().catch(() => undefined) // tried again with the next beat
      names = namesById()
    }
    const known = assignment.filter(({ topicId }) => names.has(topicId))
    if (known.length === assignment.length) this.#unresolved = undefined
    return known.flatMap(({ topicId, partitions }) =>
      partitions.map((partition) => ({ topic: names.get(topicId)!, partition, topicId })),
    )
  }

  #fields(memberEpoch: number) {
    const { groupId, memberId, instanceId } = this.identity
    return { groupId, memberId, memberEpoch, instanceId }
  }
}

function isServed(connection: BrokerConnection): boolean {
  return connection.serves(apis.ConsumerGroupHeartbeat, minVersion)
}
