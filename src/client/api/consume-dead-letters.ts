import { RookeryError } from '../../foundation/base/index.ts'
import { compress } from '../../foundation/protocol/index.ts'
import { type Output, sizeOf } from '../engine/consumer/index.ts'
import { type Cluster, describeConfigs, UnknownTopicError } from '../engine/index.ts'
import { createTopic } from './topics.ts'
import type { ClientOptions } from './types.ts'

/** A smaller letter is sent without a question. */
const smallBytes = 16 * 1024
/** The headers of a batch and of its record, generously. */
const overheadBytes = 256
const defaultMaxMessageBytes = 1_048_588

/** Asks first, so that a user who may not create topics can use one that exists. */
export async function ensureDeadLetterTopic(cluster: Cluster, name: string): Promise<void> {
  await cluster.topic(name).catch(async (error: unknown) => {
    if (!(error instanceof UnknownTopicError)) throw error
    await createTopic(cluster, name)
  })
}

/**
 * The record's producer may have compressed it, or its topic may allow more. A letter that is refused would stop the consumer
 * at every start, and in a transaction the refusal comes too late to send another.
 */
export async function fitsItsTopic(
  cluster: Cluster,
  options: ClientOptions,
  { topic, record }: Output,
): Promise<boolean> {
  const { compression = 'none' } = options
  let sizeBytes = sizeOf(record) + overheadBytes
  if (sizeBytes < smallBytes) return true
  const reading = cluster.retrying(() => describeConfigs(cluster, { kind: 'topic', name: topic }))
  const entries = await reading.catch((error: unknown) => (error instanceof RookeryError ? [] : Promise.reject(error)))
  const maxBytes = Number(entries.find(({ key }) => key === 'max.message.bytes')?.value ?? defaultMaxMessageBytes)
  const { value } = record
  if (sizeBytes > maxBytes && compression !== 'none' && Buffer.isBuffer(value))
    sizeBytes += compress(compression, value).length - value.length
  return sizeBytes <= maxBytes
}
