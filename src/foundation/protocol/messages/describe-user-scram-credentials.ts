import { request, response } from '../encoding/message.ts'
import { array, int8, int16, int32, string } from '../encoding/schema.ts'

export const DescribeUserScramCredentialsRequest = request({
  apiKey: 50,
  name: 'DescribeUserScramCredentials',
  versions: '0',
  flexible: '0+',
  fields: {
    users: array(
      {
        name: string(),
      },
      { nullable: true },
    ),
  },
})

export const DescribeUserScramCredentialsResponse = response({
  apiKey: 50,
  name: 'DescribeUserScramCredentials',
  versions: '0',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    results: array({
      user: string(),
      errorCode: int16(),
      errorMessage: string({ nullable: true }),
      credentialInfos: array({
        mechanism: int8(),
        iterations: int32(),
      }),
    }),
  },
})
