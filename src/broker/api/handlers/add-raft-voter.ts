import { addressText, type BrokerId } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorMessageOf } from '../errors.ts'
import { voterProblem, voterResponse } from '../raft-voters.ts'

/**
 * AddRaftVoter, 0 to 1.
 *
 *   1  the client says whether to wait for the commit
 *
 * Any broker forwards it to the quorum's leader, which first brings the node up to date. The node must already run as an
 * observer. Its first listener is used for Raft streams. The response always waits for the commit. A node that was started
 * alone answers UNSUPPORTED_VERSION, as Kafka does with static voters.
 */
export const addRaftVoter = defineApi({
  api: apis.AddRaftVoter,
  versions: { min: 0, max: 1 },
  access: { cluster: 'alter' },
  async handle(request, { services }) {
    const { timeoutMs, voterId, voterDirectoryId, listeners } = request
    const problem = voterProblem(request, services.clusterId)
    if (problem !== undefined) return { body: problem }
    const [listener] = listeners
    if (listener === undefined) {
      return { body: { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'The request has no listener' } }
    }
    const { host, port } = listener
    const voter = {
      id: voterId as BrokerId,
      directoryId: voterDirectoryId,
      endpoint: addressText({ host, port }),
    }
    const options = { timeoutMs: Math.max(0, timeoutMs) }
    return { body: voterResponse(await services.coordination.admin.addVoter(voter, options)) }
  },
  errorResponse: (_request, errorCode) => ({ errorCode, errorMessage: errorMessageOf(errorCode) }),
})
