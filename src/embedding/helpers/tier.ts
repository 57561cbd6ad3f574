import type { PartitionImage } from '../../control-plane/metadata/index.ts'
import { messageOf } from '../../foundation/base/index.ts'
import { isTieredTopic, topicKeys } from '../../foundation/config/index.ts'
import { timeoutOf } from './arguments.ts'
import { ObservationError } from './errors.ts'
import type { Observation } from './observation.ts'
import { HaltedError } from './observed-broker.ts'
import type { WaitOptions } from './types.ts'

const retryMs = 20

/** Uploads the records of a topic that are stable now, and deletes them from the running replicas that are in sync. */
export async function tier(observation: Observation, topic: string, options: WaitOptions): Promise<void> {
  const timeoutMs = timeoutOf(options)
  const partitions = () => observation.image.topics.byName(topic)?.partitions ?? []
  checkTiered(observation, topic)
  /** By partition: the offset below which no record may stay on disk. */
  const goals = new Map<number, number>()
  let problem: string | undefined = 'the store has not responded'
  let isBusy = false
  let isOver = false
  const tierAll = async () => {
    const problems = await Promise.all(partitions().map((image) => tierPartition(observation, topic, image, goals)))
    problem = problems.find((each) => each !== undefined)
  }
  // A store that hangs must not outlast the timeout, so `check` does not wait for it.
  const check = (wake: () => void) => {
    if (problem === undefined) return true
    if (isBusy) return undefined
    isBusy = true
    void tierAll().then(() => {
      if (problem === undefined || isOver) return wake()
      observation.platform.timers.set(retryMs, () => {
        isBusy = false
        wake()
      })
    })
    return undefined
  }
  const describe = () => `Topic ${topic} was not tiered within ${timeoutMs} ms: ${problem}`
  await observation.until(timeoutMs, check, describe).finally(() => {
    isOver = true
  })
}

function checkTiered(observation: Observation, topic: string): void {
  const { topics, configs } = observation.image
  if (topics.byName(topic) === undefined) {
    throw new ObservationError('UNKNOWN_TOPIC', `There is no topic ${topic}${observation.existingTopics()}`)
  }
  const own = configs.of('topic', topic)
  const { remoteLogCopyDisable: copyDisable } = topicKeys
  if (!isTieredTopic(own)) {
    const remedy = 'start with the option tieredStorage, and give the topic remote.storage.enable=true'
    throw new ObservationError('INVALID_ARGUMENT', `Topic ${topic} is not tiered: ${remedy}`)
  }
  if (copyDisable.parse(own.get(copyDisable.name) ?? '')?.value) {
    throw new ObservationError('INVALID_ARGUMENT', `Topic ${topic} uploads nothing: it has ${copyDisable.name}=true`)
  }
}

/** Returns the reason why the partition is not done yet, if any. */
async function tierPartition(
  observation: Observation,
  topic: string,
  image: PartitionImage,
  goals: Map<number, number>,
): Promise<string | undefined> {
  const name = `partition ${image.partition}`
  try {
    const leader = await observation.leadingReplica(topic, image)
    if (!leader?.replica.isEndKnown) return `${name} has no leader`
    const { lastStableOffset, log } = leader.replica
    if (lastStableOffset < log.logEndOffset && !goals.has(image.partition)) {
      return `${name} has an open transaction, or uncommitted records, from offset ${lastStableOffset}`
    }
    const goal = goals.get(image.partition) ?? lastStableOffset
    goals.set(image.partition, goal)
    const followers = observation.brokers.filter(
      ({ id }) => id !== image.leader && image.isr.some((each) => each === id),
    )
    for (const broker of [leader.broker, ...followers]) {
      const result = await broker.unlessHalted(broker.parts.service.tier({ topic, partition: image.partition }))
      if (!result.ok || result.localStartOffset < goal)
        return `${name} still has records below offset ${goal} on node ${broker.id}`
    }
    return undefined
  } catch (error) {
    return error instanceof HaltedError ? error.message : `${name}: ${messageOf(error)}`
  }
}
