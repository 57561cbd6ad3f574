import {
  boolean,
  declareKeys,
  double,
  enumOf,
  int,
  type Key,
  list,
  long,
  maxLong,
  noRecordLimitBytes,
  type ValuesOf,
} from './keys.ts'
import { mirrorTopicKeys } from './mirror-keys.ts'
import { scheduleTopicKeys } from './schedule-keys.ts'
import { schemaTopicKeys } from './schema-registry-keys.ts'

/** A broker's key that a topic takes its value from when it has none of its own. */
export interface BrokerSynonym {
  readonly name: string
  /** Multiplies the broker's number: 3,600,000 where it is in hours. */
  readonly factor: number
}

/** A broker's names for `key`, from the one that counts most; empty when it has none. */
export function brokerSynonymsOf(key: Key<unknown>): readonly BrokerSynonym[] {
  return synonyms.get(key.name) ?? []
}

/** `partition:broker` */
const throttledReplica = /^\d{1,10}:\d{1,10}$/
/** Every replica of the topic; stands alone. */
const everyReplica = '*'

/** Whether a list of throttled replicas names the one that `brokerId` has of `partition`. */
export function isThrottledReplica(replicas: readonly string[], partition: number, brokerId: number): boolean {
  if (replicas.length === 0) return false
  return replicas.some((each) => {
    if (each === everyReplica) return true
    const colon = each.indexOf(':')
    return Number(each.slice(0, colon)) === partition && Number(each.slice(colon + 1)) === brokerId
  })
}

/** `name` and its synonyms, such as the same setting in other units, strongest first. */
export function equivalentBrokerKeys(name: string): readonly string[] {
  for (const group of synonyms.values()) {
    if (group.length > 1 && group.some((synonym) => synonym.name === name)) return group.map((synonym) => synonym.name)
  }
  return [name]
}

/**
 * Every key of a topic in Kafka 4.3, with its type, limits and default. Rookery acts on those that `TopicConfig` lists;
 * the others are kept and answered, so that a client that reads all of them and writes them back loses nothing.
 */
export const topicKeys = declareKeys({
  cleanupPolicy: list('cleanup.policy', {
    default: ['delete'],
    oneOf: ['compact', 'delete'],
    repeats: true,
    doc: 'The cleanup policy: delete removes old segments, and compact keeps only the last record of each key',
  }),
  compressionGzipLevel: int('compression.gzip.level', {
    default: -1,
    min: -1,
    max: 9,
    except: 0,
    doc: 'The gzip compression level',
  }),
  compressionLz4Level: int('compression.lz4.level', { default: 9, min: 1, max: 17, doc: 'The lz4 compression level' }),
  compressionType: enumOf('compression.type', {
    default: 'producer',
    oneOf: ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'],
    doc: 'The codec of stored records; producer keeps the codec that the producer used',
  }),
  compressionZstdLevel: int('compression.zstd.level', {
    default: 3,
    min: -131_072,
    max: 22,
    doc: 'The zstd compression level',
  }),
  deleteRetentionMs: long('delete.retention.ms', {
    default: 86_400_000,
    min: 0,
    doc: 'How long compaction keeps a tombstone',
  }),
  errorsDeadLetterQueueGroupEnable: boolean('errors.deadletterqueue.group.enable', {
    default: false,
    doc: 'Allows share groups to write their dead letters to this topic',
  }),
  fileDeleteDelayMs: long('file.delete.delay.ms', {
    default: 60_000,
    min: 0,
    doc: 'The delay before an unused segment file is deleted from disk',
  }),
  flushMessages: long('flush.messages', {
    default: 1,
    kafkaDefault: maxLong,
    min: 1,
    doc: 'At 1 every acknowledged record is synced to disk before the response; at any other value syncing is in the background',
  }),
  flushMs: long('flush.ms', { default: maxLong, min: 0, doc: 'The maximum time before a record is synced to disk' }),
  followerReplicationThrottledReplicas: list('follower.replication.throttled.replicas', {
    default: [],
    elements: throttledReplica,
    alone: everyReplica,
    doc: 'Replicas whose fetching is throttled, each as partition:broker, or *',
  }),
  indexIntervalBytes: int('index.interval.bytes', {
    default: 4096,
    min: 0,
    doc: 'The bytes of records between two index entries',
  }),
  internalSegmentBytes: int('internal.segment.bytes', {
    default: null,
    min: 1,
    internal: true,
    doc: 'Overrides segment.bytes and may be smaller; for tests',
  }),
  leaderReplicationThrottledReplicas: list('leader.replication.throttled.replicas', {
    default: [],
    elements: throttledReplica,
    alone: everyReplica,
    doc: 'Replicas that the leader throttles, each as partition:broker, or *',
  }),
  localRetentionBytes: long('local.retention.bytes', {
    default: -2,
    min: -2,
    doc: 'A tiered partition deletes uploaded segments from disk while it has more than this there; -2 means retention.bytes',
  }),
  localRetentionMs: long('local.retention.ms', {
    default: -2,
    min: -2,
    doc: 'A tiered partition deletes an uploaded segment from disk when it is older than this; -2 means retention.ms',
  }),
  maxCompactionLagMs: long('max.compaction.lag.ms', {
    default: maxLong,
    min: 1,
    doc: 'A record older than this is compacted regardless of the ratio',
  }),
  maxDecompressedMessageBytes: int('max.decompressed.message.bytes', {
    default: noRecordLimitBytes,
    min: 1,
    max: noRecordLimitBytes,
    doc: 'The maximum size of one record in a compressed batch, after decompression. Stored records are not affected',
  }),
  maxMessageBytes: int('max.message.bytes', {
    default: 1_048_588,
    min: 0,
    doc: 'The maximum size of a record batch, after compression',
  }),
  messageTimestampAfterMaxMs: long('message.timestamp.after.max.ms', {
    default: 3_600_000,
    min: 0,
    doc: 'A record whose timestamp is further in the future than this is rejected',
  }),
  messageTimestampBeforeMaxMs: long('message.timestamp.before.max.ms', {
    default: maxLong,
    min: 0,
    doc: 'A record whose timestamp is further in the past than this is rejected',
  }),
  messageTimestampType: enumOf('message.timestamp.type', {
    default: 'CreateTime',
    oneOf: ['CreateTime', 'LogAppendTime'],
    doc: 'The timestamp of a record: CreateTime (set by the producer) or LogAppendTime (set by the broker)',
  }),
  minCleanableDirtyRatio: double('min.cleanable.dirty.ratio', {
    default: 0.5,
    min: 0,
    max: 1,
    doc: 'A log is compacted when the uncompacted share of it reaches this ratio',
  }),
  minCompactionLagMs: long('min.compaction.lag.ms', {
    default: 0,
    min: 0,
    doc: 'A record younger than this is not compacted',
  }),
  minInsyncReplicas: int('min.insync.replicas', {
    default: 1,
    min: 1,
    doc: 'A write with acks=all is rejected while fewer replicas than this are in sync. If nobody has set it, it is 2 for a partition with three or more replicas',
  }),
  preallocate: boolean('preallocate', { default: false, doc: 'Preallocates the full size of a new segment on disk' }),
  remoteCopyLagBytes: long('remote.copy.lag.bytes', {
    default: -1,
    min: -1,
    doc: 'Ends the delay of remote.copy.lag.ms once this many bytes follow a segment; -1 means local.retention.bytes',
  }),
  remoteCopyLagMs: long('remote.copy.lag.ms', {
    default: 0,
    min: -1,
    doc: "Delays a segment's upload until its newest record is this old; -1 means local.retention.ms",
  }),
  remoteLogCopyDisable: boolean('remote.log.copy.disable', {
    default: false,
    doc: 'Stops the uploads of a tiered topic. Uploaded records are still read, and still expire',
  }),
  remoteLogDeleteOnDisable: boolean('remote.log.delete.on.disable', {
    default: false,
    doc: 'Allows remote.storage.enable=false on a tiered topic, which deletes all its uploaded records',
  }),
  remoteStorageEnable: boolean('remote.storage.enable', {
    default: false,
    doc: "Keeps the topic's old records in the brokers' remote.log.storage.url",
  }),
  retentionBytes: long('retention.bytes', {
    default: -1,
    doc: 'The oldest segments are deleted while a partition is larger than this; -1 means no limit',
  }),
  retentionMs: long('retention.ms', {
    default: 604_800_000,
    min: -1,
    doc: 'A segment is deleted when its newest record is older than this. If its records were that old when they were written, it counts from its last write. -1 means never',
  }),
  segmentBytes: int('segment.bytes', {
    default: 1_073_741_824,
    min: 1_048_576,
    doc: 'The maximum size of a segment; a new segment is rolled before it is exceeded',
  }),
  segmentIndexBytes: int('segment.index.bytes', {
    default: 10_485_760,
    min: 4,
    doc: 'The maximum size of an index; a full index rolls its segment',
  }),
  segmentJitterMs: long('segment.jitter.ms', {
    default: 0,
    min: 0,
    doc: 'The maximum random time subtracted from segment.ms',
  }),
  segmentMs: long('segment.ms', { default: 604_800_000, min: 1, doc: 'A segment is rolled at this age' }),
  uncleanLeaderElectionEnable: boolean('unclean.leader.election.enable', {
    default: false,
    doc: 'Allows an out-of-sync replica to become leader when no in-sync replica is left, which loses records',
  }),
  ...schemaTopicKeys,
  ...mirrorTopicKeys,
  ...scheduleTopicKeys,
})

/** The typed value of every key of a topic. */
export type TopicValues = ValuesOf<typeof topicKeys>

const minuteMs = 60_000
const hourMs = 3_600_000

const synonyms: ReadonlyMap<string, readonly BrokerSynonym[]> = new Map([
  ['cleanup.policy', same('log.cleanup.policy')],
  ['compression.gzip.level', same('compression.gzip.level')],
  ['compression.lz4.level', same('compression.lz4.level')],
  ['compression.type', same('compression.type')],
  ['compression.zstd.level', same('compression.zstd.level')],
  ['delete.retention.ms', same('log.cleaner.delete.retention.ms')],
  ['file.delete.delay.ms', same('log.segment.delete.delay.ms')],
  ['flush.messages', same('log.flush.interval.messages')],
  ['flush.ms', same('log.flush.interval.ms', 'log.flush.scheduler.interval.ms')],
  ['index.interval.bytes', same('log.index.interval.bytes')],
  ['local.retention.bytes', same('log.local.retention.bytes')],
  ['local.retention.ms', same('log.local.retention.ms')],
  ['max.compaction.lag.ms', same('log.cleaner.max.compaction.lag.ms')],
  ['max.decompressed.message.bytes', same('max.decompressed.message.bytes')],
  ['max.message.bytes', same('message.max.bytes')],
  ['message.timestamp.after.max.ms', same('log.message.timestamp.after.max.ms')],
  ['message.timestamp.before.max.ms', same('log.message.timestamp.before.max.ms')],
  ['message.timestamp.type', same('log.message.timestamp.type')],
  ['min.cleanable.dirty.ratio', same('log.cleaner.min.cleanable.ratio')],
  ['min.compaction.lag.ms', same('log.cleaner.min.compaction.lag.ms')],
  ['min.insync.replicas', same('min.insync.replicas')],
  ['preallocate', same('log.preallocate')],
  ['retention.bytes', same('log.retention.bytes')],
  [
    'retention.ms',
    [
      { name: 'log.retention.ms', factor: 1 },
      { name: 'log.retention.minutes', factor: minuteMs },
      { name: 'log.retention.hours', factor: hourMs },
    ],
  ],
  ['segment.bytes', same('log.segment.bytes')],
  ['segment.index.bytes', same('log.index.size.max.bytes')],
  [
    'segment.jitter.ms',
    [
      { name: 'log.roll.jitter.ms', factor: 1 },
      { name: 'log.roll.jitter.hours', factor: hourMs },
    ],
  ],
  [
    'segment.ms',
    [
      { name: 'log.roll.ms', factor: 1 },
      { name: 'log.roll.hours', factor: hourMs },
    ],
  ],
  ['unclean.leader.election.enable', same('unclean.leader.election.enable')],
])

function same(...names: readonly string[]): readonly BrokerSynonym[] {
  return names.map((name) => ({ name, factor: 1 }))
}
