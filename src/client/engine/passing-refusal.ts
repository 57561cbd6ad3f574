import { ErrorCode } from '../../foundation/protocol/index.ts'
import { RequestRefusedError } from './errors.ts'

/** A refusal that the protocol's table calls final, but which a reader or a member outlasts. */
export class PassingRefusal extends RequestRefusedError {
  override readonly retriable = true
}

/** The refusal of a request that is harmless to repeat. A broker answers UNKNOWN_SERVER_ERROR when its tiered storage fails once. */
export function refusalOfRead(what: string, errorCode: number, brokerMessage?: string | null): RequestRefusedError {
  const mayPass = errorCode === ErrorCode.UNKNOWN_SERVER_ERROR || errorCode === ErrorCode.BROKER_NOT_AVAILABLE
  return new (mayPass ? PassingRefusal : RequestRefusedError)(what, errorCode, brokerMessage)
}
