import { featureProblem, shareVersion } from '../../../control-plane/metadata/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import type { ShareRefused } from '../../coordinators/group/index.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'
import type { ApiServices } from '../services.ts'

export interface ErrorFields {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
}

/** The error for a request about share groups while their feature is off; undefined if it is on. */
export function shareGroupsOff({ coordination }: ApiServices): ErrorFields | undefined {
  const errorMessage = featureProblem(coordination.image, 'Share groups', shareVersion.feature, 1)
  return errorMessage === undefined ? undefined : { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage }
}

export function refusalFields({ reason, message }: ShareRefused): ErrorFields {
  const errorCode = errorCodeOf(reason)
  return { errorCode, errorMessage: message ?? errorMessageOf(errorCode) }
}
