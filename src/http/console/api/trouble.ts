import { copyCount, effectiveMinIsr } from '../../../broker/replication/index.ts'
import {
  type Cause,
  type ClusterDescription,
  causesOf,
  diskAdvice,
  diskSpaceOf,
  downVoterCause,
  type Fault,
  type LogDir,
  missingVoteText,
  offlineTopics,
  overloadedLeaderAdvice,
  overloadedLeaderText,
  quorumAdvice,
  type ReportedCondition,
  type UnhealthyPartition,
  unreadableAdvice,
  type Wait,
} from '../../../client/engine/index.ts'
import {
  directoryOf,
  type MetadataImage,
  noLeader,
  type PartitionImage,
  replicaStateOf,
} from '../../../control-plane/metadata/index.ts'
import { type BrokerId, counted, isUnderReplicated, listText, zeroUuid } from '../../../foundation/base/index.ts'
import { derivedMinInSync } from '../../../foundation/config/index.ts'

const causesByImage = new WeakMap<MetadataImage, readonly Cause[]>()

/** The trouble that the metadata shows. `minIsr` is the node's own setting, or null if it is derived. */
export function metadataCauses(image: MetadataImage, minIsr: number | null): readonly Cause[] {
  const known = causesByImage.get(image)
  if (known !== undefined) return known
  const fenced = [...image.cluster.brokers()].flatMap(({ brokerId, fenced }) => (fenced ? brokerId : []))
  const causes = causesOf(fenced, unhealthyPartitions(image, minIsr))
  causesByImage.set(image, causes)
  return causes
}

function* unhealthyPartitions(image: MetadataImage, minIsr: number | null): Generator<UnhealthyPartition> {
  const minIsrIn = (kind: 'topic' | 'broker', name: string) => image.configs.of(kind, name).get('min.insync.replicas')
  for (const { name, partitions } of image.topics.all()) {
    for (const partition of partitions) {
      const { leader, isr } = partition
      if (leader !== noLeader && !isUnderReplicated(partition)) continue
      const needed = minIsrIn('topic', name) ?? minIsrIn('broker', String(leader)) ?? minIsrIn('broker', '') ?? minIsr
      yield {
        ...partition,
        topic: name,
        isOffline: leader === noLeader,
        isBelowMinIsr:
          isr.length < effectiveMinIsr(Number(needed ?? derivedMinInSync(partition)), copyCount(partition)),
        isUntrusted: replicaStateOf(partition, isr[0]!) === 'placeholder',
        faultOf: (id) => faultOf(image, partition, id as BrokerId),
      }
    }
  }
}

function faultOf({ cluster }: MetadataImage, partition: PartitionImage, id: BrokerId): Fault | undefined {
  const broker = cluster.broker(id)
  if (broker === undefined || broker.fenced) return 'down'
  const directory = directoryOf(partition, id)
  if (directory !== zeroUuid && !broker.logDirs.includes(directory)) return 'directory'
  return broker.inControlledShutdown ? 'stopping' : undefined
}

/** The controller's reason for partitions that wait for an operator. The metadata shows which brokers are down. */
export function waitCauses(waits: readonly Wait[]): Cause[] {
  return waits
    .filter(({ needsOperator }) => needsOperator)
    .map(({ summary, advice, partitions }) => ({
      summary,
      isCritical: true,
      advice: sentences(advice),
      topics: offlineTopics(partitions),
    }))
}

export function conditionCause({ summary, isCritical, advice }: ReportedCondition): Cause {
  return { summary, isCritical, advice: [`${advice}.`], topics: [] }
}

/** The trouble that only asking the other nodes shows. */
export function probedCauses(
  { quorumFault: quorumProblem, nodes, downNodes, nodesWithoutVote, partitions }: ClusterDescription,
  image: MetadataImage,
): Cause[] {
  const causes: Cause[] = []
  if (quorumProblem !== null) {
    causes.push({ summary: quorumProblem, isCritical: true, advice: sentences(quorumAdvice), topics: [] })
  }
  // `metadataCauses` reports the fenced brokers. Without a majority, a dead broker is never fenced.
  const isFenced = (id: number) => image.cluster.broker(id as BrokerId)?.fenced === true
  const unreachable = nodes.filter(({ id, fault }) => fault !== null && !isFenced(id))
  for (const { id, host, port } of unreachable) {
    const advice = [`Start node ${id}. If it is running, check that the other nodes can connect to ${host}:${port}.`]
    causes.push({ summary: `Node ${id} cannot be reached`, isCritical: true, advice, topics: [] })
  }
  for (const id of downNodes) {
    if (!isFenced(id) && !unreachable.some((node) => node.id === id)) causes.push(downVoterCause(id))
  }
  for (const { summary, advice } of nodesWithoutVote.map(missingVoteText)) {
    causes.push({ summary, isCritical: false, advice: [`${advice}.`], topics: [] })
  }
  for (const [errorName, failed] of Map.groupBy(partitions.failed, (each) => each.errorName)) {
    const topicPartitions = failed.map(({ partition: name }) => {
      const [, topic = '', partition = ''] = /^(.*)-(\d+)$/.exec(name) ?? []
      return { topic, partition: Number(partition) }
    })
    const ids = topicPartitions.map(
      ({ topic, partition }) => image.topics.byName(topic)?.partitions[partition]?.leader ?? noLeader,
    )
    const leaders = [...new Set(ids)].filter((id) => id !== noLeader).sort((left, right) => left - right)
    const where = leaders.length === 0 ? '' : ` on ${leaders.length === 1 ? 'node' : 'nodes'} ${listText(leaders)}`
    const isStorage = errorName === 'KAFKA_STORAGE_ERROR'
    causes.push({
      summary: `${isStorage ? 'A disk or a log has failed' : errorName}${where}: ${counted(failed.length, 'partition', 'partitions')} cannot be read`,
      isCritical: true,
      advice: sentences([unreadableAdvice(failed)]),
      topics: offlineTopics(topicPartitions),
    })
  }
  return causes
}

export function remarksOf({ overloadedLeader }: ClusterDescription): Cause[] {
  if (overloadedLeader === null) return []
  const summary = overloadedLeaderText(overloadedLeader)
  return [{ summary, isCritical: false, advice: [`${overloadedLeaderAdvice}.`], topics: [] }]
}

function sentences(advice: readonly string[]): string[] {
  return advice.map((each) => `${each}.`)
}

/** Undefined if the broker does not tell its space. */
export function spaceOf({
  freeBytes,
  totalBytes,
}: Pick<LogDir, 'freeBytes' | 'totalBytes'>): ReturnType<typeof diskSpaceOf> | undefined {
  return freeBytes === null || totalBytes === null ? undefined : diskSpaceOf(freeBytes, totalBytes)
}

export function diskCauses(
  directories: readonly (Omit<LogDir, 'replicas'> & { readonly brokerId: number })[],
): Cause[] {
  const low = directories.filter((each) => (spaceOf(each) ?? 'enough') !== 'enough')
  return [...Map.groupBy(low, ({ brokerId }) => brokerId)].map(([brokerId, own]) => ({
    summary: `Node ${brokerId} is low on disk space: ${own.map((each) => `${Math.floor((100 * each.freeBytes!) / each.totalBytes!)}% free in ${each.path}`).join(', ')}`,
    isCritical: own.some((each) => spaceOf(each) === 'critical'),
    advice: sentences(diskAdvice),
    topics: [],
  }))
}
