import type { Uuid } from '../../../foundation/base/index.ts'
import { pause } from '../../../foundation/platform/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { Alarm } from '../alarm.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { RequestRefusedError } from '../errors.ts'
import { leaveGroup, maxLeaveMs } from '../leave-group.ts'
import { maxSilenceMs, Outage, type OutageOptions } from '../outage.ts'
import { refusalOfRead } from '../passing-refusal.ts'

/** Partition numbers by topic id. */
export type Assignment = ReadonlyMap<Uuid, readonly number[]>

export interface ShareMemberOptions extends OutageOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly topics: readonly string[]
  readonly onAssignment: (assignment: Assignment) => void
  /** Runs before the member joins a group that has forgotten it. A failure counts as one of the heartbeat. */
  readonly beforeRejoin: () => Promise<void>
}

const joiningEpoch = 0
const leavingEpoch = -1
/** The first heartbeat interval of a member without partitions. Kafka would make it wait 5 s for them. */
const firstIntervalMs = 100

/** After these errors the member joins again. GROUP_ID_NOT_FOUND means that the group was deleted. */
const rejoinCodes: ReadonlySet<number> = new Set([
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.GROUP_ID_NOT_FOUND,
])

/** A member of a share group. Partitions are shared, so there is nothing to revoke or confirm. */
export class ShareMember {
  readonly memberId: string
  readonly #options: ShareMemberOptions
  readonly #alarm: Alarm
  #coordinator: BrokerConnection | undefined
  #coordinatorId = -1
  #epoch = joiningEpoch
  #intervalMs = 0
  /** The interval while the member has no partitions. It doubles with each heartbeat. */
  #unassignedIntervalMs = firstIntervalMs
  #hasPartitions = false
  /** False if a response may have been lost. A request with the topics is answered with the whole assignment. */
  #isInSync = false
  #isForgotten = false
  /** The time at which the next heartbeat is or was sent. */
  #dueAtMs = Number.POSITIVE_INFINITY
  #hasLeft = false

  constructor(options: ShareMemberOptions) {
    this.#options = options
    this.#alarm = new Alarm(options.cluster.platform.timers)
    this.memberId = options.cluster.platform.random.uuid()
  }

  /** A heartbeat is long overdue, though its request has not timed out yet. */
  get lacksResponse(): boolean {
    return this.#options.platform.clock.monotonic() - this.#dueAtMs >= maxSilenceMs
  }

  /** Waits for a place in a full group, where members that have died count until their sessions end. */
  async join(): Promise<void> {
    const { cluster } = this.#options
    for (const outage = new Outage(this.#options); ;) {
      try {
        await cluster.retrying(() => this.#heartbeat())
        return outage.clear()
      } catch (error) {
        if (!(error instanceof RequestRefusedError) || error.errorCode !== ErrorCode.GROUP_MAX_SIZE_REACHED) throw error
        await pause(cluster.platform.timers, outage.failed(error), { keepsAlive: true })
      }
    }
  }

  /** Sends heartbeats until `leave`. Throws a failure that is not retried. */
  async run(): Promise<void> {
    const outage = new Outage(this.#options)
    let delayMs = this.#intervalMs
    for (;;) {
      this.#dueAtMs = this.#options.platform.clock.monotonic() + delayMs
      await this.#alarm.sleep(delayMs)
      if (this.#hasLeft) return
      try {
        await this.#heartbeat()
        outage.clear()
        delayMs = this.#intervalMs
      } catch (error) {
        if (this.#hasLeft) return
        this.#options.cluster.distrustSourceOf({ kind: 'group', key: this.#options.groupId })
        delayMs = outage.failed(error)
      }
    }
  }

  /** Never throws: if the coordinator is not reached, the member's session times out. */
  async leave(): Promise<void> {
    this.#hasLeft = true
    this.#alarm.wake()
    const { cluster, groupId } = this.#options
    const request = { groupId, memberId: this.memberId, memberEpoch: leavingEpoch }
    const opened: BrokerConnection[] = []
    let tryCount = 0
    await leaveGroup(cluster.platform, maxLeaveMs, async () => {
      let connection = ++tryCount === 1 && this.#coordinator?.isOpen === true ? this.#coordinator : undefined
      if (connection === undefined) {
        // A lookup may go to a connection that is as dead as the first.
        const nodeId = tryCount === 2 ? this.#coordinatorId : await cluster.coordinatorIdOf(groupId)
        connection = await cluster.connectAlone(nodeId)
        opened.push(connection)
      }
      const { errorCode } = await connection.call(apis.ShareGroupHeartbeat, request)
      if (errorCode !== ErrorCode.NONE) throw refusalOfRead(`Share group ${groupId}`, errorCode)
    })
    for (const connection of opened) connection.abandon('The member has left')
  }

  #findCoordinator(): Promise<BrokerConnection> {
    const { cluster, groupId } = this.#options
    return cluster.retrying(async () => {
      const nodeId = await cluster.coordinatorIdOf(groupId)
      this.#coordinatorId = nodeId
      return await cluster.unlessReplaced(nodeId, { kind: 'group', key: groupId }, cluster.broker(nodeId))
    })
  }

  async #heartbeat(): Promise<void> {
    const { groupId, topics, onAssignment } = this.#options
    const wasInSync = this.#isInSync
    this.#isInSync = false
    if (this.#isForgotten) await this.#options.beforeRejoin()
    this.#isForgotten = false
    // A coordinator that the cluster has dropped may go on answering heartbeats.
    const isListed = this.#options.cluster.addresses.has(this.#coordinatorId)
    if (!wasInSync || !isListed || this.#coordinator?.isOpen !== true) this.#coordinator = await this.#findCoordinator()
    if (this.#hasLeft) return
    const memberEpoch = this.#epoch
    const request = { groupId, memberId: this.memberId, memberEpoch, subscribedTopicNames: wasInSync ? null : topics }
    const response = await this.#coordinator.call(apis.ShareGroupHeartbeat, request)
    const { errorCode, errorMessage, assignment } = response
    if (memberEpoch === joiningEpoch && errorCode === ErrorCode.GROUP_ID_NOT_FOUND) {
      const reason = 'A consumer group has this id, and an id has one type. Choose another id, or delete that group'
      throw new RequestRefusedError(`Share group ${groupId}`, errorCode, reason)
    }
    if (memberEpoch !== joiningEpoch && rejoinCodes.has(errorCode)) {
      this.#epoch = joiningEpoch
      this.#isForgotten = true
      this.#unassignedIntervalMs = firstIntervalMs
      this.#intervalMs = 0
      return
    }
    if (errorCode !== ErrorCode.NONE) throw refusalOfRead(`Share group ${groupId}`, errorCode, errorMessage)
    this.#isInSync = true
    this.#epoch = response.memberEpoch
    this.#intervalMs = response.heartbeatIntervalMs
    if (assignment !== null) {
      this.#hasPartitions = assignment.topicPartitions.some(({ partitions }) => partitions.length > 0)
      onAssignment(new Map(assignment.topicPartitions.map(({ topicId, partitions }) => [topicId, partitions])))
    }
    if (this.#hasPartitions) return
    this.#intervalMs = Math.min(this.#intervalMs, this.#unassignedIntervalMs)
    this.#unassignedIntervalMs = this.#intervalMs * 2
  }
}
