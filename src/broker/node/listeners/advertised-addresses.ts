import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { addressText, type BrokerId, isEveryAddress } from '../../../foundation/base/index.ts'
import type { ParsedConfig } from '../../../foundation/config/index.ts'
import type { ClientSecurity, KafkaClient } from '../../../foundation/network/index.ts'
import { type Network, NetworkError, type Platform } from '../../../foundation/platform/index.ts'
import { apis } from '../../../foundation/protocol/index.ts'
import { silentLogger } from '../../../foundation/telemetry/index.ts'
import { askPeer } from '../../replication/index.ts'

const connectTimeoutMs = 2000
/** A peer's connection and TLS handshake, and then its attempt. */
const askTimeoutMs = 3 * connectTimeoutMs
const maxAskedPeers = 2

export interface AddressProblem {
  readonly text: string
  /** The address is that of the broker that checks. */
  readonly isOwn: boolean
}

interface ReachOptions {
  readonly hidesNames?: boolean
  /** Whether another broker reaches this one. Undefined if none can tell. */
  askPeers(): Promise<boolean | undefined>
}

/**
 * Connects to the inter-broker address of every unfenced broker, and returns a sentence for each that fails. A follower
 * only opens connections, so a wrong address would show first when its broker has to lead.
 */
export async function unreachableBrokers(
  network: Pick<Network, 'connect'>,
  { nodeId, interBrokerListenerName }: ParsedConfig,
  { cluster }: MetadataImage,
  { hidesNames, askPeers }: ReachOptions,
): Promise<AddressProblem[]> {
  const brokers = [...cluster.brokers()].filter(({ fenced }) => !fenced)
  if (brokers.length < 2) return []
  const owners = new Map<string, BrokerId>()
  const findings = brokers.map(async ({ brokerId, endpoints }) => {
    const endpoint = endpoints.find(({ name }) => name === interBrokerListenerName)
    if (endpoint === undefined || isEveryAddress(endpoint.host)) return []
    const address = addressText(endpoint)
    const shown = hidesNames ? 'the advertised address' : address
    const owner = owners.get(address)
    const problemOf = (text: string) => [{ text, isOwn: brokerId === nodeId || owner === nodeId }]
    if (owner !== undefined) return problemOf(`Brokers ${owner} and ${brokerId} share ${shown}`)
    owners.set(address, brokerId)
    try {
      const socket = await network.connect({ host: endpoint.host, port: endpoint.port, timeoutMs: connectTimeoutMs })
      socket.start({ onData() {}, onClose() {} })
      socket.destroy()
      return []
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      // Behind NAT, a machine often cannot use its own public address.
      if (brokerId === nodeId && ((await askPeers()) ?? error.systemCode === 'ETIMEDOUT')) return []
      return problemOf(
        `Broker ${brokerId} cannot be reached at ${shown} (${error.systemCode}): check its advertised.listeners`,
      )
    }
  })
  return (await Promise.all(findings)).flat()
}

interface Peers {
  readonly platform: Platform
  readonly config: ParsedConfig
  readonly security: ClientSecurity
  readonly image: MetadataImage
}

/** Asks other brokers to connect to this one. Undefined if none of them answers that question. */
export async function askPeersToReach(peers: Peers): Promise<boolean | undefined> {
  const { nodeId } = peers.config
  const others = [...peers.image.cluster.brokers()].filter(({ brokerId, fenced }) => brokerId !== nodeId && !fenced)
  const request = { includeClusterAuthorizedOperations: false, reachesBrokerId: nodeId }
  const asks = others.slice(0, maxAskedPeers).map(({ brokerId }) => {
    return tryPeer(
      peers,
      brokerId,
      askTimeoutMs,
      async (client) => (await client.request(apis.DescribeCluster, 0, request)).reach,
    )
  })
  const responses = await Promise.all(asks)
  return responses.includes(1) || (responses.includes(0) ? false : undefined)
}

/** True if that broker, and no other, responds at its inter-broker address. */
export async function reachBroker(peers: Peers, brokerId: number): Promise<boolean> {
  return (await tryPeer(peers, brokerId as BrokerId, connectTimeoutMs, async () => true)) === true
}

async function tryPeer<T>(
  { platform, config, security, image }: Peers,
  brokerId: BrokerId,
  timeoutMs: number,
  ask: (client: KafkaClient) => Promise<T>,
): Promise<T | undefined> {
  const options = { platform, localId: config.nodeId, listenerName: config.interBrokerListenerName, security }
  return await askPeer({ ...options, logger: silentLogger, image: () => image }, brokerId, timeoutMs, ask).catch(
    () => undefined,
  )
}
