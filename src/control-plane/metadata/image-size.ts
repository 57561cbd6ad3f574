import { emptyMapBytes, mapEntryBytes, stringBytes } from '../../foundation/base/index.ts'
import type { TopicImage } from './image.ts'

/** A topic's object, its id, and its places in the image's indexes. */
export const topicBytes = 500
/** A partition with three replicas. */
export const partitionBytes = 450

export function bytesOfTopic(topic: Pick<TopicImage, 'name' | 'partitions'> | undefined): number {
  return topic === undefined ? 0 : topicBytes + stringBytes(topic.name) + partitionBytes * topic.partitions.length
}

/** The settings of one resource, whose key in the image is `resource`. */
export function bytesOfConfigs(resource: string, configs: ReadonlyMap<string, string> | undefined): number {
  if (configs === undefined || configs.size === 0) return 0
  let bytes = 100 + emptyMapBytes + stringBytes(resource)
  for (const [key, value] of configs) bytes += mapEntryBytes + stringBytes(key) + stringBytes(value)
  return bytes
}
