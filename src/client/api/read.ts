import { partitionName } from '../../foundation/base/index.ts'
import { positionAt, readFeeds, type Start, Subscription } from '../engine/consumer/index.ts'
import { ClientError, clientErrorOf, earliest, latest, listOffsets, missingText } from '../engine/index.ts'
import { type ConsumerHost, decode } from './consume-handling.ts'
import { checkReadOptions } from './consume-options.ts'
import type { ReadOptions } from './consume-types.ts'
import type { ConsumedRecord } from './record-types.ts'

/** Checks its arguments at once. `closing` is aborted when the client closes. */
export function read<Value>(
  host: ConsumerHost,
  topic: string,
  options: ReadOptions = {},
  closing: AbortSignal,
): AsyncIterable<ConsumedRecord<Value>> {
  checkReadOptions(topic, options)
  return recordsOf(host, topic, options, closing) as AsyncIterable<ConsumedRecord<Value>>
}

async function* recordsOf(host: ConsumerHost, topic: string, options: ReadOptions, closing: AbortSignal) {
  const { deserialize, rack } = host.options
  const signal = options.signal === undefined ? closing : AbortSignal.any([options.signal, closing])
  try {
    signal.throwIfAborted()
    for await (const record of readFeeds({ ...(await planOf(host, topic, options)), signal, rack })) {
      if (deserialize !== undefined) await decode(record, deserialize)
      yield record
    }
  } catch (error) {
    throw clientErrorOf(error)
  }
}

async function planOf({ cluster }: ConsumerHost, topic: string, { partition, from, until }: ReadOptions) {
  const subscription = new Subscription(cluster, [topic])
  await cluster.retrying(() => subscription.refresh())
  const all = subscription.partitions
  if (all.length === 0) throw await cluster.unknownTopic(topic)
  const topicPartitions = all.filter(
    (topicPartition) => topicPartition.partition === (partition ?? topicPartition.partition),
  )
  if (topicPartitions.length === 0)
    throw new ClientError('UNKNOWN_TOPIC_OR_PARTITION', missingText(topic, partition!, all.length))
  const ends = until === 'end' ? await listOffsets(cluster, topicPartitions, latest) : undefined
  const ranges = topicPartitions.map((topicPartition) => ({
    ...topicPartition,
    start: startOf(from),
    endOffset: ends?.get(partitionName(topicPartition)),
  }))
  return { cluster, ranges, growing: partition === undefined && until === undefined ? subscription : undefined }
}

function startOf(from: ReadOptions['from'] = 'earliest'): Start {
  if (typeof from === 'string') return from === 'earliest' ? earliest : latest
  return typeof from === 'number' ? positionAt(from) : BigInt(from.getTime())
}
