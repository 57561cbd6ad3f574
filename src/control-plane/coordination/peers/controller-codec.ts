import { Packr } from 'msgpackr'
import { messageOf } from '../../../foundation/base/index.ts'
import { type ControllerRequest, RpcError } from '../../rpc/index.ts'
import { type ControllerRequestKind, type ControllerRequests, controllerRequests } from '../controller-channel.ts'

/** Encodes objects as records and Maps as maps, so both keep their type. Each message is self-contained. */
const packr = new Packr({ useRecords: true, mapsAsObjects: false, variableMapSize: true })

function isRequestKind(kind: string): kind is ControllerRequestKind {
  return Object.hasOwn(controllerRequests, kind)
}

export function encodeBody(body: unknown): Buffer {
  return packr.pack(body)
}

/** The request that a peer sent, of a form that decisions can take. Throws `RpcError` ('invalid-message'). */
export function decodeRequest({ kind, body }: ControllerRequest): {
  readonly kind: ControllerRequestKind
  readonly request: ControllerRequests[ControllerRequestKind]['request']
} {
  if (!isRequestKind(kind)) throw new RpcError('invalid-message', `Unknown controller request ${kind.slice(0, 40)}`)
  const request = unpack(body, kind)
  if (!controllerRequests[kind].shape(request)) throw new RpcError('invalid-message', `Malformed ${kind} request`)
  return { kind, request: request as ControllerRequests[ControllerRequestKind]['request'] }
}

/** Decodes a controller's response, which is trusted and not validated. Throws `RpcError` ('invalid-message'). */
export function decodeResponse(body: Uint8Array, kind: string): unknown {
  return unpack(body, kind)
}

function unpack(body: Uint8Array, kind: string): unknown {
  try {
    return packr.unpack(body)
  } catch (error) {
    throw new RpcError('invalid-message', `Cannot decode the ${kind} message: ${messageOf(error)}`, { cause: error })
  }
}
