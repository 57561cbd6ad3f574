import { assert, type BrokerEpoch, errorOf, type Uuid } from '../../../foundation/base/index.ts'
import { type Clock, LoopClock, pause, type Timer, type Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { BrokerHeartbeatResult, BrokerRegistration, BrokerRun, Trouble } from '../../controller/index.ts'
import type { ControllerRequestKind, ControllerRequests } from '../controller-channel.ts'
import type { AskOptions } from '../controller-client.ts'
import type { BrokerState } from '../coordination.ts'
import { CoordinationError } from '../coordination-error.ts'
import type { TroubleReport } from './trouble-detector.ts'

/** Sends a request to the active controller. By default it resolves once this broker's image has the result. */
export type AskController = <Kind extends ControllerRequestKind>(
  kind: Kind,
  request: ControllerRequests[Kind]['request'],
  deadlineMs: number,
  options?: AskOptions,
) => Promise<ControllerRequests[Kind]['response']>

/** This broker's log directories, as they are now. */
export interface DirectoryStates {
  readonly online: readonly Uuid[]
  readonly offline: readonly Uuid[]
  /** The offline directories that only lack space. */
  readonly full?: readonly Uuid[]
}

/** The nodes' wall clocks, as a heartbeat response gave them. */
export interface ClockComparison {
  /** The present time by each clock. */
  readonly timesMs: readonly number[]
  readonly isOnlyBroker: boolean
}

export interface BrokerLifecycleOptions {
  readonly ask: AskController
  readonly platform: { readonly clock: Clock; readonly timers: Timers }
  readonly logger: Logger
  readonly registration: BrokerRegistration
  readonly heartbeatIntervalMs: number
  /** A heartbeat that takes longer is given up. */
  readonly heartbeatTimeoutMs: number
  /** Last metadata entry that this broker's image holds. */
  readonly appliedIndex: () => number
  /** Whether this broker's own image shows it fenced. */
  readonly isFenced: () => boolean
  readonly logDirectories: () => DirectoryStates
  /**
   * Set if the broker has several data threads. Resolves when all have responded, or with those that have not for
   * `limitMs`. Never rejects.
   */
  readonly hungThreads?: ((limitMs: number) => Promise<readonly number[]>) | undefined
  /** Called before each periodic heartbeat, with the time by which that is late. */
  readonly findTrouble: (lateMs: number) => TroubleReport
  /** Gets the `timesMs` of a heartbeat response. Without it, heartbeats carry no clock. */
  readonly onTimes?: ((timesMs: readonly number[]) => void) | undefined
  /** The controller had entry `index` when it answered the heartbeat of the monotonic time `sentAtMs`. */
  readonly onHead?: (index: number, sentAtMs: number) => void
  /** The broker can't be part of the cluster any more. */
  readonly onError: (error: Error) => void
}

/** Heartbeat interval while waiting to be unfenced or allowed to stop. */
const askAgainMs = 50
/** Interval and number of the heartbeats after a first sign of trouble, so that the trouble is reported in time. */
const hurriedIntervalMs = 125
const maxHurriedBeats = 24
const latenessProbeMs = 250
/** The times in a slower response are too old to judge a clock by. */
const maxClockTripMs = 10_000

/**
 * One run of a broker, as the controller sees it. States, and what moves between them:
 *
 *   unregistered --register--> fenced --unfence--> active --shutDown--> shutting down --stop--> stopped
 *
 * It sends a heartbeat every interval from `beginHeartbeats` until `stop`. It registers again, with the same
 * incarnation, if its registration was removed. It also does so when a failed log directory recovers, because the
 * controller removed that directory from the registration.
 */
export class BrokerLifecycle {
  readonly #options: BrokerLifecycleOptions
  #brokerEpoch: BrokerEpoch | undefined
  #timer: Timer | undefined
  #isStopped: boolean = false
  #isBeating = false
  /** Another heartbeat was requested while one, possibly with stale data, was in flight. */
  #isDueAgain = false
  #wantShutdown: boolean = false
  #hasHungThread: boolean = false
  #waitsForThreads = false
  /** Log directories that the controller was told to be offline. */
  #reportedOffline: readonly Uuid[] = []
  #confirmedAtMs: number | undefined
  #divergedIds: readonly number[] | undefined
  #report: TroubleReport = {}
  #hurriedBeatsLeft = 0
  /** The longest delay of this event loop while the last heartbeat was in flight. */
  #lateInFlightMs = 0
  /** `isOver`: the controller has unfenced the broker since, which its image may not show yet. */
  #stepBack: { readonly trouble: Trouble; isOver: boolean } | undefined

  constructor(options: BrokerLifecycleOptions) {
    this.#options = options
  }

  /** Undefined until it is registered. */
  get brokerEpoch(): BrokerEpoch | undefined {
    return this.#brokerEpoch
  }

  get brokerState(): BrokerState {
    const steppedBackFor = this.#hasReturned ? undefined : this.#stepBack?.trouble
    const { trouble } = this.#report
    return {
      confirmedAtMs: this.#confirmedAtMs,
      steppedBackFor,
      trouble,
      waitsForThreads: this.#waitsForThreads,
      divergedIds: this.#divergedIds,
    }
  }

  /** This run, as it is registered. */
  get run(): BrokerRun {
    assert(this.#brokerEpoch !== undefined, 'a broker registers before it does anything else')
    return { brokerId: this.#options.registration.brokerId, brokerEpoch: this.#brokerEpoch }
  }

  /** Waits for the session of another run of this broker to end, up to the deadline. */
  async register(deadlineMs: number, options?: AskOptions): Promise<BrokerEpoch> {
    const { ask, registration, platform, heartbeatIntervalMs, logDirectories, logger } = this.#options
    for (;;) {
      const logDirs = logDirectories().online
      const result = await ask('registerBroker', { ...registration, logDirs }, deadlineMs, options)
      if (result.ok) {
        this.#brokerEpoch = result.brokerEpoch
        this.#reportedOffline = []
        logger.info({ brokerEpoch: result.brokerEpoch }, 'broker registered')
        return result.brokerEpoch
      }
      const { reason } = result
      // Only a duplicate registration is temporary: the other run's session will expire.
      if (reason !== 'duplicate-registration') throw new CoordinationError('registration-refused', result.message)
      if (platform.clock.monotonic() + heartbeatIntervalMs >= deadlineMs || this.#isStopped) {
        throw new CoordinationError(reason, result.message)
      }
      logger.warn(
        { reason, waitsFor: 'the session of another process with this node.id to expire' },
        'broker registration rejected, retrying',
      )
      await pause(platform.timers, heartbeatIntervalMs)
    }
  }

  /**
   * Asks to be unfenced until it is so. A broker stays fenced while none of its log directories works.
   *
   * @throws CoordinationError 'timed-out' when it is fenced at the deadline
   */
  async unfence(deadlineMs: number): Promise<void> {
    for (;;) {
      const result = await this.#heartbeat(deadlineMs)
      if (result.ok && !result.fenced) return
      if (!result.ok || this.#hasDirectoryBack) await this.register(deadlineMs)
      else await this.#waitFenced(deadlineMs)
    }
  }

  beginHeartbeats(): void {
    if (this.#isStopped) return
    const { platform, heartbeatIntervalMs } = this.#options
    const intervalMs =
      this.#hurriedBeatsLeft > 0 ? Math.min(hurriedIntervalMs, heartbeatIntervalMs) : heartbeatIntervalMs
    const delayMs = this.#isDueAgain ? 0 : intervalMs
    const dueMs = platform.clock.monotonic() + delayMs
    this.#timer = platform.timers.set(delayMs, () => {
      void this.#beat(dueMs)
    })
  }

  /** Sends a heartbeat now, for when another node waits for this broker's metadata index. */
  beatNow(): void {
    if (this.#timer === undefined || this.#isStopped) return
    if (this.#isBeating) {
      this.#isDueAgain = true
      return
    }
    this.#timer.cancel()
    void this.#beat(this.#options.platform.clock.monotonic())
  }

  /** Hands leaderships over, as far as others can take them before the deadline. */
  async shutDown(deadlineMs: number): Promise<void> {
    const { platform } = this.#options
    this.#wantShutdown = true
    while (!this.#isStopped && platform.clock.monotonic() < deadlineMs) {
      const result = await this.#heartbeat(deadlineMs)
      if (!result.ok || result.mayStop) return
      await pause(platform.timers, askAgainMs)
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #beat(dueMs: number): Promise<void> {
    const { platform, heartbeatTimeoutMs, logger, hungThreads, findTrouble, onError } = this.#options
    this.#isBeating = true
    this.#isDueAgain = false
    // A hung data thread holds the heartbeat back, as a hung event loop does.
    this.#waitsForThreads = true
    if (hungThreads !== undefined) this.#noteHung(await hungThreads(heartbeatTimeoutMs))
    this.#waitsForThreads = false
    if (this.#isStopped) return
    const nowMs = platform.clock.monotonic()
    this.#noteReport(findTrouble(Math.max(this.#lateInFlightMs, nowMs - dueMs)))
    const stopMeasuring = this.#measureLateness()
    const deadlineMs = nowMs + heartbeatTimeoutMs
    try {
      // With a stalled metadata disk the image never catches up, and waiting for it would cost the session.
      const result = await this.#heartbeat(deadlineMs, { waitsForImage: false })
      // A broker that shuts down is fenced before it exits, and may be removed in that time.
      if (!this.#wantShutdown && (!result.ok || this.#hasDirectoryBack)) await this.register(deadlineMs)
    } catch (error) {
      if (this.#isStopped) return
      if (!(error instanceof CoordinationError) || isFinal(error)) {
        onError(errorOf(error))
        return
      }
      logger.warn({ reason: error.reason }, 'heartbeat failed')
    } finally {
      stopMeasuring()
      this.#isBeating = false
    }
    this.beginHeartbeats()
  }

  /** After a whole session the broker asks to be fenced, because ZooKeeper mode does not notice missing heartbeats. */
  #noteHung(threads: readonly number[]): void {
    const { logger } = this.#options
    if (threads.length > 0 && !this.#hasHungThread) logger.warn({ threads }, 'data thread hangs, fencing the broker')
    if (threads.length === 0 && this.#hasHungThread) logger.info({}, 'data threads respond again')
    this.#hasHungThread = threads.length > 0
  }

  /** No heartbeat is due while one is in flight, so a stall in that time needs a timer of its own to show. */
  #measureLateness(): () => void {
    const loop = new LoopClock(this.#options.platform, (pauseMs) => {
      this.#lateInFlightMs = Math.max(this.#lateInFlightMs, pauseMs)
    })
    const schedule = (): Timer =>
      loop.set(latenessProbeMs, () => {
        timer = schedule()
      })
    this.#lateInFlightMs = 0
    let timer = schedule()
    return () => timer.cancel()
  }

  #noteReport(report: TroubleReport): void {
    const { logger } = this.#options
    const { trouble, nearTrouble } = report
    const before = this.#report
    this.#report = report
    if (nearTrouble === undefined) this.#hurriedBeatsLeft = 0
    else this.#hurriedBeatsLeft = before.nearTrouble === undefined ? maxHurriedBeats : this.#hurriedBeatsLeft - 1
    if (trouble === before.trouble) return
    if (trouble === undefined) logger.info({ trouble: before.trouble }, 'broker no longer has trouble')
    else logger.warn({ trouble }, 'broker has trouble, asking to step back')
  }

  #noteBrokerState({ fenced, steppedBackFor }: Extract<BrokerHeartbeatResult, { ok: true }>): void {
    const { platform, logger } = this.#options
    if (this.#hasReturned) this.#stepBack = undefined
    if (steppedBackFor !== undefined) {
      if (this.#stepBack === undefined) logger.warn({ trouble: steppedBackFor }, 'broker stepped back')
      this.#stepBack = { trouble: steppedBackFor, isOver: false }
    } else if (!fenced) {
      this.#confirmedAtMs = platform.clock.monotonic()
      if (this.#stepBack !== undefined) this.#stepBack.isOver = true
    }
  }

  /** The image alone can't tell: it also shows the broker unfenced while it lacks the fence. */
  get #hasReturned(): boolean {
    return this.#stepBack?.isOver === true && !this.#options.isFenced()
  }

  get #hasDirectoryBack(): boolean {
    const { online } = this.#options.logDirectories()
    return this.#reportedOffline.some((directory) => online.includes(directory))
  }

  async #heartbeat(deadlineMs: number, options?: AskOptions): Promise<BrokerHeartbeatResult> {
    const { ask, appliedIndex, logDirectories, platform, onTimes, onHead } = this.#options
    const wantShutdown = this.#wantShutdown
    const wantFence = this.#hasHungThread
    const { offline, full = [] } = logDirectories()
    const reported =
      offline.length === 0 ? {} : { offlineLogDirs: offline, ...(full.length > 0 && { fullLogDirs: full }) }
    const heartbeat = { ...this.run, appliedIndex: appliedIndex(), wantFence, wantShutdown, ...reported }
    const time = onTimes && { wallMs: platform.clock.now() }
    const sentAtMs = platform.clock.monotonic()
    const onIndex = (index: number) => onHead?.(index, sentAtMs)
    const result = await ask('heartbeat', { ...heartbeat, ...this.#report, ...time }, deadlineMs, {
      ...options,
      onIndex,
    })
    if (!result.ok) return result
    this.#reportedOffline = [...new Set([...this.#reportedOffline, ...offline])]
    this.#noteBrokerState(result)
    this.#divergedIds = result.divergedIds
    if (platform.clock.monotonic() - sentAtMs <= maxClockTripMs) onTimes?.(result.timesMs ?? [])
    return result
  }

  /** Pauses until the next heartbeat. Throws if that would pass the deadline. */
  async #waitFenced(deadlineMs: number): Promise<void> {
    const { platform, logDirectories } = this.#options
    if (platform.clock.monotonic() + askAgainMs >= deadlineMs) {
      const reason = logDirectories().online.length === 0 ? ': all its log directories are offline' : ''
      throw new CoordinationError('timed-out', `The broker is still fenced${reason}`)
    }
    await pause(platform.timers, askAgainMs)
  }
}

function isFinal({ reason }: CoordinationError): boolean {
  return reason === 'duplicate-registration' || reason === 'registration-refused'
}
