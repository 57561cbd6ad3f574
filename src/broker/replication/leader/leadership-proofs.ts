/**
 * Proves, without a write to the partition, that this broker still leads it.
 *
 * Coordinators answer many requests from memory. Say that broker 1 coordinates a group, and is cut off from the cluster. Broker
 * 2 takes over, and stores offset 500. Broker 1 has not heard of that, and would tell a consumer "your offset is 400". The
 * consumer would then handle 100 records again. Writing a record for each such response would expose the old leader, because the
 * write could not commit. But that would cost a sync on every replica, and would stop all reads while the ISR is too small.
 *
 * There are two cheaper proofs. Both are asked for after the client's request has arrived, and requests that arrive together
 * share one round.
 *
 * 1. Every replica that could be elected next says that it has not reached the next leader epoch. Then none of them has led.
 * This needs no controller, and an only replica has nobody to ask.
 * 2. If a replica is silent for 250 ms or cannot tell, this broker catches up with the quorum's metadata, and looks whether it
 * still leads. This needs no follower.
 *
 * If neither succeeds in time, `prove` returns false. docs/internals/invariants.md has the whole argument and its limits.
 */
import {
  type BrokerId,
  Coalesced,
  type LeaderEpoch,
  partitionName,
  type TopicPartition,
} from '../../../foundation/base/index.ts'
import { pause, type Time, within } from '../../../foundation/platform/index.ts'
import {
  ErrorCode,
  type MessageInput,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponse,
} from '../../../foundation/protocol/index.ts'
import type { HostedReplica } from '../replica-manager-types.ts'

interface LeadershipProofsOptions {
  readonly localId: BrokerId
  readonly time: Time
  readonly hosted: (topic: string, partition: number) => HostedReplica | undefined
  /** Rejects if the broker does not respond. */
  readonly ask: (
    brokerId: BrokerId,
    request: MessageInput<typeof OffsetForLeaderEpochRequest>,
  ) => Promise<OffsetForLeaderEpochResponse>
  /** See `Coordination.catchUp`. */
  readonly catchUp: () => Promise<boolean>
  /** A broker that knows it is cut off gives up early, so that its clients go elsewhere. */
  readonly isCutOff: () => boolean
  readonly timeoutMs: number
}

/** The state of a leader epoch, as other nodes report it. */
type Finding = 'confirmed' | 'ended' | 'unknown'

/** The quorum is asked too if a replica has been silent for this long. */
const askQuorumAfterMs = 250
const cutOffTimeoutMs = 500
const retryMs = 100

export class LeadershipProofs {
  readonly #options: LeadershipProofsOptions
  /** By partition. Only the coordinators' partitions need proofs, so there are few. */
  readonly #rounds = new Map<string, { readonly epoch: LeaderEpoch; readonly shared: Coalesced<Finding> }>()
  /** Brokers that have left a question unanswered. The quorum is asked at once until they respond. */
  readonly #silent = new Set<BrokerId>()
  #isStopped = false

  constructor(options: LeadershipProofsOptions) {
    this.#options = options
  }

  /** True if no other replica had taken over at the time of the call. False if that cannot be shown in time. Never rejects. */
  prove(target: TopicPartition, epoch: LeaderEpoch): boolean | Promise<boolean> {
    const successors = this.#possibleSuccessors(target, epoch)
    if (successors === undefined || successors.length === 0) return successors !== undefined
    const name = partitionName(target)
    let rounds = this.#rounds.get(name)
    if (rounds?.epoch !== epoch) {
      rounds = { epoch, shared: new Coalesced(() => this.#round(target, epoch)) }
      this.#rounds.set(name, rounds)
    }
    return this.#repeat(target, epoch, rounds.shared)
  }

  stop(): void {
    this.#isStopped = true
  }

  async #repeat(target: TopicPartition, epoch: LeaderEpoch, shared: Coalesced<Finding>): Promise<boolean> {
    const { time, isCutOff, timeoutMs } = this.#options
    const deadlineMs = time.clock.monotonic() + timeoutMs
    for (;;) {
      const finding = await shared.run()
      if (this.#possibleSuccessors(target, epoch) === undefined) return false
      if (finding !== 'unknown') return finding === 'confirmed'
      if (isCutOff() || time.clock.monotonic() >= deadlineMs) return false
      await pause(time.timers, retryMs)
    }
  }

  async #round(target: TopicPartition, epoch: LeaderEpoch): Promise<Finding> {
    const { time, catchUp, isCutOff, timeoutMs } = this.#options
    const successors = this.#possibleSuccessors(target, epoch)
    if (successors === undefined) return 'ended'
    const waiting = new Set(successors)
    const byReplicas = Promise.withResolvers<Finding>()
    const ask = async (brokerId: BrokerId) => {
      const finding = await this.#askReplica(brokerId, target, epoch)
      waiting.delete(brokerId)
      if (finding === 'ended') byReplicas.resolve(finding)
      return finding
    }
    void Promise.all(successors.map(ask)).then((all) =>
      byReplicas.resolve(all.includes('unknown') ? 'unknown' : 'confirmed'),
    )
    if (!successors.some((brokerId) => this.#silent.has(brokerId))) {
      const early = await within(time.timers, askQuorumAfterMs, byReplicas.promise)
      if (early === 'overdue') for (const brokerId of waiting) this.#silent.add(brokerId)
      else if (early !== 'unknown') return early
    }
    const byQuorum = catchUp().then((hasCaughtUp): Finding => (hasCaughtUp ? 'confirmed' : 'unknown'))
    // A round ends before the callers' timeout, so that they can ask again after an election.
    const limitMs = isCutOff() ? cutOffTimeoutMs : timeoutMs / 2
    const finding = await within(time.timers, limitMs, firstKnown(byReplicas.promise, byQuorum))
    return finding === 'overdue' ? 'unknown' : finding
  }

  /** The other members of the maximal ISR and of the ELR. Undefined unless this broker leads in `epoch`. */
  #possibleSuccessors({ topic, partition }: TopicPartition, epoch: LeaderEpoch): BrokerId[] | undefined {
    const { localId, hosted } = this.#options
    const replica = hosted(topic, partition)
    if (this.#isStopped || replica?.image.leader !== localId || replica.image.leaderEpoch !== epoch) return undefined
    // While the log is opened again, any replica may be a pending member.
    const inSync = replica.partition?.leadership?.inSync
    return replica.image.replicas.filter((id) => id !== localId && (inSync?.mayLead(id) ?? true))
  }

  /**
   * Asks in the next leader epoch. A broker of any release responds with UNKNOWN_LEADER_EPOCH only if it has the replica, in an
   * earlier epoch (KIP-320).
   */
  async #askReplica(
    brokerId: BrokerId,
    { topic, partition }: TopicPartition,
    leaderEpoch: LeaderEpoch,
  ): Promise<Finding> {
    const { localId, ask } = this.#options
    const topics = [{ topic, partitions: [{ partition, currentLeaderEpoch: leaderEpoch + 1, leaderEpoch }] }]
    const response = await ask(brokerId, { replicaId: localId, topics }).catch(() => undefined)
    if (response !== undefined) this.#silent.delete(brokerId)
    const errorCode = response?.topics[0]?.partitions[0]?.errorCode
    if (errorCode === ErrorCode.UNKNOWN_LEADER_EPOCH) return 'confirmed'
    return errorCode === ErrorCode.NONE || errorCode === ErrorCode.FENCED_LEADER_EPOCH ? 'ended' : 'unknown'
  }
}

function firstKnown(one: Promise<Finding>, other: Promise<Finding>): Promise<Finding> {
  const orElse = (next: Promise<Finding>) => (finding: Finding) => (finding === 'unknown' ? next : finding)
  return Promise.race([one.then(orElse(other)), other.then(orElse(one))])
}
