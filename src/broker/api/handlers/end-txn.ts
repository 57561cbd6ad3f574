import { apis } from '../../../foundation/protocol/index.ts'
import { producerOf } from '../../coordinators/transaction/index.ts'
import { defineApi } from '../api.ts'
import { transactionErrorCode } from '../errors.ts'
import { acrossCoordinatorMoves } from '../producers/coordinator-moves.ts'

/**
 * EndTxn, 0 to 5.
 *
 *   2  PRODUCER_FENCED     3  flexible     4  TRANSACTION_ABORTABLE     5  raises the epoch and returns it (KIP-890)
 *
 * Differs from Kafka: the response waits briefly for the markers. Versions 0 and 1 follow a coordinator that has moved.
 */
export const endTxn = defineApi({
  api: apis.EndTxn,
  versions: { min: 0, max: 5 },
  access: { transactionalId: 'write' },
  brief: true,
  async handle(request, context) {
    const { apiVersion, services } = context
    const end = async () => {
      const ended = await services.transactions.end({
        transactionalId: request.transactionalId,
        producer: producerOf(request),
        result: request.committed ? 'commit' : 'abort',
        version: apiVersion >= 5 ? 2 : 0,
      })
      return { errorCode: transactionErrorCode(ended, apiVersion >= 2), ...(ended.ok ? ended.value : {}) }
    }
    return { body: await acrossCoordinatorMoves(apis.EndTxn, request, context, end) }
  },
  errorResponse: (_request, errorCode) => ({ errorCode }),
})
