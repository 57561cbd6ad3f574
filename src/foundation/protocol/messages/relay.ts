import { request, response } from '../encoding/message.ts'
import { bytes, int16, int32 } from '../encoding/schema.ts'

/** Rookery's own API: a broker has a third one send its request, because its own link to the target is cut. */
export const RelayRequest = request({
  apiKey: 19_093,
  name: 'Relay',
  versions: '0',
  flexible: '0+',
  fields: {
    targetId: int32(),
    apiKey: int16(),
    /** The request's version as an int16, and its body. */
    request: bytes(),
  },
})

export const RelayResponse = response({
  apiKey: 19_093,
  name: 'Relay',
  versions: '0',
  flexible: '0+',
  fields: {
    /** NETWORK_EXCEPTION if the target did not respond. It may still have carried out the request. */
    errorCode: int16(),
    /** Encoded like the request. */
    response: bytes(),
  },
})
