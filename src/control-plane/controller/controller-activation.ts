import { type BrokerId, failureLimits } from '../../foundation/base/index.ts'
import { type Clock, LoopClock, type Timer, type Timers } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import type { MetadataImage } from '../metadata/index.ts'
import type { ActiveController, PeerContact } from './active-controller.ts'

interface ControllerActivationOptions {
  readonly platform: { readonly clock: Clock; readonly timers: Timers }
  readonly logger: Logger
  readonly sessionTimeoutMs: number
  /** Undefined: leaderships don't return to preferred replicas by themselves. */
  readonly leaderBalanceIntervalMs?: number | undefined
}

/** As in KRaft, every partition returns to its preferred replica. */
const maxImbalancePercentage = 0

/**
 * Activates and deactivates this node's controller. While it is active, runs its periodic checks and fences crashed
 * brokers. It doesn't know how the node was elected or where decisions are stored.
 */
export class ControllerActivation {
  readonly #controller: ActiveController
  readonly #options: ControllerActivationOptions
  readonly #loop: LoopClock
  /** Kept between activations, so that a new controller fences these nodes at once. */
  readonly #crashed = new Set<BrokerId>()
  #controllerEpoch: number | undefined
  #hasWarnedOfMinInSync = false
  #sessionTimer: Timer | undefined
  #balanceTimer: Timer | undefined

  constructor(controller: ActiveController, options: ControllerActivationOptions) {
    this.#controller = controller
    this.#options = options
    this.#loop = new LoopClock(options.platform, (pauseMs) => controller.excuse(pauseMs))
  }

  /** Undefined while this node is not the controller. */
  get controllerEpoch(): number | undefined {
    return this.#controllerEpoch
  }

  /** `image` must hold everything that earlier controllers stored. */
  begin(controllerEpoch: number, image: MetadataImage, contacts?: Iterable<PeerContact>): void {
    this.#controllerEpoch = controllerEpoch
    this.#hasWarnedOfMinInSync = false
    this.#controller.activate(image, contacts, controllerEpoch)
    for (const node of this.#crashed) this.#fenceCrashed(node)
    this.fenceMissed()
    this.#watchSessions()
    this.#watchBalance()
  }

  end(): void {
    this.#controllerEpoch = undefined
    this.#sessionTimer?.cancel()
    this.#balanceTimer?.cancel()
    this.#controller.loop.deactivate()
  }

  /** Releases the responses that waited for entries up to `index`. */
  onStored(index: number): void {
    if (this.#controllerEpoch !== undefined) this.#controller.loop.onStored(index)
  }

  onNodeCrashed(node: BrokerId): void {
    this.#crashed.add(node)
    if (this.#controllerEpoch !== undefined) this.#fenceCrashed(node)
  }

  onNodeConnected(node: BrokerId): void {
    this.#crashed.delete(node)
  }

  /** Call when a node may have got its second witness. */
  fenceMissed(): void {
    for (const brokerId of this.#controller.fenceMissedBrokers()) {
      this.#options.logger.warn({ brokerId }, 'broker missed by two voters, fencing it')
    }
  }

  #fenceCrashed(brokerId: BrokerId): void {
    if (this.#controller.brokerGone(brokerId)) this.#options.logger.warn({ brokerId }, 'broker gone, fencing it')
  }

  #watchSessions(): void {
    const { logger, sessionTimeoutMs } = this.#options
    this.#sessionTimer = this.#loop.set(failureLimits.sessionCheck(sessionTimeoutMs), () => {
      for (const brokerId of this.#controller.fenceSilentBrokers()) {
        logger.warn({ brokerId, sessionTimeoutMs }, 'broker silent, fencing it')
      }
      this.#storeMinInSync()
      this.#controller.growInternalTopics()
      this.#controller.electUncleanLeaders()
      this.#watchSessions()
    })
  }

  #storeMinInSync(): void {
    const { logger } = this.#options
    const outcome = this.#controller.maybeStoreMinInSync()
    if (outcome?.kind === 'stored') {
      logger.info({ value: outcome.value }, "this node's min.insync.replicas is now the default of all brokers")
    } else if (outcome !== undefined && !this.#hasWarnedOfMinInSync) {
      this.#hasWarnedOfMinInSync = true
      logger.warn(
        { value: outcome.value, partition: outcome.partition },
        "this node's min.insync.replicas will become the default of all brokers once enough replicas are in sync",
      )
    }
  }

  #watchBalance(): void {
    const { platform, leaderBalanceIntervalMs } = this.#options
    if (leaderBalanceIntervalMs === undefined) return
    this.#balanceTimer = platform.timers.set(leaderBalanceIntervalMs, () => {
      this.#controller.balanceLeaders(maxImbalancePercentage)
      this.#watchBalance()
    })
  }
}
