import { chunksOf, chunksWithin } from '../../../foundation/base/index.ts'
import { apis, configOperations, ErrorCode, resourceTypes } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import {
  expectNoError,
  isMissingApi,
  isPermissionError,
  RequestRefusedError,
  UnknownBrokerError,
  type UnknownTopicError,
} from '../errors.ts'
import { maxChangesPerRequest, maxTextPerRequest } from '../request-limits.ts'
import { noFence, type WriteFence } from '../write-fence.ts'

/** A resource with settings. A broker is named by its id; '' means the defaults for all brokers. */
export interface ConfigResource {
  readonly kind: 'topic' | 'broker' | 'group' | 'brokerLogger'
  readonly name: string
}

export interface ConfigEntry {
  readonly key: string
  /** Null when it has none, or is secret. */
  readonly value: string | null
  readonly source: ConfigEntrySource
  readonly readOnly: boolean
  readonly sensitive: boolean
  /** Null when the broker tells none. */
  readonly documentation: string | null
  /** Every source that sets a value, the effective one first. */
  readonly synonyms: readonly {
    readonly key: string
    readonly value: string | null
    readonly source: ConfigEntrySource
  }[]
}

/**
 * Source of a value: the topic or group, a dynamic setting of this broker or of all brokers, the broker's static settings (file,
 * variables, options), or the default.
 */
export type ConfigEntrySource = 'topic' | 'group' | 'broker' | 'all brokers' | 'start' | 'default' | 'other'

export interface ConfigChange {
  readonly operation: 'set' | 'delete' | 'append' | 'subtract'
  readonly key: string
  /** Null to delete. */
  readonly value: string | null
}

const versionWithDocumentation = 3

const sources: Readonly<Record<number, ConfigEntrySource>> = {
  1: 'topic',
  2: 'broker',
  3: 'all brokers',
  4: 'start',
  5: 'default',
  8: 'group',
}

/** Every setting, sorted by key. Throws `RequestRefusedError`, `UnknownTopicError`, `ClusterUnreachableError`. */
export async function describeConfigs(cluster: Cluster, resource: ConfigResource): Promise<readonly ConfigEntry[]> {
  const connection = await (isOneBroker(resource) ? ownBrokerOf(cluster, resource) : cluster.any())
  const asked = { ...protocolName(resource), configurationKeys: null }
  const includeDocumentation = connection.serves(apis.DescribeConfigs, versionWithDocumentation)
  const request = { resources: [asked], includeSynonyms: true, includeDocumentation }
  const { results } = await connection.call(apis.DescribeConfigs, request)
  const entries: ConfigEntry[] = []
  for (const { errorCode, errorMessage, configs } of results) {
    if (isUnknownTopic(resource, errorCode)) throw await cluster.unknownTopic(resource.name)
    expectNoError(`Settings of ${titleOf(resource)}`, errorCode, errorMessage)
    for (const { name, value, configSource, readOnly, isSensitive, documentation, synonyms } of configs) {
      entries.push({
        key: name,
        value,
        source: sourceOf(configSource),
        readOnly,
        sensitive: isSensitive,
        documentation: documentation ?? null,
        synonyms: synonyms.map((each) => ({ key: each.name, value: each.value, source: sourceOf(each.source) })),
      })
    }
  }
  return entries.sort((left, right) => (left.key < right.key ? -1 : 1))
}

/** The values of one broker's settings, by key. Undefined if this user may not read them. */
export async function readBrokerSettings(cluster: Cluster): Promise<ReadonlyMap<string, string> | undefined> {
  try {
    const entries = await cluster.retrying(async () => {
      const brokerId = Math.min(...(await cluster.refresh([])).brokers.map(({ nodeId }) => nodeId))
      return await describeConfigs(cluster, { kind: 'broker', name: String(brokerId) })
    })
    return new Map(entries.flatMap(({ key, value }) => (value === null ? [] : [[key, value]])))
  } catch (error) {
    if (isMissingApi(error)) return new Map()
    if (isPermissionError(error)) return undefined
    throw error
  }
}

/** Applies all changes or none. Returns undefined on success. `validateOnly` only checks them. */
export async function alterConfigs(
  cluster: Cluster,
  resource: ConfigResource,
  changes: readonly ConfigChange[],
  validateOnly: boolean,
): Promise<RequestRefusedError | UnknownTopicError | undefined> {
  const connection = await (isOneBroker(resource) ? ownBrokerOf(cluster, resource) : cluster.forChange())
  const configs = changes.map(({ operation, key, value }) => ({
    name: key,
    configOperation: configOperations[operation],
    value,
  }))
  const request = { resources: [{ ...protocolName(resource), configs }], validateOnly }
  const { responses } = await connection.call(apis.IncrementalAlterConfigs, request, { timeoutMs: cluster.timeoutMs })
  const refused = responses.find(({ errorCode }) => errorCode !== 0)
  if (refused === undefined) return undefined
  if (isUnknownTopic(resource, refused.errorCode)) return await cluster.unknownTopic(resource.name)
  return new RequestRefusedError(`Settings of ${titleOf(resource)}`, refused.errorCode, refused.errorMessage)
}

/** A broker's result for one of many topics. The caller decides what an error means. */
export interface TopicResult {
  readonly topic: string
  readonly errorCode: number
  readonly errorMessage: string | null
}

interface TopicSettings extends TopicResult {
  /** The values that count, by key. */
  readonly effective: ReadonlyMap<string, string>
  /** The topic's own settings. */
  readonly own: ReadonlyMap<string, string>
}

export const topicsPerRequest = 500

/** These codes say something about the topic. Any other says that the broker has not looked at it. */
const topicCodes: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
])

/**
 * The settings of many topics: those of `keys`, or all for null. It does not retry. A topic that is missing or denied has its
 * `errorCode`. Other refusals throw `RequestRefusedError`, so that no caller takes them for a topic without settings.
 */
export async function describeTopicSettings(
  cluster: Cluster,
  topics: readonly string[],
  keys: readonly string[] | null,
): Promise<TopicSettings[]> {
  const described = await summarizeTopicSettings(cluster, topics, keys)
  for (const { topic, errorCode, errorMessage } of described)
    if (!topicCodes.has(errorCode)) expectNoError(`Settings of topic ${topic}`, errorCode, errorMessage)
  return described
}

/** Like `describeTopicSettings`, for a caller that reports every `errorCode` itself. */
export async function summarizeTopicSettings(
  cluster: Cluster,
  topics: readonly string[],
  keys: readonly string[] | null,
): Promise<TopicSettings[]> {
  const described: TopicSettings[] = []
  for (const names of chunksOf(topics, topicsPerRequest)) {
    const resources = names.map((name) => ({ ...protocolName({ kind: 'topic', name }), configurationKeys: keys }))
    const { results } = await (await cluster.any()).call(apis.DescribeConfigs, { resources })
    for (const { resourceName: topic, errorCode, errorMessage, configs } of results) {
      const valuesOf = (entries: typeof configs) =>
        new Map(entries.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])))
      const own = valuesOf(configs.filter(({ configSource }) => sourceOf(configSource) === 'topic'))
      described.push({ topic, errorCode, errorMessage, effective: valuesOf(configs), own })
    }
  }
  return described
}

/**
 * Sets keys of many topics; null deletes a key. A request is retried if `check` throws a retriable error.
 *
 * Thousands of topics need several requests, so a failure may leave only some changed. All keys of one topic change together.
 */
export async function alterTopicSettings(
  cluster: Cluster,
  changes: ReadonlyMap<string, ReadonlyMap<string, string | null>>,
  check: (result: TopicResult) => void,
  validateOnly = false,
  fence: WriteFence = noFence,
): Promise<void> {
  const resources = [...changes].map(([topic, values]) => ({
    ...protocolName({ kind: 'topic', name: topic }),
    configs: [...values].map(([name, value]) => ({
      name,
      value,
      configOperation: value === null ? configOperations.delete : configOperations.set,
    })),
  }))
  const parts = chunksWithin(resources, [
    { max: maxChangesPerRequest, sizeOf: ({ configs }) => 1 + configs.length },
    {
      max: maxTextPerRequest,
      sizeOf: ({ configs }) => configs.reduce((sum, { value }) => sum + (value?.length ?? 0), 0),
    },
  ])
  for (const part of parts) {
    await cluster.retrying(async () => {
      const mirrorFence = await fence(part.map(({ resourceName }) => resourceName))
      const request = { resources: part, validateOnly, mirrorFence }
      const { responses } = await (await cluster.forChange()).call(apis.IncrementalAlterConfigs, request)
      for (const { resourceName: topic, errorCode, errorMessage } of responses)
        check({ topic, errorCode, errorMessage })
    })
  }
}

/** The ids of the groups that have settings of their own, whether or not the groups exist. */
export async function groupsWithConfigs(cluster: Cluster): Promise<readonly string[]> {
  const connection = await cluster.any()
  const response = await connection.call(apis.ListConfigResources, { resourceTypes: [resourceTypes.group] })
  expectNoError('Settings of groups', response.errorCode)
  return response.configResources.map(({ resourceName }) => resourceName).sort()
}

/** `topic orders`, `broker 1`, `all brokers` */
export function titleOf({ kind, name }: ConfigResource): string {
  if (kind === 'brokerLogger') return `the loggers of broker ${name}`
  return kind === 'broker' && name === '' ? 'all brokers' : `${kind} ${name}`
}

/** A broker tells and changes only its own settings and loggers. */
function isOneBroker({ kind, name }: ConfigResource): boolean {
  return kind === 'brokerLogger' || (kind === 'broker' && name !== '')
}

async function ownBrokerOf(cluster: Cluster, { name }: ConfigResource): Promise<BrokerConnection> {
  await cluster.refresh([])
  const id = Number(name)
  if (!cluster.addresses.has(id)) {
    throw new UnknownBrokerError(id, [...cluster.addresses.keys()])
  }
  return await cluster.broker(id)
}

function isUnknownTopic({ kind }: ConfigResource, errorCode: number): boolean {
  return kind === 'topic' && errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}

function protocolName({ kind, name }: ConfigResource) {
  return { resourceType: resourceTypes[kind], resourceName: name }
}

function sourceOf(source: number): ConfigEntrySource {
  return sources[source] ?? 'other'
}
