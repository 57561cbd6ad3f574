import { request, response } from '../encoding/message.ts'
import { array, int8, int16, int32, string } from '../encoding/schema.ts'

export const CreateAclsRequest = request({
  apiKey: 30,
  name: 'CreateAcls',
  versions: '1-3',
  flexible: '2+',
  fields: {
    creations: array({
      resourceType: int8(),
      resourceName: string(),
      resourcePatternType: int8({ default: 3 }),
      principal: string(),
      host: string(),
      operation: int8(),
      permissionType: int8(),
    }),
  },
})

export const CreateAclsResponse = response({
  apiKey: 30,
  name: 'CreateAcls',
  versions: '1-3',
  flexible: '2+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({
      errorCode: int16(),
      errorMessage: string({ nullable: true }),
    }),
  },
})
