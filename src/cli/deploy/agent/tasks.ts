/** The tasks that the command can give to the agent. Questions and answers travel as JSON. */

import {
  type Cluster,
  deleteUser,
  describeCluster,
  describeConfigs,
  describeTopicSettings,
  listUsers,
  registeredBrokers,
  setPassword,
} from '../../../client/engine/index.ts'
import { addressText, partitionName } from '../../../foundation/base/index.ts'
import type { ClusterView, Login } from '../model.ts'
import type { AdminLogin } from './admin-login.ts'
import {
  awaitNode,
  type Change,
  changeNode,
  type GoalWait,
  type HealthAddress,
  type LocalHost,
  nodeStatus,
} from './change-node.ts'

export function tasksOf(host: LocalHost, admin: AdminLogin) {
  return {
    status: (address: HealthAddress) => nodeStatus(host, address),
    change: (change: Change) => changeNode(host, change),
    await: (wait: GoalWait) => awaitNode(host, wait),
    view: (topicKeys: readonly string[]) => admin.use((cluster) => view(cluster, topicKeys, admin.usesFormerPassword)),
    setPassword: (login: Login) => admin.use((cluster) => setPasswords(cluster, login)),
    deleteUser: (name: string) => admin.use((cluster) => deleteUser(cluster, { name, credentials: [] })),
  }
}

type Tasks = ReturnType<typeof tasksOf>
export type Task = keyof Tasks
export type Question<T extends Task> = Parameters<Tasks[T]>[0]
export type TaskResult<T extends Task> = Awaited<ReturnType<Tasks[T]>>

export interface Message {
  readonly task: Task
  readonly question: unknown
  /** The text of host.sh, with its variables. */
  readonly definitions: string
  /** Undefined if the command has no login of the admin. */
  readonly formerPasswords: readonly string[] | undefined
}

type SentView = Omit<ClusterView, 'dynamicSettings'> & { readonly dynamicSettings: [string, string][] }

async function view(
  cluster: Cluster,
  topicKeys: readonly string[],
  hasFormerAdminPassword: boolean,
): Promise<SentView> {
  const { controllerId, quorum, nodesWithoutVote } = await describeCluster(cluster)
  const topics = await cluster.allTopics()
  const partitions = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partition, replicas }) => ({ name: partitionName(name, partition), replicas })),
  )
  const ids = new Set([
    ...(await registeredBrokers(cluster)).map(({ id }) => id),
    ...partitions.flatMap(({ replicas }) => replicas),
  ])
  const defaults = await describeConfigs(cluster, { kind: 'broker', name: '' }).catch(() => undefined)
  const names = topics.flatMap(({ name, isInternal }) => (isInternal ? [] : name))
  // A user who may not read the brokers' settings may not see all topics either.
  const settings = defaults && (await describeTopicSettings(cluster, names, topicKeys).catch(() => undefined))
  return {
    controllerId: quorum === null ? null : controllerId,
    brokers: [...ids].map((id) => {
      const address = cluster.addresses.get(id)
      const own = partitions.filter(({ replicas }) => replicas.includes(id))
      const onlyCopies = own.flatMap(({ name, replicas }) => (replicas.length === 1 ? name : []))
      return { id, address: address === undefined ? null : addressText(address), replicas: own.length, onlyCopies }
    }),
    voterIds: (quorum?.voters ?? []).map(({ id }) => id).filter((id) => !nodesWithoutVote.includes(id)),
    dynamicSettings: (defaults ?? []).flatMap(({ key, value }) => (value === null ? [] : [[key, value]])),
    topics: settings?.map(({ topic, own }) => ({ name: topic, ownKeys: [...own.keys()] })),
    hasFormerAdminPassword,
  }
}

/** Sets it for all of the user's mechanisms, so that the old password works with none. */
async function setPasswords(cluster: Cluster, { name, password }: Login): Promise<void> {
  const [user] = await listUsers(cluster, [name])
  for (const credential of user?.credentials ?? [{ mechanism: 'SCRAM-SHA-512', iterations: 4096 } as const])
    await setPassword(cluster, { name, password, ...credential })
}
