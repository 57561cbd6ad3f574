/** The four delegation token APIs. They answer like a Kafka without `delegation.token.secret.key`. */

import { anonymous, type Principal } from '../../../control-plane/security/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  ErrorCode,
  type MessageInput,
  type MessageType,
} from '../../../foundation/protocol/index.ts'
import { defineApi, type RequestContext, type ServedApi } from '../api.ts'

interface Refusal {
  readonly errorCode: ErrorCode
  readonly apiVersion: number
  readonly requester: Principal
  /** Kafka's placeholder for the token's timestamps, which depends on the error. */
  readonly timestampMs: number
}

export const createDelegationToken = refusing(
  apis.CreateDelegationToken,
  { min: 1, max: 3 },
  ({ errorCode, apiVersion, requester, timestampMs }, { ownerPrincipalType, ownerPrincipalName }) => ({
    errorCode,
    principalType: (ownerPrincipalName && ownerPrincipalType) || requester.type,
    principalName: ownerPrincipalName || requester.name,
    ...(apiVersion >= 3
      ? { tokenRequesterPrincipalType: requester.type, tokenRequesterPrincipalName: requester.name }
      : {}),
    issueTimestampMs: timestampMs,
    expiryTimestampMs: timestampMs,
    maxTimestampMs: timestampMs,
    tokenId: '',
    hmac: Buffer.alloc(0),
  }),
  ({ ownerPrincipalType, ownerPrincipalName }, { session: { principal }, permissions }) =>
    !ownerPrincipalName ||
    (ownerPrincipalType === principal.type && ownerPrincipalName === principal.name) ||
    permissions.has('createTokens', 'user', `${ownerPrincipalType}:${ownerPrincipalName}`),
)

const withExpiry = ({ errorCode, timestampMs }: Refusal) => ({ errorCode, expiryTimestampMs: timestampMs })
const withoutTokens = ({ errorCode }: Refusal) => ({ errorCode, tokens: [] })

export const renewDelegationToken = refusing(apis.RenewDelegationToken, { min: 1, max: 2 }, withExpiry)
export const expireDelegationToken = refusing(apis.ExpireDelegationToken, { min: 1, max: 2 }, withExpiry)
export const describeDelegationToken = refusing(apis.DescribeDelegationToken, { min: 1, max: 3 }, withoutTokens)

function refusing<Request extends ApiMessage, Response extends ApiMessage>(
  api: Api<Request, Response>,
  versions: ServedApi['versions'],
  responseOf: (refusal: Refusal, request: MessageType<Request>) => MessageInput<Response>,
  isPermitted: (request: MessageType<Request>, context: RequestContext) => boolean = () => true,
): ServedApi {
  return defineApi({
    api,
    versions,
    access: { byHandler: 'depends on the login and the owner' },
    handle(request, context) {
      const { apiVersion, session } = context
      const requester = session.principal
      const refuse = (errorCode: ErrorCode, timestampMs = -1) => ({
        body: responseOf({ errorCode, timestampMs, apiVersion, requester }, request),
      })
      if (requester.name === anonymous.name) return refuse(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
      if (!isPermitted(request, context)) return refuse(ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED)
      return refuse(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, 0)
    },
    errorResponse: (request, errorCode, apiVersion) =>
      responseOf({ errorCode, apiVersion, requester: anonymous, timestampMs: -1 }, request),
  })
}
