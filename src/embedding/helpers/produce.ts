import type { AppendOutcome, Partition } from '../../broker/replication/index.ts'
import { partitionOfKey } from '../../client/engine/index.ts'
import type { TopicImage } from '../../control-plane/metadata/index.ts'
import { allFinished, messageOf, partitionName } from '../../foundation/base/index.ts'
import { buildBatch } from '../../foundation/protocol/index.ts'
import { timeoutOf } from './arguments.ts'
import { BrokerRecord } from './broker-record.ts'
import { ObservationError } from './errors.ts'
import type { FixtureRecord } from './fixture-records.ts'
import { lazyDecoding, lazyEncoding } from './lazy-decoding.ts'
import type { Observation } from './observation.ts'
import type { ProduceOptions } from './types.ts'

export interface ProduceSettings {
  /** `auto.create.topics.enable` */
  readonly createsTopics: boolean
  /** The broker's time, which a test may move. */
  readonly now: () => number
}

/** A record with its place in the caller's list. */
interface Entry extends FixtureRecord {
  readonly index: number
  readonly partition: number
  readonly timestamp: number
}

/** Outcomes after which a producer tries again. */
const retriable: ReadonlySet<string> = new Set([
  'topic-promoting',
  'not-leader-or-follower',
  'fenced-leader-epoch',
  'unknown-leader-epoch',
  'unknown-topic-or-partition',
  'not-enough-replicas',
  'not-enough-replicas-after-append',
  'request-timed-out',
])

/** Appends to the partitions' leaders directly. Returns the records in the caller's order, once they are committed. */
export async function produce(
  observation: Observation,
  settings: ProduceSettings,
  topic: string,
  given: readonly FixtureRecord[],
  options: ProduceOptions,
): Promise<BrokerRecord[]> {
  const timeoutMs = timeoutOf(options)
  const records = await lazyEncoding(observation, topic, given, options)
  const { partitions } = await ensureTopic(observation, settings, topic, timeoutMs)
  const nowMs = settings.now()
  const entries = records.map((record, index): Entry => {
    const partition = record.partition ?? (record.key === null ? 0 : partitionOfKey(record.key, partitions.length))
    observation.checkPartition(topic, partition)
    return { ...record, index, partition, timestamp: record.timestamp ?? nowMs }
  })
  const written: BrokerRecord[] = []
  const writes = [...Map.groupBy(entries, ({ partition }) => partition)].map(async ([partition, left]) => {
    while (left.length > 0) {
      const { count, baseOffset, logAppendTimeMs } = await appendBatch(observation, topic, partition, left, timeoutMs)
      for (const [i, entry] of left.splice(0, count).entries()) {
        const timestamp = logAppendTimeMs >= 0 ? logAppendTimeMs : entry.timestamp
        written[entry.index] = new BrokerRecord(topic, partition, { ...entry, offset: baseOffset + i, timestamp })
      }
    }
  })
  // No write may go on after the call has failed: it could land in the next test.
  await allFinished(writes)
  await lazyDecoding(observation, timeoutMs)(written)
  return written
}

async function ensureTopic(
  observation: Observation,
  { createsTopics }: ProduceSettings,
  name: string,
  timeoutMs: number,
): Promise<TopicImage> {
  let isRequested = false
  let rejection: string | undefined
  const check = (wake: () => void) => {
    const { newest, image } = observation
    const topic = image.topics.byName(name)
    if (topic !== undefined || newest === undefined) return topic
    if (!createsTopics || name.startsWith('__')) {
      throw new ObservationError('UNKNOWN_TOPIC', `There is no topic ${name}${observation.existingTopics()}`)
    }
    if (rejection !== undefined) {
      throw new ObservationError('NOT_WRITTEN', `Topic ${name} cannot be created: ${rejection}`)
    }
    if (isRequested) return undefined
    isRequested = true
    const request = { name, partitionCount: -1, replicationFactor: -1, configs: new Map() }
    void newest.unlessHalted(newest.parts.coordination.admin.createTopics([request], { timeoutMs })).then(
      ([result]) => {
        if (result?.ok === false && result.reason !== 'topic-exists') rejection = result.message
        wake()
      },
      () => {
        isRequested = false // the next change of the metadata or of a node repeats the request
      },
    )
    return undefined
  }
  return await observation.until(timeoutMs, check, () => `Topic ${name} was not created within ${timeoutMs} ms`)
}

interface Attempt {
  readonly replica: Partition
  readonly partitionEpoch: number
  /** The topic's settings on the leader. A promotion changes them. */
  readonly config: object | undefined
  outcome?: AppendOutcome
}

/**
 * Appends as many of the first `entries` as fit in a batch. If the leader changes, the batch goes to the new one. Its
 * producer id lets that leader recognize a batch that it has already.
 */
async function appendBatch(
  observation: Observation,
  topic: string,
  partition: number,
  entries: readonly Entry[],
  timeoutMs: number,
): Promise<{ readonly count: number } & Extract<AppendOutcome, { ok: true }>> {
  // The controller counts producer ids up from 0, and never gets this far.
  const producer = { producerId: 2 ** 52 + observation.platform.random.int(2 ** 48), producerEpoch: 0, baseSequence: 0 }
  const failed = `Records were not written to ${partitionName(topic, partition)}`
  let count: number | undefined
  let attempt: Attempt | undefined
  let obstacle = 'it has no running leader'
  const check = async (wake: () => void) => {
    const outcome = attempt?.outcome
    if (outcome?.ok) return { ...outcome, count: count! }
    if (outcome !== undefined) {
      obstacle = outcome.message ?? outcome.reason.replaceAll('-', ' ')
      if (!retriable.has(outcome.reason)) throw new ObservationError('NOT_WRITTEN', `${failed}: ${obstacle}`)
    }
    const image = observation.image.topics.byName(topic)?.partitions[partition]
    if (image === undefined) throw new ObservationError('UNKNOWN_TOPIC', `${failed}: the topic was deleted`)
    const leader = await observation.leadingReplica(topic, image).catch((error: unknown) => {
      obstacle = messageOf(error)
    })
    if (!leader) return undefined
    // The leader's own view: an attempt can end differently only after that has changed.
    const { coordination, service } = leader.broker.parts
    const partitionEpoch = coordination.image.topics.byName(topic)?.partitions[partition]?.partitionEpoch ?? -1
    const { replica } = leader
    const config = leader.broker.managerOf(topic, partition).hosted(topic, partition)?.config
    const isUnchanged = attempt?.partitionEpoch === partitionEpoch && attempt.config === config
    if (attempt?.replica === replica && (outcome === undefined || isUnchanged)) return undefined
    count ??= fittingCount(entries, config?.maxMessageBytes ?? 0)
    const records = buildBatch({ records: entries.slice(0, count), ...producer })
    const started: Attempt = { replica, partitionEpoch, config }
    attempt = started
    obstacle = 'not all in-sync replicas have acknowledged them'
    void service
      .append({ topic, partition, records, requiredAcks: -1, timeoutMs, origin: 'client' })
      .then((result) => {
        started.outcome = result
        wake()
      })
      .catch(() => undefined) // a data thread has ended, and the node with it
    return undefined
  }
  return await observation.until(timeoutMs, check, () => `${failed} within ${timeoutMs} ms: ${obstacle}`)
}

/** Upper bounds of the framing of a batch, a record and a header. */
const overheadBytes = { batch: 61, record: 32, header: 10 }

/** At least 1: the log rejects a record that is too large on its own. */
function fittingCount(entries: readonly Entry[], maxBatchBytes: number): number {
  let sizeBytes = overheadBytes.batch
  const firstBeyond = entries.findIndex(({ key, value, headers }) => {
    sizeBytes += overheadBytes.record + (key?.length ?? 0) + (value?.length ?? 0)
    for (const each of headers)
      sizeBytes += overheadBytes.header + Buffer.byteLength(each.key) + (each.value?.length ?? 0)
    return sizeBytes > maxBatchBytes
  })
  return firstBeyond < 0 ? entries.length : Math.max(firstBeyond, 1)
}
