/** Creates the source's topics, writes to them, and remembers each write for the judge. */
import {
  type Cluster,
  createTopics,
  earliest,
  expectNoError,
  tryListOffsets,
} from '../../../../src/client/engine/index.ts'
import { type Offset, partitionName, RookeryError } from '../../../../src/foundation/base/index.ts'
import { scheduleHeaders } from '../../../../src/foundation/jobs/index.ts'
import { apis, type BatchOptions, buildBatch } from '../../../../src/foundation/protocol/index.ts'
import type { Write } from '../../simulator/checkers/copy-judge.ts'
import type { Stage } from './stage.ts'
import { openTasks, taskTopics } from './tasks.ts'

const rolling = { 'segment.ms': '300' }
const compacted = { ...rolling, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.05' }

const topics = {
  plain: { kind: 'record', configs: rolling },
  expiring: { kind: 'record', configs: { ...rolling, 'retention.ms': '4000' } },
  tiered: { kind: 'record', configs: { ...rolling, 'remote.storage.enable': 'true', 'local.retention.ms': '500' } },
  payments: { kind: 'record', configs: rolling },
  table: { kind: 'key', configs: compacted },
  balances: { kind: 'key', configs: compacted },
  reminders: { kind: 'job', configs: { ...compacted, 'schedule.target': 'emails' } },
  tasks: { kind: 'task', configs: {} },
} as const

export type Topic = keyof typeof topics
export const allTopics = Object.keys(topics) as Topic[]
const transactional: readonly Topic[] = ['payments', 'balances']
const partitionCount = 2
const keyCount = 40

export interface TimedWrite extends Write {
  /** Of a transaction's write: the time of its commit. */
  ackMs: number
  readonly dueMs: number | undefined
  /** Its timestamp. */
  readonly timeMs: number
}

interface Choices {
  readonly key?: number
  readonly isTombstone?: boolean
  /** Of a job. */
  readonly delayMs?: number
}

export class Writer {
  readonly writes: TimedWrite[] = []
  readonly topics: readonly Topic[]
  readonly #stage: Stage
  readonly #cluster: Cluster
  #loops: Promise<unknown> | undefined
  #isRunning = false

  static async open(
    stage: Stage,
    names: readonly Topic[],
    more: Readonly<Record<string, string>> = {},
  ): Promise<Writer> {
    const cluster = await stage.connect(stage.simulation.host('application').platform)
    const wanted = names.map((name) => ({ name, configs: { ...topics[name].configs, ...more } }))
    const all = [...(names.includes('reminders') ? [{ name: 'emails', configs: {} }] : []), ...wanted]
    for (const topic of all) {
      const [created] = await createTopics(cluster, [{ ...topic, partitions: partitionCount, replicationFactor: 1 }])
      if (created!.error !== undefined) throw created!.error
    }
    // A cluster without an internal topic cannot tell the deletion of its last topic from a loss.
    await cluster.coordinatorOf('any', 'transaction')
    return new Writer(stage, cluster, names)
  }

  private constructor(stage: Stage, cluster: Cluster, names: readonly Topic[]) {
    this.#stage = stage
    this.#cluster = cluster
    this.topics = names
  }

  /** In the order that `readServed` needs. */
  get topicsToRead(): string[] {
    return [...this.topics.flatMap((name) => (name === 'tasks' ? taskTopics : name)), 'emails']
  }

  /** Writes each key of a compacted topic once, or as many records. */
  async fill(topic: Topic, choices: Choices = {}, count = keyCount): Promise<void> {
    if (topic === 'tasks') return await this.#addTasks(() => count-- > 0, 0)
    for (let key = 0; key < count; key++) await this.write(topic, { ...choices, key })
  }

  /** Writes to each topic, with pauses of up to `maxPauseMs`. */
  start(maxPauseMs: number): void {
    const stage = this.#stage
    this.#isRunning = true
    const loop = async (topic: Topic) => {
      if (topic === 'tasks') return await this.#addTasks(() => this.#isRunning, maxPauseMs)
      for (; this.#isRunning; await stage.pass(stage.random.int(maxPauseMs))) {
        const writing = transactional.includes(topic) ? this.transact(topic, stage.chance(0.7)) : this.write(topic)
        await writing.catch((error: unknown) =>
          error instanceof RookeryError ? stage.pass(200) : Promise.reject(error),
        )
      }
    }
    this.#loops = Promise.all(this.topics.map(loop))
  }

  async #addTasks(goesOn: () => boolean, maxPauseMs: number): Promise<void> {
    const tasks = await openTasks(this.#stage, this.#cluster, this.writes)
    for (; goesOn(); await this.#stage.pass(this.#stage.random.int(maxPauseMs + 1))) await tasks.add()
    await tasks.close()
  }

  async stop(): Promise<void> {
    this.#isRunning = false
    await this.#loops
  }

  async write(topic: Topic, choices: Choices = {}): Promise<void> {
    this.#settle([await this.#produce(topic, choices)], 'committed')
  }

  async transact(topic: Topic, commits: boolean): Promise<void> {
    const first = this.#stage.random.int(keyCount - 1)
    const end = await this.begin(topic, topic, [first, first + 1])
    await this.#stage.pass(this.#stage.random.int(200))
    await end(commits)
  }

  /** Writes the keys, each to another partition. The result ends the transaction. */
  async begin(
    topic: Topic,
    transactionalId: string,
    keys: readonly number[],
  ): Promise<(commits: boolean) => Promise<void>> {
    const cluster = this.#cluster
    const { coordinator, producer } = await cluster.retrying(async () => {
      const broker = await cluster.coordinatorOf(transactionalId, 'transaction')
      const request = { transactionalId, transactionTimeoutMs: 60_000 }
      const { errorCode, producerId, producerEpoch } = await broker.callVersion(apis.InitProducerId, 5, request)
      expectNoError('InitProducerId', errorCode)
      return { coordinator: broker, producer: { transactionalId, producerId, producerEpoch } }
    })
    const own: TimedWrite[] = []
    for (const key of keys)
      own.push(await this.#produce(topic, { key }, { ...producer, baseSequence: 0, transactional: true }))
    return async (committed) => {
      if (committed) this.#settle(own, 'unknown')
      expectNoError('EndTxn', (await coordinator.callVersion(apis.EndTxn, 5, { ...producer, committed })).errorCode)
      // The markers follow the answer.
      await this.#stage.pass(50)
      if (committed) this.#settle(own, 'committed')
    }
  }

  /** The offsets below which retention has deleted the records, by `partitionName`. */
  async logStarts(): Promise<ReadonlyMap<string, Offset>> {
    const partitions = this.topics.includes('expiring')
      ? [0, 1].map((partition) => ({ topic: 'expiring', partition }))
      : []
    return await this.#cluster.retrying(async () => {
      const answers = await tryListOffsets(this.#cluster, partitions, earliest, 0)
      for (const answer of answers.values()) if (typeof answer !== 'number') throw answer
      return answers as Map<string, Offset>
    })
  }

  #settle(writes: readonly TimedWrite[], outcome: Write['outcome']): void {
    for (const write of writes) Object.assign(write, { outcome, ackMs: this.#stage.nowMs })
  }

  async #produce(
    topic: Topic,
    choices: Choices,
    producer?: Omit<BatchOptions, 'records'> & { transactionalId: string },
  ): Promise<TimedWrite> {
    const stage = this.#stage
    const { kind } = topics[topic]
    const {
      key = stage.random.int(keyCount),
      isTombstone = kind !== 'record' && choices.key === undefined && stage.chance(0.05),
    } = choices
    const { delayMs = stage.chance(0.4) ? stage.random.int(6000) : 3_600_000 } = choices
    const write: TimedWrite = {
      ...{ topic, partition: key % partitionCount, kind, key: `key${key}`, offset: -1, ackMs: Infinity },
      value: isTombstone ? null : `v${this.writes.length} `.padEnd(200, '.'),
      outcome: producer === undefined ? 'unknown' : 'aborted',
      timeMs: stage.nowMs,
      dueMs: kind === 'job' ? stage.nowMs + delayMs : undefined,
      ...(kind === 'job' && { target: 'emails' }),
    }
    this.writes.push(write)
    const headers =
      kind === 'job' && !isTombstone ? [{ key: scheduleHeaders.at, value: Buffer.from(`${write.dueMs}`) }] : []
    const value = write.value === null ? null : Buffer.from(write.value)
    const records = buildBatch({
      records: [{ timestamp: write.timeMs, key: Buffer.from(write.key!), value, headers }],
      ...producer,
    })
    const topicData = [{ name: topic, partitionData: [{ index: write.partition, records }] }]
    const request = { transactionalId: producer?.transactionalId ?? null, acks: -1, timeoutMs: 2000, topicData }
    const leader = await this.#cluster.retrying(() => this.#cluster.leaderOf(topic, write.partition))
    const { errorCode, baseOffset } = (await leader.callVersion(apis.Produce, 12, request)).responses[0]!
      .partitionResponses[0]!
    expectNoError(`Produce to ${partitionName(write)}`, errorCode)
    write.offset = baseOffset
    return write
  }
}
