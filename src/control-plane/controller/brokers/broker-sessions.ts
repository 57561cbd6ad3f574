/**
 * Tells the active controller which brokers are alive. A session belongs to one run of a broker, which its broker epoch
 * identifies.
 *
 * The basic rule is Kafka's: a broker is dead when no heartbeat has come for the session timeout. With that rule alone, every
 * crash would stop writes for a whole timeout. So two kinds of evidence let the controller act sooner: the broker's connection
 * has closed and its host refuses a new one (`gone`), or two voters have stopped hearing from it (`missed`).
 *
 * Such evidence can be wrong. Say that a firewall refuses new connections to broker 3, while its heartbeats still arrive.
 * Broker 3 counts as gone, and its next heartbeat proves that wrong. It would be fenced and unfenced over and over. So after a
 * wrong report, that kind of evidence is ignored for this run for a minute, and only the timeout applies.
 *
 * None of this is stored. A new controller starts from when its own node last heard from each broker, and gives an unknown
 * broker a full session. Time in which the controller itself stood still does not count as silence. A mistake here moves
 * leaders without need, but costs no records, because the new leader epoch fences the old leader.
 */
import { type BrokerEpoch, type BrokerId, failureLimits } from '../../../foundation/base/index.ts'
import type { BrokerRun } from '../requests.ts'

/**
 * A broker's liveness. 'suspected': its stream closed, or it was silent for half the session timeout. 'dead': it was
 * silent for the whole timeout, or its process crashed.
 */
export type Evidence = 'alive' | 'suspected' | 'dead'

interface Session {
  readonly brokerEpoch: BrokerEpoch
  /** The session timeout counts from here. */
  lastHeardMs: number
  /** Its stream closed, and it wasn't heard from since. */
  isDisconnected: boolean
  /** Its process was seen to be gone, and it wasn't heard from since. */
  isGone: boolean
  /** Another process has asked to register with its log directory, and it wasn't heard from since. */
  hasSuccessor: boolean
  /** Crash reports are ignored until this time, because an earlier one was wrong. */
  hintsSuspendedUntilMs: number
  /** It was fenced because two voters missed it, and it wasn't heard from since. */
  isMissed: boolean
  /** Like `hintsSuspendedUntilMs`, for witnesses. Its streams may be broken while its heartbeats arrive. */
  witnessesSuspendedUntilMs: number
  /** The entry that last fenced it, or a later one. */
  fenceIndex: number | undefined
  /** Last metadata entry that its image is known to hold; -1 when it did not say. */
  appliedIndex: number
  /** Index that other brokers must reach to know of its controlled shutdown. Set once, so that they can catch up. */
  shutdownIndex: number | undefined
}

/** Time for which crash reports are ignored after a wrong one. */
const hintSuspensionMs = 60_000

/** Callers pass in monotonic times, in ms. */
export class BrokerSessions {
  readonly #sessionTimeoutMs: number
  readonly #sessions = new Map<BrokerId, Session>()

  constructor(sessionTimeoutMs: number) {
    this.#sessionTimeoutMs = sessionTimeoutMs
  }

  /** Records a heartbeat, or any other message that only this run can send. */
  heard(run: BrokerRun & { readonly appliedIndex?: number }, nowMs: number): void {
    const session = this.#sessionOf(run, nowMs)
    if (session.isGone) session.hintsSuspendedUntilMs = nowMs + hintSuspensionMs
    if (session.isMissed) session.witnessesSuspendedUntilMs = nowMs + hintSuspensionMs
    session.isMissed = false
    session.lastHeardMs = nowMs
    session.isDisconnected = false
    session.isGone = false
    session.hasSuccessor = false
    session.appliedIndex = Math.max(session.appliedIndex, run.appliedIndex ?? -1)
  }

  /**
   * Starts a session at `lastHeardMs`, when this node last heard from the run (through Raft, say) or lost its stream
   * before becoming the controller.
   */
  seed(run: BrokerRun, lastHeardMs: number, isConnected: boolean): void {
    const session = this.#sessionOf(run, lastHeardMs)
    session.lastHeardMs = lastHeardMs
    session.isDisconnected = !isConnected
  }

  /**
   * The process of the broker is gone: its stream closed, and its host refused to connect again, twice. Returns false,
   * ignoring the report, if one about this run proved wrong within the last minute.
   */
  gone(run: BrokerRun, nowMs: number): boolean {
    const session = this.#sessionOf(run, nowMs)
    if (nowMs < session.hintsSuspendedUntilMs) return false
    session.isGone = true
    return true
  }

  /** The directory of the other process may be a copy, so this ends no session. It only explains why one expires. */
  successorSeen(run: BrokerRun, nowMs: number): void {
    this.#sessionOf(run, nowMs).hasSuccessor = true
  }

  hasSuccessor(run: BrokerRun): boolean {
    const session = this.#sessions.get(run.brokerId)
    return session?.brokerEpoch === run.brokerEpoch && session.hasSuccessor
  }

  /** Two voters miss the broker. Returns false, ignoring them, if it came back from such a silence in the last minute. */
  missed(run: BrokerRun, nowMs: number): boolean {
    const session = this.#sessionOf(run, nowMs)
    if (nowMs < session.witnessesSuspendedUntilMs) return false
    session.isMissed = true
    return true
  }

  fenced(run: BrokerRun, index: number, nowMs: number): void {
    this.#sessionOf(run, nowMs).fenceIndex = index
  }

  fenceIndexOf(run: BrokerRun): number | undefined {
    const session = this.#sessions.get(run.brokerId)
    return session?.brokerEpoch === run.brokerEpoch ? session.fenceIndex : undefined
  }

  /** The controller stood still for `stallMs` and could hear nobody, so that time is no silence. */
  excuse(stallMs: number, nowMs: number): void {
    for (const session of this.#sessions.values()) session.lastHeardMs = Math.min(nowMs, session.lastHeardMs + stallMs)
  }

  silentMs(run: BrokerRun, nowMs: number): number {
    return nowMs - this.#sessionOf(run, nowMs).lastHeardMs
  }

  evidence(run: BrokerRun, nowMs: number): Evidence {
    const session = this.#sessions.get(run.brokerId)
    if (session?.brokerEpoch !== run.brokerEpoch || session.isGone) return 'dead'
    const silentMs = nowMs - session.lastHeardMs
    if (silentMs >= this.#sessionTimeoutMs) return 'dead'
    return session.isDisconnected || silentMs >= failureLimits.suspected(this.#sessionTimeoutMs) ? 'suspected' : 'alive'
  }

  /** True once this controller has had a heartbeat of the run. Until then its session is only assumed. */
  hasHeartbeat(run: BrokerRun): boolean {
    const session = this.#sessions.get(run.brokerId)
    return session?.brokerEpoch === run.brokerEpoch && session.appliedIndex >= 0
  }

  /** A suspected run counts as alive. */
  isAlive(run: BrokerRun, nowMs: number): boolean {
    return this.evidence(run, nowMs) !== 'dead'
  }

  /** Those of `runs` that are dead. One that is asked about for the first time starts a session now. */
  expired<Run extends BrokerRun>(runs: Iterable<Run>, nowMs: number): Run[] {
    return [...runs].filter((run) => {
      this.#sessionOf(run, nowMs)
      return !this.isAlive(run, nowMs)
    })
  }

  /**
   * True if all `others` have applied the shutdown of `run`. The target index is the `headIndex` of the first call,
   * which is at or after the shutdown record.
   */
  othersHave(run: BrokerRun, others: Iterable<BrokerRun>, headIndex: number, nowMs: number): boolean {
    const session = this.#sessionOf(run, nowMs)
    session.shutdownIndex ??= headIndex
    const { shutdownIndex } = session
    return [...others].every((other) => this.#sessionOf(other, nowMs).appliedIndex >= shutdownIndex)
  }

  #sessionOf({ brokerId, brokerEpoch }: BrokerRun, nowMs: number): Session {
    const known = this.#sessions.get(brokerId)
    if (known?.brokerEpoch === brokerEpoch) return known
    const session: Session = {
      brokerEpoch,
      lastHeardMs: nowMs,
      isDisconnected: false,
      isGone: false,
      hasSuccessor: false,
      hintsSuspendedUntilMs: 0,
      isMissed: false,
      witnessesSuspendedUntilMs: 0,
      fenceIndex: undefined,
      appliedIndex: -1,
      shutdownIndex: undefined,
    }
    // An earlier run must not replace the session of a later one.
    if (known === undefined || known.brokerEpoch < brokerEpoch) this.#sessions.set(brokerId, session)
    return session
  }
}
