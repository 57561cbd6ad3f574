import type { ChangeVotersResult } from '../../control-plane/coordination/index.ts'
import { type Uuid, zeroUuid } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { errorCodeOf } from './errors.ts'

interface VoterResponse {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
}

interface AskedVoter {
  readonly clusterId: string | null
  readonly voterId: number
  readonly voterDirectoryId: Uuid
}

/** The reason why a voter request is invalid for this cluster, if any. A request without a cluster id matches every cluster. */
export function voterProblem(
  { clusterId, voterId, voterDirectoryId }: AskedVoter,
  own: string,
): VoterResponse | undefined {
  if (clusterId !== null && clusterId !== own) {
    const errorMessage = `The request is for another cluster; this is cluster ${own}`
    return { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID, errorMessage }
  }
  if (voterId >= 0 && voterDirectoryId !== zeroUuid) return undefined
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'A voter needs a node id and a directory id' }
}

export function voterResponse(result: ChangeVotersResult): VoterResponse {
  if (result.ok) return { errorCode: ErrorCode.NONE, errorMessage: null }
  return { errorCode: errorCodeOf(result.reason), errorMessage: result.message }
}
