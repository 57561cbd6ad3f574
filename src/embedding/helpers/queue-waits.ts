import type { PartitionImage, TopicImage } from '../../control-plane/metadata/index.ts'
import { counted, partitionName } from '../../foundation/base/index.ts'
import { shareStateTopic } from '../../foundation/config/index.ts'
import { timeoutOf } from './arguments.ts'
import { listed, ObservationError } from './errors.ts'
import type { Observation } from './observation.ts'
import { describeGroup, groupSummary } from './observed-group.ts'
import { QueueProgress } from './queue-progress.ts'
import type { ObservedQueue, QueueCounts, QueuePartition, WaitOptions } from './types.ts'

const retryMs = 50
const noCounts: QueueCounts = {
  lag: 0,
  available: 0,
  acquired: 0,
  done: 0,
  failed: 0,
  accepted: 0,
  archived: 0,
  deadLettered: 0,
}

/** Waits only while a partition has no leader, or its stored state cannot be read. */
export async function readQueue(
  observation: Observation,
  groupId: string,
  topic: string,
  options: WaitOptions,
): Promise<ObservedQueue> {
  const timeoutMs = timeoutOf(options)
  const check = (wake: () => void) => {
    if (observation.image.topics.byName(topic) !== undefined) return findQueue(observation, groupId, topic, wake)
    throw new ObservationError('UNKNOWN_TOPIC', `There is no topic ${topic}${observation.existingTopics()}`)
  }
  const describe = () => `Queue ${topic} of group ${groupId} was not read within ${timeoutMs} ms: ${unreadable(topic)}`
  return await observation.until(timeoutMs, check, describe)
}

export async function waitForQueue(
  observation: Observation,
  groupId: string,
  topic: string,
  options: WaitOptions,
): Promise<ObservedQueue> {
  const progress = new QueueProgress(observation)
  let queue: ObservedQueue | undefined
  const check = async (wake: () => void) => {
    queue = await findQueue(observation, groupId, topic, wake)
    progress.note(topic, queue)
    return queue?.lag === 0 ? queue : undefined
  }
  const describe = async (timeoutMs: number) => {
    const group = await describeGroup(observation, groupId)
    const isOther = group?.type === 'classic' || group?.type === 'consumer'
    const summary = isOther ? 'it is not a share group' : await groupSummary(observation, group)
    const lags = listed(queueLags(observation, topic, queue), '; ')
    return `Group ${groupId} did not finish ${topic} within ${timeoutMs} ms: ${lags}; ${summary}`
  }
  return await progress.until(options, check, describe)
}

/** Undefined if the topic is missing, or a partition cannot be read. No event ends the latter, so `wake` is called soon. */
export async function findQueue(
  observation: Observation,
  groupId: string,
  topic: string,
  wake: () => void,
): Promise<ObservedQueue | undefined> {
  const image = observation.image.topics.byName(topic)
  if (image === undefined) return undefined
  const partitions = await Promise.all(image.partitions.map((each) => readPartition(observation, groupId, image, each)))
  if (!partitions.every((each) => each !== undefined)) {
    observation.platform.timers.set(retryMs, wake)
    return undefined
  }
  const totals = { ...noCounts }
  for (const name of Object.keys(totals) as (keyof QueueCounts)[]) {
    for (const partition of partitions) totals[name] += partition[name]
  }
  return { groupId, topic, ...totals, partitions }
}

/** One phrase for each partition with unfinished records, or for the reason that the queue cannot be read. */
export function queueLags(observation: Observation, topic: string, queue: ObservedQueue | undefined): string[] {
  if (queue === undefined) {
    const exists = observation.image.topics.byName(topic) !== undefined
    return [exists ? unreadable(topic) : `there is no topic ${topic}${observation.existingTopics()}`]
  }
  return queue.partitions
    .filter(({ lag }) => lag > 0)
    .map(({ partition, lag, acquired, startOffset }) => {
      const position = startOffset === null ? 'never read' : `${acquired} acquired, start offset ${startOffset}`
      return `${partitionName(topic, partition)} has ${counted(lag, 'record')} left (${position})`
    })
}

function unreadable(topic: string): string {
  return `a partition of ${topic} has no leader or no share coordinator`
}

/** The leader has counts only while it has the share partition loaded. Otherwise the stored state tells the lag. */
async function readPartition(
  observation: Observation,
  groupId: string,
  { name, topicId }: TopicImage,
  image: PartitionImage,
): Promise<QueuePartition | undefined> {
  const led = await observation.leadingReplica(name, image)
  if (!led?.replica.isEndKnown) return undefined
  const { broker, replica } = led
  const { share } = broker.parts
  const { partition } = image
  const key = { groupId, topicId, partition }
  const counts = await broker.unlessHalted(share.countsOf(key))
  if (counts !== undefined) {
    const { startOffset, lag, acquired, done, failed, accepted, archived, deadLettered } = counts
    const available = Math.max(0, lag - acquired)
    return { partition, startOffset, lag, available, acquired, done, failed, accepted, archived, deadLettered }
  }
  // Asking for the state would create its topic.
  const hasState = observation.image.topics.byName(shareStateTopic) !== undefined
  const [stored] = hasState ? await broker.unlessHalted(share.state.summaries([key])) : []
  if (stored?.ok === false) return undefined
  const { startOffset = -1, deliveryCompleteCount = 0 } = stored ?? {}
  const finishedEnd = Math.max(replica.log.logStartOffset, startOffset + Math.max(0, deliveryCompleteCount))
  const lag = Math.max(0, replica.highWatermark - finishedEnd)
  return { partition, startOffset: startOffset < 0 ? null : startOffset, ...noCounts, lag, available: lag }
}
