import { apis } from '../../../foundation/protocol/index.ts'
import type { TxnOffsetCommitResponse } from '../../coordinators/group/index.ts'
import { producerOf } from '../../coordinators/transaction/index.ts'
import { defineApi } from '../api.ts'
import { commitKnownOffsets, refusedCommit } from '../groups/offset-commits.ts'
import { withinGroupBudget } from '../limits/group-budget.ts'

/**
 * TxnOffsetCommit, 0 to 6.
 *
 *   2  leader epochs     3  flexible; the group member (KIP-447)     4  TRANSACTION_ABORTABLE
 *   5  adds the group's partition to the transaction (KIP-890)       6  topics by id
 */
export const txnOffsetCommit = defineApi({
  api: apis.TxnOffsetCommit,
  versions: { min: 0, max: 6 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics', idsFromVersion: 6 },
    each: 'read',
    transactionalId: 'write',
    group: 'read',
  },
  brief: true,
  async handle(request, context) {
    const { apiVersion, services } = context
    const { transactionalId, groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: generationId } = request
    const transaction = { transactionalId, ...producerOf(request), add: apiVersion >= 5 }
    const body = await commitKnownOffsets(
      request,
      services.coordination.image.topics,
      apiVersion >= 6,
      async (topics) => {
        const committed = await withinGroupBudget(context, groupId, () =>
          services.groups.txnOffsetCommit({
            groupId,
            memberId,
            groupInstanceId,
            generationId,
            retentionTimeMs: -1,
            reportsUnknownGroup: apiVersion >= 6,
            topics,
            transaction,
          }),
        )
        // A producer takes an unexpected error for fatal, so a lack of memory gets one that it retries.
        if (typeof committed === 'string')
          return { ok: false, reason: inVersion('coordinator-load-in-progress', apiVersion) }
        return committed.ok ? committed : { ok: false, reason: inVersion(committed.reason, apiVersion) }
      },
    )
    return { body }
  },
  errorResponse: refusedCommit,
})

type Reason = Extract<TxnOffsetCommitResponse, { ok: false }>['reason']

/** Replaces reasons that clients do not expect in this version. */
function inVersion(reason: Reason, apiVersion: number): Reason {
  switch (reason) {
    case 'producer-fenced':
      return 'invalid-producer-epoch'
    case 'transaction-abortable':
      return apiVersion >= 4 ? reason : 'invalid-txn-state'
    case 'coordinator-load-in-progress':
      return apiVersion >= 2 ? 'coordinator-load-in-progress' : 'coordinator-not-available'
    default:
      return reason
  }
}
