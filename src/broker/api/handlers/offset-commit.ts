import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { commitKnownOffsets, refusedCommit } from '../groups/offset-commits.ts'
import { withinGroupBudget } from '../limits/group-budget.ts'

/**
 * OffsetCommit, 2 to 10.
 *
 *   2 to 4  retention of the commit's own     7  static members     9  GROUP_ID_NOT_FOUND for an unknown group
 *   6       leader epochs                     8  flexible           10  topics by id
 *
 * Trips clients: partitions that don't exist are refused one by one, the others are committed. Metadata and leader epoch come
 * back from OffsetFetch as they were. The response waits until the commit is stored.
 */
export const offsetCommit = defineApi({
  api: apis.OffsetCommit,
  versions: { min: 2, max: 10 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics', idsFromVersion: 10 },
    each: 'read',
    group: 'read',
  },
  brief: true,
  async handle(request, context) {
    const { apiVersion, services } = context
    const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: generationId, retentionTimeMs } = request
    const member = { groupId, memberId, groupInstanceId, generationId }
    const body = await withinGroupBudget(context, groupId, () =>
      commitKnownOffsets(request, services.coordination.image.topics, apiVersion >= 10, (topics) =>
        services.groups.offsetCommit({ ...member, retentionTimeMs, reportsUnknownGroup: apiVersion >= 9, topics }),
      ),
    )
    return { body: typeof body === 'string' ? refusedCommit(request, ErrorCode.POLICY_VIOLATION) : body }
  },
  errorResponse: refusedCommit,
})
