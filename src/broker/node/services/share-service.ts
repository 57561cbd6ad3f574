import type { Coordination } from '../../../control-plane/coordination/index.ts'
import {
  type BrokerValues,
  type ParsedConfig,
  shareStateTopic,
  type TopicConfig,
} from '../../../foundation/config/index.ts'
import type { Time } from '../../../foundation/platform/index.ts'
import { TopicCreator } from '../../api/index.ts'
import { type ShareOptions, ShareService } from '../../coordinators/share/index.ts'

/** The settings of the moment, including dynamic changes. */
export interface CurrentSettings {
  readonly brokerValues: () => BrokerValues
  readonly topicConfig: (topic: string) => TopicConfig
}

interface ShareServiceOptions
  extends CurrentSettings,
    Pick<
      ShareOptions,
      'platform' | 'logger' | 'metrics' | 'heap' | 'brokers' | 'replicas' | 'store' | 'groupSettings' | 'onChange'
    > {
  readonly config: ParsedConfig
  readonly coordination: Coordination
  readonly ruleTime: Time | undefined
  readonly waitTime: Time
  readonly isCutOff: () => boolean
}

const createTimeoutMs = 10_000

/** Creates a broker's service for share groups, with the topics that it needs. */
export function createShareService(options: ShareServiceOptions): ShareService {
  const { config, coordination, platform, logger } = options
  const topicCreator = new TopicCreator(coordination, config, platform.timers)
  return new ShareService({
    ...options,
    ruleTime: options.ruleTime ?? platform,
    logger: logger.child({ part: 'share' }),
    maxSessions: config.values.groupShareMaxShareSessions,
    writeTimeoutMs: config.values.shareCoordinatorWriteTimeoutMs,
    refreshSettings: async () => (await coordination.catchUp()) || isQuorumLost(options),
    ensureStateTopic: async () => {
      const created = await topicCreator.ensure(shareStateTopic)
      if (!('reason' in created)) return await topicCreator.ensureCompacted(shareStateTopic)
      if (created.reason === 'topic-exists' || created.reason === 'outage') return false
      throw new Error(created.message)
    },
    ensureDeadLetterTopic: (topic) => ensureDeadLetterTopic(topic, options),
  })
}

/** No setting can change then. A working quorum would have fenced this broker by now, and taken its followers away. */
function isQuorumLost({ config, coordination: { outage }, platform, isCutOff }: ShareServiceOptions): boolean {
  if (outage === undefined || isCutOff()) return false
  return (
    outage.cause === 'disk-full' || platform.clock.now() - outage.sinceMs > 2 * config.values.brokerSessionTimeoutMs
  )
}

/** Dead letters are written without a client's permissions. So the name and the topic's setting must allow them. */
async function ensureDeadLetterTopic(
  name: string,
  { coordination, brokerValues, topicConfig }: ShareServiceOptions,
): ReturnType<ShareOptions['ensureDeadLetterTopic']> {
  const { errorsDeadLetterQueueTopicNamePrefix: prefix, errorsDeadLetterQueueAutoCreateTopicsEnable: creates } =
    brokerValues()
  if (name.startsWith('__')) return { problem: 'Its name must not start with __' }
  if (!name.startsWith(prefix)) {
    return { problem: `Its name must start with ${prefix}, the value of errors.deadletterqueue.topic.name.prefix` }
  }
  if (coordination.image.topics.byName(name) === undefined) {
    if (!creates) return { problem: 'It does not exist, and errors.deadletterqueue.auto.create.topics.enable is false' }
    const configs = new Map([['errors.deadletterqueue.group.enable', 'true']])
    const request = { name, partitionCount: -1, replicationFactor: -1, configs }
    const [created] = await coordination.admin.createTopics([request], { timeoutMs: createTimeoutMs })
    if (created?.ok === false && created.reason !== 'topic-exists') return { problem: created.message }
  }
  const { acceptsDeadLetters, maxMessageBytes } = topicConfig(name)
  if (!acceptsDeadLetters) return { problem: 'It needs errors.deadletterqueue.group.enable=true' }
  return { maxBatchBytes: maxMessageBytes }
}
