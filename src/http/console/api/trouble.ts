import { type BrokerId, counted, isUnderReplicated, listText, suggested, zeroUuid } from '../../../base/index.ts'
import {
  type ClusterDescription,
  diskAdvice,
  diskSpaceOf,
  type LogDir,
  missingVoteText,
  overloadedLeaderAdvice,
  overloadedLeaderText,
  quorumAdvice,
  type ReportedCondition,
  storageAdvice,
  type Wait,
} from '../../../client/index.ts'
import { isInternalTopic } from '../../../config/index.ts'
import { directoryOf, type MetadataImage, noLeader, type PartitionImage, standingOf } from '../../../metadata/index.ts'
import { copyCount, effectiveMinIsr } from '../../../replication/index.ts'

/** One cause of trouble, with everything that follows from it. */
export interface Cause {
  /** `Node 3 is down: 134 partitions have 2 of 3 replicas, 1 is offline` */
  readonly summary: string
  /** Clients fail because of it. */
  readonly isCritical: boolean
  /** Steps to take. Backticks enclose commands. */
  readonly advice: readonly string[]
  /** The affected topics. Those with offline partitions come first, internal ones last. */
  readonly topics: readonly AffectedTopic[]
}

interface AffectedTopic {
  readonly name: string
  readonly partitions: number[]
  /** Partitions that cannot be read or written. */
  offline: number
}

/** In the order in which they are shown. */
const faults = ['down', 'directory', 'leaderless', 'untrusted', 'stopping', 'behind'] as const
type Fault = (typeof faults)[number]

/** The nodes that have one fault, and the partitions that suffer from it. */
class Tally {
  readonly nodes = new Set<number>()
  /** Counts of partitions that have a leader, by a text such as `2 of 3`. */
  readonly byReplicas = new Map<string, number>()
  offline = 0
  /** Offline partitions with a replica on a working node, which an unclean election could choose. */
  electable = 0
  belowMinIsr = 0
  readonly #topics = new Map<string, AffectedTopic>()

  add(name: string, partition: number, isOffline: boolean): void {
    const topic = this.#topics.get(name) ?? { name, partitions: [], offline: 0 }
    this.#topics.set(name, topic)
    topic.partitions.push(partition)
    if (!isOffline) return
    topic.offline++
    this.offline++
  }

  get topics(): AffectedTopic[] {
    const rank = ({ name, offline }: AffectedTopic) => `${Number(offline === 0)}${Number(isInternalTopic(name))}${name}`
    return [...this.#topics.values()].sort((left, right) => (rank(left) < rank(right) ? -1 : 1))
  }
}

const causesByImage = new WeakMap<MetadataImage, readonly Cause[]>()

/** The trouble that the metadata shows. Each partition counts under one cause. `minIsr` is the node's own setting. */
export function metadataCauses(image: MetadataImage, minIsr: number): readonly Cause[] {
  const known = causesByImage.get(image)
  if (known !== undefined) return known
  const tallies = new Map(faults.map((fault) => [fault, new Tally()]))
  for (const { brokerId, fenced } of image.cluster.brokers()) if (fenced) tallies.get('down')!.nodes.add(brokerId)
  const minIsrIn = (kind: 'topic' | 'broker', name: string) => image.configs.of(kind, name).get('min.insync.replicas')
  for (const { name, partitions } of image.topics.all()) {
    for (const partition of partitions) {
      const { leader, isr, replicas, addingReplicas } = partition
      const isOffline = leader === noLeader
      if (!isOffline && !isUnderReplicated(partition)) continue
      const { fault, nodes } = blame(image, partition)
      const tally = tallies.get(fault)!
      for (const id of nodes) tally.nodes.add(id)
      tally.add(name, partition.partition, isOffline)
      if (isOffline) {
        if (replicas.some((id) => faultOf(image, partition, id) === undefined)) tally.electable++
        continue
      }
      const share = `${isr.length} of ${replicas.length - addingReplicas.length}`
      tally.byReplicas.set(share, (tally.byReplicas.get(share) ?? 0) + 1)
      const needed = minIsrIn('topic', name) ?? minIsrIn('broker', String(leader)) ?? minIsrIn('broker', '') ?? minIsr
      if (isr.length < effectiveMinIsr(Number(needed), copyCount(partition))) tally.belowMinIsr++
    }
  }
  const causes = [...tallies].flatMap(([fault, tally]) => (tally.nodes.size > 0 ? causeOf(fault, tally) : []))
  causesByImage.set(image, causes)
  return causes
}

function blame(image: MetadataImage, partition: PartitionImage): { fault: Fault; nodes: readonly BrokerId[] } {
  const { leader, isr, elr, replicas, addingReplicas } = partition
  const missing = replicas.filter((id) => !isr.includes(id) && !addingReplicas.includes(id))
  // An offline partition waits for a replica that has all its records.
  for (const suspects of leader === noLeader ? [[...isr, ...elr], missing] : [missing]) {
    for (const fault of faults) {
      const nodes = suspects.filter((id) => faultOf(image, partition, id) === fault)
      if (nodes.length > 0) return { fault, nodes }
    }
  }
  if (standingOf(partition, isr[0]!) === 'placeholder') return { fault: 'untrusted', nodes: replicas }
  return leader === noLeader ? { fault: 'leaderless', nodes: isr } : { fault: 'behind', nodes: missing }
}

function faultOf({ cluster }: MetadataImage, partition: PartitionImage, id: BrokerId): Fault | undefined {
  const broker = cluster.broker(id)
  if (broker === undefined || broker.fenced) return 'down'
  const directory = directoryOf(partition, id)
  if (directory !== zeroUuid && !broker.logDirs.includes(directory)) return 'directory'
  return broker.inControlledShutdown ? 'stopping' : undefined
}

function causeOf(fault: Fault, tally: Tally): Cause {
  const ids = [...tally.nodes].sort((left, right) => left - right)
  const { title, advice } = explain(fault, ids, tally)
  const effects = effectsText(tally)
  return {
    summary: effects === '' ? title : `${title}: ${effects}`,
    isCritical: tally.offline + tally.belowMinIsr > 0,
    advice: [...advice, ...(fault === 'untrusted' ? [] : offlineAdvice(tally))],
    topics: tally.topics,
  }
}

function explain(fault: Fault, ids: readonly number[], { offline }: Tally): { title: string; advice: string[] } {
  const isOne = ids.length === 1
  const nodes = `${isOne ? 'node' : 'nodes'} ${listText(ids)}`
  const subject = `N${nodes.slice(1)}`
  const [are, id] = isOne ? ['is', ids[0]!] : ['are', 'ID']
  switch (fault) {
    case 'down':
      return {
        title: `${subject} ${are} down`,
        advice: [
          `Start ${nodes}. Replicas catch up by themselves${offline > 0 ? ', and offline partitions come back' : ''}.`,
          'If the process is running, `rookery health` on its machine says why it does not join.',
          `If a machine is lost, start a new one with the same node id and an empty data directory. If it had a vote, run \`${suggested`rookery quorum add-voter ${id} --replace`}\`. The runbook "Replace a dead machine" in the manual has all steps.`,
        ],
      }
    case 'directory':
      return { title: `A log directory of ${nodes} has failed`, advice: directoryAdvice }
    case 'leaderless':
      return { title: `${subject} cannot lead`, advice: [`Check that the disk is not full. ${storageAdvice}.`] }
    case 'untrusted':
      return {
        title: 'No replica is known to have all records',
        advice: ['The longest log leads once all are compared. If one is damaged, the election may wait for you.'],
      }
    case 'stopping':
      return {
        title: `${subject} ${are} shutting down`,
        advice: ['Wait until all replicas are in sync before you stop another node.'],
      }
    case 'behind':
      return {
        title: `${subject} ${are} behind`,
        advice: [
          'After a restart this passes by itself. Do not stop another node meanwhile.',
          `If it lasts, check the disk, the network and the log of ${nodes}. \`rookery rebalance\` spreads uneven load.`,
        ],
      }
  }
}

const directoryAdvice = [
  "The node's log names the error. Repair the disk and restart the node.",
  'To give the directory up, remove it from `log.dirs`. Its partitions are then copied from other replicas. Keep the disk if a partition is offline: it may hold the only copy.',
]

function offlineAdvice({ offline, electable }: Tally): string[] {
  const advice: string[] = []
  if (electable > 0)
    advice.push(
      'As a last resort, `rookery leaders elect --unclean` lets a replica that is out of sync lead. The records that it lacks are lost.',
    )
  if (offline > electable)
    advice.push(
      `${counted(offline - electable, 'offline partition has', 'offline partitions have')} no working replica. Keep the data directory: it holds the only copy.`,
    )
  return advice
}

/** `134 partitions have 2 of 3 replicas, 1 is offline` */
function effectsText({ byReplicas, offline, belowMinIsr }: Tally): string {
  const effects: (readonly [count: number, one: string, many: string])[] = [
    ...[...byReplicas]
      .sort(([, left], [, right]) => right - left)
      .map(([share, count]) => [count, `has ${share} replicas`, `have ${share} replicas`] as const),
    [belowMinIsr, 'of them rejects writes with acks=all', 'of them reject writes with acks=all'],
    [offline, 'is offline', 'are offline'],
  ]
  return effects
    .filter(([count]) => count > 0)
    .map(([count, one, many], index) =>
      index === 0 ? counted(count, `partition ${one}`, `partitions ${many}`) : counted(count, one, many),
    )
    .join(', ')
    .replace(/\B(?=(?:\d{3})+\b)/g, ',') // `toLocaleString` would load the locale data into the broker
}

/** The controller's reason for partitions that wait for an operator. The metadata shows which brokers are down. */
export function waitCauses(waits: readonly Wait[]): Cause[] {
  return waits
    .filter(({ needsOperator }) => needsOperator)
    .map(({ summary, advice, partitions }) => {
      const tally = new Tally()
      for (const { topic, partition } of partitions) tally.add(topic, partition, true)
      return { summary, isCritical: true, advice: advice.map((text) => `${text}.`), topics: tally.topics }
    })
}

export function conditionCause({ summary, isCritical, advice }: ReportedCondition): Cause {
  return { summary, isCritical, advice: [`${advice}.`], topics: [] }
}

/** The trouble that only asking the other nodes shows. */
export function probedCauses(
  { quorumFault, nodes, downNodes, nodesWithoutVote, overloadedLeader, partitions }: ClusterDescription,
  image: MetadataImage,
): Cause[] {
  const causes: Cause[] = []
  if (quorumFault !== null) {
    causes.push({ summary: quorumFault, isCritical: true, advice: sentences(quorumAdvice), topics: [] })
  }
  // `metadataCauses` reports the fenced brokers. Without a majority, a dead broker is never fenced.
  const isFenced = (id: number) => image.cluster.broker(id as BrokerId)?.fenced === true
  const unreachable = nodes.filter(({ id, fault }) => fault !== null && !isFenced(id))
  for (const { id, host, port } of unreachable) {
    const advice = [`Start node ${id}. If it is running, check that the other nodes can connect to ${host}:${port}.`]
    causes.push({ summary: `Node ${id} cannot be reached`, isCritical: true, advice, topics: [] })
  }
  for (const id of downNodes) {
    if (isFenced(id) || unreachable.some((node) => node.id === id)) continue
    const advice = [
      `Start node ${id}. If its machine is lost, \`${suggested`rookery quorum remove-voter ${id}`}\` removes its vote.`,
    ]
    causes.push({
      summary: `Node ${id} is down: the metadata quorum lacks a voter`,
      isCritical: false,
      advice,
      topics: [],
    })
  }
  for (const { summary, advice } of nodesWithoutVote.map(missingVoteText)) {
    causes.push({ summary, isCritical: false, advice: [`${advice}.`], topics: [] })
  }
  if (overloadedLeader !== null) {
    const summary = overloadedLeaderText(overloadedLeader)
    causes.push({ summary, isCritical: false, advice: [`${overloadedLeaderAdvice}.`], topics: [] })
  }
  for (const [errorName, failed] of Map.groupBy(partitions.failed, (each) => each.errorName)) {
    const tally = new Tally()
    for (const { partition: name } of failed) {
      const [, topic = '', partition = ''] = /^(.*)-(\d+)$/.exec(name) ?? []
      tally.add(topic, Number(partition), true)
      tally.nodes.add(image.topics.byName(topic)?.partitions[Number(partition)]?.leader ?? noLeader)
    }
    const leaders = [...tally.nodes].filter((id) => id !== noLeader).sort((left, right) => left - right)
    const where = leaders.length === 0 ? '' : ` on ${leaders.length === 1 ? 'node' : 'nodes'} ${listText(leaders)}`
    const isStorage = errorName === 'KAFKA_STORAGE_ERROR'
    causes.push({
      summary: `${isStorage ? 'A disk or a log has failed' : errorName}${where}: ${counted(failed.length, 'partition', 'partitions')} cannot be read`,
      isCritical: true,
      advice: [
        isStorage
          ? `${storageAdvice}.`
          : "This passes when a leader has opened its log. If it lasts, see the leader's log.",
      ],
      topics: tally.topics,
    })
  }
  return causes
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
