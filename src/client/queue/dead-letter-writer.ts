import { isLegalTopicName } from '../../foundation/base/index.ts'
import {
  alterConfigs,
  type Cluster,
  type ConfigResource,
  deadLetterOf,
  deadLetterTopicKey,
  ensureTopic,
  type Failure,
  groupSettingsOf,
  Producer,
  readBrokerSettings,
  wrappedPartition,
} from '../engine/index.ts'
import { QueueError } from './errors.ts'
import type { Job } from './types.ts'

const copyKey = 'errors.deadletterqueue.copy.record.enable'
const enableKey = 'errors.deadletterqueue.group.enable'

/** Writes dead letters in the broker's format. An acknowledgement has no room for the error's text. */
export class DeadLetterWriter {
  readonly #topic: string
  readonly #groupId: string
  readonly #producer: Producer

  /** Also turns on the broker's letters, which cover crashes. Writes only the settings that differ. */
  static async open(cluster: Cluster, groupId: string): Promise<DeadLetterWriter> {
    const settings = await cluster.retrying(() => groupSettingsOf(cluster, groupId))
    const topic = settings.get(deadLetterTopicKey) || (await defaultTopicOf(cluster, groupId))
    const prepare = async () => {
      const wanted = { [enableKey]: 'true' }
      await setMissing(cluster, { kind: 'topic', name: topic }, await ensureTopic(cluster, topic, wanted), wanted)
    }
    const findTopic = () => cluster.retrying(prepare).then(() => cluster.topic(topic))
    const producer = new Producer(cluster, { findTopic, partitioner: wrappedPartition })
    await producer.open(topic)
    const wanted = { [deadLetterTopicKey]: topic, [copyKey]: 'true' }
    await cluster.retrying(() => setMissing(cluster, { kind: 'group', name: groupId }, settings, wanted))
    return new DeadLetterWriter(topic, groupId, producer)
  }

  private constructor(topic: string, groupId: string, producer: Producer) {
    this.#topic = topic
    this.#groupId = groupId
    this.#producer = producer
  }

  async write(job: Job, failure: Failure): Promise<void> {
    const letter = deadLetterOf(job, this.#groupId, job.deliveryCount, failure)
    await this.#producer.send(this.#topic, { ...letter, partition: job.partition })
  }
}

/** The broker writes only to topics whose names have its prefix. */
async function defaultTopicOf(cluster: Cluster, groupId: string): Promise<string> {
  const prefix = (await readBrokerSettings(cluster))?.get(`${deadLetterTopicKey}.prefix`) ?? 'dlq.'
  const name = prefix + groupId
  if (isLegalTopicName(name)) return name
  throw new QueueError(
    'CONFIG_INVALID',
    `deadLetters: ${name} cannot be the name of a topic. Set the group's ${deadLetterTopicKey}`,
  )
}

async function setMissing(
  cluster: Cluster,
  resource: ConfigResource,
  actual: ReadonlyMap<string, string | null>,
  wanted: Readonly<Record<string, string>>,
): Promise<void> {
  const changes = Object.entries(wanted)
    .filter(([key, value]) => actual.get(key) !== value)
    .map(([key, value]) => ({ operation: 'set' as const, key, value }))
  const error = changes.length === 0 ? undefined : await alterConfigs(cluster, resource, changes, false)
  if (error !== undefined) throw error
}
