import { hasTransactions } from '../../../control-plane/metadata/index.ts'
import type { TopicPartition } from '../../../foundation/base/index.ts'
import { offsetsTopic } from '../../../foundation/config/index.ts'
import { apis, ErrorCode, type MessageType, type TransactionMarker } from '../../../foundation/protocol/index.ts'
import { producerOf } from '../../coordinators/transaction/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { groupsInTurns, writeInTurns } from '../limits/in-turns.ts'
import type { ApiServices } from '../services.ts'

/**
 * WriteTxnMarkers, 1 to 2. Sent by coordinators, and by tools that abort a hanging transaction.
 *
 *   2  the transaction version, which decides how the epoch is checked
 */
export const writeTxnMarkers = defineApi({
  api: apis.WriteTxnMarkers,
  versions: { min: 1, max: 2 },
  access: { byHandler: 'alter or clusterAction on the cluster' },
  brief: true,
  // A coordinator sends the markers of all its transactions on one connection.
  overlaps: true,
  async handle(request, context) {
    const { permissions, services } = context
    if (!permissions.has('alter', 'cluster') && !permissions.authorize('clusterAction', 'cluster')) {
      return { body: refused(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED) }
    }
    // Only a broker may make the requests with its epoch stale.
    if (permissions.has('clusterAction', 'cluster') && isOvertaken(request, services))
      return { body: refused(request, ErrorCode.NETWORK_EXCEPTION) }
    const topics = request.markers.flatMap((asked) => {
      const { coordinatorEpoch, transactionVersion } = asked
      const result = asked.transactionResult ? 'commit' : 'abort'
      const marker = { ...producerOf(asked), coordinatorEpoch, transactionVersion, result } as const
      return asked.topics.map(({ name, partitionIndexes }) => ({ name, partitionIndexes, marker }))
    })
    const responses = await groupsInTurns(
      writeInTurns,
      topics,
      ({ partitionIndexes }) => partitionIndexes,
      context,
      async ({ name, marker }, partition) => ({
        partitionIndex: partition,
        errorCode: await writeMarker(services, { topic: name, partition }, marker),
      }),
    )
    let next = 0
    const markers = request.markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name }) => ({ name, partitions: responses[next++]! })),
    }))
    return { body: { markers } }
  },
  errorResponse: refused,
})

/** By the sender's broker epoch: the highest `lostRequestCount`. */
const lostCounts = new WeakMap<ApiServices, Map<number, number>>()

/**
 * True if the sender has given up on a request since it sent this one. A request that was stuck in a cut link may arrive
 * long after its retry, and before transaction version 2 its marker would end the producer's next transaction.
 */
function isOvertaken(request: MessageType<typeof apis.WriteTxnMarkers.request>, services: ApiServices): boolean {
  const { senderEpoch, lostRequestCount } = request
  const counts = lostCounts.get(services) ?? new Map<number, number>()
  const highest = counts.get(senderEpoch) ?? 0
  if (senderEpoch >= 0 && lostRequestCount > highest)
    lostCounts.set(services, counts.set(senderEpoch, lostRequestCount))
  return lostRequestCount < highest
}

function refused(request: MessageType<typeof apis.WriteTxnMarkers.request>, errorCode: ErrorCode) {
  return {
    markers: request.markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode })),
      })),
    })),
  }
}

/** Writes a marker to a partition that this broker leads, and waits until it is committed. */
export async function writeMarker(
  { coordination, config, groups, replicas }: Pick<ApiServices, 'coordination' | 'config' | 'groups' | 'replicas'>,
  { topic, partition }: TopicPartition,
  marker: TransactionMarker,
): Promise<ErrorCode> {
  if (!hasTransactions(coordination.image)) return ErrorCode.UNSUPPORTED_VERSION
  if (marker.producerId < 0 || !Number.isSafeInteger(marker.producerId) || marker.producerEpoch < 0)
    return ErrorCode.INVALID_REQUEST
  if (topic !== offsetsTopic) {
    const appended = await replicas.appendMarker({
      topic,
      partition,
      marker,
      timeoutMs: config.values.offsetsCommitTimeoutMs,
    })
    return appended.ok ? ErrorCode.NONE : errorCodeOf(appended.reason)
  }
  // The group coordinator must apply its pending offsets in the turn of the append.
  const ended = await groups.endTransaction(partition, marker)
  if (ended.ok) return ErrorCode.NONE
  const { reason } = ended
  const isFenced = reason === 'invalid-producer-epoch' || reason === 'transaction-coordinator-fenced'
  return isFenced ? errorCodeOf(reason) : ErrorCode.NOT_LEADER_OR_FOLLOWER
}
