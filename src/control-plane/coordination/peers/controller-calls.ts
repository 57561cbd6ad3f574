import { assert, type BrokerId } from '../../../foundation/base/index.ts'
import type { ControllerResponse } from '../../controller/index.ts'
import { thisRelease } from '../../metadata/index.ts'
import type { NodeMessages, RpcChannel, RpcNetwork, RpcTarget } from '../../rpc/index.ts'
import { RpcError } from '../../rpc/index.ts'
import type { ControllerChannel, ControllerRequestKind, ControllerRequests } from '../controller-channel.ts'
import { decodeRequest, decodeResponse, encodeBody } from './controller-codec.ts'

export interface ControllerCallsOptions {
  readonly network: RpcNetwork
  readonly messages: NodeMessages
  readonly brokerId: BrokerId
  readonly clusterId: () => string
}

interface Link {
  readonly channel: RpcChannel
  pendingCalls: number
}

/** Requests of this broker to a controller on another node. */
export class ControllerCalls {
  readonly #options: ControllerCallsOptions
  #target: RpcTarget | undefined
  #link: Link | undefined

  constructor(options: ControllerCallsOptions) {
    this.#options = options
  }

  /** Throws `RpcError`: it isn't known then whether the request got there. */
  async ask<Kind extends ControllerRequestKind>(
    target: RpcTarget,
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
    timeoutMs: number,
  ): Promise<ControllerResponse<ControllerRequests[Kind]['response']>> {
    const { messages, brokerId, clusterId } = this.#options
    const bytes = messages.controllerRequest.encode({
      kind,
      clusterId: clusterId(),
      brokerId,
      body: encodeBody(request),
    })
    const response = messages.controllerResponse.decode(await this.#call(target, bytes, timeoutMs))
    const { refusal, index, body, release = 0 } = response
    if (refusal !== undefined && refusal !== null) {
      if (refusal.reason === 'CONTROLLER_REFUSAL_REASON_OVERLOADED') {
        return { ok: false, reason: 'overloaded', mayBeStored: false }
      }
      return { ok: false, reason: 'not-controller', mayBeStored: refusal.mayBeStored }
    }
    return { ok: true, index, release, response: decodeResponse(body, kind) as ControllerRequests[Kind]['response'] }
  }

  /** Fails the calls in flight. */
  close(): void {
    this.#link?.channel.close()
    this.#link = undefined
  }

  async #call(target: RpcTarget, bytes: Uint8Array, timeoutMs: number): Promise<Buffer> {
    const link = this.#linkTo(target)
    link.pendingCalls++
    try {
      return await link.channel.call('Ask', bytes, timeoutMs)
    } catch (error) {
      // A channel may wait long for an address that has gone silent, and a restarted pod has a new one.
      if (this.#link === link) this.#link = undefined
      throw error
    } finally {
      if (--link.pendingCalls === 0 && this.#link !== link) link.channel.close()
    }
  }

  #linkTo(target: RpcTarget): Link {
    if (this.#target?.host !== target.host || this.#target.port !== target.port) {
      this.#link?.channel.close() // fails the calls to the former controller
      this.#link = undefined
    }
    this.#target = target
    this.#link ??= { channel: this.#options.network.connect(target), pendingCalls: 0 }
    return this.#link
  }
}

/** Handles a remote request with the local `controller`, active or not. Throws `RpcError` for an invalid request. */
export async function respondAsController(
  bytes: Buffer,
  messages: NodeMessages,
  controller: ControllerChannel,
  clusterId: string,
): Promise<Uint8Array> {
  const message = messages.controllerRequest.decode(bytes)
  if (message.clusterId !== '' && message.clusterId !== clusterId) {
    throw new RpcError(
      'refused-by-peer',
      `Broker ${message.brokerId} belongs to cluster ${message.clusterId}, not to ${clusterId}`,
    )
  }
  const { kind, request } = decodeRequest(message)
  const response = await controller.ask(kind, request)
  if (response.ok)
    return messages.controllerResponse.encode({
      index: response.index,
      body: encodeBody(response.response),
      release: thisRelease,
    })
  const isOverloaded = response.reason === 'overloaded'
  assert(isOverloaded || response.reason === 'not-controller', 'a controller refuses for one of two reasons')
  const reason = isOverloaded ? 'CONTROLLER_REFUSAL_REASON_OVERLOADED' : 'CONTROLLER_REFUSAL_REASON_NOT_CONTROLLER'
  const refusal = { reason, mayBeStored: response.mayBeStored } as const
  return messages.controllerResponse.encode({ index: 0, body: Buffer.alloc(0), refusal })
}
