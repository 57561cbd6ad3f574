import {
  type Cluster,
  describeMembership,
  expectNoError,
  type GroupListing,
  isPermissionError,
  listAllGroups,
} from '../../client/engine/index.ts'
import { forEachBounded, nameText } from '../../foundation/base/index.ts'
import { schemasTopic } from '../../foundation/config/index.ts'
import { apis, ConsumerProtocolSubscription, decodeVersioned } from '../../foundation/protocol/index.ts'
import { copySelectorOf, describeTopics, isActive, readGroups, readShareGroups } from '../copy/index.ts'
import { type ConnectStatus, readConnectStatus, toolTopicsOf } from './tool-topics.ts'

const maxConcurrentGroups = 16
const programs = new Map([
  ['connect', 'Kafka Connect'],
  ['sr', 'a schema registry'],
])

/** Finds the groups that have members and may use some topics. A group counts unless something shows that it uses only others. */
export class LiveGroups {
  readonly #cluster: Cluster
  readonly #topics: ReadonlySet<string>
  readonly #ignored: readonly string[]
  #tools: ReturnType<typeof readTools> | undefined

  constructor(cluster: Cluster, topics: ReadonlySet<string>, ignored: readonly string[] = []) {
    this.#cluster = cluster
    this.#topics = topics
    this.#ignored = ignored
  }

  /** A sentence that names the groups; undefined if there is none. */
  readonly reason = async (): Promise<string | undefined> =>
    (await this.find()).map((group) => `${groupTitleOf(group)} has members`).join('. ') || undefined

  async find(): Promise<GroupListing[]> {
    const [cluster, topics] = [this.#cluster, this.#topics]
    const live = (await listAllGroups(cluster)).filter(
      ({ groupId, state }) => isActive(state) && !this.#ignored.includes(groupId),
    )
    if (live.length === 0) return []
    const ids = new Set<string>()
    const onDenied = (groupId: string) => void ids.add(groupId)
    for (const { groupId } of [
      ...(await readGroups(cluster, topics, false, { onDenied })),
      ...(await readShareGroups(cluster, topics)),
    ])
      ids.add(groupId)
    await forEachBounded(live, maxConcurrentGroups, async (group) => {
      if (!ids.has(group.groupId) && (await this.#mayUse(group))) ids.add(group.groupId)
    })
    return live.filter(({ groupId }) => ids.has(groupId))
  }

  /** For a group that has no offsets in the topics. */
  async #mayUse({ groupId, protocolType, type }: GroupListing): Promise<boolean> {
    const cluster = this.#cluster
    const includesOne = (names: readonly string[] | undefined) => names?.some((name) => this.#topics.has(name)) ?? true
    if (type === 'consumer' || type === 'share') return includesOne(await assignedTopicsOf(cluster, groupId))
    if (type !== 'classic') return true
    const members = await memberMetadataOf(cluster, groupId)
    if (members.length === 0) return false
    if (protocolType === 'consumer') return members.map(subscriptionOf).some(includesOne)
    if (!programs.has(protocolType)) return true
    this.#tools ??= readTools(cluster, this.#topics)
    const tools = await this.#tools
    if (tools === undefined) return true
    if (protocolType === 'sr') return this.#topics.has(schemasTopic) || tools.kinds.includes('schemas')
    if (tools.kinds.some((kind) => kind !== 'schemas')) return true
    // A worker's metadata holds its URL.
    const own = tools.statuses.filter(({ workerIds }) =>
      workerIds.some((id) => members.some((each) => each.includes(`//${id}`))),
    )
    return own.length === 0 || own.some(({ topics }) => includesOne(topics))
  }
}

export function groupTitleOf({ groupId, protocolType }: GroupListing): string {
  return `Group ${nameText(groupId)}${programs.has(protocolType) ? ` of ${programs.get(protocolType)}` : ''}`
}

/** The kinds of tools' topics among `moved`, and the status of each Connect cluster. Undefined if all topics move. */
async function readTools(cluster: Cluster, moved: ReadonlySet<string>) {
  const { topics } = await describeTopics(cluster, copySelectorOf([]), 'skip-denied')
  if (topics.every(({ name }) => moved.has(name))) return undefined
  const kinds = await toolTopicsOf(cluster, topics)
  const statuses: ConnectStatus[] = []
  for (const topic of topics)
    if (kinds.get(topic.name) === 'status') statuses.push(await readConnectStatus(cluster, topic))
  return { kinds: [...moved].flatMap((name) => kinds.get(name) ?? []), statuses }
}

/** Undefined while the assignment is being computed. */
async function assignedTopicsOf(cluster: Cluster, groupId: string): Promise<string[] | undefined> {
  try {
    const { members, state } = await describeMembership(cluster, groupId)
    const topicPartitions = members.flatMap((member) => [...member.partitions, ...(member.targetPartitions ?? [])])
    return state === 'Assigning' ? undefined : topicPartitions.map(({ topic }) => topic)
  } catch (error) {
    // The group reads a topic that this user may not describe, and maybe others.
    if (isPermissionError(error)) return undefined
    throw error
  }
}

function memberMetadataOf(cluster: Cluster, groupId: string): Promise<Buffer[]> {
  return cluster.retrying(async () => {
    const coordinator = await cluster.coordinatorOf(groupId)
    const group = (await coordinator.call(apis.DescribeGroups, { groups: [groupId] })).groups[0]!
    if (group.groupState !== 'Dead') expectNoError(`Group ${groupId}`, group.errorCode, group.errorMessage)
    return group.members.map(({ memberMetadata }) => memberMetadata)
  })
}

/** Undefined during a rebalance, when the metadata is empty, and for a client with a format of its own. */
function subscriptionOf(metadata: Buffer): readonly string[] | undefined {
  try {
    // Every version begins as version 0 does, and some clients name a version whose fields they don't write.
    return decodeVersioned(ConsumerProtocolSubscription, Buffer.concat([Buffer.alloc(2), metadata.subarray(2)])).topics
  } catch {
    return undefined
  }
}
