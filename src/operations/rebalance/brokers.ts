import type { Cluster } from '../../client/engine/index.ts'
import {
  askQuorum,
  describeConfigs,
  expectNoError,
  findFullNodes,
  registeredBrokers,
  sizesForListing,
  totalBytes,
} from '../../client/engine/index.ts'
import { addressText } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import { hasNoDisk } from './cluster-layout.ts'

export interface BrokerListing {
  readonly id: number
  /** Null unless the broker is live. */
  readonly address: string | null
  readonly rack: string | null
  /** `no disk`: all its log directories have failed. `unregistered`: only its replicas are left. */
  readonly state: 'up' | 'down' | 'disk full' | 'no disk' | 'unregistered'
  /** Null if the cluster does not describe its quorum. */
  readonly isVoter: boolean | null
  readonly replicas: number
  readonly leaders: number
  /** The sum of its replicas. Null if the broker does not report it, like the next field. */
  readonly sizeBytes: number | null
  /** The free space of its fullest log directory. */
  readonly freeBytes: number | null
}

/** Lists the brokers that are registered or have replicas, sorted by id. Works without a controller too. */
export async function listBrokers(cluster: Cluster): Promise<BrokerListing[]> {
  const racks = new Map((await registeredBrokers(cluster)).map(({ id, rack }) => [id, rack]))
  const partitions = (await cluster.allTopics()).flatMap((topic) => topic.partitions)
  const [sizes, { quorum }, fullIds] = await Promise.all([
    sizesForListing(cluster, null),
    askQuorum(cluster),
    findFullNodes(cluster),
  ])
  const ids = new Set([...racks.keys(), ...partitions.flatMap(({ replicas }) => replicas)])
  return [...ids]
    .sort((left, right) => left - right)
    .map((id): BrokerListing => {
      const address = cluster.addresses.get(id)
      const directories = sizes.logDirs.get(id)?.filter(({ isOffline }) => !isOffline) ?? []
      const free = directories.flatMap(({ freeBytes }) => freeBytes ?? [])
      const replicaBytes = directories.flatMap(({ replicas }) => replicas.map(({ bytes }) => bytes))
      const liveState = hasNoDisk(sizes, id) ? 'no disk' : 'up'
      const isFull = fullIds.includes(id) || sizes.logDirs.get(id)?.some((directory) => directory.isFull)
      const fencedState = racks.has(id) ? 'down' : 'unregistered'
      return {
        id,
        address: address === undefined ? null : addressText(address),
        rack: racks.get(id) ?? null,
        state: isFull ? 'disk full' : address === undefined ? fencedState : liveState,
        isVoter: quorum?.voters.some((voter) => voter.id === id) ?? null,
        replicas: partitions.filter(({ replicas }) => replicas.includes(id)).length,
        leaders: partitions.filter(({ leaderId }) => leaderId === id).length,
        sizeBytes: directories.length === 0 ? null : totalBytes(replicaBytes),
        freeBytes: free.length === 0 ? null : Math.min(...free),
      }
    })
}

/**
 * Removes the registration of a stopped broker. Returns false if it was not registered, as in ZooKeeper mode, where a
 * registration ends with its session. Throws `RequestRefusedError`.
 */
export async function unregisterBroker(cluster: Cluster, brokerId: number): Promise<boolean> {
  const connection = await cluster.any()
  if (!connection.serves(apis.UnregisterBroker)) return false
  const { errorCode, errorMessage } = await connection.call(apis.UnregisterBroker, { brokerId })
  if (errorCode === ErrorCode.BROKER_ID_NOT_REGISTERED) return false
  expectNoError(`Broker ${brokerId}`, errorCode, errorMessage)
  return true
}

/** The live brokers, other than `ignored`, that have `controller.quorum.voters`. */
export async function brokersWithFixedVoters(cluster: Cluster, ignored: readonly number[]): Promise<number[]> {
  return await cluster.retrying(async () => {
    const found: number[] = []
    for (const { nodeId } of (await cluster.refresh([])).brokers) {
      if (ignored.includes(nodeId)) continue
      const entries = await describeConfigs(cluster, { kind: 'broker', name: String(nodeId) })
      if (entries.some(({ key, value }) => key === 'controller.quorum.voters' && value)) found.push(nodeId)
    }
    return found.sort((left, right) => left - right)
  })
}
