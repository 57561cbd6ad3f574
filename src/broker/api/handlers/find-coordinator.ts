import { hasTransactions, noLeader, type PartitionImage } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, isUuid } from '../../../foundation/base/index.ts'
import { offsetsTopic, shareStateTopic, transactionsTopic } from '../../../foundation/config/index.ts'
import { pause } from '../../../foundation/platform/index.ts'
import {
  apis,
  coordinatorKeyTypes,
  ErrorCode,
  type FindCoordinatorRequest,
  type FindCoordinatorResponse,
  type MessageInput,
} from '../../../foundation/protocol/index.ts'
import { partitionHolding } from '../../coordinators/runtime/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorMessageOf } from '../errors.ts'
import { shareFeatureProblem } from '../groups/share-requests.ts'
import { inTurns } from '../limits/in-turns.ts'
import { toolClientIds } from '../routing/client-steering.ts'
import { endpointOf, type NodeEndpoint } from '../routing/endpoints.ts'

/**
 * FindCoordinator, 0 to 6.
 *
 *   1  key types: 0 group, 1 transaction, 2 share     3  flexible     4  many keys, an error for each; the key is echoed
 *   6  share partitions, for brokers; the key is `group:topicId:partition`
 *
 * Differs from Kafka, to help first-time users: the internal topic is created and its leader waited for, where
 * Kafka answers COORDINATOR_NOT_AVAILABLE and the client asks again. A coordinator that is still loading is waited for too;
 * after that the client is sent to it all the same, where it is told COORDINATOR_LOAD_IN_PROGRESS: clients expect the code
 * there, and one of them gives up on getting it here. Nothing is waited for on a full disk or without a controller.
 *
 * Transactions are refused while `transaction.version` is 0. The code must stop every client: in versions 0 to 2 that is
 * TRANSACTIONAL_ID_AUTHORIZATION_FAILED, since librdkafka, which speaks 2, asks again for a minute after any other. From 3 on it
 * is UNSUPPORTED_VERSION, after which Java shows the message that stands beside it.
 */
export const findCoordinator = defineApi({
  api: apis.FindCoordinator,
  versions: { min: 0, max: 6 },
  access: {
    list: { kind: 'group', requestFields: ['coordinatorKeys'], responseField: 'coordinators' },
    byHandler: 'describe on each group or transactional id; clusterAction for a share partition',
  },
  brief: true,
  async handle(request, context) {
    const keys = keysOf(request, context.apiVersion)
    const found = await inTurns(keys, context, (key) => find(key, request.keyType, context))
    return { body: responseOf(keys, found, context.apiVersion) }
  },
  errorResponse(request, errorCode, apiVersion) {
    const keys = keysOf(request, apiVersion)
    return responseOf(
      keys,
      keys.map(() => refused(errorCode)),
      apiVersion,
    )
  },
})

type Body = MessageInput<typeof FindCoordinatorResponse>
interface Found {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
  readonly nodeId: BrokerId
  readonly host: string
  readonly port: number
}

/** Maximum wait for a starting coordinator, and the polling interval. */
const coordinatorWaitMs = 3000
const lookAgainMs = 10

/** The responses of a coordinator that is about to lead, or is loading. */
const notYetThere: ReadonlySet<string> = new Set(['not-coordinator', 'coordinator-load-in-progress'])

function keysOf(request: FindCoordinatorRequest, apiVersion: number): readonly string[] {
  return apiVersion >= 4 ? request.coordinatorKeys : [request.key]
}

function responseOf(keys: readonly string[], found: readonly Found[], apiVersion: number): Body {
  if (apiVersion >= 4) return { coordinators: keys.map((key, i) => ({ key, ...found[i]! })) }
  return found[0]!
}

function refused(errorCode: ErrorCode, errorMessage: string | null = errorMessageOf(errorCode)): Found {
  return { errorCode, errorMessage, nodeId: noLeader, host: '', port: -1 }
}

function find(key: string, keyType: number, context: RequestContext): Found | Promise<Found> {
  switch (keyType) {
    case coordinatorKeyTypes.group:
      if (!context.permissions.authorize('describe', 'group', key)) return refused(ErrorCode.GROUP_AUTHORIZATION_FAILED)
      return findLeader(offsetsTopic, key, context)
    case coordinatorKeyTypes.transaction:
      if (!context.permissions.authorize('describe', 'transactionalId', key)) {
        return refused(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
      }
      if (hasTransactions(context.services.coordination.image)) return findLeader(transactionsTopic, key, context)
      return refused(
        context.apiVersion <= 2 ? ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED : ErrorCode.UNSUPPORTED_VERSION,
        'This cluster has no transactions while transaction.version is 0. Upgrade all nodes, then run: rookery features upgrade transaction.version',
      )
    case coordinatorKeyTypes.share:
      return findShareCoordinator(key, context)
    default:
      return refused(ErrorCode.INVALID_REQUEST, `Rookery has no coordinators of type ${keyType}`)
  }
}

function findShareCoordinator(key: string, context: RequestContext): Found | Promise<Found> {
  if (context.apiVersion < 6) return refused(ErrorCode.INVALID_REQUEST, 'Share coordinators need version 6')
  if (!context.permissions.authorize('clusterAction', 'cluster')) return refused(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  const problem = shareFeatureProblem(context)
  if (problem !== undefined) return refused(ErrorCode.UNSUPPORTED_VERSION, problem)
  const [, topicId = ''] = /^.+:([^:]+):\d+$/s.exec(key) ?? []
  if (!isUuid(topicId)) return refused(ErrorCode.INVALID_REQUEST, 'The key must be group:topicId:partition')
  return findLeader(shareStateTopic, key, context)
}

async function findLeader(topic: string, key: string, context: RequestContext): Promise<Found> {
  const { clock } = context.services.platform
  const deadlineMs = clock.monotonic() + coordinatorWaitMs
  if (!(await hasTopic(topic, context))) return refused(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  for (;;) {
    if (await mayBeReplaced(topic, key, context)) return refused(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    const leader = leaderFor(topic, key, context)
    const isOver = clock.monotonic() >= deadlineMs || context.connection.signal.aborted
    if (leader !== undefined && (isOver || (await isReady(topic, key, leader.nodeId, context)))) {
      const { nodeId, host, port } = leader
      // Kafka's words, which some clients show.
      return { errorCode: ErrorCode.NONE, errorMessage: context.apiVersion >= 4 ? '' : 'NONE', nodeId, host, port }
    }
    if (isOver || isHopeless(context)) return refused(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    await pause(context.services.platform.timers, lookAgainMs)
  }
}

async function hasTopic(topic: string, context: RequestContext): Promise<boolean> {
  const { topicCreator, log } = context.services
  try {
    const created = await topicCreator.ensure(topic)
    if (!('reason' in created)) return await topicCreator.ensureCompacted(topic)
    // Another broker's request is creating it: this broker's image will have it in a moment.
    if (created.reason === 'topic-exists') return true
    if (created.reason === 'outage') return false
    log.warn({ topic, reason: created.reason, detail: created.message }, 'topic not created')
  } catch (error) {
    log.warn({ topic, error }, 'topic not created')
  }
  return false
}

function partitionOf(topic: string, key: string, { services }: RequestContext): PartitionImage | undefined {
  const partitions = services.coordination.image.topics.byName(topic)?.partitions
  return partitionHolding(key, partitions)
}

/** A cut-off broker names itself only to an operator's tools, which show what the last node of a cluster knows. */
async function mayBeReplaced(topic: string, key: string, context: RequestContext): Promise<boolean> {
  const { brokerId, mayCoordinate } = context.services
  const found = partitionOf(topic, key, context)
  if (found?.leader !== brokerId || toolClientIds.has(context.clientId ?? '')) return false
  return !(await mayCoordinate({ topic, partition: found.partition }, found.leaderEpoch))
}

/** The live leader of the key's partition, where this client reaches it. */
function leaderFor(name: string, key: string, context: RequestContext): NodeEndpoint | undefined {
  const broker = context.services.coordination.image.cluster.broker(partitionOf(name, key, context)?.leader ?? noLeader)
  return broker === undefined || broker.fenced ? undefined : endpointOf(broker, context)
}

/** False while the coordinator is this broker and has not loaded the key's partition. Another broker's state is unknown. */
async function isReady(topic: string, key: string, leader: BrokerId, context: RequestContext): Promise<boolean> {
  const { brokerId, groups, transactions } = context.services
  // Only brokers look for a share coordinator, and they retry while it loads.
  if (leader !== brokerId || topic === shareStateTopic) return true
  const described = topic === offsetsTopic ? (await groups.describeGroups([key]))[0]! : await transactions.describe(key)
  // Any other refusal, such as a write timeout, comes from a loaded coordinator. Waiting would not help.
  return described.ok || !notYetThere.has(described.reason)
}

/** No leader is elected during an outage, and no coordinator loads from a directory that is offline. */
function isHopeless({ services }: RequestContext): boolean {
  return (
    services.coordination.outage !== undefined ||
    services.logDirectories.states().some(({ error }) => error !== undefined)
  )
}
