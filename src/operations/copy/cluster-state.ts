/** The one list of all that a cluster holds, and of what a mirror and a backup do with each kind. */
import type { Cluster } from '../../client/engine/index.ts'
import { describeConfigs, isMissingApi, isPermissionError, RequestRefusedError } from '../../client/engine/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'

interface StateKind {
  readonly title: string
  /**
   * - `copied`: it is saved, restored and mirrored. That which cannot be is named.
   * - `named`: it cannot be copied, and the output lists it.
   * - `local`: it describes the cluster's own machines or connections, and has no meaning in another.
   */
  readonly treatment: 'copied' | 'named' | 'local'
  /** Types of metadata records, kinds of settings, internal topics and group types. A test finds any that is in no entry. */
  readonly storedAs: readonly string[]
}

export const clusterState = {
  topics: { title: 'Topics', treatment: 'copied', storedAs: ['Topic', 'Partition', 'RemoveTopic'] },
  topicSettings: { title: 'Topic settings', treatment: 'copied', storedAs: ['Config', 'settings of a topic'] },
  schemas: { title: 'Schemas', treatment: 'copied', storedAs: ['_schemas'] },
  groups: {
    title: 'Consumer groups',
    treatment: 'copied',
    storedAs: ['__consumer_offsets', 'classic group', 'consumer group'],
  },
  shareGroups: { title: 'Share groups', treatment: 'copied', storedAs: ['__share_group_state', 'share group'] },
  groupSettings: { title: 'Group settings', treatment: 'copied', storedAs: ['settings of a group'] },
  acls: { title: 'ACLs', treatment: 'copied', storedAs: ['AccessControlEntry', 'RemoveAccessControlEntry'] },
  quotas: { title: 'Quotas', treatment: 'copied', storedAs: ['ClientQuota'] },
  users: { title: 'User names', treatment: 'named', storedAs: ['UserScramCredential', 'RemoveUserScramCredential'] },
  brokerSettings: { title: 'Settings of brokers', treatment: 'named', storedAs: ['settings of a broker'] },
  /** Markers are copied with the records. A transaction that is open in a copy is aborted. */
  transactions: { title: 'Open transactions', treatment: 'named', storedAs: ['__transaction_state'] },
  /** A copy that has fewer replicas than its original is named. */
  placement: { title: 'Replicas', treatment: 'named', storedAs: ['PartitionChange'] },
  nodes: {
    title: 'Nodes, features and producer ids',
    treatment: 'local',
    storedAs: [
      ...['ClusterId', 'FeatureLevel', 'ProducerIds', 'NoOp', 'RegisterController', 'UnregisterController'],
      ...['RegisterBroker', 'UnregisterBroker', 'BrokerRegistrationChange'],
    ],
  },
} as const satisfies Record<string, StateKind>

/** `denied`: this user may not read it. `unserved`: the cluster has no API for it, but may have the thing itself. */
export type Unreadable = 'denied' | 'unserved'

export function unreadableText(kind: keyof typeof clusterState, cause: Unreadable): string {
  const reason =
    cause === 'denied'
      ? 'this user lacks Describe or DescribeConfigs on the cluster'
      : 'the cluster has no API for them'
  return `${clusterState[kind].title} cannot be read: ${reason}`
}

/** A cluster without an authorizer has no ACLs. */
export async function readState<T>(
  cluster: Cluster,
  read: () => Promise<readonly T[]>,
): Promise<readonly T[] | Unreadable> {
  try {
    return await cluster.retrying(read)
  } catch (error) {
    if (error instanceof RequestRefusedError && error.errorCode === ErrorCode.SECURITY_DISABLED) return []
    if (isMissingApi(error)) return 'unserved'
    if (isPermissionError(error)) return 'denied'
    throw error
  }
}

/** Empty if the cluster has no API for it. Null if this user may not read it. */
export async function readIfAllowed<T>(
  cluster: Cluster,
  read: () => Promise<readonly T[]>,
): Promise<readonly T[] | null> {
  const found = await readState(cluster, read)
  if (found === 'denied') return null
  return found === 'unserved' ? [] : found
}

/** The keys that were set while the cluster ran, for all brokers or for one. No settings file has them. */
export async function readBrokerSettingKeys(cluster: Cluster): Promise<readonly string[]> {
  const keys = new Set<string>()
  for (const { nodeId } of (await cluster.refresh([])).brokers) {
    for (const { key, source } of await describeConfigs(cluster, { kind: 'broker', name: String(nodeId) })) {
      if (source === 'broker' || source === 'all brokers') keys.add(key)
    }
  }
  return [...keys].sort()
}
