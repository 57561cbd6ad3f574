/** The topics of a source, and the settings that their copies get. */
import type { Uuid } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import { describeTopicSettings, expectNoError, topicMatcher } from '../../client/index.ts'
import { validateTopicOverrides } from '../../config/index.ts'
import { apis, ErrorCode } from '../../protocol/index.ts'
import { MirrorError } from './errors.ts'

export interface DescribedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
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

export interface Described<Topic> {
  readonly clusterId: string
  readonly topics: readonly Topic[]
}

/** Inherited values that a copy needs too. With the target's defaults it could lose or reject records. */
const inheritedKeys = [
  'retention.ms',
  'retention.bytes',
  'cleanup.policy',
  'delete.retention.ms',
  'max.message.bytes',
  'message.timestamp.type',
]
/** These describe the source's brokers, not the data. */
const localKeys = /^(?:min\.insync\.replicas$|remote\.|local\.retention\.|(?:leader|follower)\.replication\.throttled)/
const readOperation = 1 << 3

/** Matches names and patterns. Without any, it matches all topics whose names don't begin with two underscores. */
export function selectorOf(patterns: readonly string[]): (name: string) => boolean {
  const matchers = (patterns.length === 0 ? ['*'] : patterns).map((pattern) => ({
    matches: topicMatcher(pattern),
    allowsInternal: pattern.startsWith('__'),
  }))
  return (name) =>
    matchers.some(({ matches, allowsInternal }) => matches(name) && (allowsInternal || !/^__/.test(name)))
}

/** The selected topics with their settings, sorted by name. Internal topics are never selected. */
export async function describeTopics(
  cluster: Cluster,
  isSelected: (name: string) => boolean,
): Promise<Described<DescribedTopic>> {
  return await cluster.retrying(async () => {
    const metadata = await cluster.refresh(null)
    const selected = new Map(
      metadata.topics.flatMap((topic) =>
        topic.name === null || topic.isInternal || !isSelected(topic.name) ? [] : [[topic.name, topic] as const],
      ),
    )
    const described = await describeTopicSettings(cluster, [...selected.keys()], null)
    const topics = described.map(({ topic: name, errorCode, errorMessage, effective, own }) => {
      const { topicId, partitions, errorCode: metadataError } = selected.get(name)!
      expectNoError(`Topic ${name}`, metadataError)
      expectNoError(`Settings of topic ${name}`, errorCode, errorMessage)
      return { name, topicId, partitionCount: partitions.length, effective, own }
    })
    return { clusterId: metadata.clusterId ?? '', topics: topics.sort((a, b) => (a.name < b.name ? -1 : 1)) }
  })
}

export async function describeSource(
  source: Cluster,
  isSelected: (name: string) => boolean,
): Promise<Described<SourceTopic>> {
  const { clusterId, topics } = await describeTopics(source, isSelected)
  return { clusterId, topics: topics.map((topic) => ({ ...topic, ...copiedSettingsOf(topic) })) }
}

function copiedSettingsOf({ effective, own }: DescribedTopic): Pick<SourceTopic, 'settings' | 'skippedSettings'> {
  const settings = new Map([...effective].filter(([key]) => inheritedKeys.includes(key)))
  const skippedSettings: string[] = []
  for (const [key, value] of own) {
    if (key.startsWith('mirror.')) continue
    const isUsable = !localKeys.test(key) && validateTopicOverrides(new Map([...settings, [key, value]])) === undefined
    if (isUsable) settings.set(key, value)
    else skippedSettings.push(`${key}=${value}`)
  }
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
