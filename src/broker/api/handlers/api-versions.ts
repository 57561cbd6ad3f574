import { supportedFeatures, tieredStorageVersion } from '../../../control-plane/metadata/index.ts'
import { type ApiVersionsResponse, apis, ErrorCode, type MessageInput } from '../../../foundation/protocol/index.ts'
import { followerSoftwareName } from '../../replication/index.ts'
import { type DataContext, defineApi, type ServedApi } from '../api.ts'
import { pushThreadCountOf } from './replicate.ts'

/**
 * ApiVersions, 0 to 5.
 *
 *   1  throttle time     3  flexible; the client's name and version; features     4  features whose lowest level is 0
 *   5  the cluster and node that the client expects (KIP-1242)
 *
 * Trips clients: the response's header never has tags, since its reader doesn't know yet what it gets. A version above 5
 * is answered in the layout of version 0 with UNSUPPORTED_VERSION and this API's own range, whatever its body
 * (`apiVersionsFallback`). In no other API is an unknown version answered.
 *
 * Features: those that this broker supports, and the cluster's levels of those that have one. Clients choose the
 * protocol of transactions by `transaction.version`.
 */
export function apiVersions(served: () => readonly ServedApi[]): ServedApi {
  return defineApi({
    api: apis.ApiVersions,
    versions: { min: 0, max: 5 },
    access: { isPublic: true },
    brief: true,
    handle(request, context: DataContext) {
      const { clientSoftwareName: name, clientSoftwareVersion: version } = request
      if (context.apiVersion >= 3 && !(softwareText.test(name) && softwareText.test(version))) {
        return { body: { errorCode: ErrorCode.INVALID_REQUEST, apiKeys: [] } }
      }
      const errorCode = addresseeError(request, context)
      if (errorCode !== undefined) return { body: { errorCode, apiKeys: [] } }
      const { peer } = context.connection
      context.services.log.debug({ peer, clientId: context.clientId, name, version }, 'client sent ApiVersions')
      const push = name === followerSoftwareName && { pushThreadCount: pushThreadCountOf(context) }
      return { body: { errorCode: ErrorCode.NONE, apiKeys: served().map(rangeOf), ...features(context), ...push } }
    },
    errorResponse: (_request, errorCode) => ({ errorCode, apiKeys: [] }),
  })
}

type Body = MessageInput<typeof ApiVersionsResponse>

const softwareText = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/

/** A client that reached another node than it meant to has stale metadata. It names both ids or neither. */
function addresseeError(
  { clusterId, nodeId }: { readonly clusterId: string | null; readonly nodeId: number },
  { services }: DataContext,
): ErrorCode | undefined {
  if ((clusterId === null) !== (nodeId === -1)) return ErrorCode.INVALID_REQUEST
  if (clusterId === null || (clusterId === services.clusterId && nodeId === services.brokerId)) return undefined
  return ErrorCode.REBOOTSTRAP_REQUIRED
}

function rangeOf({ api, versions }: ServedApi) {
  return { apiKey: api.key, minVersion: versions.advertisedMin ?? versions.min, maxVersion: versions.max }
}

function features({ apiVersion, services }: DataContext): Partial<Body> {
  const { image } = services.coordination
  // The controller sets the level of tiered storage itself, so tools must not offer it as an upgrade.
  const offered = supportedFeatures.filter(
    ({ name }) => name !== tieredStorageVersion.feature || image.features.has(name),
  )
  // A reader of version 3 takes a lowest level of 0 for an error.
  const told = offered.filter(({ minLevel, maxLevel }) => (apiVersion >= 4 ? maxLevel : minLevel) > 0)
  return {
    supportedFeatures: told.map(({ name, minLevel, maxLevel }) => ({
      name,
      minVersion: minLevel,
      maxVersion: maxLevel,
    })),
    finalizedFeaturesEpoch: image.index,
    finalizedFeatures: [...image.features]
      .filter(([, level]) => level > 0)
      .map(([name, level]) => ({ name, maxVersionLevel: level, minVersionLevel: level })),
  }
}

/** The response to an unknown version, in version 0. It lets the client ask again with a served one. */
export function apiVersionsFallback(own: ServedApi): Body {
  return { errorCode: ErrorCode.UNSUPPORTED_VERSION, apiKeys: [rangeOf(own)] }
}
