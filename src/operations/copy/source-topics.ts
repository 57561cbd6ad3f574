/** The topics of a source, and the settings that their copies get. */

import type { Cluster } from '../../client/engine/index.ts'
import { describeTopicSettings, expectNoError, RequestRefusedError, topicMatcher } from '../../client/engine/index.ts'
import type { Uuid } from '../../foundation/base/index.ts'
import {
  isFinishedCopy,
  isInternalTopic,
  mirrorTopicKeys,
  topicStateKeys,
  validateTopicOverrides,
} from '../../foundation/config/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import { benchTopicPrefix, isBenchTopic } from '../bench/bench-topic.ts'
import { MirrorError } from './errors.ts'

export interface DescribedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
  /** Of the partition with the fewest replicas. */
  readonly replicationFactor: number
  /** The values that count, by key. */
  readonly effective: ReadonlyMap<string, string>
  /** The topic's own settings. */
  readonly own: ReadonlyMap<string, string>
}

export interface SourceTopic extends DescribedTopic {
  /** The settings of a copy. */
  readonly settings: ReadonlyMap<string, string>
  /** Own settings that a copy does not get, as `key=value`. */
  readonly skippedSettings: readonly string[]
}

export interface ListedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly isInternal: boolean
}

export interface Described<Topic> {
  readonly clusterId: string
  readonly topics: readonly Topic[]
  /** All topics that the user may see, whether selected or not. */
  readonly listed: readonly ListedTopic[]
  /** With `skip-denied`: the selected topics whose settings the user may not read, with the reasons. */
  readonly denied: ReadonlyMap<string, string>
}

/** Inherited values that a copy needs too. With the target's defaults it could lose or reject records. */
export const inheritedKeys = [
  'retention.ms',
  'retention.bytes',
  'cleanup.policy',
  'delete.retention.ms',
  'max.message.bytes',
  'message.timestamp.type',
]
/** These describe the source's brokers, not the data. */
const localKeys = /^(?:remote\.|local\.retention\.|(?:leader|follower)\.replication\.throttled)/
/** Topics of a vendor's brokers and their tools, which are not marked as internal. */
const vendorTopics =
  /^__(?:amazon_msk_|redpanda|confluent|strimzi|CruiseControl|KafkaCruiseControl|remote_log_metadata$)/
const readOperation = 1 << 3

/** Matches names and patterns, or all topics without any. A vendor's topic needs a pattern that begins with `__`. */
export function selectorOf(patterns: readonly string[]): (name: string) => boolean {
  const matchers = (patterns.length === 0 ? ['*'] : patterns).map((pattern) => ({
    matches: topicMatcher(pattern),
    allowsVendors: pattern.startsWith('__'),
  }))
  return (name) =>
    matchers.some(({ matches, allowsVendors }) => matches(name) && (allowsVendors || !vendorTopics.test(name)))
}

/** `rookery deploy` creates and deletes such a topic before and after each restart. A copy of it would stay. */
const deployProbeTopic = /^rookery-deploy-\d+-[\da-f]{12}$/

/** `selectorOf` for the topics that a mirror or a backup copies. The temporary topic of `rookery bench` needs its prefix. */
export function copySelectorOf(patterns: readonly string[]): (name: string) => boolean {
  const isSelected = selectorOf(patterns)
  const named = patterns.filter((pattern) => pattern.startsWith(benchTopicPrefix)).map(topicMatcher)
  return (name) => {
    if (deployProbeTopic.test(name)) return patterns.includes(name)
    return isBenchTopic(name) ? named.some((matches) => matches(name)) : isSelected(name)
  }
}

/** The selected topics with their settings, sorted by name. Internal topics are never selected. */
export async function describeTopics(
  cluster: Cluster,
  isSelected: (name: string) => boolean,
  mode?: 'skip-denied',
): Promise<Described<DescribedTopic>> {
  return await cluster.retrying(async () => {
    const metadata = await cluster.refresh(null)
    const all = metadata.topics.flatMap((topic) =>
      topic.name === null
        ? []
        : { ...topic, name: topic.name, isInternal: topic.isInternal || isInternalTopic(topic.name) },
    )
    const selected = new Map(
      all.filter((each) => !each.isInternal && isSelected(each.name)).map((each) => [each.name, each]),
    )
    const described = await describeTopicSettings(cluster, [...selected.keys()], null)
    const hidden = await hiddenStates(
      cluster,
      described
        .filter(({ errorCode, own }) => errorCode === 0 && !own.has(mirrorTopicKeys.mirrorSource.name))
        .map(({ topic }) => topic),
    )
    const denied = new Map<string, string>()
    const topics = described.flatMap(({ topic: name, errorCode, errorMessage, effective, own: listed }) => {
      const own = new Map([...listed, ...(hidden.get(name) ?? [])])
      const { topicId, partitions, errorCode: metadataError } = selected.get(name)!
      const subject = `Settings of topic ${name}`
      if (mode === 'skip-denied' && errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) {
        denied.set(name, new RequestRefusedError(subject, errorCode, errorMessage).message)
        return []
      }
      expectNoError(`Topic ${name}`, metadataError)
      expectNoError(subject, errorCode, errorMessage)
      const replicationFactor = partitions.reduce((least, each) => Math.min(least, each.replicaNodes.length), 2 ** 15)
      return { name, topicId, partitionCount: partitions.length, replicationFactor, effective, own }
    })
    return {
      clusterId: metadata.clusterId ?? '',
      topics: topics.sort((a, b) => (a.name < b.name ? -1 : 1)),
      listed: all.map(({ name, topicId, isInternal }) => ({ name, topicId, isInternal })),
      denied,
    }
  })
}

/** The state of those topics whose move is finished. A broker shows it only to a request that names its keys. */
async function hiddenStates(cluster: Cluster, names: readonly string[]): Promise<Map<string, DescribedTopic['own']>> {
  const described = await describeTopicSettings(cluster, names, topicStateKeys)
  for (const { topic, errorCode, errorMessage } of described)
    expectNoError(`Settings of topic ${topic}`, errorCode, errorMessage)
  return new Map(described.filter(({ own }) => isFinishedCopy(own)).map(({ topic, own }) => [topic, own]))
}

export async function describeSource(
  source: Cluster,
  isSelected: (name: string) => boolean,
  mode?: 'skip-denied',
): Promise<Described<SourceTopic>> {
  const described = await describeTopics(source, isSelected, mode)
  return { ...described, topics: described.topics.map((topic) => ({ ...topic, ...copiedSettingsOf(topic) })) }
}

function copiedSettingsOf({ effective, own }: DescribedTopic): Pick<SourceTopic, 'settings' | 'skippedSettings'> {
  const settings = new Map([...effective].filter(([key]) => inheritedKeys.includes(key)))
  const skippedSettings: string[] = []
  // A key may be valid only beside another that comes later, so a refused one gets a second try.
  let rest = [...own].filter(([key]) => !topicStateKeys.includes(key))
  for (let pass = 0; pass < 2; pass++) {
    rest = rest.filter(([key, value]) => {
      const isUsable =
        !localKeys.test(key) && validateTopicOverrides(new Map([...settings, [key, value]])) === undefined
      if (isUsable) settings.set(key, value)
      return !isUsable
    })
  }
  for (const [key, value] of rest) skippedSettings.push(`${key}=${value}`)
  return { settings, skippedSettings }
}

/** Throws unless every name without a `*` is a topic, and the user may read all of `topics`. */
export async function checkReadable(
  source: Cluster,
  patterns: readonly string[],
  topics: readonly DescribedTopic[],
): Promise<void> {
  const names = new Set([...patterns.filter((each) => !each.includes('*')), ...topics.map(({ name }) => name)])
  if (names.size === 0) return
  const response = await (await source.any()).call(apis.Metadata, {
    topics: [...names].map((name) => ({ name })),
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true,
  })
  for (const { name, errorCode, isInternal, topicAuthorizedOperations: operations } of response.topics) {
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw await source.unknownTopic(name!)
    expectNoError(`Topic ${name} of the source`, errorCode)
    if (isInternal) throw new MirrorError(`${name} is internal, and is not copied as a topic`)
    // A negative value means that the broker doesn't tell.
    const isDenied = operations >= 0 && (operations & readOperation) === 0
    if (isDenied) expectNoError(`Reading topic ${name} of the source`, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  }
}

export function policiesOf(settings: ReadonlyMap<string, string>): { isCompacted: boolean; canDeleteRecords: boolean } {
  const policy = settings.get('cleanup.policy') ?? 'delete'
  const isCompacted = policy.includes('compact')
  return { isCompacted, canDeleteRecords: !isCompacted || policy.includes('delete') }
}

export function tombstoneLifeMsOf(settings: ReadonlyMap<string, string>): number {
  return Number(settings.get('delete.retention.ms') ?? 86_400_000)
}
