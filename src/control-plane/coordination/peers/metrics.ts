import type { Metrics } from '../../../foundation/telemetry/index.ts'
import type { NodeMessages } from '../../rpc/index.ts'

/** Counts Raft's messages in their codec, which those of all streams pass. */
export function countingRaftMessages(messages: NodeMessages, metrics: Metrics): NodeMessages {
  const counterOf = (direction: string) => {
    const count = metrics.counter(`raft-${direction}-messages`)
    const size = metrics.counter(`raft-${direction}-bytes`)
    return ({ length }: Uint8Array) => {
      count.value++
      size.value += length
    }
  }
  const countSent = counterOf('sent')
  const countReceived = counterOf('received')
  const { peerMessage } = messages
  return {
    ...messages,
    peerMessage: {
      encode(message) {
        const bytes = peerMessage.encode(message)
        if (message.raft !== undefined) countSent(bytes)
        return bytes
      },
      decode(bytes) {
        const message = peerMessage.decode(bytes)
        if (message.raft !== undefined) countReceived(bytes)
        return message
      },
    },
  }
}
