import type { BrokerId } from '../../foundation/base/index.ts'
import { type Clock, pause, type Timers } from '../../foundation/platform/index.ts'
import type { ControllerResponse } from '../controller/index.ts'
import { type ControllerRequestKind, type ControllerRequests, controllerRequests } from './controller-channel.ts'
import { CoordinationError } from './coordination-error.ts'
import type { Gate } from './gate.ts'
import type { MetadataQuorum } from './metadata-quorum.ts'

export interface ControllerClientOptions {
  readonly quorum: Pick<MetadataQuorum, 'state' | 'image' | 'ask'>
  /** This node's id. */
  readonly brokerId: BrokerId
  /** Notified of every change of the quorum's state and image. */
  readonly gate: Gate
  readonly platform: { readonly clock: Clock; readonly timers: Timers }
}

export interface AskOptions {
  readonly waitsForImage?: boolean
  /** See `TimeLimit.signal`. A request that can go at once is sent in any case. */
  readonly signal?: AbortSignal | undefined
  /** The limit of the wait for the image, if it is not that of the request. */
  readonly imageDeadlineMs?: number
  /** Gets the index of the last entry that the controller had when it responded. */
  readonly onIndex?: (index: number) => void
  /** Gets the controller that has responded, and its release if it is another node. */
  readonly onController?: (controllerId: BrokerId, release: number | undefined) => void
}

/** Delay before a retry when the controller has moved or is unreachable. */
const retryMs = 20
/** Time that a replaced controller gets to report the outcome of a request that cannot be retried. */
const formerControllerMs = 250

/** The response assumed when a replaced controller stays silent. */
const replaced: ControllerResponse<never> = { ok: false, reason: 'not-controller', mayBeStored: true }

/** Sends requests to the current controller, retries them, and waits until the local image has the result. */
export class ControllerClient {
  readonly #options: ControllerClientOptions

  constructor(options: ControllerClientOptions) {
    this.#options = options
  }

  /** The presumed controller: this node if it is active, or another node that leads the quorum. */
  get controllerId(): BrokerId | undefined {
    const { brokerId, quorum } = this.#options
    const { isActive, leaderId } = quorum.state
    if (isActive) return brokerId
    return leaderId === null || leaderId === brokerId ? undefined : leaderId
  }

  /** Resolves when a controller is believed to be active. Throws `CoordinationError` at `deadlineMs` (monotonic). */
  async whenThere(deadlineMs: number): Promise<void> {
    await this.#options.gate.until(() => this.controllerId !== undefined, deadlineMs, 'an active controller')
  }

  /** With `waitsForImage` false, the response may be ahead of the local image. Throws `CoordinationError`. */
  async ask<Kind extends ControllerRequestKind>(
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
    deadlineMs: number,
    { waitsForImage = true, imageDeadlineMs = deadlineMs, onIndex, onController, signal }: AskOptions = {},
  ): Promise<ControllerRequests[Kind]['response']> {
    const { quorum, gate, platform } = this.#options
    for (let isLate = this.controllerId === undefined; ; isLate = true) {
      await this.whenThere(deadlineMs)
      if (isLate && signal?.aborted) throw new CoordinationError('timed-out', `The caller of ${kind} has gone`)
      const controller = this.controllerId
      if (controller === undefined) continue // lost again while awaiting
      const leftMs = Math.max(1, deadlineMs - platform.clock.monotonic())
      const asked = quorum.ask(controller, kind, request, leftMs)
      const response = await this.#responseOf(asked, controller, kind, deadlineMs)
      if (response.ok) {
        onIndex?.(response.index)
        onController?.(controller, response.release)
        const isApplied = () => !waitsForImage || quorum.image.index >= response.index
        await gate.until(isApplied, imageDeadlineMs, `metadata entry ${response.index}`)
        return response.response
      }
      if (response.reason === 'overloaded') {
        throw new CoordinationError('overloaded', 'The controller is overloaded: too many requests are queued')
      }
      await pause(platform.timers, retryMs)
      // Without this check, immediate refusals would be retried for ever.
      if (platform.clock.monotonic() >= deadlineMs) {
        throw new CoordinationError('timed-out', `Timed out waiting for a controller to accept ${kind}`)
      }
      // This comes after the pause, because a caller may ask again at once, and a call can fail without any I/O.
      if (response.mayBeStored && !controllerRequests[kind].isIdempotent) {
        throw new CoordinationError('outcome-unknown', `The controller changed before ${kind} was stored`)
      }
    }
  }

  /** Awaits the response. Returns `replaced` if another node becomes leader first, since the old one may hang. */
  async #responseOf<Response>(
    asked: Promise<Response>,
    controller: BrokerId,
    kind: ControllerRequestKind,
    deadlineMs: number,
  ): Promise<Response | typeof replaced> {
    const { quorum, gate, platform, brokerId } = this.#options
    const isReplaced = () => {
      const { leaderId } = quorum.state
      return controller !== brokerId && leaderId !== null && leaderId !== controller // a local one always answers
    }
    const response = await gate.valueOf(asked, deadlineMs, `the controller's response to ${kind}`, isReplaced)
    if (response !== undefined) return response
    if (controllerRequests[kind].isIdempotent) return replaced
    // A former controller that is alive can tell whether the request was stored.
    return await Promise.race([asked, pause(platform.timers, formerControllerMs).then(() => replaced)])
  }
}
