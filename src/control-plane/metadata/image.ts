import {
  type BrokerEpoch,
  type BrokerId,
  type LeaderEpoch,
  type PartitionEpoch,
  type ProducerId,
  suggested,
  type Uuid,
  zeroUuid,
} from '../../foundation/base/index.ts'
import {
  type ConfigResourceType,
  type Endpoint,
  groupVersion,
  type LeaderRecoveryState,
  metadataVersion,
  type SupportedFeature,
  scheduleVersion,
  transactionVersion,
} from './records.ts'
import type { SecurityImage } from './security.ts'

/**
 * All metadata as of one entry of the metadata log. Immutable: a change makes a new image that shares what stayed the
 * same, at a cost in proportion to the change.
 */
export interface MetadataImage {
  /** Index of the last log entry that is in it; 0 when empty. */
  readonly index: number
  /** Term of that entry. */
  readonly term: number
  /** '' until the first entry of the cluster's log names it. */
  readonly clusterId: string
  readonly cluster: ClusterImage
  readonly topics: TopicsImage
  readonly configs: ConfigsImage
  readonly security: SecurityImage
  /** Feature levels by name. Their epoch, for clients, is `index`. */
  readonly features: ReadonlyMap<string, number>
  /** Every producer id below this was handed out. */
  readonly nextProducerId: ProducerId
  /** The estimated memory of topics and settings. */
  readonly sizeBytes: number
}

/** False while the cluster may have nodes that would copy transactional records without tracking their transactions. */
export function hasTransactions({ features }: MetadataImage): boolean {
  return (features.get(transactionVersion.feature) ?? 0) > 0
}

/** The reason why users, ACLs and quotas cannot be stored yet, if any. */
export function securityLevelFault({ features }: MetadataImage): string | undefined {
  const { feature, security } = metadataVersion
  if ((features.get(feature) ?? 0) >= security) return undefined
  return `Users, ACLs and quotas need ${feature} ${security}: upgrade every node, then run ${suggested`rookery features upgrade ${feature}`}. ZooKeeper mode does not support them`
}

/** The reason why `subject` cannot be used while `feature` is below `level`, if it is. */
export function featureFault(
  { features }: Pick<MetadataImage, 'features'>,
  subject: string,
  feature: string,
  level: number,
): string | undefined {
  if ((features.get(feature) ?? 0) >= level) return undefined
  return `${subject} need ${feature} ${level}: upgrade every node, then run ${suggested`rookery features upgrade ${feature}`}`
}

/** The reason why the settings of groups cannot be stored yet, if any. */
export function groupSettingsFault(image: MetadataImage): string | undefined {
  // ZooKeeper mode has the new groups at a lower metadata.version, because it cannot store the records of level 3.
  if (image.features.has(groupVersion.feature)) return undefined
  return featureFault(image, 'Group settings', metadataVersion.feature, metadataVersion.groupSettings)
}

/** The reason why a topic cannot be a schedule topic yet, if any. */
export function scheduleFault(image: MetadataImage): string | undefined {
  const subject = 'Schedule topics'
  return (
    featureFault(image, subject, scheduleVersion.feature, 1) ??
    featureFault(image, subject, transactionVersion.feature, 1)
  )
}

/** The reason why jobs cannot be unique or tracked yet, and a group cannot be paused or limited, if any. */
export function jobIdsFault(image: MetadataImage): string | undefined {
  const subject = 'Unique and tracked jobs, kept records, and the pause and limits of a group'
  return featureFault(image, subject, scheduleVersion.feature, scheduleVersion.jobIds)
}

/** The reason why controllers cannot be unregistered yet, if any. */
export function controllerRemovalFault(image: MetadataImage): string | undefined {
  const subject = 'Requests to unregister a controller'
  return featureFault(image, subject, metadataVersion.feature, metadataVersion.controllerRemoval)
}

/** The reason why an append cannot have a condition yet, if any. */
export function conditionalAppendFault(image: MetadataImage): string | undefined {
  return featureFault(image, 'Conditional appends', metadataVersion.feature, metadataVersion.conditionalAppend)
}

/**
 * Part of a broker's registration in ZooKeeper mode, where `metadata.version` never rises: the broker reports its logs as at
 * `metadataVersion.replicaReports`. It never gets a level, so a broker of an earlier release can still join.
 */
export const logReportsFeature: SupportedFeature = { name: 'rookery.log.reports', minLevel: 0, maxLevel: 1 }

/** As `conditionalAppendFault`, for copied batches. They also work in ZooKeeper mode, once no broker is of release 0.5 or older. */
export function copiedAppendFault(image: MetadataImage): string | undefined {
  return electsByLength(image) ? undefined : conditionalAppendFault(image)
}

/** True if every broker reports its logs, so that an election can wait for them. */
export function electsByLength({ features, cluster }: MetadataImage): boolean {
  if ((features.get(metadataVersion.feature) ?? 0) >= metadataVersion.replicaReports) return true
  const reports = (broker: BrokerImage) => broker.features.some(({ name }) => name === logReportsFeature.name)
  return cluster.size > 0 && [...cluster.brokers()].every(reports)
}

/** True if any controller would understand a broker's reports, even below their feature level, as in ZooKeeper mode. */
export function takesReplicaReports(image: MetadataImage): boolean {
  const { feature, replicaReports } = metadataVersion
  const supports = ({ features }: BrokerImage | ControllerImage) =>
    features.some(({ name, maxLevel }) => name === feature && maxLevel >= replicaReports)
  return electsByLength(image) || [...image.cluster.brokers(), ...image.cluster.controllers()].every(supports)
}

/** Part of the registration of a node that reads `PartitionChange.leaderEpoch`. It never gets a level. */
export const epochJumpFeature: SupportedFeature = { name: 'rookery.epoch.jumps', minLevel: 0, maxLevel: 1 }

/** True if all voters are registered, and every registered node has `epochJumpFeature`. `registering` replaces its earlier run. */
export function readsEpochJumps(
  { cluster }: MetadataImage,
  voterIds: readonly number[],
  registering?: Pick<BrokerImage, 'brokerId' | 'features'>,
): boolean {
  const brokers = [...cluster.brokers()].filter(({ brokerId }) => brokerId !== registering?.brokerId)
  const nodes = [...brokers, ...(registering ? [registering] : []), ...cluster.controllers()]
  const ids = nodes.map((node): number => ('brokerId' in node ? node.brokerId : node.controllerId))
  return (
    voterIds.every((id) => ids.includes(id)) &&
    nodes.every(({ features }) => features.some(({ name }) => name === epochJumpFeature.name))
  )
}

export interface ClusterImage {
  readonly size: number
  broker(brokerId: BrokerId): BrokerImage | undefined
  /** In the order of their ids. */
  brokers(): Iterable<BrokerImage>
  /** Registered controllers, ordered by id. */
  controllers(): Iterable<ControllerImage>
}

export interface BrokerImage {
  readonly brokerId: BrokerId
  readonly incarnationId: Uuid
  readonly brokerEpoch: BrokerEpoch
  readonly endpoints: readonly Endpoint[]
  readonly rack: string | null
  /** Those of its log directories that work. */
  readonly logDirs: readonly Uuid[]
  readonly fenced: boolean
  readonly inControlledShutdown: boolean
  readonly features: readonly SupportedFeature[]
}

export interface ControllerImage {
  readonly controllerId: BrokerId
  readonly incarnationId: Uuid
  readonly endpoints: readonly Endpoint[]
  readonly features: readonly SupportedFeature[]
}

export interface TopicsImage {
  readonly size: number
  byName(name: string): TopicImage | undefined
  byId(topicId: Uuid): TopicImage | undefined
  /** In no particular order. Lazy: it may be walked a piece in each turn of the event loop. */
  all(): Iterable<TopicImage>
  /** Topics with a replica on the broker. The cost is proportional to the result. */
  onBroker(brokerId: BrokerId): Iterable<TopicImage>
  /** Partitions that the broker leads; costs the partitions of the topics on it. */
  ledBy(brokerId: BrokerId): readonly { readonly topic: TopicImage; readonly partition: PartitionImage }[]
  /** Another topic whose name is the same once '.' and '_' are not told apart, as in Kafka's names of metrics. */
  collidingWith(name: string): string | undefined
}

export interface TopicImage {
  readonly name: string
  readonly topicId: Uuid
  /** By partition index, dense from 0. */
  readonly partitions: readonly PartitionImage[]
}

export interface PartitionImage {
  readonly partition: number
  /** In order of preference; while a reassignment runs, those that are added and those that are removed too. */
  readonly replicas: readonly BrokerId[]
  /** Never empty. */
  readonly isr: readonly BrokerId[]
  /** `noLeader` (-1) when there is none. */
  readonly leader: BrokerId
  readonly leaderEpoch: LeaderEpoch
  readonly partitionEpoch: PartitionEpoch
  /** Replicas of a running reassignment that were not replicas before it; empty when none runs. */
  readonly addingReplicas: readonly BrokerId[]
  /** Replicas that go when the running reassignment is complete. */
  readonly removingReplicas: readonly BrokerId[]
  /**
   * Eligible leader replicas (KIP-966): they left the ISR while it was below min.insync.replicas, where the high
   * watermark stands still, so they hold all that was acknowledged. None is in the ISR.
   */
  readonly elr: readonly BrokerId[]
  /**
   * Begins with the last leader, while there is none. While several replicas are outside ISR and ELR, it goes on with
   * those that left them, the latest first. A replica that is not listed left before those that are.
   */
  readonly lastKnownElr: readonly BrokerId[]
  readonly leaderRecoveryState: LeaderRecoveryState
  /** The log directory of each replica, `zeroUuid` where it is not known; empty when none is. See `directoryOf`. */
  readonly directories: readonly Uuid[]
}

/** Log directory of the replica on `brokerId`, or `zeroUuid` if unknown. */
export function directoryOf({ replicas, directories }: PartitionImage, brokerId: BrokerId): Uuid {
  return directories[replicas.indexOf(brokerId)] ?? zeroUuid
}

export interface ConfigsImage {
  /** Keys set on one resource itself; empty when none are. */
  of(resourceType: ConfigResourceType, resourceName: string): ReadonlyMap<string, string>
  /** The groups that have settings, whether or not they exist. Scans all resources. */
  groupIds(): readonly string[]
}
