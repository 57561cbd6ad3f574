import type { Uuid } from '../../../foundation/base/index.ts'
import type { Clock, Timer, Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { BrokerRegistration } from '../../controller/index.ts'
import type { RpcTarget } from '../../rpc/index.ts'
import { CoordinationError } from '../coordination-error.ts'
import { type Operation, ZooKeeperError, type ZooKeeperSession } from './client/session.ts'
import { FencedWriter, type Mandate } from './fenced-writer.ts'
import { failedWith, serialized } from './retries.ts'
import { remove } from './znode-operations.ts'
import {
  brokerData,
  type ControllerFacts,
  controllerData,
  endpointTexts,
  json,
  parseBroker,
  parseController,
  parseControllerEpoch,
  paths,
  ZnodeError,
} from './znodes.ts'

interface ElectionOptions {
  readonly session: ZooKeeperSession
  readonly platform: { readonly clock: Clock; readonly timers: Timers }
  readonly logger: Logger
  readonly registration: BrokerRegistration
  readonly directoryId: Uuid
  /** This broker's gRPC endpoint. */
  readonly target: RpcTarget
  readonly isCandidate: () => boolean
  /** This session owns the broker's znode. */
  readonly onRegistered: () => void
  /** The controller changed. `mandate` is given if it is this broker. */
  readonly onController: (controller: ControllerFacts | undefined, mandate?: Mandate) => void
  readonly onError: (error: unknown) => void
}

const retryMs = 1000
/** The znode of a dead process is gone well within this many session timeouts. */
const maxSessionsWaited = 3

/**
 * One session's two ephemeral znodes: the broker's, and /controller if it wins. Every watch event and every unknown
 * result leads to the same pass, which reads both again before it acts.
 */
export class Election {
  readonly #options: ElectionOptions
  readonly #check = serialized(
    () => this.#pass(),
    (error) => this.#onError(error),
  )
  #mandate: Mandate | undefined
  #knownEpoch: number | undefined
  /** Monotonic time since which another process has held this broker's znode. */
  #takenSinceMs: number | undefined
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: ElectionOptions) {
    this.#options = options
  }

  start(): void {
    this.#check()
  }

  /** No callback runs afterwards. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Gives up the mandate and stands again after a pause. The next controller reads all znodes anew. */
  standAgain(): void {
    this.#announce(undefined)
    this.#checkLater()
  }

  /** Gives up the mandate and lets the other brokers elect at once. */
  abdicate(): void {
    const mandate = this.#mandate
    if (mandate === undefined) return
    this.#announce(undefined)
    // If this fails, the end of the session removes the znode.
    new FencedWriter(mandate, this.#options.platform.clock).deleteUnchanged(paths.controller, 0).catch(() => undefined)
  }

  async #pass(): Promise<void> {
    if (this.#isStopped) return
    if (!(await this.#register())) return this.#announce(undefined)
    const { session, registration, logger, isCandidate } = this.#options
    // The epoch is read first: a later election changes its version, which makes this broker's attempt fail.
    const [epoch, , znode] = await Promise.all([
      session.getData(paths.controllerEpoch),
      session.exists(paths.controller, this.#check),
      session.getData(paths.controller),
    ])
    if (znode?.stat.ephemeralOwner === session.id && this.#mandate !== undefined) return
    const holder = znode && parseController(paths.controller, znode)
    if (this.#knownEpoch !== undefined && this.#knownEpoch !== holder?.rookery.controllerEpoch) {
      logger.info({ controllerEpoch: this.#knownEpoch }, 'controller znode gone')
    }
    if (holder !== undefined && holder.brokerid !== registration.brokerId) {
      return this.#announce({ brokerId: holder.brokerid, ...holder.rookery })
    }
    this.#announce(undefined)
    if (!isCandidate() || this.#isStopped) return
    // A znode that names this broker is from an earlier session, or from a win whose response was lost (KAFKA-13407).
    await this.#elect(
      parseControllerEpoch(paths.controllerEpoch, epoch) + 1,
      epoch?.stat.version ?? 0,
      holder !== undefined,
    )
  }

  async #elect(controllerEpoch: number, version: number, replaces: boolean): Promise<void> {
    const { session, registration, target, platform } = this.#options
    const facts = { brokerId: registration.brokerId, controllerEpoch, target }
    await session.multi([
      { type: 'setData', path: paths.controllerEpoch, data: json(controllerEpoch), version },
      ...claim(paths.controller, controllerData(facts, platform.clock.now()), replaces),
    ])
    this.#announce(facts, { session, controllerEpoch, epochVersion: version + 1 })
  }

  /** False while another process holds this broker's znode. */
  async #register(): Promise<boolean> {
    const { session, registration, directoryId, platform, onRegistered } = this.#options
    const path = paths.broker(registration.brokerId)
    const [, znode] = await Promise.all([session.exists(path, this.#check), session.getData(path)])
    if (znode?.stat.ephemeralOwner !== session.id) {
      const holder = znode && parseBroker(path, znode)
      // This process holds that directory's lock and those ports, so the znode is a leftover (KAFKA-7165).
      const isLeftover =
        holder?.rookery?.directoryId === directoryId && holder.endpoints.join() === endpointTexts(registration).join()
      if (holder !== undefined && !isLeftover) {
        this.#waitFor(holder.endpoints)
        return false
      }
      await session.multi(claim(path, brokerData(registration, directoryId, platform.clock.now()), isLeftover))
    }
    this.#takenSinceMs = undefined
    if (!this.#isStopped) onRegistered()
    return true
  }

  #waitFor(endpoints: readonly string[]): void {
    const { session, registration, platform, logger } = this.#options
    const nowMs = platform.clock.monotonic()
    if (this.#takenSinceMs === undefined)
      logger.warn({ endpoints }, 'broker id is in use, waiting for the other session to expire')
    this.#takenSinceMs ??= nowMs
    if (nowMs - this.#takenSinceMs > maxSessionsWaited * session.timeoutMs) {
      const message = `broker.id=${registration.brokerId} is in use by the broker at ${endpoints.join(', ')}; broker.id must be unique`
      throw new CoordinationError('duplicate-registration', message)
    }
    this.#checkLater()
  }

  #announce(controller: ControllerFacts | undefined, mandate?: Mandate): void {
    if (this.#isStopped || controller?.controllerEpoch === this.#knownEpoch) return
    this.#knownEpoch = controller?.controllerEpoch
    this.#mandate = mandate
    this.#options.onController(controller, mandate)
  }

  #onError(error: unknown): void {
    if (this.#isStopped) return
    if (!(error instanceof ZooKeeperError || error instanceof ZnodeError)) {
      this.#options.onError(error)
      return
    }
    const reason = error.message
    // A lost race needs no report. The winner's write fires a watch.
    if (!failedWith(error, 'node-exists', 'bad-version', 'session-ended'))
      this.#options.logger.warn({ reason }, 'election failed, retrying')
    this.#checkLater()
  }

  #checkLater(): void {
    this.#timer?.cancel()
    if (!this.#isStopped) this.#timer = this.#options.platform.timers.set(retryMs, this.#check)
  }
}

/** A replaced znode is never seen missing. */
function claim(path: string, data: Buffer, replaces: boolean): Operation[] {
  return [...(replaces ? [remove(path)] : []), { type: 'create', path, data, mode: 'ephemeral' }]
}
