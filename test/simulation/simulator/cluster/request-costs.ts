import { Dispatcher } from '../../../../src/broker/api/index.ts'
import type { SimulatedHost } from '../platform/host.ts'
import { replacing } from './replacing.ts'

/** Each request blocks its node's event loop for `costMsOf` its frame, in virtual time. The result undoes that. */
export function requestCosts(hosts: () => readonly SimulatedHost[], costMsOf: (frame: Buffer) => number) {
  return replacing(Dispatcher, 'open', (open, [connection]) => {
    const conversation = open(connection)
    const handle = conversation.handle.bind(conversation)
    conversation.handle = (frame) => {
      const costMs = costMsOf(frame)
      if (costMs > 0)
        hosts()
          .find(({ address }) => address === connection.localAddress)
          ?.block(costMs)
      return handle(frame)
    }
    return conversation
  })
}
