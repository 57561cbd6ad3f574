import type { MetadataImage, PartitionImage, TopicImage } from '../../control-plane/metadata/index.ts'
import type { BrokerEpoch, BrokerId, LeaderEpoch, TopicPartition, Uuid } from '../../foundation/base/index.ts'
import type { TopicConfig } from '../../foundation/config/index.ts'
import type { Platform } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import type { LogManager, LogSpec, PartitionLog } from '../../storage/log/index.ts'
import type { LeaderLinksOptions } from './follower/leader-links.ts'
import type { WantedIsr } from './leader/in-sync-replicas.ts'
import type { AskForIsrs } from './leader/isr-changes.ts'
import type { TransactionMembership } from './leader/transaction-membership.ts'
import type { Partition } from './partition.ts'
import type { ReplicationQuotas } from './replication-quota.ts'
import type { LedPartition } from './service.ts'
import type { TieringOptions } from './tiering/tiered-replicas.ts'

/** The logs of this broker, as the replica manager needs them; `log/` implements it. */
export interface ReplicaLogs
  extends Pick<LogManager, 'delete' | 'setDeletionJudge' | 'removeDeletedFiles' | 'noteAssigned' | 'wasAssigned'> {
  get(topic: string, partition: number): PartitionLog | undefined
  /** Opens the partition's log or makes an empty one; a log of an older topic of the same name is removed first. */
  getOrCreate(spec: Required<LogSpec>): Promise<PartitionLog>
  isInDoubt?(topic: string, partition: number): boolean
  updateTopicConfigs(configs: ReadonlyMap<string, TopicConfig>, partitions: readonly TopicPartition[]): void
  /** Every partition with any files on this broker's disks. */
  partitions(): Iterable<TopicPartition>
}

/** Coordinators follow the leaderships of their internal topic. Called in the turn in which the change was published. */
export interface LeadershipListener {
  onLeader(partition: LedPartition): void
  onResigned(topic: string, partition: number, leaderEpoch: LeaderEpoch): void
  /** `gone` are all topics that have left the metadata. `deleted` leaves out those that it may have lost. */
  onTopicsDeleted(deleted: readonly TopicImage[], gone: readonly TopicImage[]): void
}

export interface ReplicaManagerOptions extends TieringOptions {
  readonly platform: Platform
  readonly logger: Logger
  readonly localId: BrokerId
  readonly logs: ReplicaLogs
  /** The topic's effective config as of `image`. */
  readonly topicConfig: (topic: string, image: MetadataImage) => TopicConfig
  /** This broker's epoch; undefined until it is registered. */
  readonly brokerEpoch: () => BrokerEpoch | undefined
  readonly askForIsrs: AskForIsrs
  /** `replica.lag.time.max.ms`. */
  readonly maxLagMs: number
  /** The limit of `SlowFollowers`; `maxLagMs` when left out. */
  readonly maxFollowerDelayMs?: number
  /** See `SlowFollowers`. Without it, producers are never slowed. */
  readonly leastProducerPart?: number
  readonly fetching: Pick<LeaderLinksOptions, 'listenerName' | 'security' | 'settings' | 'metrics'>
  readonly quotas: ReplicationQuotas
  /** Without it, transactional batches of clients are refused. */
  readonly membership?: TransactionMembership
  /** Called when a follower's fetch arrives. */
  readonly onFollowerFetch?: (replica: BrokerId, maxWaitMs: number) => void
  /** Called when a slow follower is removed from ISRs, and when it may return. */
  readonly onSlowFollower?: (replica: BrokerId, isSlow: boolean) => void
  /** Called for each led partition whose follower asks for retention. See `FullFollowers`. */
  readonly onFullFollower?: () => void
  /** See `ReplicaRepairs.onChange`. */
  readonly onReplicaChange?: (replica: HostedReplica) => void
  /** See `PushSender`. */
  readonly catchUpTurn?: (() => Promise<void> | undefined) | undefined
  /** Consumers may be sent to followers. */
  readonly hasFollowerReads?: boolean
  /** False for the partitions of other threads. */
  readonly owns?: ((topic: string, partition: number) => boolean) | undefined
}

/** A partition of the image with a replica on this broker, while its log opens and afterwards. */
export interface Hosted {
  readonly topic: string
  readonly topicId: Uuid
  config: TopicConfig
  image: PartitionImage
  /** Undefined while the log opens. */
  partition: Partition | undefined
  /** See `LogSpec.isNew`. */
  readonly isNew: boolean
  /** See `PartitionOptions.wasEmptied`. */
  readonly wasEmptied: boolean
  /** The last ISR that was requested and not refused. It outlives a failure of the log. */
  askedIsr: WantedIsr | undefined
  /** Settles when `partition` or `failure` is set. */
  readonly opened: Promise<void>
  failure: Error | undefined
}

export type HostedReplica = Readonly<Pick<Hosted, 'topic' | 'topicId' | 'image' | 'partition' | 'config' | 'failure'>>
