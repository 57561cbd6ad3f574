/**
 * SaslHandshake, 0 and 1, and SaslAuthenticate, 0 to 2. `LoginGate` answers them during a login. They reach these
 * handlers only if no login is due: the listener has no SASL, or the connection has logged in.
 */
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorFieldsOf } from '../errors.ts'

const authBytes = Buffer.alloc(0)

export const saslHandshake = defineApi({
  api: apis.SaslHandshake,
  versions: { min: 0, max: 1 },
  access: { isPublic: true },
  brief: true,
  handle: () => ({ body: { errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] } }),
  errorResponse: (_request, errorCode) => ({ errorCode, mechanisms: [] }),
})

export const saslAuthenticate = defineApi({
  api: apis.SaslAuthenticate,
  versions: { min: 0, max: 2 },
  access: { isPublic: true },
  brief: true,
  handle() {
    const errorMessage = 'SaslAuthenticate request received after successful authentication'
    return { body: { errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage, authBytes } }
  },
  errorResponse: (_request, errorCode) => ({ ...errorFieldsOf(errorCode), authBytes }),
})
