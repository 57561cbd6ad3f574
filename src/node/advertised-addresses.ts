import { addressText, type BrokerId, isEveryAddress } from '../base/index.ts'
import type { ParsedConfig } from '../config/index.ts'
import type { MetadataImage } from '../metadata/index.ts'
import { type Network, NetworkError } from '../platform/index.ts'

const connectTimeoutMs = 2000

/**
 * Connects to the inter-broker address of every unfenced broker, and returns a sentence for each that fails. A follower
 * only opens connections, so a wrong address would show first when its broker has to lead.
 */
export async function unreachableBrokers(
  network: Pick<Network, 'connect'>,
  { nodeId, interBrokerListenerName }: ParsedConfig,
  { cluster }: MetadataImage,
  hidesNames = false,
): Promise<string[]> {
  const brokers = [...cluster.brokers()].filter(({ fenced }) => !fenced)
  if (brokers.length < 2) return []
  const owners = new Map<string, BrokerId>()
  const findings = brokers.map(async ({ brokerId, endpoints }) => {
    const endpoint = endpoints.find(({ name }) => name === interBrokerListenerName)
    if (endpoint === undefined || isEveryAddress(endpoint.host)) return []
    const address = addressText(endpoint)
    const shown = hidesNames ? 'the advertised address' : address
    if (owners.has(address)) return [`Brokers ${owners.get(address)} and ${brokerId} share ${shown}`]
    owners.set(address, brokerId)
    try {
      const socket = await network.connect({ host: endpoint.host, port: endpoint.port, timeoutMs: connectTimeoutMs })
      socket.start({ onData() {}, onClose() {} })
      socket.destroy()
      return []
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      // Behind NAT, a machine's packets to its own public address are often dropped.
      if (brokerId === nodeId && error.systemCode === 'ETIMEDOUT') return []
      return [`Broker ${brokerId} cannot be reached at ${shown} (${error.systemCode}): check its advertised.listeners`]
    }
  })
  return (await Promise.all(findings)).flat()
}
