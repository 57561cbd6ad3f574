import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, int8, int16, int32, string } from '../encoding/schema.ts'
import { mirrorFence } from './mirror-fence.ts'

export const IncrementalAlterConfigsRequest = request({
  apiKey: 44,
  name: 'IncrementalAlterConfigs',
  versions: '0-1',
  flexible: '1+',
  fields: {
    resources: array({
      resourceType: int8(),
      resourceName: string(),
      configs: array({
        name: string(),
        configOperation: int8(),
        value: string({ nullable: true }),
      }),
    }),
    validateOnly: boolean(),
    mirrorFence: mirrorFence('1+'),
    /** Rookery's own: the topics that the client uses as job queues. Kafka ignores it. */
    queueTopics: arrayOf(string(), { versions: '1+', ignorable: true, tag: 10_001 }),
    /** Rookery's own, from 0.16 on: a group that has got limits for the jobs of `queueTopics`. */
    limitedGroup: string({ versions: '1+', nullable: true, default: null, ignorable: true, tag: 10_002 }),
  },
})
export type IncrementalAlterConfigsRequest = MessageType<typeof IncrementalAlterConfigsRequest>

export const IncrementalAlterConfigsResponse = response({
  apiKey: 44,
  name: 'IncrementalAlterConfigs',
  versions: '0-1',
  flexible: '1+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    responses: array({
      errorCode: int16(),
      errorMessage: string({ nullable: true }),
      resourceType: int8(),
      resourceName: string(),
    }),
  },
})
export type IncrementalAlterConfigsResponse = MessageType<typeof IncrementalAlterConfigsResponse>
