import { type MetadataImage, noLeader } from '../../control-plane/metadata/index.ts'
import { checkInteger, timeoutOf } from './arguments.ts'
import { listed } from './errors.ts'
import type { Observation } from './observation.ts'
import type { WaitOptions } from './types.ts'

/** Returns the leader's id. Skips a leader that is dead but not fenced yet. */
export async function waitForLeader(
  observation: Observation,
  topic: string,
  partition: number,
  options: WaitOptions,
): Promise<number> {
  const timeoutMs = timeoutOf(options)
  checkInteger('partition', partition, 0)
  const partitions = () => observation.image.topics.byName(topic)?.partitions
  const check = () => {
    observation.checkPartition(topic, partition)
    return observation.leaderOf(partitions()?.[partition])?.id
  }
  const describe = () => {
    const found = partitions() === undefined ? `there is no such topic${observation.existingTopics()}` : 'it has none'
    return `Partition ${topic}-${partition} had no leader within ${timeoutMs} ms: ${found}`
  }
  return await observation.until(timeoutMs, check, describe)
}

/** Resolves when every partition has a leader and all its replicas in sync, and every serving broker knows it. */
export async function waitForInSync(observation: Observation, options: WaitOptions): Promise<void> {
  const timeoutMs = timeoutOf(options)
  const { index } = observation.image
  const problem = () => {
    if (observation.newest === undefined) return 'no broker is running'
    const images = observation.brokers.map(({ parts }) => parts.coordination.image)
    if (images.some((image) => image.index < index)) return 'a node has old metadata'
    return listed(images.map(outOfSync).find(({ length }) => length > 0) ?? [])
  }
  const describe = () => `Replicas were not in sync within ${timeoutMs} ms: ${problem()}`
  await observation.until(timeoutMs, () => (problem() === '' ? true : undefined), describe)
}

function outOfSync({ topics }: MetadataImage): string[] {
  return [...topics.all()].flatMap(({ name, partitions }) =>
    partitions
      .filter(({ leader, isr, replicas }) => leader === noLeader || isr.length < replicas.length)
      .map(({ partition, isr, replicas }) => `${name}-${partition} has ${isr.length} of ${replicas.length}`),
  )
}
