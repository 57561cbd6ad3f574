import type { TopicPartition } from '../../../foundation/base/index.ts'
import { type AddPartitionsToTxnRequest, apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { hasPartition, producerOf } from '../../coordinators/transaction/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorCodeOf, transactionErrorCode } from '../errors.ts'
import { writeInTurns } from '../limits/in-turns.ts'

/**
 * AddPartitionsToTxn, 0 to 5. Clients send up to 3, brokers from 4 on.
 *
 *   2  PRODUCER_FENCED     3  flexible     4  many transactions; verification without adding     5  TRANSACTION_ABORTABLE
 *
 * If one partition is unknown or denied, none is added.
 */
export const addPartitionsToTxn = defineApi({
  api: apis.AddPartitionsToTxn,
  versions: { min: 0, max: 5 },
  access: {
    list: { kind: 'topic', requestFields: ['v3AndBelowTopics'], responseField: 'resultsByTopicV3AndBelow' },
    byHandler: 'clients need write on the id and on all topics; brokers need clusterAction',
  },
  brief: true,
  // A broker asks for all of its producers on one connection. Their records must be able to share a sync.
  overlaps: true,
  async handle(request, context) {
    if (context.apiVersion < 4) {
      const asked = {
        transactionalId: request.v3AndBelowTransactionalId,
        producerId: request.v3AndBelowProducerId,
        producerEpoch: request.v3AndBelowProducerEpoch,
        verifyOnly: false,
        topics: request.v3AndBelowTopics,
      }
      return { body: { resultsByTopicV3AndBelow: await addOrVerify(asked, context) } }
    }
    if (!context.permissions.authorize('clusterAction', 'cluster')) {
      return { body: { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED } }
    }
    const resultsByTransaction = await writeInTurns(request.transactions, context, async (each) => ({
      transactionalId: each.transactionalId,
      topicResults: await addOrVerify(each, context),
    }))
    return { body: { resultsByTransaction } }
  },
  errorResponse: (request, errorCode) => ({
    errorCode,
    resultsByTopicV3AndBelow: results(request.v3AndBelowTopics, () => errorCode),
  }),
})

type Asked = AddPartitionsToTxnRequest['transactions'][number]

async function addOrVerify(asked: Asked, { apiVersion, permissions, services }: RequestContext) {
  const { transactionalId, topics } = asked
  const { coordination, transactions } = services
  const isClient = apiVersion < 4
  if (isClient && !permissions.authorize('write', 'transactionalId', transactionalId)) {
    return results(topics, () => ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  }
  const denied = new Set(
    topics.map(({ name }) => name).filter((name) => isClient && !permissions.authorize('write', 'topic', name)),
  )
  const errorOf = ({ topic, partition }: TopicPartition) => {
    if (denied.has(topic)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return coordination.image.topics.byName(topic)?.partitions[partition]
      ? undefined
      : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }
  const partitions = topics.flatMap((each) => each.partitions.map((partition) => ({ topic: each.name, partition })))
  if (partitions.some(errorOf)) return results(topics, (each) => errorOf(each) ?? ErrorCode.OPERATION_NOT_ATTEMPTED)
  const producer = producerOf(asked)
  if (asked.verifyOnly) {
    const verified = await transactions.verify({ transactionalId, producer })
    if (!verified.ok) return results(topics, () => errorCodeOf(verified.reason))
    return results(topics, (each) =>
      hasPartition(verified.value, each) ? ErrorCode.NONE : ErrorCode.TRANSACTION_ABORTABLE,
    )
  }
  const added = await transactions.add({ transactionalId, producer, partitions, version: apiVersion >= 4 ? 2 : 0 })
  return results(topics, () => transactionErrorCode(added, apiVersion >= 2))
}

function results(topics: Asked['topics'], codeOf: (partition: TopicPartition) => ErrorCode) {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partition) => ({
      partitionIndex: partition,
      partitionErrorCode: codeOf({ topic: name, partition }),
    })),
  }))
}
