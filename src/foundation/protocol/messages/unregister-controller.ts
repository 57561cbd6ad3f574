import { type MessageType, request, response } from '../encoding/message.ts'
import { int16, int32, string } from '../encoding/schema.ts'

export const UnregisterControllerRequest = request({
  apiKey: 94,
  name: 'UnregisterController',
  versions: '0',
  flexible: '0+',
  fields: {
    controllerId: int32(),
  },
})
export type UnregisterControllerRequest = MessageType<typeof UnregisterControllerRequest>

export const UnregisterControllerResponse = response({
  apiKey: 94,
  name: 'UnregisterController',
  versions: '0',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
  },
})
export type UnregisterControllerResponse = MessageType<typeof UnregisterControllerResponse>
