import { hasTransactions } from '../../../control-plane/metadata/index.ts'
import { isScheduleTransactionalId } from '../../../foundation/config/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { producerOf } from '../../coordinators/transaction/index.ts'
import { defineApi } from '../api.ts'
import { actorOf } from '../audit/rule.ts'
import { transactionErrorCode } from '../errors.ts'
import { heapClientOf } from '../limits/heap-client.ts'

/**
 * InitProducerId, 0 to 5. (6 must not be offered: Java clients would use it, and it is not stable.)
 *
 *   2  flexible     3  the producer's current id and epoch (KIP-360)     4  PRODUCER_FENCED     5  TRANSACTION_ABORTABLE
 *
 * Without a transactional id: a new id with epoch 0, whatever the request says of a current one, as in Kafka;
 * but an id without an epoch, or an epoch without an id, is refused.
 *
 * With a transactional id: aborts its open transaction and raises its epoch. While `transaction.version` is 0 the response is
 * TRANSACTIONAL_ID_AUTHORIZATION_FAILED, the only code that every client takes as final. So it is for the ids of schedulers.
 * Tools abort a transaction in the same way as a new producer does, so both get an audit line.
 * A new id that the memory budget refuses gets COORDINATOR_LOAD_IN_PROGRESS.
 */
export const initProducerId = defineApi({
  api: apis.InitProducerId,
  versions: { min: 0, max: 5 },
  access: { transactionalId: 'write', byHandler: 'without a transactional id, write on any topic is enough' },
  brief: true,
  async handle(request, context) {
    const { apiVersion, clientId, permissions, services } = context
    if (
      request.transactionalId === null &&
      !permissions.hasOnAnyTopic('write') &&
      !permissions.authorize('idempotentWrite', 'cluster')
    ) {
      return { body: refused(ErrorCode.CLUSTER_AUTHORIZATION_FAILED) }
    }
    if (request.transactionalId === '') return { body: refused(ErrorCode.INVALID_REQUEST) }
    if ((request.producerId === -1) !== (request.producerEpoch === -1)) {
      return { body: refused(ErrorCode.INVALID_REQUEST) }
    }
    const { transactionalId, transactionTimeoutMs: timeoutMs } = request
    if (transactionalId !== null) {
      // Without an authorizer, only its client id tells a broker from a client.
      const isReserved = isScheduleTransactionalId(transactionalId) && !clientId?.startsWith('broker-')
      if (isReserved || !hasTransactions(services.coordination.image))
        return { body: refused(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED) }
      const producer = request.producerId === -1 ? undefined : producerOf(request)
      const client = isScheduleTransactionalId(transactionalId) ? undefined : heapClientOf(context)
      let fenced: { readonly producerId: number } | undefined
      const result = await services.transactions.init({ transactionalId, timeoutMs, producer }, client, (open) => {
        fenced = open
      })
      if (fenced !== undefined && client !== undefined) {
        // The abort is stored before the request waits for its markers. After any other failure it may be lost.
        const isStored = result.ok || result.reason === 'concurrent-transactions'
        const value = { producerId: fenced.producerId, result: 'abort' }
        const change = { resource: `transactional id ${transactionalId}`, value }
        services.audit.write(actorOf(context), 'transaction ended on request', [
          isStored ? change : { ...change, outcome: 'unknown' },
        ])
      }
      const errorCode = transactionErrorCode(result, apiVersion >= 4)
      return { body: result.ok ? { errorCode, ...result.value } : refused(errorCode) }
    }
    const producerId = await services.producerIds.next()
    // Every client retries after this code.
    if (producerId === undefined) return { body: refused(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) }
    return { body: { errorCode: ErrorCode.NONE, producerId, producerEpoch: 0 } }
  },
  errorResponse: (_request, errorCode) => refused(errorCode),
})

function refused(errorCode: ErrorCode) {
  return { errorCode, producerId: -1, producerEpoch: -1 }
}
