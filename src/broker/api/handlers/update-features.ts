import type { FeatureUpdate } from '../../../control-plane/coordination/index.ts'
import {
  apis,
  ErrorCode,
  type MessageInput,
  type UpdateFeaturesRequest,
  type UpdateFeaturesResponse,
} from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'

/**
 * UpdateFeatures, 0 to 2.
 *
 *   1  the kind of update, also only to try it     2  one error for all of it
 *
 * Any broker takes it. The request is atomic: if one update fails, all are refused. Level 0
 * removes a feature. The levels of metadata.version are Rookery's own, not Kafka's.
 */
export const updateFeatures = defineApi({
  api: apis.UpdateFeatures,
  versions: { min: 0, max: 2 },
  access: { cluster: 'alter' },
  async handle(request, context) {
    const { apiVersion } = context
    // If a feature is named twice, the last update wins.
    const updates = new Map<string, FeatureUpdate>()
    for (const asked of request.featureUpdates) {
      const upgradeType = upgradeTypeOf(asked, apiVersion)
      if (upgradeType === undefined) {
        const message = `Unknown upgrade type ${asked.upgradeType}`
        return { body: responseOf(request, ErrorCode.INVALID_UPDATE_VERSION, whole(message), apiVersion) }
      }
      updates.set(asked.feature, { feature: asked.feature, level: asked.maxVersionLevel, upgradeType })
    }
    const options = { timeoutMs: Math.max(0, request.timeoutMs), validateOnly: request.validateOnly }
    const result = await context.services.coordination.admin.updateFeatures([...updates.values()], options)
    if (result.ok) return { body: responseOf(request, ErrorCode.NONE, null, apiVersion) }
    const message = whole(`${result.feature}: ${result.message}`)
    return { body: responseOf(request, errorCodeOf(result.reason), message, apiVersion) }
  },
  errorResponse: (request, errorCode, apiVersion) =>
    responseOf(request, errorCode, errorMessageOf(errorCode), apiVersion),
})

type AskedUpdate = UpdateFeaturesRequest['featureUpdates'][number]

function upgradeTypeOf(
  { allowDowngrade, upgradeType }: AskedUpdate,
  apiVersion: number,
): FeatureUpdate['upgradeType'] | undefined {
  if (apiVersion === 0) return allowDowngrade ? 'safe-downgrade' : 'upgrade'
  return upgradeTypes[upgradeType]
}

const upgradeTypes: Readonly<Record<number, FeatureUpdate['upgradeType']>> = {
  1: 'upgrade',
  2: 'safe-downgrade',
  3: 'unsafe-downgrade',
}

function whole(message: string): string {
  return `The update failed for all features since the following feature had an error: ${message}`
}

function responseOf(
  { featureUpdates }: UpdateFeaturesRequest,
  errorCode: ErrorCode,
  errorMessage: string | null,
  apiVersion: number,
): MessageInput<typeof UpdateFeaturesResponse> {
  if (apiVersion >= 2) return { errorCode, errorMessage }
  // As in Kafka, results are listed only on success, with the code's name as the message.
  const isDone = errorCode === ErrorCode.NONE
  const results = isDone ? featureUpdates.map(({ feature }) => ({ feature, errorCode, errorMessage: 'NONE' })) : []
  return { errorCode, errorMessage, results }
}
