import { keptRetentionKeys } from '../control-plane/controller/index.ts'
import type { Admin, AlterConfigRequest, CreateTopicRequest } from '../control-plane/coordination/index.ts'
import type { ConfigsImage, MetadataImage, TopicImage } from '../control-plane/metadata/index.ts'
import { chunksOf, messageOf, RookeryError, type Uuid } from '../foundation/base/index.ts'
import {
  isInternalTopic,
  isTieredTopic,
  scheduleTargetOf,
  schemasTopic,
  tieringGenerationKey,
  topicKeys,
  topicStateKeys,
  transactionsTopic,
} from '../foundation/config/index.ts'
import type { Faults } from './fault-injection.ts'
import { knownOptions } from './helpers/arguments.ts'
import type { ConsumerFetches } from './helpers/consumer-fetches.ts'
import { whenGroupsLoaded } from './helpers/group-waits.ts'
import type { Observation } from './helpers/observation.ts'
import { restoreSecurity } from './reset-security.ts'

export interface ResetOptions {
  /**
   * 'declared' (default): restores the topics declared at the start and deletes all others. 'keep': other topics are
   * emptied instead, and keep their partitions and settings.
   */
  readonly topics?: 'declared' | 'keep'
  /**
   * True also deletes the schemas and settings of the schema registry. By default they stay, because the application's
   * serializers cache their ids. An id is never given again.
   */
  readonly schemas?: boolean
}

/** The node could not be emptied, or not wholly. */
export class ResetError extends RookeryError {
  readonly code = 'RESET_FAILED'
}

interface ResetParts {
  readonly subject: 'broker' | 'cluster'
  /** Holds back the requests of clients. */
  readonly requests: { pause(): void; resume(): void }
  /** Makes every node serve, with all replicas in sync. */
  readonly recover?: () => Promise<void>
  readonly faults: Faults
  readonly fetches: ConsumerFetches
  readonly observation: Observation
  readonly atStart: StartState
}

/** The state that a reset restores. */
export interface StartState {
  /** The declared topics as of the start, by name. */
  readonly topics: ReadonlyMap<string, TopicState>
  /** Settings of each broker and, under '', of all brokers. */
  readonly brokerConfigs: ReadonlyMap<string, Configs>
  readonly groupConfigs: ReadonlyMap<string, Configs>
  readonly security: MetadataImage['security']
}

interface TopicState {
  readonly partitionCount: number
  readonly replicationFactor: number
  readonly configs: Configs
}

type Configs = ReadonlyMap<string, string>

export function startStateOf(
  { topics, configs, security }: MetadataImage,
  brokerIds: readonly number[],
  declared: readonly CreateTopicRequest[],
): StartState {
  const there = declared.flatMap(({ name }) => topics.byName(name) ?? [])
  return {
    security,
    topics: new Map(there.map((topic) => [topic.name, stateOf(topic, configs)])),
    groupConfigs: new Map(configs.groupIds().map((groupId) => [groupId, configs.of('group', groupId)])),
    brokerConfigs: new Map(['', ...brokerIds.map(String)].map((name) => [name, new Map(configs.of('broker', name))])),
  }
}

/** Runs the resets of a broker or cluster one after another. Requests wait until the last one has finished. */
export class Resets {
  readonly #parts: ResetParts
  #pendingCount = 0
  #last: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(parts: ResetParts) {
    this.#parts = parts
  }

  /** Throws `ResetError`. */
  run(options: ResetOptions | undefined): Promise<void> {
    const { subject, requests, recover, faults, fetches, observation, atStart } = this.#parts
    const failure = (reason: string, cause?: unknown) =>
      new ResetError(`The ${subject} was not reset: ${reason}`, { cause })
    if (this.#isClosed) return Promise.reject(failure('it is stopped'))
    const { topics = 'declared', schemas = false } = knownOptions('reset', options)
    if (topics !== 'declared' && topics !== 'keep') {
      return Promise.reject(failure(`topics must be declared or keep, got ${String(topics)}`))
    }
    if (typeof schemas !== 'boolean') {
      return Promise.reject(failure(`schemas must be true or false, got ${String(schemas)}`))
    }
    this.#pendingCount++
    requests.pause()
    const done = this.#last.then(async () => {
      faults.clear()
      try {
        await recover?.()
        // The work of a node that is killed or paused meanwhile would never end.
        const { brokers } = observation
        await brokers.reduce(
          (work, broker) => broker.unlessHalted(work),
          restore(observation, atStart, topics === 'keep'),
        )
        fetches.onReset()
      } catch (error) {
        throw error instanceof ResetError ? error : failure(messageOf(error), error)
      } finally {
        if (--this.#pendingCount === 0) requests.resume()
      }
    })
    this.#last = done.catch(() => undefined)
    if (!schemas) return done
    // Afterwards, because the registry's own requests wait during a reset too.
    return done.then(() =>
      clearSchemas(observation).catch((error: unknown) => Promise.reject(failure(messageOf(error), error))),
    )
  }

  /** Rejects further resets, and resolves when none runs. */
  close(): Promise<void> {
    this.#isClosed = true
    return this.#last
  }
}

/** The first registry deletes. The others find nothing left, and have then caught up. */
async function clearSchemas({ brokers }: Observation): Promise<void> {
  for (const broker of brokers) await broker.unlessHalted(Promise.resolve(broker.parts.schemaRegistry?.clear()))
}

/** For each request to the controller; a stop waits that long too. */
const timeoutMs = 10_000
/** Topics, partitions and settings per request: half the controller's limit. */
const recordsAtOnce = 5000
/** Within that limit even if each has all settings. */
const resourcesAtOnce = 80

/**
 * Empties the topics that stay and deletes the others. An emptied topic keeps its id and leader epochs, since some
 * clients cannot handle a recreated topic. Only a topic whose number of partitions or replicas changed is recreated. Groups, committed
 * offsets, share state and producer state are removed too. Producer ids are never reused.
 *
 * Resolves when the logs are open and the coordinators answer. The caller holds back new requests meanwhile. Requests
 * in flight get retriable errors.
 */
async function restore(observation: Observation, atStart: StartState, keepsOthers: boolean): Promise<void> {
  const observed = observation.brokers
  const brokers = observed.map(({ parts }) => parts)
  // First, so that no marker arrives in an emptied topic.
  const aborted = await Promise.all(brokers.map(({ transactions }) => transactions.abortAll(timeoutMs)))
  if (aborted.includes(false)) throw new Error('its open transactions could not be aborted')
  const coordination = observation.newest?.parts.coordination
  if (coordination === undefined) throw new Error('no broker is running')
  const { admin } = coordination
  for await (const results of restoreSecurity(coordination, atStart.security, { timeoutMs })) {
    for (const result of results)
      if (!result.ok) throw new ResetError(`Users, ACLs or quotas were not reset: ${result.message}`)
  }
  const keepsSchemas = brokers.some(({ schemaRegistry }) => schemaRegistry !== undefined)
  const { deletions, alterations, creations, emptied, retierings } = plan(
    coordination.image,
    atStart,
    keepsOthers,
    keepsSchemas,
  )
  if (deletions.length > 0) {
    for (const result of await admin.deleteTopics(deletions, { timeoutMs })) {
      if (!result.ok && result.reason !== 'unknown-topic-id')
        throw new ResetError(`Topics were not deleted: ${result.message}`)
    }
  }
  await alter(admin, alterations)
  for (const requests of inPieces(creations)) {
    for (const result of await admin.createTopics(requests, { timeoutMs })) {
      // A request that was under way may have made one.
      if (!result.ok && result.reason !== 'topic-exists')
        throw new ResetError(`Topic ${result.name}: ${result.message}`)
    }
  }
  const whenKnownToAll = async () => {
    const { index } = coordination.image
    const isKnownToAll = () => brokers.every((each) => each.coordination.image.index >= index) || undefined
    await observation.until(timeoutMs, isKnownToAll, () => 'a node has old metadata')
    await Promise.all(observed.map((broker) => broker.whenCurrent()))
  }
  await whenKnownToAll()
  // All replicas leave their logs in this one turn, so no follower copies a record from before the reset.
  const emptying = observed.map(async ({ parts: { coordination, groups, share }, managers }) => {
    const { image } = coordination
    const topics = emptied.flatMap((topicId) => image.topics.byId(topicId) ?? [])
    const opened = [...managers.values()].map((replicas) => replicas.empty(topics, image))
    groups.forget()
    share.forgetAll()
    await Promise.all(opened)
  })
  await Promise.all(emptying)
  if (retierings.length > 0) await alter(admin, retierings).then(whenKnownToAll)
  observation.onChange() // wakes waiters: their logs were replaced without a metadata change
  await whenGroupsLoaded(observation, timeoutMs)
}

async function alter(admin: Admin, requests: readonly AlterConfigRequest[]): Promise<void> {
  for (const some of chunksOf(requests, resourcesAtOnce))
    for (const result of await admin.alterConfigs(some, { timeoutMs })) {
      if (!result.ok) throw new ResetError(`Settings were not reset: ${result.message}`)
    }
}

interface Plan {
  readonly deletions: { readonly topicId: Uuid }[]
  readonly alterations: AlterConfigRequest[]
  readonly creations: CreateTopicRequest[]
  readonly emptied: Uuid[]
  /** These switch tiering on again, once the logs are empty. */
  readonly retierings: AlterConfigRequest[]
}

function plan(
  { topics, configs }: MetadataImage,
  atStart: StartState,
  keepsOthers: boolean,
  keepsSchemas: boolean,
): Plan {
  const { deletions, alterations, creations, emptied, retierings }: Plan = {
    deletions: [],
    alterations: [],
    creations: [],
    emptied: [],
    retierings: [],
  }
  for (const topic of topics.all()) {
    // Transactional ids stay. A connected producer could not go on without its id.
    if (topic.name === transactionsTopic) continue
    if (topic.name === schemasTopic && keepsSchemas) continue
    const now = stateOf(topic, configs)
    const { name, topicId } = topic
    // Groups keep their coordinators, so that their members go on with them.
    const wanted = atStart.topics.get(name) ?? (keepsOthers || isInternalTopic(name) ? now : undefined)
    if (wanted === undefined || !hasSameShape(now, wanted)) {
      deletions.push({ topicId })
      continue
    }
    emptied.push(topicId)
    if (isTieredTopic(now.configs) || isTieredTopic(wanted.configs)) {
      // The new records get the offsets and leader epochs of the uploaded ones, so they need a new generation.
      alterations.push(replacement('topic', name, new Map([...wanted.configs, ...untiered])))
      retierings.push(replacement('topic', name, wanted.configs))
    } else if (!isSame(now.configs, wanted.configs)) alterations.push(replacement('topic', name, wanted.configs))
  }
  for (const [name, wanted] of atStart.topics) {
    const topic = topics.byName(name)
    if (topic === undefined || !hasSameShape(stateOf(topic, configs), wanted)) creations.push({ name, ...wanted })
  }
  for (const [name, wanted] of atStart.brokerConfigs) {
    if (!isSame(configs.of('broker', name), wanted)) alterations.push(replacement('broker', name, wanted))
  }
  for (const groupId of new Set([...configs.groupIds(), ...atStart.groupConfigs.keys()])) {
    const wanted = atStart.groupConfigs.get(groupId) ?? new Map()
    if (!isSame(configs.of('group', groupId), wanted)) alterations.push(replacement('group', groupId, wanted))
  }
  return { deletions, alterations, creations, emptied, retierings }
}

const untiered = Object.entries({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })

function stateOf({ name, partitions }: TopicImage, configs: ConfigsImage): TopicState {
  const replicationFactor = partitions[0]?.replicas.length ?? -1
  const own = [...configs.of('topic', name)].filter(([key]) => key !== tieringGenerationKey)
  return { partitionCount: partitions.length, replicationFactor, configs: new Map(own) }
}

function hasSameShape(left: TopicState, right: TopicState): boolean {
  const hasSameSize = left.partitionCount === right.partitionCount && left.replicationFactor === right.replicationFactor
  // One request cannot end both a schedule and its compaction.
  return hasSameSize && scheduleTargetOf(left.configs) === scheduleTargetOf(right.configs)
}

function replacement(
  resourceType: AlterConfigRequest['resourceType'],
  resourceName: string,
  changes: Configs,
): AlterConfigRequest {
  // A replacement keeps these unless it names them.
  const kept = {
    topic: [...topicStateKeys, topicKeys.schedulePaused.name, ...keptRetentionKeys.topic],
    broker: keptRetentionKeys.broker,
    group: [],
  }[resourceType]
  const removals = kept.map((key) => [key, null] as const)
  return {
    resourceType,
    resourceName,
    changes: new Map<string, string | null>([...removals, ...changes]),
    replaces: true,
  }
}

function isSame(left: Configs, right: Configs): boolean {
  return left.size === right.size && [...left].every(([key, value]) => right.get(key) === value)
}

function inPieces(requests: readonly CreateTopicRequest[]): CreateTopicRequest[][] {
  const pieces: CreateTopicRequest[][] = []
  let left = 0
  for (const request of requests) {
    const count = 1 + request.partitionCount + request.configs.size
    if (pieces.length === 0 || left < count) {
      pieces.push([])
      left = recordsAtOnce
    }
    pieces.at(-1)!.push(request)
    left -= count
  }
  return pieces
}
