import type { BrokerId } from '../../base/index.ts'
import { KafkaClientError } from '../../network/index.ts'
import {
  type Api,
  apis,
  decodeVersioned,
  ErrorCode,
  encodeVersioned,
  MalformedRequestError,
  ownApis,
} from '../../protocol/index.ts'
import { unrestricted } from '../../security/index.ts'
import { type Fields, topicOf } from '../access.ts'
import { defineApi, type RequestContext } from '../api.ts'

/** The APIs that brokers send to each other, apart from replication. */
const relayed: readonly Api[] = [
  apis.ApiVersions,
  apis.Produce,
  apis.ListOffsets,
  apis.InitProducerId,
  apis.AddPartitionsToTxn,
  apis.EndTxn,
  apis.WriteTxnMarkers,
  apis.InitializeShareGroupState,
  apis.ReadShareGroupState,
  apis.WriteShareGroupState,
  apis.DeleteShareGroupState,
  apis.ReadShareGroupStateSummary,
]

/**
 * Relay, 0: Rookery's own API, which passes a broker's request on to another broker. ApiVersions does not list it.
 *
 * The request goes on with this broker's login, and over its direct link, so it is never relayed twice. The
 * sender's own permission to write is checked here: the users of backups and mirrors have ClusterAction too.
 */
export const relay = defineApi({
  api: ownApis.Relay,
  versions: { min: 0, max: 0 },
  access: { cluster: 'clusterAction' },
  overlaps: true,
  brief: true,
  async handle({ targetId, apiKey, request }, context) {
    const { services } = context
    const api = relayed.find(({ key }) => key === apiKey)
    if (api === undefined || services.askBroker === undefined) return { body: failure(ErrorCode.INVALID_REQUEST) }
    try {
      const body = decodeVersioned(api.request, request)
      if (!mayWrite(body, context)) return { body: failure(ErrorCode.CLUSTER_AUTHORIZATION_FAILED) }
      const version = request.readInt16BE(0)
      const response = await services.askBroker(targetId as BrokerId, api, version, body)
      return { body: { errorCode: ErrorCode.NONE, response: encodeVersioned(api.response, version, response) } }
    } catch (error) {
      if (error instanceof MalformedRequestError) return { body: failure(ErrorCode.INVALID_REQUEST) }
      if (error instanceof KafkaClientError) return { body: failure(ErrorCode.NETWORK_EXCEPTION) }
      throw error
    }
  },
  errorResponse: (_request, errorCode) => failure(errorCode),
})

/** An unknown topic id is refused, because the target may know it already. */
function mayWrite({ transactionalId, topicData = [] }: Fields, { permissions, services }: RequestContext): boolean {
  if (permissions === unrestricted) return true
  if (typeof transactionalId === 'string' && !permissions.authorize('write', 'transactionalId', transactionalId))
    return false
  return (topicData as readonly unknown[]).every((element) => {
    const topic = topicOf(element, (topicId) => services.coordination.image.topics.byId(topicId)?.name)
    return topic !== undefined && permissions.authorize('write', 'topic', topic)
  })
}

function failure(errorCode: ErrorCode) {
  return { errorCode, response: Buffer.alloc(0) }
}
