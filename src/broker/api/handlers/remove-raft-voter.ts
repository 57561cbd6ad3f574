import type { BrokerId } from '../../../foundation/base/index.ts'
import { apis } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorMessageOf } from '../errors.ts'
import { voterProblem, voterResponse } from '../raft-voters.ts'

/**
 * RemoveRaftVoter, 0.
 *
 * Any broker takes it and asks the quorum's leader, which may be the one that goes. Both the id and the directory id have to
 * be the voter's: a node whose disk was wiped is not the voter that it was. The last voter stays; a node that was started alone
 * is a quorum that doesn't change: UNSUPPORTED_VERSION. Unlike in Kafka, a removal is refused if most remaining voters are
 * down.
 */
export const removeRaftVoter = defineApi({
  api: apis.RemoveRaftVoter,
  versions: { min: 0, max: 0 },
  access: { cluster: 'alter' },
  async handle(request, { services }) {
    const { voterId, voterDirectoryId } = request
    const problem = voterProblem(request, services.clusterId)
    if (problem !== undefined) return { body: problem }
    const voter = { id: voterId as BrokerId, directoryId: voterDirectoryId }
    const options = { timeoutMs: services.config.values.requestTimeoutMs }
    return { body: voterResponse(await services.coordination.admin.removeVoter(voter, options)) }
  },
  errorResponse: (_request, errorCode) => ({ errorCode, errorMessage: errorMessageOf(errorCode) }),
})
