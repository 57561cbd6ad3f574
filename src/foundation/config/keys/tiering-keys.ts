import { isTrue } from '../../base/index.ts'
import { boolean, int, long, maxLong, string } from './keys.ts'

/** The broker's keys for tiered storage (KIP-405). */
export const tieringKeys = {
  remoteLogStorageSystemEnable: boolean('remote.log.storage.system.enable', {
    default: false,
    doc: 'Allows tiered topics, which keep their old records in remote.log.storage.url. Every broker needs it',
  }),
  remoteLogStorageUrl: string('remote.log.storage.url', {
    default: null,
    doc: 'The store of tiered topics: s3://bucket/prefix, or a directory that all brokers share',
  }),
  remoteLogStorageEndpoint: string('remote.log.storage.endpoint', {
    default: null,
    doc: 'The address of an S3 service other than AWS',
  }),
  remoteLogStorageRegion: string('remote.log.storage.region', {
    default: null,
    doc: 'The region of the bucket; AWS_REGION if not set',
  }),
  remoteLogStorageNewTopics: boolean('remote.log.storage.new.topics', {
    default: false,
    doc: 'The controller tiers each new topic that is neither compacted nor internal, and does not set remote.storage.enable',
  }),
  remoteLogCopyIntervalMs: long('remote.log.copy.interval.ms', {
    default: 3_600_000,
    min: 1,
    dynamic: true,
    doc: 'Records of a tiered topic are uploaded after this time, even if they do not fill an object',
  }),
  remoteLogManagerTaskIntervalMs: long('remote.log.manager.task.interval.ms', {
    default: 30_000,
    min: 1,
    doc: 'The interval between checks for records to upload and objects to expire',
  }),
  remoteLogManagerCopyMaxBytesPerSecond: long('remote.log.manager.copy.max.bytes.per.second', {
    default: maxLong,
    min: 1,
    dynamic: true,
    doc: "The limit of a broker's uploads",
  }),
  remoteLogManagerFetchMaxBytesPerSecond: long('remote.log.manager.fetch.max.bytes.per.second', {
    default: maxLong,
    min: 1,
    dynamic: true,
    doc: "The limit of a broker's downloads",
  }),
  remoteListOffsetsRequestTimeoutMs: long('remote.list.offsets.request.timeout.ms', {
    default: 30_000,
    min: 1,
    dynamic: true,
    doc: 'How long a look-up by time waits for the store',
  }),
  followerFetchLastTieredOffsetEnable: boolean('follower.fetch.last.tiered.offset.enable', {
    default: true,
    kafkaDefault: false,
    dynamic: true,
    doc: 'A new replica of a tiered topic copies only the newest segments, and not all that the leader has on disk',
  }),
  logLocalMinFreePercent: int('log.local.min.free.percent', {
    default: 20,
    min: 0,
    max: 100,
    dynamic: true,
    doc: 'With less free space, a log directory deletes its oldest uploaded segments before local retention would',
  }),
}

/**
 * Counts how often tiering was switched on for a topic. Only the controller writes it, and it is in no response. It is not
 * among `topicKeys`, so a client that sends it gets the error for an unknown key.
 */
export const tieringGenerationKey = 'remote.storage.generation'

/** `own` holds a topic's own settings. */
export function isTieredTopic(own: ReadonlyMap<string, string | null>): boolean {
  return isTrue(own.get('remote.storage.enable'))
}

/** 0 for a topic that was never tiered. `own` holds a topic's own settings. */
export function tieringGenerationOf(own: ReadonlyMap<string, string | null>): number {
  return Number(own.get(tieringGenerationKey) ?? 0)
}
