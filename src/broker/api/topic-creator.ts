import type { Coordination, CreateTopicRequest, CreateTopicResult } from '../../control-plane/coordination/index.ts'
import type { TopicImage } from '../../control-plane/metadata/index.ts'
import {
  chosenReplicationFactor,
  internalTopics,
  isInternalTopic,
  type ParsedConfig,
} from '../../foundation/config/index.ts'
import type { Timers } from '../../foundation/platform/index.ts'
import { unlessOutage } from './routing/outage.ts'

/** A topic as this broker's image has it, or why there is none. */
type EnsuredTopic = TopicImage | Extract<CreateTopicResult, { ok: false }> | typeof outage

type OnCreated = (topics: readonly Extract<CreateTopicResult, { ok: true }>[]) => void

const outage = { ok: false, reason: 'outage', message: 'The metadata cannot be changed now' } as const
/** Requests do not wait during an outage, so nothing else bounds the creations that they leave behind. */
const maxUnderWayInOutage = 1000

/** How long a client's request waits for a topic that is created on its way. */
const createTimeoutMs = 10_000

/**
 * Creates topics that a request needs: named in Metadata, or the internal one that coordinators keep their state in. However
 * many ask for a topic at a time, it is created once and all get it. During an outage nobody waits, and the creation goes on.
 */
export class TopicCreator {
  readonly #coordination: Coordination
  readonly #config: ParsedConfig
  readonly #timers: Timers
  readonly #underWay = new Map<string, Promise<CreateTopicResult | undefined>>()

  constructor(coordination: Coordination, config: ParsedConfig, timers: Timers) {
    this.#timers = timers
    this.#coordination = coordination
    this.#config = config
  }

  /** The topic as this broker's image has it, or why there is none. Rejects when no controller answers in time. */
  ensure(name: string): Promise<EnsuredTopic> {
    return this.ensureAll([name])[0]!
  }

  /**
   * Like `ensure` for many topics, in order. All new creations go to the controller in one request, so its limit applies:
   * 100,000 topics get one refusal. `onCreated` gets the topics that were created because of this call.
   */
  ensureAll(names: readonly string[], onCreated?: OnCreated): readonly Promise<EnsuredTopic>[] {
    const { topics } = this.#coordination.image
    const missing = new Set(names.filter((name) => topics.byName(name) === undefined && !this.#underWay.has(name)))
    const isFull = this.#underWay.size >= maxUnderWayInOutage && this.#coordination.outage !== undefined
    if (missing.size > 0 && !isFull) this.#create([...missing], onCreated)
    return names.map((name) => this.#outcome(name))
  }

  /**
   * Gives an internal topic its own settings if an earlier release let a client create it without compaction. Retention would delete live state.
   * Resolves with false if the controller refuses, and rejects if it does not answer.
   */
  async ensureCompacted(name: string): Promise<boolean> {
    const { image, admin } = this.#coordination
    if (image.configs.of('topic', name).get('cleanup.policy') === 'compact') return true
    const changes = this.#requestFor(name).configs
    const results = await admin.alterConfigs(
      [{ resourceType: 'topic', resourceName: name, changes, replaces: false }],
      { timeoutMs: createTimeoutMs },
    )
    return results.every(({ ok }) => ok)
  }

  /** A client's request for an internal topic gets that topic's settings where it names none, and its compaction in any case. */
  withOwnSettings(asked: CreateTopicRequest): CreateTopicRequest {
    if (!isInternalTopic(asked.name)) return asked
    const own = this.#requestFor(asked.name)
    const configs = new Map([...own.configs, ...asked.configs, ['cleanup.policy', 'compact']])
    if (asked.assignments !== undefined) return { ...asked, configs }
    const partitionCount = asked.partitionCount === -1 ? own.partitionCount : asked.partitionCount
    const replicationFactor = asked.replicationFactor === -1 ? own.replicationFactor : asked.replicationFactor
    return { ...asked, partitionCount, replicationFactor, configs }
  }

  async #outcome(name: string): Promise<EnsuredTopic> {
    const present = this.#coordination.image.topics.byName(name)
    if (present !== undefined) return present
    const result = (await this.#underWay.get(name)) ?? outage
    const created = this.#coordination.image.topics.byName(name)
    if (created !== undefined) return created
    if (!result.ok) return result
    // Deleted again before this broker looked.
    return {
      ok: false,
      name,
      reason: 'invalid-request',
      message: `Topic ${name} was deleted while it was being created`,
    }
  }

  #create(names: readonly string[], onCreated: OnCreated | undefined): void {
    const requests = names.map((name) => this.#requestFor(name))
    const creation = this.#coordination.admin.createTopics(requests, { timeoutMs: createTimeoutMs })
    // A failure reaches the callers through `ended`.
    creation.then(
      (results) => onCreated?.(results.filter((result) => result.ok)),
      () => undefined,
    )
    const ended = creation.finally(() => {
      for (const name of names) this.#underWay.delete(name)
    })
    const awaited = unlessOutage(ended, this.#coordination, this.#timers)
    for (const [i, name] of names.entries())
      this.#underWay.set(
        name,
        awaited.then((results) => results?.[i]),
      )
  }

  #requestFor(name: string): CreateTopicRequest {
    if (!isInternalTopic(name)) return plainTopic(name, this.#config)
    const brokerCount = [...this.#coordination.image.cluster.brokers()].length
    const topic = internalTopics(this.#config, brokerCount).find((each) => each.name === name)
    if (topic === undefined) return plainTopic(name, this.#config)
    const { partitionCount, replicationFactor, configs } = topic
    return { name, partitionCount, replicationFactor, configs }
  }
}

/** As in Kafka, a value that is set on this broker wins. With -1 the controller uses its own. */
function plainTopic(name: string, config: ParsedConfig): CreateTopicRequest {
  return {
    name,
    partitionCount: config.entries.get('num.partitions')?.source === 'default' ? -1 : config.values.numPartitions,
    replicationFactor: chosenReplicationFactor(config) ?? -1,
    configs: new Map(),
  }
}
