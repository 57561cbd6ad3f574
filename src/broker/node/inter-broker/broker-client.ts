import type { ClusterOptions } from '../../../client/engine/index.ts'
import { addressText } from '../../../foundation/base/index.ts'
import type { Network, Platform } from '../../../foundation/platform/index.ts'
import { maxElements } from '../../../foundation/protocol/index.ts'
import type { BrokerAccess } from './broker-access.ts'

/** A decoded element takes up to some 200 bytes. So one response gets a fifth of the heap, which the node's state leaves free. */
const heapBytesPerElement = 1000

/** The options of a Kafka client inside a broker. It reaches that broker in memory, and the others as a broker does. */
export function brokerClientOptions(
  platform: Platform,
  accessOf: () => BrokerAccess,
): Pick<ClusterOptions, 'platform' | 'bootstrapServers' | 'overridesFor'> {
  const maxResponseElements = Math.max(maxElements, Math.floor(platform.memory.threadBytes / heapBytesPerElement))
  return {
    platform,
    bootstrapServers: addressText(accessOf().address),
    overridesFor: (address) => {
      const access = accessOf()
      if (addressText(address) !== addressText(access.address))
        return { security: access.security, maxResponseElements }
      const network: Network = {
        listen: (...args) => platform.network.listen(...args),
        connect: async () => access.connect(),
      }
      return { platform: { ...platform, network }, maxResponseElements }
    },
  }
}
