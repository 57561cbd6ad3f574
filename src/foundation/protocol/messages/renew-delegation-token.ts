import { request, response } from '../encoding/message.ts'
import { bytes, int16, int32, int64 } from '../encoding/schema.ts'

export const RenewDelegationTokenRequest = request({
  apiKey: 39,
  name: 'RenewDelegationToken',
  versions: '1-2',
  flexible: '2+',
  fields: {
    hmac: bytes(),
    renewPeriodMs: int64(),
  },
})

export const RenewDelegationTokenResponse = response({
  apiKey: 39,
  name: 'RenewDelegationToken',
  versions: '1-2',
  flexible: '2+',
  fields: {
    errorCode: int16(),
    expiryTimestampMs: int64(),
    throttleTimeMs: int32({ default: 0 }),
  },
})
