import type { ClusterOptions } from '../../../client/engine/index.ts'
import { addressText } from '../../../foundation/base/index.ts'
import type { Network, Platform } from '../../../foundation/platform/index.ts'
import { maxElements } from '../../../foundation/protocol/index.ts'
import type { BrokerAccess } from './broker-access.ts'

/**
 * The options of a Kafka client inside a broker. It reaches that broker in memory, and the others as a broker does.
 * Its responses are limited like requests, because a listing of all stored state would not fit into the heap beside that state.
 */
export function brokerClientOptions(
  platform: Platform,
  accessOf: () => BrokerAccess,
): Pick<ClusterOptions, 'platform' | 'bootstrapServers' | 'overridesFor'> {
  return {
    platform,
    bootstrapServers: addressText(accessOf().address),
    overridesFor: (address) => {
      const access = accessOf()
      if (addressText(address) !== addressText(access.address))
        return { security: access.security, maxResponseElements: maxElements }
      const network: Network = {
        listen: (...args) => platform.network.listen(...args),
        connect: async () => access.connect(),
      }
      return { platform: { ...platform, network }, maxResponseElements: maxElements }
    },
  }
}
