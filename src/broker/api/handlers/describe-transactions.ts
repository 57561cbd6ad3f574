import { rescueNoteOf } from '../../../control-plane/metadata/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { distinct } from '../limits/distinct.ts'
import { inTurns } from '../limits/in-turns.ts'

/** DescribeTransactions, 0 (KIP-664). */
export const describeTransactions = defineApi({
  api: apis.DescribeTransactions,
  versions: { min: 0, max: 0 },
  access: { byHandler: 'describe on each id; filters topics' },
  async handle({ transactionalIds }, context) {
    const { permissions, services } = context
    const rescueTimeMs = rescueNoteOf(services.coordination.image)?.timeMs
    const states = await inTurns(distinct(transactionalIds, String), context, async (transactionalId) => {
      if (!permissions.authorize('describe', 'transactionalId', transactionalId)) {
        return refused(transactionalId, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
      }
      const described = await services.transactions.describe(transactionalId)
      if (!described.ok) return refused(transactionalId, errorCodeOf(described.reason))
      if (described.value === undefined) return refused(transactionalId, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
      const { state, timeoutMs, startMs, updatedMs, version, producer, partitions } = described.value
      return {
        errorCode: ErrorCode.NONE,
        transactionalId,
        transactionState: state,
        transactionTimeoutMs: timeoutMs,
        transactionStartTimeMs: startMs,
        ...producer,
        ...(rescueTimeMs !== undefined && { rescueTimeMs, updateTimeMs: updatedMs, transactionVersion: version }),
        topics: [...partitions]
          .filter(([topic]) => permissions.has('describe', 'topic', topic))
          .map(([topic, indexes]) => ({ topic, partitions: [...indexes] })),
      }
    })
    return { body: { transactionStates: states } }
  },
  errorResponse: (request, errorCode) => ({
    transactionStates: request.transactionalIds.map((id) => refused(id, errorCode)),
  }),
})

function refused(transactionalId: string, errorCode: ErrorCode) {
  return {
    errorCode,
    transactionalId,
    transactionState: '',
    transactionTimeoutMs: 0,
    transactionStartTimeMs: 0,
    producerId: 0,
    producerEpoch: 0,
    topics: [],
  }
}
