import { request, response } from '../encoding/message.ts'
import { array, boolean, float64, int8, int16, int32, string } from '../encoding/schema.ts'

export const DescribeClientQuotasRequest = request({
  apiKey: 48,
  name: 'DescribeClientQuotas',
  versions: '0-1',
  flexible: '1+',
  fields: {
    components: array({
      entityType: string(),
      matchType: int8(),
      match: string({ nullable: true }),
    }),
    strict: boolean(),
  },
})

export const DescribeClientQuotasResponse = response({
  apiKey: 48,
  name: 'DescribeClientQuotas',
  versions: '0-1',
  flexible: '1+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    entries: array(
      {
        entity: array({
          entityType: string(),
          entityName: string({ nullable: true }),
        }),
        values: array({
          key: string(),
          value: float64(),
        }),
      },
      { nullable: true },
    ),
  },
})
