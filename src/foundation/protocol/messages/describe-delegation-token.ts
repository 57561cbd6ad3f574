import { request, response } from '../encoding/message.ts'
import { array, bytes, int16, int32, int64, string } from '../encoding/schema.ts'

export const DescribeDelegationTokenRequest = request({
  apiKey: 41,
  name: 'DescribeDelegationToken',
  versions: '1-3',
  flexible: '2+',
  fields: {
    owners: array(
      {
        principalType: string(),
        principalName: string(),
      },
      { nullable: true },
    ),
  },
})

export const DescribeDelegationTokenResponse = response({
  apiKey: 41,
  name: 'DescribeDelegationToken',
  versions: '1-3',
  flexible: '2+',
  fields: {
    errorCode: int16(),
    tokens: array({
      principalType: string(),
      principalName: string(),
      tokenRequesterPrincipalType: string({ versions: '3+' }),
      tokenRequesterPrincipalName: string({ versions: '3+' }),
      issueTimestamp: int64(),
      expiryTimestamp: int64(),
      maxTimestamp: int64(),
      tokenId: string(),
      hmac: bytes(),
      renewers: array({
        principalType: string(),
        principalName: string(),
      }),
    }),
    throttleTimeMs: int32({ default: 0 }),
  },
})
