import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorFieldsOf } from '../errors.ts'
import { checkShareRequest, responsesOf, resultFieldsOf } from '../groups/share-requests.ts'
import { LeaderHints } from '../routing/endpoints.ts'

/**
 * ShareAcknowledge, 1 to 2 (KIP-932).
 *
 *   2  RENEW, with `isRenewAck`; the lock duration in the response (KIP-1222)
 *
 * It takes the next epoch of the member's share session, or -1 to close the session and release its records. The
 * acknowledgements of one partition succeed or fail together, and are answered when they are stored. The
 * exception is Rookery's job outcome `done`.
 */
export const shareAcknowledge = defineApi({
  api: apis.ShareAcknowledge,
  versions: { min: 1, max: 2 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'responses', failsWhole: true },
    byHandler: 'read on the group and on each topic; a denied topic must not end the session',
  },
  brief: true,
  async handle(request, context) {
    const { share, groupSettings } = context.services
    const checked = checkShareRequest(request, context)
    if (!checked.ok) return { body: { ...resultFieldsOf(checked), responses: [] } }
    const response = await share.acknowledge(checked.request)
    if (!response.ok) return { body: { ...resultFieldsOf(response), responses: [] } }
    const hints = new LeaderHints(context)
    const responses = responsesOf(response.partitions, hints, context, ({ acknowledged }) =>
      resultFieldsOf(acknowledged),
    )
    const acquisitionLockTimeoutMs = groupSettings(checked.request.groupId).shareRecordLockDurationMs
    return {
      body: { errorCode: ErrorCode.NONE, acquisitionLockTimeoutMs, responses, nodeEndpoints: hints.nodeEndpoints },
    }
  },
  errorResponse: (_request, errorCode) => ({ ...errorFieldsOf(errorCode), responses: [] }),
})
