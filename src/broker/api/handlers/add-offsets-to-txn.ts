import { offsetsTopic, partitionFor } from '../../../foundation/config/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { producerOf } from '../../coordinators/transaction/index.ts'
import { defineApi } from '../api.ts'
import { transactionErrorCode } from '../errors.ts'
import { acrossCoordinatorMoves } from '../producers/coordinator-moves.ts'

/**
 * AddOffsetsToTxn, 0 to 4: adds the group's partition of `__consumer_offsets` to the transaction.
 *
 *   2  PRODUCER_FENCED     3  flexible     4  TRANSACTION_ABORTABLE
 *
 * Differs from Kafka: versions 0 and 1 follow a coordinator that has moved.
 */
export const addOffsetsToTxn = defineApi({
  api: apis.AddOffsetsToTxn,
  versions: { min: 0, max: 4 },
  access: { transactionalId: 'write', group: 'read' },
  brief: true,
  async handle(request, context) {
    const { apiVersion, services } = context
    const { transactionalId, groupId } = request
    // Clients look for the group's coordinator only afterwards. The marker sender would take a missing topic for a deleted one.
    const topic = await services.topicCreator.ensure(offsetsTopic).catch(() => undefined)
    if (topic === undefined || 'reason' in topic) return { body: { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS } }
    const partitions = [{ topic: offsetsTopic, partition: partitionFor(groupId, topic.partitions.length) }]
    const add = async () => {
      const added = await services.transactions.add({
        transactionalId,
        producer: producerOf(request),
        partitions,
        version: 0,
      })
      return { errorCode: transactionErrorCode(added, apiVersion >= 2) }
    }
    return { body: await acrossCoordinatorMoves(apis.AddOffsetsToTxn, request, context, add) }
  },
  errorResponse: (_request, errorCode) => ({ errorCode }),
})
