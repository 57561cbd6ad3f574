import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { connectionRateOf } from '../../../control-plane/security/index.ts'
import { listenerLimitsOf, type ParsedConfig, quotaWindowsOf } from '../../../foundation/config/index.ts'
import type { ConnectionLimits } from '../../../foundation/network/index.ts'

/** Collects the limits from the settings and the quotas. `maxOpen` is the connections' share of the open-file limit. */
export function connectionLimitsOf(config: ParsedConfig, image: MetadataImage, maxOpen: number): ConnectionLimits {
  const { values, listeners, entries } = config
  const hasBrokerListener = listeners.length > 1 && !config.isAlone
  return {
    max: values.maxConnections,
    maxOpen,
    maxPerAddress: values.maxConnectionsPerIp,
    overrides: values.maxConnectionsPerIpOverrides,
    rate: values.maxConnectionCreationRate,
    listeners: new Map(listeners.map(({ name }) => [name, listenerLimitsOf(entries, name)])),
    protectedListener: hasBrokerListener ? config.interBrokerListenerName : undefined,
    rateOfAddress: (address) => connectionRateOf(image, address),
    windows: quotaWindowsOf(values),
  }
}
