/**
 * Takes the leaderships from a broker that is alive but cannot do its work. We call that a step back.
 *
 * Sessions notice only a broker that stops sending heartbeats. A broker whose disk has stalled, or which its followers cannot
 * reach, goes on sending them while its partitions take no writes. So a broker reports such trouble in its heartbeats, and this
 * file decides whether it steps back, and when it returns.
 *
 * Fencing every broker that reports trouble would be simpler. But if a shared storage system stalls all three disks, that would
 * leave no leader at all. So a step back is granted only while all other brokers are active and well, which means below half of
 * the limits for trouble. At most one broker is stepped back at a time.
 *
 * Say that the disk of broker 2 stalls. Broker 2 is fenced, and others lead its partitions. It learns that from the heartbeat's
 * response, because with a stalled disk it cannot store new metadata. It is unfenced after 5 s without trouble, or at once if
 * another broker goes away or a partition needs it as its leader. Its leaderships may return 5 minutes after the step back.
 * Both times double with each repeat, up to 32 times.
 *
 * If a fence would leave a partition without a leader, the broker only hands over its other leaderships, and serves the rest.
 * So does a broker with a wrong clock, because it is still a sound follower.
 */
import { type BrokerEpoch, type BrokerId, failureLimits } from '../../../foundation/base/index.ts'
import {
  type BrokerImage,
  type MetadataImage,
  type MetadataRecord,
  noLeader,
  type PartitionImage,
  replicaStateOf,
} from '../../metadata/index.ts'
import type { ControllerSettings, Decision } from '../decision.ts'
import { isActive } from '../elections/partition-change.ts'
import type { BrokerHeartbeat, BrokerHeartbeatResult, BrokerRun, Trouble } from '../requests.ts'
import { changesWithout, fenceBroker, registeredRun } from './brokers.ts'

interface StepBacksOptions {
  readonly settings: ControllerSettings
  readonly sessionTimeoutMs: number
  /** Returns true if the broker's node leads the quorum and has begun to pass that on. The broker then asks again. */
  readonly resignFor?: ((brokerId: BrokerId) => boolean) | undefined
}

/** The reports and step backs of one run of a broker. Times are monotonic. */
interface Health {
  readonly brokerEpoch: BrokerEpoch
  heardAtMs: number
  /** Its heartbeats have paused shortly before this time, so its fetches may have too. */
  unsteadyUntilMs: number
  nearTrouble: Trouble | undefined
  /** Time of its last heartbeat with trouble. */
  troubledAtMs: number
  /** Set while it is fenced for this trouble. */
  heldFor: Trouble | undefined
  /** Set while it has trouble after it handed leaderships over and stayed unfenced. */
  handOver: { readonly index: number; readonly atMs: number } | undefined
  /** Factor on the hold-down times. It doubles with each repeat. */
  penalty: number
  noRebalanceUntilMs: number
}

const causes = { disk: 'stalled-disk', unreachable: 'broker-unreachable', clock: 'wrong-clock' } as const

/** A broker vouches for its health only with a heartbeat this recent. A dead follower must not pass for a well one. */
const freshMs = 1000
/** Time after a pause of its heartbeats in which a broker's missing fetches are not blamed on their leader. */
const unsteadyMs = 2000
/** Time without trouble before a broker is unfenced. */
const quietMs = 5000
/** Time before its leaderships return. An unreachable leader looks well as a follower, so only this bounds repeats. */
const noRebalanceMs = 300_000
const maxPenalty = 32
/** A step back this long after the leaderships could return is no repeat. */
const forgivenMs = 1_800_000

/** This state is in the active controller's memory only. Whatever it decides is a legal change at any time. */
export class StepBacks {
  readonly #options: StepBacksOptions
  readonly #health = new Map<BrokerId, Health>()

  constructor(options: StepBacksOptions) {
    this.#options = options
  }

  /** Notes the heartbeat's report. Returns undefined if the heartbeat is to be handled as usual. */
  decide(
    image: MetadataImage,
    heartbeat: BrokerHeartbeat,
    nextIndex: number,
    nowMs: number,
  ): Decision<BrokerHeartbeatResult> | undefined {
    const broker = registeredRun(image, heartbeat)
    if (broker === undefined) return undefined
    const { trouble, nearTrouble = trouble, wantFence, wantShutdown, offlineLogDirs = [] } = heartbeat
    const health = this.#healthOf(broker)
    const hasPaused =
      Number.isFinite(health.heardAtMs) &&
      nowMs - health.heardAtMs >= failureLimits.suspected(this.#options.sessionTimeoutMs)
    if (hasPaused) health.unsteadyUntilMs = nowMs + unsteadyMs
    health.heardAtMs = nowMs
    health.nearTrouble = nearTrouble
    if (nearTrouble === undefined) health.handOver = undefined
    // A wrong clock is no reason for a fence, so it prolongs none that has another reason.
    const isOtherFence = trouble === 'clock' && health.heldFor !== undefined && health.heldFor !== 'clock'
    if (trouble !== undefined && !isOtherFence) health.troubledAtMs = nowMs
    if (!broker.fenced) health.heldFor = undefined
    const hasFailedDirectory = broker.logDirs.some((directory) => offlineLogDirs.includes(directory))
    if (wantFence || wantShutdown || broker.inControlledShutdown || hasFailedDirectory) return undefined
    if (broker.fenced) return this.#maybeHold(image, broker, trouble, nowMs)
    if (trouble === undefined || !this.#areOthersWell(image, broker, trouble, nowMs)) return undefined
    const granted = this.#maybeGrant(image, heartbeat, trouble, nextIndex, nowMs)
    return granted && { ...granted, cause: causes[trouble] }
  }

  /** False while leaderships must not return to the broker by themselves. */
  mayRebalanceTo(run: BrokerRun, nowMs: number): boolean {
    const health = this.#healthOf(run)
    return health.nearTrouble === undefined && nowMs >= health.noRebalanceUntilMs
  }

  #maybeGrant(
    image: MetadataImage,
    heartbeat: BrokerHeartbeat,
    trouble: Trouble,
    nextIndex: number,
    nowMs: number,
  ): Decision<BrokerHeartbeatResult> | undefined {
    const { settings, sessionTimeoutMs, resignFor } = this.#options
    const { brokerId, appliedIndex } = heartbeat
    const health = this.#healthOf(heartbeat)
    const { handOver } = health
    const concerns = ({ leader }: PartitionImage) => trouble !== 'clock' || leader === brokerId
    const changes = changesWithout(image, brokerId, settings, { election: 'online', concerns })
    const records = changes.filter(({ leader }) => leader !== noLeader)
    const movesLeader = records.some(({ leader }) => leader !== undefined)
    // A broker that cannot store the hand-over keeps its clients waiting for partitions that it no longer leads.
    const isStuck = handOver !== undefined && appliedIndex < handOver.index && nowMs - handOver.atMs >= sessionTimeoutMs
    const fences = isStuck || (trouble !== 'clock' && records.length === changes.length)
    if (!movesLeader && !(fences && trouble === 'disk')) return undefined
    // Raft's loop waits for its own write, so a controller with a stalled disk cannot commit anything.
    if (trouble === 'disk' && resignFor?.(brokerId) === true) return undefined
    if (handOver === undefined) this.#penalize(health, nowMs)
    if (!fences) {
      health.handOver ??= { index: nextIndex, atMs: nowMs }
      return { records, response: { ok: true, fenced: false, inControlledShutdown: false, mayStop: false } }
    }
    health.heldFor = trouble
    return steppedBack(trouble, fenceBroker(image, brokerId, settings))
  }

  #penalize(health: Health, nowMs: number): void {
    const isRepeat = nowMs < health.noRebalanceUntilMs + forgivenMs
    health.penalty = isRepeat ? Math.min(maxPenalty, 2 * health.penalty) : 1
    health.noRebalanceUntilMs = nowMs + noRebalanceMs * health.penalty
  }

  /**
   * Also holds a broker with a sick disk that was fenced for another reason, or by an earlier controller. Any broker
   * that was cut off finds itself unreachable until it has applied its fence, so that is no reason.
   */
  #maybeHold(
    image: MetadataImage,
    broker: BrokerImage,
    trouble: Trouble | undefined,
    nowMs: number,
  ): Decision<BrokerHeartbeatResult> | undefined {
    const health = this.#healthOf(broker)
    const heldFor = health.heldFor ?? (trouble === 'disk' ? trouble : undefined)
    const isWell = nowMs - health.troubledAtMs >= quietMs * health.penalty
    health.heldFor = heldFor === undefined || isWell || isNeeded(image, broker.brokerId) ? undefined : heldFor
    return health.heldFor === undefined ? undefined : steppedBack(health.heldFor, [])
  }

  /** A stalled disk makes its leaders seem unreachable, so their reports don't count against it. A wrong clock stops nobody. */
  #areOthersWell(image: MetadataImage, { brokerId }: BrokerRun, trouble: Trouble, nowMs: number): boolean {
    const others = othersOf(image, brokerId)
    const isWell = (other: BrokerImage) => {
      const { heardAtMs, unsteadyUntilMs, nearTrouble } = this.#healthOf(other)
      if (trouble === 'unreachable' && nowMs < unsteadyUntilMs) return false
      const isExcused = trouble === 'disk' ? nearTrouble !== 'disk' : trouble !== 'clock' && nearTrouble === 'clock'
      return isActive(image, other.brokerId) && nowMs - heardAtMs <= freshMs && (nearTrouble === undefined || isExcused)
    }
    const isAnyHeld = [...image.cluster.brokers()].some((each) => each.fenced && this.#healthOf(each).heldFor)
    return others.length > 0 && !isAnyHeld && others.every(isWell)
  }

  #healthOf({ brokerId, brokerEpoch }: BrokerRun): Health {
    const known = this.#health.get(brokerId)
    if (known?.brokerEpoch === brokerEpoch) return known
    const never = Number.NEGATIVE_INFINITY
    const health: Health = {
      brokerEpoch,
      heardAtMs: never,
      unsteadyUntilMs: never,
      nearTrouble: undefined,
      troubledAtMs: never,
      heldFor: undefined,
      handOver: undefined,
      penalty: 1,
      noRebalanceUntilMs: never,
    }
    this.#health.set(brokerId, health)
    return health
  }
}

function steppedBack(trouble: Trouble, records: readonly MetadataRecord[]): Decision<BrokerHeartbeatResult> {
  return {
    records,
    response: { ok: true, fenced: true, inControlledShutdown: false, mayStop: false, steppedBackFor: trouble },
  }
}

/** Leaves out fenced brokers without replicas: a retired broker stays registered until an operator removes it. */
function othersOf(image: MetadataImage, brokerId: BrokerId): BrokerImage[] {
  const hasReplicas = (id: BrokerId) => [...image.topics.onBroker(id)].length > 0
  return [...image.cluster.brokers()].filter(
    (other) => other.brokerId !== brokerId && (!other.fenced || hasReplicas(other.brokerId)),
  )
}

/** True if another broker is away, or a partition waits for this one to lead it. */
function isNeeded(image: MetadataImage, brokerId: BrokerId): boolean {
  const others = othersOf(image, brokerId)
  if (others.length === 0 || others.some((other) => !isActive(image, other.brokerId))) return true
  return [...image.topics.onBroker(brokerId)].some(({ partitions }) =>
    partitions.some((partition) => partition.leader === noLeader && replicaStateOf(partition, brokerId) !== 'none'),
  )
}
