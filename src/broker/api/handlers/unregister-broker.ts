import type { BrokerId } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'

/**
 * UnregisterBroker, 0.
 *
 * Any broker accepts it for any broker id. It is meant for a broker that is permanently gone, whose replicas stay assigned
 * until they are reassigned. A live broker registers again, and its replicas count as lost. Unlike in Kafka, it is
 * refused while the broker may have the only complete copy of a partition that has other replicas.
 */
export const unregisterBroker = defineApi({
  api: apis.UnregisterBroker,
  versions: { min: 0, max: 0 },
  access: { cluster: 'alter' },
  async handle({ brokerId }, { services }) {
    const options = { timeoutMs: services.config.values.requestTimeoutMs }
    const result = await services.coordination.admin.unregisterBroker(brokerId as BrokerId, options)
    if (result.ok) return { body: { errorCode: ErrorCode.NONE, errorMessage: null } }
    return { body: { errorCode: errorCodeOf(result.reason), errorMessage: result.message } }
  },
  errorResponse: (_request, errorCode) => ({ errorCode, errorMessage: errorMessageOf(errorCode) }),
})
