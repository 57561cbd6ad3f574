import { request, response } from '../encoding/message.ts'
import { array, int8, int16, int32, longArray, string } from '../encoding/schema.ts'

export const DescribeAclsRequest = request({
  apiKey: 29,
  name: 'DescribeAcls',
  versions: '1-3',
  flexible: '2+',
  fields: {
    resourceTypeFilter: int8(),
    resourceNameFilter: string({ nullable: true }),
    patternTypeFilter: int8({ default: 3 }),
    principalFilter: string({ nullable: true }),
    hostFilter: string({ nullable: true }),
    operation: int8(),
    permissionType: int8(),
  },
})

export const aclResourceFields = {
  resourceType: int8(),
  resourceName: string(),
  patternType: int8({ default: 3 }),
  acls: array({
    principal: string(),
    host: string(),
    operation: int8(),
    permissionType: int8(),
  }),
}

export const DescribeAclsResponse = response({
  apiKey: 29,
  name: 'DescribeAcls',
  versions: '1-3',
  flexible: '2+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    resources: longArray(aclResourceFields),
  },
})
