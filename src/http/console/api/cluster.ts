import { noController } from '../../../broker/node/index.ts'
import {
  type Cause,
  type Cluster,
  type ClusterDescription,
  type ConfigEntry,
  describeCluster,
  describeConfigs,
  describeLogDirs,
  findBrokerConditions,
  findRescueWarnings,
  findWaits,
  type LogDir,
} from '../../../client/engine/index.ts'
import { rescueNoteOf, retentionResumesMs } from '../../../control-plane/metadata/index.ts'
import { isLoopback, RookeryError } from '../../../foundation/base/index.ts'
import type { CallContext } from './call.ts'
import { brokerAddressesOf, imageOf } from './image.ts'
import type { Input } from './input.ts'
import { isProtectedTopic } from './topic-changes.ts'
import { topicRows } from './topics.ts'
import { conditionCause, diskCauses, metadataCauses, probedCauses, remarksOf, spaceOf, waitCauses } from './trouble.ts'
import { needsLogin } from './visitor.ts'

interface Status {
  readonly nodeId: number
  readonly isReadOnly: boolean
  /** A change of a schema or an ACL needs the login of a Kafka user. */
  readonly needsLogin: boolean
  readonly hasRegistry: boolean
  readonly isReady: boolean
  /** It is ready and hears from a controller. Otherwise its metadata stands still. */
  readonly isCurrent: boolean
  readonly hasOfflinePartitions: boolean
  readonly problems: readonly string[]
  /** The console does not change these. */
  readonly internalTopics: readonly string[]
}

/** Asks no other node, so it answers at once during an outage. */
export async function status(_input: Input, { node }: CallContext): Promise<Status> {
  const { ok: isReady, problems: own, warnings } = await node.health('ready')
  const { image, config } = node
  const problems = [...own]
  const isCurrent = isReady && !warnings.includes(noController)
  const rows = image ? topicRows(image) : []
  const hasOfflinePartitions = rows.some(({ offline }) => offline > 0)
  if (image !== undefined) {
    if (!isCurrent) problems.push('The states shown may be out of date')
    problems.push(...causesOn(node).map(({ summary }) => summary))
  }
  problems.push(...warnings.map((warning) => `Node ${config.nodeId}: ${warning}`))
  if (hasOfflinePartitions) problems.push('Lists leave out what the offline partitions hold')
  const internalTopics = rows.map(({ name }) => name).filter(isProtectedTopic)
  return {
    nodeId: config.nodeId,
    isReadOnly: config.values.httpConsole === 'read-only',
    needsLogin: needsLogin(node),
    hasRegistry: config.schemaRegistryListeners.length > 0,
    isReady,
    isCurrent,
    hasOfflinePartitions,
    problems,
    internalTopics,
  }
}

/** The causes that `status` sums up, with advice. It asks no other node either. */
export async function trouble(_input: Input, { node }: CallContext): Promise<readonly Cause[]> {
  return causesOn(node)
}

/** Without a controller the metadata stands still, so its counts of replicas are out of date. */
function causesOn(node: CallContext['node']): readonly Cause[] {
  const causes = metadataCauses(imageOf(node), node.config.topicDefaults.minInSyncReplicas)
  if (node.instruments.coordination?.outage?.cause !== 'no-controller') return causes
  const unknown = ': without a controller, it is not known how many replicas are in sync'
  return causes.map((cause) => ({ ...cause, summary: cause.summary.replace(/: .*/, unknown) }))
}

interface Troubled {
  /** Trouble that the metadata does not show. */
  readonly causes: readonly Cause[]
}

interface ClusterDetails extends ClusterDescription, Troubled {
  /** Findings that leave the cluster healthy. */
  readonly remarks: readonly Cause[]
  readonly addresses: ReturnType<typeof brokerAddressesOf>
}

export function cluster(input: Input, { node, withClient, summaries }: CallContext): Promise<ClusterDetails> {
  const describe = async () => {
    const [description, conditions] = await withClient((client) =>
      Promise.all([describeCluster(client), findBrokerConditions(client)]),
    )
    const waits = description.partitions.offline.length > 0 ? await withClient(findWaits) : []
    const hasNote = rescueNoteOf(imageOf(node)) !== undefined || retentionResumesMs(imageOf(node)) > 0
    const ofRescue = hasNote && description.quorumFault === null ? await withClient(findRescueWarnings) : []
    return {
      ...description,
      remarks: remarksOf(description),
      addresses: brokerAddressesOf(node),
      causes: [
        ...waitCauses(waits),
        ...conditions.map(conditionCause),
        ...ofRescue.map((each) => conditionCause({ ...each, isCritical: false })),
        ...probedCauses(description, imageOf(node)),
      ],
    }
  }
  return summaries.take('cluster', input, describe, ({ partitions, quorumFault: quorumProblem }) =>
    quorumProblem === null ? partitions.partitions : 0,
  )
}

interface OtherConsole {
  readonly nodeId: number
  readonly host: string
  /** Null if the node takes any free port, serves HTTP only to its own machine, or could not be asked. */
  readonly port: number | null
}

/** The other brokers. The page asks for them early, to name them once this node no longer responds. */
export async function consoles(_input: Input, { node, withClient }: CallContext): Promise<readonly OtherConsole[]> {
  if (!node.config.roles.broker) return []
  return await withClient(async (client) => {
    const others = (await client.refresh([])).brokers.filter(({ nodeId }) => nodeId !== node.config.nodeId)
    const ask = async ({ nodeId, host }: (typeof others)[number]) => {
      const entries = await describeConfigs(client, { kind: 'broker', name: String(nodeId) }).catch((error: unknown) =>
        error instanceof RookeryError ? [] : Promise.reject(error),
      )
      const settingOf = (name: string) => entries.find(({ key }) => key === name)?.value ?? ''
      const isReachable = isLoopback(host) || !isLoopback(settingOf('http.host'))
      return {
        nodeId,
        host,
        port: isReachable && Number(settingOf('http.port')) > 0 ? Number(settingOf('http.port')) : null,
      }
    }
    return (await Promise.all(others.map(ask))).sort((left, right) => left.nodeId - right.nodeId)
  })
}

interface Directory extends Omit<LogDir, 'replicas'> {
  readonly brokerId: number
  readonly space: ReturnType<typeof spaceOf>
  readonly replicaCount: number
  /** Of its replicas. Other files on the same disk are not counted. */
  readonly bytes: number
}

interface Disks extends Troubled {
  readonly directories: readonly Directory[]
  readonly problems: readonly string[]
}

/** The log directories of the brokers that are up. */
export function disks(input: Input, { withClient, summaries }: CallContext): Promise<Disks> {
  return summaries.take(
    'disks',
    input,
    () => withClient(summarizeDisks),
    ({ directories, problems }) =>
      problems.length > 0 ? 0 : directories.reduce((sum, { replicaCount }) => sum + replicaCount, 0),
  )
}

async function summarizeDisks(client: Cluster): Promise<Disks> {
  const problems: string[] = []
  const ask = async (brokerId: number): Promise<Directory[]> => {
    try {
      return (await describeLogDirs(client, brokerId, null)).map(({ replicas, ...directory }) => ({
        ...directory,
        brokerId,
        space: spaceOf(directory),
        replicaCount: replicas.length,
        bytes: replicas.reduce((sum, { bytes }) => sum + bytes, 0),
      }))
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
      problems.push(`The disks of node ${brokerId} are missing: ${error.message}`)
      return []
    }
  }
  const ids = (await client.refresh([])).brokers.map(({ nodeId }) => nodeId).sort((left, right) => left - right)
  const directories = (await Promise.all(ids.map(ask))).flat()
  return { directories, problems, causes: diskCauses(directories) }
}

/** The settings of a topic or a broker. Brokers never send sensitive values. */
export async function settings(input: Input, { withClient }: CallContext): Promise<readonly ConfigEntry[]> {
  const resource = input.has('topic')
    ? ({ kind: 'topic', name: input.text('topic') } as const)
    : ({ kind: 'broker', name: String(input.number('broker')) } as const)
  return await withClient((client) => describeConfigs(client, resource))
}
