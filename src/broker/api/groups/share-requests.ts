/** Shared by ShareFetch and ShareAcknowledge: the checks of a whole request, and the common fields of a response. */

import { featureProblem, shareVersion } from '../../../control-plane/metadata/index.ts'
import { ErrorCode, type ErrorName, type ShareAcknowledgeRequest } from '../../../foundation/protocol/index.ts'
import type { AcknowledgeRequest, PartitionResponse, ShareStateResult } from '../../coordinators/share/index.ts'
import { currentPermissions } from '../access/enforcement.ts'
import { deadLettersPastDeny } from '../access/indirect-writes.ts'
import type { RequestContext } from '../api.ts'
import { errorMessageOf } from '../errors.ts'
import type { LeaderHints } from '../routing/endpoints.ts'

/** The length of a UUID as text. Kafka has the same limit. */
const maxMemberIdLength = 36

/** The reason why the cluster serves no share groups, if any. */
export function shareFeatureProblem({ services }: RequestContext): string | undefined {
  return featureProblem(services.coordination.image, 'Share groups', shareVersion.feature, 1)
}

/** The request for the share service, or the error of the whole request. */
export function checkShareRequest(
  request: ShareAcknowledgeRequest,
  context: RequestContext,
): ShareStateResult<{ readonly request: AcknowledgeRequest }> {
  const { groupId, memberId, shareSessionEpoch, isRenewAck, topics } = request
  const { permissions, connection, injectedError } = context
  const message = shareFeatureProblem(context)
  if (message !== undefined) return { ok: false, error: 'UNSUPPORTED_VERSION', message }
  if (groupId === null) return { ok: false, error: 'INVALID_REQUEST', message: 'The request has no group id' }
  if (!permissions.authorize('read', 'group', groupId)) return { ok: false, error: 'GROUP_AUTHORIZATION_FAILED' }
  if (memberId === null || memberId === '' || memberId.length > maxMemberIdLength) {
    return {
      ok: false,
      error: 'INVALID_REQUEST',
      message: `The member id must have 1 to ${maxMemberIdLength} characters`,
    }
  }
  // A session may have thousands of partitions of a few topics.
  const refusals = new Map<string, ErrorName | undefined>()
  let decidedWith = permissions
  const refusalOf = (topic: string) => {
    const current = currentPermissions(context)
    if (current !== decidedWith) refusals.clear()
    decidedWith = current
    if (!refusals.has(topic)) {
      const isAllowed =
        current.authorize('read', 'topic', topic) && !deadLettersPastDeny(groupId, topic, current, context)
      refusals.set(topic, isAllowed ? injectedError?.(topic) : 'TOPIC_AUTHORIZATION_FAILED')
    }
    return refusals.get(topic)
  }
  const { signal } = connection
  return { ok: true, request: { groupId, memberId, shareSessionEpoch, isRenewAck, topics, signal, refusalOf } }
}

export function resultFieldsOf(result: ShareStateResult | undefined): {
  errorCode: ErrorCode
  errorMessage: string | null
} {
  if (result?.ok !== false) return { errorCode: ErrorCode.NONE, errorMessage: null }
  const errorCode = ErrorCode[result.error]
  return { errorCode, errorMessage: result.message ?? errorMessageOf(errorCode) }
}

/** Groups the responses of partitions by topic, and names the current leader of those that have moved. */
export function responsesOf<Fields extends object>(
  responses: readonly PartitionResponse[],
  hints: LeaderHints,
  { services }: RequestContext,
  fieldsOf: (response: PartitionResponse, topic: string | undefined) => Fields,
) {
  return [...Map.groupBy(responses, ({ topicId }) => topicId)].map(([topicId, ofTopic]) => {
    const topic = services.coordination.image.topics.byId(topicId)?.name
    const partitions = ofTopic.map((response) => {
      const { partition, fetched, acknowledged } = response
      const hasMoved = isMove(fetched) || (acknowledged?.ok === false && isMove(acknowledged.error))
      const currentLeader = hasMoved && topic !== undefined ? hints.leaderOf(topic, partition) : undefined
      return { partitionIndex: partition, currentLeader, ...fieldsOf(response, topic) }
    })
    return { topicId, partitions }
  })
}

function isMove(error: unknown): boolean {
  return error === 'NOT_LEADER_OR_FOLLOWER' || error === 'FENCED_LEADER_EPOCH'
}
