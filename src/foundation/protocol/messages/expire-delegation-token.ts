import { request, response } from '../encoding/message.ts'
import { bytes, int16, int32, int64 } from '../encoding/schema.ts'

export const ExpireDelegationTokenRequest = request({
  apiKey: 40,
  name: 'ExpireDelegationToken',
  versions: '1-2',
  flexible: '2+',
  fields: {
    hmac: bytes(),
    expiryTimePeriodMs: int64(),
  },
})

export const ExpireDelegationTokenResponse = response({
  apiKey: 40,
  name: 'ExpireDelegationToken',
  versions: '1-2',
  flexible: '2+',
  fields: {
    errorCode: int16(),
    expiryTimestampMs: int64(),
    throttleTimeMs: int32({ default: 0 }),
  },
})
