import type { BrokerCondition } from '../../../foundation/base/index.ts'
import { apis } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { isConnectionError } from '../retry-state.ts'

export interface ReportedCondition {
  /** `Node 2: A disk has stalled` */
  readonly summary: string
  readonly isCritical: boolean
  readonly advice: string
}

/** A fenced broker is often on a dead machine, and must not hold up the report. */
const timeoutMs = 1000

const advice: Readonly<Record<string, string>> = {
  'cut-off': 'Check the network between this node and the others, and that a majority of the voters is running',
  'stalled-disk': "Check the node's disks, and the programs that share them",
  unreachable: 'Check that the other brokers can connect to its inter-broker listener',
  'slow-follower': "Check the follower's disk, and its link to this node",
  'wrong-clock': 'Synchronize the clocks of all nodes (NTP)',
  'wrong-store': 'Check its remote.log.storage.url, and that a shared directory is mounted',
  'diverged-node': 'Replace that node as a dead machine, with empty data directories',
  'different-retention': 'Give all brokers the same log.retention.* and log.cleanup.policy settings',
  'held-retention': 'Start the nodes that are down, or repair the links to them. Until then, disks fill up',
  'low-memory': 'Stop the client that floods it, delete what is unused, or give the node more memory',
  'full-heap': 'Restart the node before the heap runs out, and give it more memory or a higher --max-old-space-size',
  'busy-disk':
    'If it lasts, give the disk more throughput or operations, or add a broker. A backlog or a catch-up ends by itself',
  'slow-lookup':
    "Check the name servers in the node's /etc/resolv.conf. Until they answer, a restarted node takes long to find its peers",
  'unusable-certificate': 'Renew the certificate, or put usable files back. The node loads them without a restart',
  'too-many-retries':
    'Mend what makes the jobs fail, or move such jobs to a queue of their own. `rookery queues describe` lists them',
} satisfies Record<BrokerCondition['kind'], string>

/** Asks every registered broker, fenced ones too. Leaves out those that don't respond. Kafka reports no conditions. */
export async function findBrokerConditions(cluster: Cluster): Promise<ReportedCondition[]> {
  const connection = await cluster.any()
  if (!connection.serves(apis.DescribeCluster, 2)) return []
  const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: true }
  const { brokers } = await connection.call(apis.DescribeCluster, request)
  return await cluster.withTimeout(timeoutMs, async (brief) => {
    const ask = async ({ brokerId, host, port }: (typeof brokers)[number]): Promise<ReportedCondition[]> => {
      try {
        const { conditions } = await (await brief.at({ host, port })).call(apis.DescribeCluster, request)
        return conditions.map(({ kind, message, isCritical }) => ({
          summary: `Node ${brokerId}: ${message}`,
          isCritical,
          advice: Object.hasOwn(advice, kind) ? advice[kind]! : "See the node's log",
        }))
      } catch (error) {
        if (!isConnectionError(error)) throw error
        return []
      }
    }
    return (await Promise.all(brokers.toSorted((a, b) => a.brokerId - b.brokerId).map(ask))).flat()
  })
}
