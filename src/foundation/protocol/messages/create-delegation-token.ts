import { request, response } from '../encoding/message.ts'
import { array, bytes, int16, int32, int64, string } from '../encoding/schema.ts'

export const CreateDelegationTokenRequest = request({
  apiKey: 38,
  name: 'CreateDelegationToken',
  versions: '1-3',
  flexible: '2+',
  fields: {
    ownerPrincipalType: string({ versions: '3+', nullable: true }),
    ownerPrincipalName: string({ versions: '3+', nullable: true }),
    renewers: array({
      principalType: string(),
      principalName: string(),
    }),
    maxLifetimeMs: int64(),
  },
})

export const CreateDelegationTokenResponse = response({
  apiKey: 38,
  name: 'CreateDelegationToken',
  versions: '1-3',
  flexible: '2+',
  fields: {
    errorCode: int16(),
    principalType: string(),
    principalName: string(),
    tokenRequesterPrincipalType: string({ versions: '3+' }),
    tokenRequesterPrincipalName: string({ versions: '3+' }),
    issueTimestampMs: int64(),
    expiryTimestampMs: int64(),
    maxTimestampMs: int64(),
    tokenId: string(),
    hmac: bytes(),
    throttleTimeMs: int32({ default: 0 }),
  },
})
