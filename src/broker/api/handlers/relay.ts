import type { BrokerId } from '../../../foundation/base/index.ts'
import { KafkaClientError } from '../../../foundation/network/index.ts'
import {
  decodeVersioned,
  ErrorCode,
  encodeVersioned,
  MalformedRequestError,
  ownApis,
  type ProduceRequest,
} from '../../../foundation/protocol/index.ts'
import { isPermittedWhole } from '../access/enforcement.ts'
import { defineApi, type ServedApi } from '../api.ts'
import { addPartitionsToTxn } from './add-partitions-to-txn.ts'
import { apiVersions } from './api-versions.ts'
import { endTxn } from './end-txn.ts'
import { initProducerId } from './init-producer-id.ts'
import { listOffsets } from './list-offsets.ts'
import { needsMoreThanWrite, produce } from './produce.ts'
import { shareGroupStateApis } from './share-group-state.ts'
import { writeTxnMarkers } from './write-txn-markers.ts'

/** The APIs that brokers send to each other, apart from replication. */
const relayed: readonly Pick<ServedApi, 'api' | 'versions' | 'access'>[] = [
  apiVersions(() => []),
  produce,
  listOffsets,
  initProducerId,
  // The earlier versions are for clients, and only their handler checks the permissions.
  { ...addPartitionsToTxn, versions: { ...addPartitionsToTxn.versions, min: 4 } },
  endTxn,
  writeTxnMarkers,
  ...shareGroupStateApis,
]

/**
 * Relay, 0: Rookery's own API, which passes a broker's request on to another broker. ApiVersions does not list it.
 *
 * The request goes on with this broker's login, and over its direct link, so it is never relayed twice. The
 * sender's own permissions are checked here: the users of backups and mirrors have ClusterAction too.
 */
export const relay = defineApi({
  api: ownApis.Relay,
  versions: { min: 0, max: 0 },
  access: { cluster: 'clusterAction' },
  overlaps: true,
  brief: true,
  async handle({ targetId, apiKey, request }, context) {
    const { services } = context
    const served = relayed.find(({ api }) => api.key === apiKey)
    if (served === undefined || services.askBroker === undefined) return { body: failure(ErrorCode.INVALID_REQUEST) }
    const { api, versions, access } = served
    try {
      const body = decodeVersioned(api.request, request)
      const version = request.readInt16BE(0)
      if (version < versions.min) return { body: failure(ErrorCode.INVALID_REQUEST) }
      const inner = { ...context, apiVersion: version }
      const isForbidden = served === produce && needsMoreThanWrite(body as ProduceRequest, inner)
      if (isForbidden || !isPermittedWhole(access, body, context))
        return { body: failure(ErrorCode.CLUSTER_AUTHORIZATION_FAILED) }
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

function failure(errorCode: ErrorCode) {
  return { errorCode, response: Buffer.alloc(0) }
}
