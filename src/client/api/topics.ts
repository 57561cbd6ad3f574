import { isObject, type Uuid } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import {
  type Cluster,
  check,
  createTopics,
  deleteTopics,
  expectNoError,
  integerProblems,
  RequestRefusedError,
  requireValid,
  unknownNames,
} from '../engine/index.ts'
import type { TopicListing, TopicOptions } from './admin-types.ts'
import { topicProblems } from './options.ts'

const optionNames = ['partitions', 'replicationFactor', 'config'] satisfies (keyof TopicOptions)[]
const lateText =
  'The controller has the topic, but a broker does not list it yet. Call createTopic again to wait longer'

export async function createTopic(cluster: Cluster, name: string, options: TopicOptions = {}): Promise<boolean> {
  requireValid([...topicProblems(name), ...optionProblems(options)])
  const { partitions = -1, replicationFactor = -1, config = {} } = options
  const configs = Object.fromEntries(Object.entries(config).map(([key, value]) => [key, `${value}`]))
  const create = async () => {
    const [created] = await createTopics(cluster, [{ name, partitions, replicationFactor, configs }])
    const error = created?.error
    if (error !== undefined && error.errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) throw error
    return error === undefined
  }
  let isCreated = false
  const attempt = async () => {
    // With ZooKeeper a topic that is being deleted still "exists", and has to be created once it is gone.
    isCreated ||= await create()
    // The broker that the next call asks may learn of the topic later than the controller, and much later if it is busy.
    const [topic] = (await cluster.refresh([name])).topics
    const errorCode = topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    expectNoError(`Topic ${name}`, errorCode, errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? lateText : null)
    return isCreated
  }
  return await cluster.retrying(attempt, { topicExists: true })
}

export async function listTopics(cluster: Cluster): Promise<TopicListing[]> {
  // Unlike the cache, the response also has the topics that have no leader yet.
  const { topics } = await cluster.retrying(() => cluster.refresh(null))
  return topics
    .flatMap(({ name, isInternal, partitions }) =>
      name === null || isInternal ? [] : [{ name, partitions: partitions.length }],
    )
    .sort((left, right) => (left.name < right.name ? -1 : 1))
}

export async function deleteTopic(cluster: Cluster, name: string): Promise<boolean> {
  requireValid(topicProblems(name))
  let topicId: Uuid | undefined
  const isDeleted = await cluster.retrying(async () => {
    topicId = (await cluster.refresh([name])).topics[0]?.topicId
    const [deleted] = await deleteTopics(cluster, [name])
    const error = deleted?.error
    if (error instanceof RequestRefusedError && error.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return false
    if (error !== undefined) throw error
    return true
  })
  if (isDeleted) await untilDeleted(cluster, name, topicId)
  return isDeleted
}

/** A producer may create the topic again at once, under another id. The deletion has succeeded, so this never fails. */
async function untilDeleted(cluster: Cluster, name: string, topicId: Uuid | undefined): Promise<void> {
  const requireGone = async () => {
    const [topic] = (await cluster.refresh([name])).topics
    const isListed = topic?.errorCode === ErrorCode.NONE && topic.topicId === topicId
    if (isListed) throw new RequestRefusedError(`Topic ${name}`, ErrorCode.REQUEST_TIMED_OUT)
  }
  await cluster.retrying(requireGone).catch(() => undefined)
}

function optionProblems(options: unknown): string[] {
  if (!isObject(options)) return check('The options of createTopic', options, false, 'an object')
  const { partitions, replicationFactor, config = {} } = options
  const isSetting = (value: unknown) => ['string', 'number', 'boolean'].includes(typeof value)
  return [
    ...unknownNames(options, optionNames, 'createTopic'),
    ...integerProblems('partitions', partitions, 1, 2 ** 31 - 1),
    ...integerProblems('replicationFactor', replicationFactor, 1, 2 ** 15 - 1),
    ...(isObject(config) && !(Symbol.iterator in config)
      ? Object.entries(config).flatMap(([key, value]) =>
          check(`config.${key}`, value, isSetting(value), 'a string, a number or a boolean'),
        )
      : check('config', config, false, 'an object of topic settings')),
  ]
}
