import type { TopicPartition } from '../../../../src/foundation/base/index.ts'
import { transactionsTopic } from '../../../../src/foundation/config/index.ts'
import {
  apis,
  buildBatch,
  ErrorCode,
  type KafkaRecord,
  type RecordInput,
} from '../../../../src/foundation/protocol/index.ts'
import { recordsOf } from '../../../support/clients/fetched-records.ts'
import { createTopic } from '../../simulator/node/admin.ts'
import { Client } from '../../simulator/node/client.ts'
import type { ClientWorld } from '../../simulator/node/world.ts'
import { Replay } from './judge.ts'

export const schedulePartition = { topic: 'due.scheduled', partition: 0 }
const targets = [0, 1].map((partition) => ({ topic: 'due', partition }))
/** The partitions whose leaders take part in a delivery. */
export const schedulePartitions = [schedulePartition, ...targets, { topic: transactionsTopic, partition: 0 }]
export const scheduleSettings = ['transaction.state.log.num.partitions=1', 'transaction.state.log.segment.bytes=4000']

/** Few ids and short delays, so that changes often meet a delivery of their id. */
const idCount = 12
const maxDelayMs = 400
const retryMs = 100

/** Clients that schedule, replace and cancel records, and the reader that judges the result. */
export class ScheduleWorkload {
  readonly #world: ClientWorld
  readonly #admin: Client
  #valueCount = 0

  constructor(world: ClientWorld) {
    this.#world = world
    this.#admin = new Client(world, 'admin')
  }

  async create(): Promise<void> {
    const plan = { isDurable: true, hasRetention: false, isCompacted: false }
    await createTopic(this.#admin, { ...plan, name: 'due', partitionCount: targets.length, configs: {} })
    // The judge needs the whole history, so nothing is old enough for compaction.
    const configs = { 'schedule.target': 'due', 'min.compaction.lag.ms': '86400000', 'internal.segment.bytes': '8000' }
    await createTopic(this.#admin, { ...plan, name: schedulePartition.topic, partitionCount: 1, configs })
  }

  /** A request without a response is not repeated. The log shows whether it was carried out. */
  async write(name: string): Promise<void> {
    const client = new Client(this.#world, name)
    while (!this.#world.isDraining) {
      await client.think(120)
      const codec = client.chance(0.2) ? 'gzip' : 'none'
      await produce(client, buildBatch({ records: this.#changes(client), codec }))
    }
  }

  /** An open transaction leaves its ids unsettled, and holds back all later records. */
  async writeInTransactions(transactionalId: string): Promise<void> {
    const client = new Client(this.#world, transactionalId)
    const coordinator = { transactionalId }
    while (!this.#world.isDraining) {
      await client.think(800)
      const init = { transactionalId, transactionTimeoutMs: 2000 }
      const granted = await client.request(apis.InitProducerId, 5, init, coordinator)
      if (granted?.errorCode !== ErrorCode.NONE) {
        client.onRefused(coordinator)
        continue
      }
      const producer = { producerId: granted.producerId, producerEpoch: granted.producerEpoch }
      const batch = buildBatch({ records: this.#changes(client), ...producer, baseSequence: 0, transactional: true })
      const isWritten = await produce(client, batch, transactionalId)
      await client.sleep(client.platform.random.int(maxDelayMs))
      const committed = isWritten && client.chance(0.5)
      await client.request(apis.EndTxn, 5, { transactionalId, ...producer, committed }, coordinator)
    }
  }

  /** Cancels the repeats, waits until nothing is pending, and throws the first violation. */
  async verify(): Promise<Replay['counts']> {
    for (; ; await this.#admin.sleep(5 * retryMs)) {
      const scheduled = await this.#readCommitted(schedulePartition)
      const replay = new Replay(scheduled)
      const repeats = [...replay.pending.values()].filter(({ headers }) =>
        [...headers].some(({ key }) => key === 'repeat'),
      )
      if (repeats.length > 0) {
        await produce(this.#admin, buildBatch({ records: repeats.map(({ key }) => cancellation(key!)) }))
      }
      if (replay.pending.size > 0) continue
      const delivered = await Promise.all(targets.map((partition) => this.#readCommitted(partition)))
      if ((await this.#readCommitted(schedulePartition)).length > scheduled.length) continue
      replay.judge(delivered.flat())
      return replay.counts
    }
  }

  #changes(client: Client): RecordInput[] {
    const { random, clock } = client.platform
    return Array.from({ length: 1 + random.int(3) }, () => {
      const value = `value ${this.#valueCount++}`
      const key = Buffer.from(client.chance(0.2) ? value : `id ${random.int(idCount)}`)
      if (client.chance(0.2)) return cancellation(key)
      const delayMs = random.int(maxDelayMs)
      const repeats = client.chance(0.1)
      const headers = {
        ...(client.chance(0.5) ? { 'deliver-after': delayMs } : { 'deliver-at': clock.now() + delayMs }),
        ...(repeats && !key.includes('value') && { repeat: '* * * * * *' }),
        ...((repeats || client.chance(0.5)) && { 'deliver-key': key }),
      }
      const list = Object.entries(headers).map(([name, text]) => ({ key: name, value: Buffer.from(String(text)) }))
      return { timestamp: clock.now(), key, value: Buffer.from(value), headers: list }
    })
  }

  /** Reads up to the high watermark, so it waits for open transactions. */
  async #readCommitted(subject: TopicPartition): Promise<KafkaRecord[]> {
    const { topic, partition } = subject
    const records: KafkaRecord[] = []
    for (let fetchOffset = 0; ;) {
      const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
      const body = { isolationLevel: 1, maxWaitMs: 0, minBytes: 0, topics, forgottenTopicsData: [], rackId: '' }
      const read = (await this.#admin.request(apis.Fetch, 12, body, subject))?.responses[0]?.partitions[0]
      if (read?.errorCode !== ErrorCode.NONE) this.#admin.onRefused(subject)
      else if (fetchOffset >= read.highWatermark) return records
      if (read?.records?.length) {
        const slice = recordsOf(read.records, subject, read.abortedTransactions)
        records.push(...slice.records)
        fetchOffset = slice.nextOffset
      } else await this.#admin.sleep(retryMs)
    }
  }
}

function cancellation(key: Buffer): RecordInput {
  return { timestamp: 0, key, value: null, headers: [{ key: 'cancelled', value: Buffer.alloc(0) }] }
}

async function produce(client: Client, records: Buffer, transactionalId: string | null = null): Promise<boolean> {
  const topicData = [{ name: schedulePartition.topic, partitionData: [{ index: 0, records }] }]
  const body = { transactionalId, acks: -1, timeoutMs: 1000, topicData }
  const response = await client.request(apis.Produce, 12, body, schedulePartition)
  const { errorCode, errorMessage } = response?.responses[0]?.partitionResponses[0] ?? {}
  if (errorCode === ErrorCode.INVALID_RECORD) throw new Error(`A valid record was refused: ${errorMessage}`)
  if (errorCode !== ErrorCode.NONE) client.onRefused(schedulePartition)
  return errorCode === ErrorCode.NONE
}
