import { rescueNoteOf, retentionResumesMs } from '../../../control-plane/metadata/index.ts'
import { lastRescueTerm } from '../../../control-plane/raft/index.ts'
import { conditionText } from '../../../foundation/base/index.ts'
import { releaseVersion } from '../../../foundation/platform/index.ts'
import { apis, type DescribeClusterResponse, ErrorCode, type MessageInput } from '../../../foundation/protocol/index.ts'
import { authorizedOperations, operationsNotAsked } from '../access/authorized-operations.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorMessageOf } from '../errors.ts'
import { controllerIdOf, endpointOf, liveEndpoints } from '../routing/endpoints.ts'

/**
 * DescribeCluster, 0 to 2.
 *
 *   1  brokers (1) or controllers (2)     2  fenced brokers too
 *
 * This is a broker's endpoint: a request for controllers gets MISMATCHED_ENDPOINT_TYPE.
 *
 * Rookery adds the tagged field `conditions` while the broker is impaired, `rescues` after a rescue, and `waitingPartitions`
 * or `load` on request. They are for `rookery doctor`, `rookery clients` and the console. `reach` is for the rolling check.
 */
export const describeCluster = defineApi({
  api: apis.DescribeCluster,
  versions: { min: 0, max: 2 },
  access: { isPublic: true },
  handle(request, context) {
    const { endpointType } = request
    if (endpointType !== brokers) {
      const isKnown = endpointType === controllers
      const errorCode = isKnown ? ErrorCode.MISMATCHED_ENDPOINT_TYPE : ErrorCode.UNSUPPORTED_ENDPOINT_TYPE
      return { body: refused(errorCode) }
    }
    const live = liveEndpoints(context)
    const body = {
      errorCode: ErrorCode.NONE,
      clusterId: context.services.clusterId,
      controllerId: controllerIdOf(live, context),
      brokers: brokerResponses(request.includeFencedBrokers, context),
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? authorizedOperations(context.permissions, 'cluster')
        : operationsNotAsked,
      conditions: (context.services.conditions?.() ?? []).map((each) => ({
        ...each,
        message: conditionText(each, context.permissions.has('describe', 'cluster')),
      })),
      rescues: rescuesOf(context),
      ...(request.describesRelease && context.permissions.has('describe', 'cluster') && { release: releaseVersion() }),
    }
    if (request.reachesBrokerId >= 0 && context.services.reachBroker !== undefined) {
      if (!context.permissions.authorize('clusterAction', 'cluster'))
        return { body: refused(ErrorCode.CLUSTER_AUTHORIZATION_FAILED) }
      const reaching = context.services.reachBroker(request.reachesBrokerId)
      return reaching.then((isReached) => ({ body: { ...body, reach: Number(isReached) } }))
    }
    if (request.describesLoad && context.services.load !== undefined) {
      if (!context.permissions.authorize('describe', 'cluster'))
        return { body: refused(ErrorCode.CLUSTER_AUTHORIZATION_FAILED) }
      return context.services.load().then((load) => ({ body: { ...body, load } }))
    }
    if (!request.listsWaitingPartitions || !context.permissions.has('describe', 'cluster')) return { body }
    // The rest of the response does not need the controller, which may be down.
    return context.services.coordination.admin.listWaitingPartitions({ timeoutMs: controllerTimeoutMs }).then(
      (waitingPartitions) => ({ body: { ...body, waitingPartitions } }),
      () => ({ body }),
    )
  },
  errorResponse: (_request, errorCode) => refused(errorCode),
})

const controllerTimeoutMs = 2000
const brokers = 1
const controllers = 2

type Body = MessageInput<typeof DescribeClusterResponse>

function brokerResponses(includeFenced: boolean, context: RequestContext): Body['brokers'] {
  return [...context.services.coordination.image.cluster.brokers()].flatMap((broker) => {
    const endpoint = broker.fenced && !includeFenced ? undefined : endpointOf(broker, context)
    if (endpoint === undefined) return []
    const { nodeId, host, port, rack } = endpoint
    const isFenced = context.apiVersion >= 2 ? { isFenced: broker.fenced } : {}
    return [{ brokerId: nodeId, host, port, rack, ...isFenced }]
  })
}

function rescuesOf({ services, permissions }: RequestContext): NonNullable<Body['rescues']> {
  const { image } = services.coordination
  const note = rescueNoteOf(image)
  const retentionResumesTimestamp = retentionResumesMs(image)
  if ((note === undefined && retentionResumesTimestamp === 0) || !permissions.has('describe', 'cluster')) return []
  const { timeMs: timestamp = -1, formerVoters, awaited: awaitedIds = [] } = note ?? {}
  const epoch = lastRescueTerm(image.term)
  return [
    { timestamp, retentionResumesTimestamp, formerVoterIds: [...(formerVoters?.keys() ?? [])], awaitedIds, epoch },
  ]
}

function refused(errorCode: ErrorCode): Body {
  return { errorCode, errorMessage: errorMessageOf(errorCode), clusterId: '', brokers: [] }
}
