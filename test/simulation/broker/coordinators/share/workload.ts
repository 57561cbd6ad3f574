import { batchesOf } from '../../../../../src/broker/coordinators/share/record-selection.ts'
import type { Uuid } from '../../../../../src/foundation/base/index.ts'
import { partitionFor, shareStateTopic } from '../../../../../src/foundation/config/index.ts'
import { type KafkaClient, KafkaClientError } from '../../../../../src/foundation/network/index.ts'
import {
  apis,
  buildBatch,
  coordinatorKeyTypes,
  openRecordBytes,
  readRecords,
} from '../../../../../src/foundation/protocol/index.ts'
import { type Delivered, ShareMember, type Verdict } from '../../../../support/groups/share-member.ts'
import { configure, createTopic } from '../../../simulator/node/admin.ts'
import { Client } from '../../../simulator/node/client.ts'
import type { ClientWorld } from '../../../simulator/node/world.ts'
import { deliveryLimit, groupId, type Ledger, lockMs } from './ledger.ts'

const jobs = 'jobs'
const deadLetters = 'dlq.jobs'
const partitions = [0, 1]
const statePartitionCount = 2
const retryMs = 50

export const queueSettings = [
  `share.coordinator.state.topic.num.partitions=${statePartitionCount}`,
  'share.coordinator.state.topic.segment.bytes=4000',
  'share.coordinator.write.timeout.ms=1000',
  'group.share.min.record.lock.duration.ms=1000',
  `group.share.record.lock.duration.ms=${lockMs}`,
  `group.share.delivery.count.limit=${deliveryLimit}`,
  'group.share.partition.max.record.locks=100',
  'group.share.auto.offset.reset=earliest',
  'log.cleaner.backoff.ms=200',
]

/** The partitions whose leaders matter to the queue. */
export const queuePlaces = [jobs, shareStateTopic]
  .flatMap((topic) => partitions.map((partition) => ({ topic, partition })))
  .concat({ topic: deadLetters, partition: 0 })

/** A job's value begins with its kind. Compaction may remove a 'replaceable' one, because all of them have one key. */
const kinds = ['plain', 'plain', 'plain', 'plain', 'replaceable', 'replaceable', 'poison', 'invalid'] as const

/** The clients of one share group on a compacted topic, with a dead-letter topic. */
export class Queue {
  readonly #world: ClientWorld
  readonly #ledger: Ledger
  readonly #admin: Client
  #topicId = '' as Uuid
  #isWorkedOff = false

  constructor(world: ClientWorld, ledger: Ledger) {
    this.#world = world
    this.#ledger = ledger
    this.#admin = new Client(world, 'admin')
  }

  async create(): Promise<void> {
    const admin = this.#admin
    const plan = { isDurable: true, hasRetention: false, isCompacted: true, partitionCount: partitions.length }
    const configs = { 'cleanup.policy': 'compact', 'internal.segment.bytes': '1500' }
    this.#topicId = (await createTopic(admin, { ...plan, name: jobs, configs })).topicId as Uuid
    await createTopic(admin, { ...plan, name: deadLetters, partitionCount: 1, isCompacted: false, configs: {} })
    await configure(admin, 'group', groupId, {
      'errors.deadletterqueue.copy.record.enable': 'true',
      'errors.deadletterqueue.topic.name': deadLetters,
    })
    for (const partition of partitions) {
      const coordinatorKeys = [this.#keyOf(partition)]
      await this.#retry(async () => {
        const found = await admin.request(apis.FindCoordinator, 6, {
          keyType: coordinatorKeyTypes.share,
          coordinatorKeys,
        })
        return found?.coordinators[0]?.errorCode === 0 || admin.onRefused('anything')
      })
      await this.#callCoordinator(apis.InitializeShareGroupState, partition)
    }
  }

  /** Dead letters are refused at first, so some wait across the change of a leader. */
  async enableDeadLetters(): Promise<void> {
    await this.#admin.sleep(1000 + this.#admin.platform.random.int(3000))
    await configure(this.#admin, 'topic', deadLetters, { 'errors.deadletterqueue.group.enable': 'true' })
  }

  /** Produces until the faults are over, and then waits until all records have ended. */
  async produce(): Promise<void> {
    const client = new Client(this.#world, 'producer')
    const { random, clock } = client.platform
    for (let number = 0; !this.#world.isDraining || number < 20;) {
      await client.think(60)
      const values = Array.from({ length: 1 + random.int(6) }, () => `${kinds[random.int(kinds.length)]} ${number++}`)
      const records = values.map((value) => ({
        timestamp: clock.now(),
        key: Buffer.from(value.startsWith('replaceable') ? 'shared' : value),
        value: Buffer.from(value),
      }))
      const place = { topic: jobs, partition: random.int(partitions.length) }
      const topicData = [{ name: jobs, partitionData: [{ index: place.partition, records: buildBatch({ records }) }] }]
      const answer = await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 1000, topicData }, place)
      const { errorCode, baseOffset = 0 } = answer?.responses[0]?.partitionResponses[0] ?? {}
      if (errorCode !== 0) client.onRefused(place)
      else for (const [i, value] of values.entries()) this.#ledger.entry(place.partition, baseOffset + i).value = value
    }
    for (const partition of partitions) {
      await this.#retry(async () => {
        const endOffset = (await this.#fetch(jobs, partition, 0)).highWatermark
        const summary = await this.#callCoordinator(apis.ReadShareGroupStateSummary, partition)
        return 'startOffset' in summary && summary.startOffset === endOffset && this.#hasSeenUpTo(partition, endOffset)
      })
    }
    this.#isWorkedOff = true
  }

  /** A new leader's high watermark may be behind for a moment. */
  #hasSeenUpTo(partition: number, endOffset: number): boolean {
    return [...this.#ledger.entries].every((entry) => entry.partition !== partition || entry.offset < endOffset)
  }

  /** One member. It also releases at random, lets locks end, renews them, and drops its connection before a response. */
  async work(host: string, partition: number): Promise<void> {
    const memberId = `${host}-${partition}`
    const client = new Client(this.#world, memberId, undefined, host)
    const place = { topic: jobs, partition }
    while (!this.#isWorkedOff) {
      const connection = await client.connection(place)
      await this.#workOn(client, connection, partition).catch((error: unknown) => {
        if (!(error instanceof KafkaClientError)) throw error
      })
      client.onRefused(place)
      await client.sleep(retryMs)
    }
  }

  /** Returns at the first error of a fetch. */
  async #workOn(client: Client, connection: KafkaClient, partition: number): Promise<void> {
    const { random } = client.platform
    const member = new ShareMember(connection, groupId, client.name, this.#topicId, partition)
    let verdicts: [number, Verdict][] = []
    while (!this.#isWorkedOff) {
      if (client.chance(0.03)) client.platform.timers.set(random.int(4), () => connection.close())
      if (verdicts.length > 0 && client.chance(0.4)) await member.acknowledge(verdicts.splice(0))
      const limits = { maxWaitMs: 1000, maxRecords: 1 + random.int(8), shareAcquireMode: random.int(2) }
      const { error, records } = await member.fetch(limits, verdicts)
      if (error !== 'NONE') return
      if (records.length > 0) await client.sleep(random.int(40))
      if (records.length > 0 && client.chance(0.05)) {
        await client.sleep(0.6 * lockMs)
        if (client.chance(0.7)) await member.acknowledge(records.map(({ offset }) => [offset, 'renew']))
        await client.sleep(0.6 * lockMs)
      }
      verdicts = records
        .filter(() => !client.chance(0.02))
        .map((each) => [each.offset, this.#judge(client, partition, each)])
    }
  }

  #judge(client: Client, partition: number, { offset, value }: Delivered): Verdict {
    const entry = this.#ledger.entry(partition, offset)
    if (value !== undefined && value !== (entry.value ?? value))
      this.#ledger.fail('records are intact', `${entry.name} is ${value}`)
    const fails = value?.startsWith('poison') || client.chance(0.1)
    const verdict = value === undefined ? 'gap' : value.startsWith('invalid') ? 'reject' : fails ? 'release' : 'accept'
    entry.sent.add(verdict)
    return verdict
  }

  /** Compares the dead-letter topic with the ledger. Returns the number of letters. */
  async verify(): Promise<number> {
    const ledger = this.#ledger
    const lettered = new Set<string>()
    for (let offset = 0, endOffset = 1; offset < endOffset;) {
      const { records, highWatermark } = await this.#fetch(deadLetters, 0, offset)
      endOffset = highWatermark
      for (const batch of batchesOf(records?.length ? [records] : [])) {
        offset = batch.lastOffset + 1
        for (const { value, headers } of readRecords(batch, openRecordBytes(batch, 2 ** 20))) {
          const header = (name: string) => Number([...headers].find(({ key }) => key === `__dlq.errors.${name}`)?.value)
          const entry = ledger.entry(header('partition'), header('offset'))
          lettered.add(entry.name)
          if (!entry.sent.has('reject') && entry.maxDeliveryCount < deliveryLimit)
            ledger.fail('dead letters have a cause', entry.name)
          if (!isReplaceable(entry.value) && String(value) !== entry.value)
            ledger.fail('dead letters are intact', entry.name)
        }
      }
    }
    for (const { name, value, sent } of ledger.entries) {
      if (isReplaceable(value) || sent.has('accept') || lettered.has(name)) continue
      ledger.fail('every record is accepted or a dead letter', `${name}, ${value}, is neither`)
    }
    return lettered.size
  }

  #keyOf(partition: number): string {
    return `${groupId}:${this.#topicId}:${partition}`
  }

  #callCoordinator(
    api: typeof apis.InitializeShareGroupState | typeof apis.ReadShareGroupStateSummary,
    partition: number,
  ) {
    const place = { topic: shareStateTopic, partition: partitionFor(this.#keyOf(partition), statePartitionCount) }
    const topics = [
      { topicId: this.#topicId, partitions: [{ partition, stateEpoch: 1, leaderEpoch: 0, startOffset: -1 }] },
    ]
    return this.#retry(async () => {
      const answer = await this.#admin.request(
        api as typeof apis.ReadShareGroupStateSummary,
        0,
        { groupId, topics },
        place,
      )
      const result = answer?.results[0]?.partitions[0]
      return result?.errorCode === 0 ? result : this.#admin.onRefused(place)
    })
  }

  #fetch(topic: string, partition: number, fetchOffset: number) {
    const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 100_000 }] }]
    return this.#retry(async () => {
      const answer = await this.#admin.request(
        apis.Fetch,
        10,
        { maxWaitMs: 0, minBytes: 0, topics },
        { topic, partition },
      )
      const result = answer?.responses[0]?.partitions[0]
      return result?.errorCode === 0 ? result : this.#admin.onRefused({ topic, partition })
    })
  }

  async #retry<T>(attempt: () => Promise<T>): Promise<Extract<T, object | true>> {
    for (;;) {
      const result = await attempt()
      if (result) return result as never
      await this.#admin.sleep(retryMs)
    }
  }
}

/** So is a record whose write was not acknowledged: nothing is known of it. */
function isReplaceable(value: string | undefined): boolean {
  return value === undefined || value.startsWith('replaceable')
}
