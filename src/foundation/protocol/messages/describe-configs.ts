import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, cacheableArray, int8, int16, int32, int64, string } from '../encoding/schema.ts'

export const DescribeConfigsRequest = request({
  apiKey: 32,
  name: 'DescribeConfigs',
  versions: '1-4',
  flexible: '4+',
  fields: {
    resources: array({
      resourceType: int8(),
      resourceName: string(),
      configurationKeys: arrayOf(string(), { nullable: true }),
    }),
    includeSynonyms: boolean({ default: false }),
    includeDocumentation: boolean({ versions: '3+' }),
    /** Only Rookery has it. Asks for `holds`. */
    asksHolds: boolean({ versions: '4+', default: false, tag: 10_000 }),
  },
})
export type DescribeConfigsRequest = MessageType<typeof DescribeConfigsRequest>

export const DescribeConfigsResponse = response({
  apiKey: 32,
  name: 'DescribeConfigs',
  versions: '1-4',
  flexible: '4+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({
      errorCode: int16(),
      errorMessage: string({ nullable: true }),
      resourceType: int8(),
      resourceName: string(),
      configs: cacheableArray({
        name: string(),
        value: string({ nullable: true }),
        readOnly: boolean(),
        configSource: int8({ default: -1 }),
        isSensitive: boolean(),
        synonyms: array({
          name: string(),
          value: string({ nullable: true }),
          source: int8(),
        }),
        configType: int8({ versions: '3+', ignorable: true }),
        documentation: string({ versions: '3+', nullable: true, ignorable: true }),
      }),
    }),
    /**
     * Only Rookery has it. The offsets from which share groups keep the records of these topics beyond `retention.ms`.
     * Null without `asksHolds`, and while a share coordinator does not respond.
     */
    holds: array(
      { topic: string(), partition: int32(), startOffset: int64(), groupId: string({ nullable: true }) },
      { versions: '4+', nullable: true, default: null, tag: 10_000 },
    ),
  },
})
export type DescribeConfigsResponse = MessageType<typeof DescribeConfigsResponse>
