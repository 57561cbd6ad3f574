import type { Uuid } from '../../../../../src/foundation/base/index.ts'
import {
  apis,
  BatchView,
  buildBatch,
  ErrorCode,
  openRecordBytes,
  readRecords,
} from '../../../../../src/foundation/protocol/index.ts'
import { PropertyViolation } from '../../checkers/checker.ts'
import type { Workload } from '../../cluster/workloads.ts'
import { type ClusterWorld, nodeNames } from '../../cluster/world.ts'
import { createTopic, deleteTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import { Prng } from '../../platform/prng.ts'
import { planOf, withRouter } from '../stale/stage.ts'

const requestTimeoutMs = 400

/** Clients that each keep one short-lived topic: they write, read, trim and move it, delete it, and create it again. */
export class Tenants {
  readonly #directories: readonly string[]
  #isBusy = false

  constructor(directories: readonly string[]) {
    this.#directories = directories
  }

  /** The clients work only around a fault, which keeps a seed cheap. */
  async whileBusy(work: () => Promise<void>): Promise<void> {
    this.#isBusy = true
    await work().finally(() => {
      this.#isBusy = false
    })
  }

  workload(world: ClusterWorld): Workload {
    const tenants = [false, false, true].map(
      (isCompacted, i) => new Tenant(world, `renter${i}`, isCompacted, this.#directories),
    )
    const run = async (tenant: Tenant) => {
      for (; !world.isDraining; await tenant.client.sleep(this.#isBusy ? 60 : 200))
        if (this.#isBusy) await tenant.step()
    }
    return {
      async create() {
        await Promise.all(tenants.map((tenant) => tenant.create()))
        return { clients: tenants.map((tenant) => ({ name: tenant.client.name, run: () => run(tenant) })) }
      },
      async verify() {
        for (const tenant of tenants) await tenant.readAll()
        const sum = (key: keyof Tenant['counts']) => tenants.reduce((total, { counts }) => total + counts[key], 0)
        return { tenantTopics: sum('topics'), tenantTrims: sum('trims'), tenantMoves: sum('moves') }
      },
    }
  }
}

/** What a tenant knows of one topic. */
interface Life {
  readonly name: string
  readonly topicId: Uuid
  /** The acknowledged records, by offset. */
  readonly records: Map<number, { readonly key: string; readonly value: string }>
  /** The last value that was sent for each key. Compaction may remove any other. */
  readonly lastValues: Map<string, string>
  endOffset: number
  /** A deletion of the records below this offset was requested. */
  askedOffset: number
  /** A deletion of the records below this offset was confirmed. */
  trimmedOffset: number
}

class Tenant {
  readonly client: Client
  readonly counts = { topics: 0, trims: 0, moves: 0 }
  readonly #world: ClusterWorld
  readonly #random: Prng
  readonly #isCompacted: boolean
  readonly #directories: readonly string[]
  readonly #mover: Client
  #life!: Life
  /** DeleteRecords goes by name. One without a response may arrive late, so the next topic then gets another name. */
  #nameNumber = 0
  #sentCount = 0

  constructor(world: ClusterWorld, name: string, isCompacted: boolean, directories: readonly string[]) {
    this.#world = world
    this.#random = new Prng(world.simulation.seed, name)
    this.#isCompacted = isCompacted
    this.#directories = directories
    this.client = new Client(world, name, 2000)
    const anyBroker = { nodeFor: async () => this.#random.pick(nodeNames), onRefused() {}, leaderEpochOf: () => -1 }
    this.#mover = new Client(withRouter(world, anyBroker), name, 2000)
  }

  async create(): Promise<void> {
    const random = this.#random
    const name = `${this.client.name}.${this.#nameNumber}`
    const configs = {
      'internal.segment.bytes': random.pick(['400', '1500']),
      'file.delete.delay.ms': random.pick(['0', '60000']),
      'index.interval.bytes': '100',
      'cleanup.policy': this.#isCompacted ? 'compact' : 'delete',
    }
    const plan = { ...planOf(name, 1, configs), replicationFactor: random.pick([1, 2, 3, 3]) }
    let topicId: Uuid
    // After a request without a response, a broker with old metadata may name the deleted topic.
    do topicId = (await createTopic(this.client, plan)).topicId as Uuid
    while (topicId === this.#life?.topicId)
    const offsets = { endOffset: 0, askedOffset: 0, trimmedOffset: 0 }
    this.#life = { name, topicId, records: new Map(), lastValues: new Map(), ...offsets }
    this.counts.topics++
  }

  async step(): Promise<void> {
    const life = this.#life
    const dice = this.#random.float()
    // A leader with a failed directory refuses writes, so the admin's steps must not wait for one.
    if (dice < 0.12 && life.endOffset > 0) {
      await deleteTopic(this.client, life.topicId)
      await this.create()
    } else if (dice < 0.22) await this.#move()
    else if (dice < 0.35) await this.#read(this.#random.between(life.askedOffset, life.endOffset))
    else await this.#write(!this.#isCompacted && dice > 0.7)
  }

  /** The leader's log, from its start. */
  async readAll(): Promise<void> {
    const life = this.#life
    for (let offset = life.askedOffset; offset < life.endOffset;) {
      const next = await this.#read(offset)
      if (next > offset) offset = next
      else await this.client.sleep(100)
    }
  }

  /** With `thenTrims`, deletes records over the same connection, whose broker has just shown that it knows this topic. */
  async #write(thenTrims: boolean): Promise<void> {
    const { client } = this
    const life = this.#life
    const subject = { topic: life.name, partition: 0 }
    const records = Array.from({ length: this.#random.between(1, 3) }, () => ({
      key: this.#random.pick(['hot', 'warm', `k${this.#sentCount}`]),
      value: `${client.name}#${this.#sentCount++}`.padEnd(60, '.'),
    }))
    for (const { key, value } of records) life.lastValues.set(key, value)
    const timestamp = client.platform.clock.now()
    const batch = buildBatch({
      records: records.map(({ key, value }) => ({ key: Buffer.from(key), value: Buffer.from(value), timestamp })),
    })
    const connection = await this.#leaderConnection()
    if (connection === undefined) return
    const topicData = [{ topicId: life.topicId, partitionData: [{ index: 0, records: batch }] }]
    const response = await client.requestOn(connection, apis.Produce, 13, {
      acks: -1,
      timeoutMs: requestTimeoutMs,
      topicData,
    })
    const result = response?.responses[0]?.partitionResponses[0]
    if (result?.errorCode !== ErrorCode.NONE) return client.onRefused(subject)
    if (result.baseOffset < life.endOffset) this.#fail(`offset ${result.baseOffset} is acknowledged twice`)
    for (const [i, record] of records.entries()) life.records.set(result.baseOffset + i, record)
    life.endOffset = result.baseOffset + records.length
    if (!thenTrims) return

    const offset = this.#random.between(life.askedOffset, life.endOffset)
    life.askedOffset = offset
    const topics = [{ name: life.name, partitions: [{ partitionIndex: 0, offset }] }]
    const trim = await client.requestOn(connection, apis.DeleteRecords, 2, { timeoutMs: requestTimeoutMs, topics })
    if (trim === undefined) this.#nameNumber++
    if (trim?.topics[0]?.partitions[0]?.errorCode !== ErrorCode.NONE) return
    life.trimmedOffset = offset
    this.counts.trims++
  }

  /** Undefined while the partition has no leader. The router would wait for one, and the tenant would do nothing else. */
  async #leaderConnection() {
    const subject = { topic: this.#life.name, partition: 0 }
    return this.#world.watch.leaderOf(subject) && (await this.client.connection(subject))
  }

  async #move(): Promise<void> {
    const topics = [{ name: this.#life.name, partitions: [0] }]
    const dirs = [{ path: this.#random.pick(this.#directories), topics }]
    const response = await this.#mover.request(apis.AlterReplicaLogDirs, 2, { dirs })
    if (response?.results[0]?.partitions[0]?.errorCode === ErrorCode.NONE) this.counts.moves++
  }

  /** Compares one fetch with what was acknowledged. Returns the offset of the next fetch. */
  async #read(fetchOffset: number): Promise<number> {
    const { name, topicId, records, lastValues, askedOffset, trimmedOffset } = this.#life
    const connection = await this.#leaderConnection()
    if (connection === undefined) return fetchOffset
    const topics = [{ topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 100_000 }] }]
    const response = await this.client.requestOn(connection, apis.Fetch, 13, { maxWaitMs: 0, minBytes: 0, topics })
    const part = response?.responses[0]?.partitions[0]
    if (part?.errorCode === ErrorCode.CORRUPT_MESSAGE) this.#fail(`offset ${fetchOffset} is called corrupt`)
    for (const { node, log } of this.#world.watch.candidatesOf(name)) {
      if (log.topicId !== topicId) continue
      if (log.logStartOffset > askedOffset) this.#fail(`${node} starts at ${log.logStartOffset}, above ${askedOffset}`)
    }
    if (part?.errorCode !== ErrorCode.NONE) {
      this.client.onRefused({ topic: name, partition: 0 })
      return fetchOffset
    }
    if (this.#world.isDraining && part.logStartOffset < trimmedOffset)
      this.#fail(`the log starts at ${part.logStartOffset}, below the deleted ${trimmedOffset}`)
    const { values, endOffset } = valuesOf(part.records ?? Buffer.alloc(0))
    for (let offset = fetchOffset; offset < endOffset; offset++) {
      const [record, value] = [records.get(offset), values.get(offset)]
      if (record === undefined || value === record.value) continue
      const isCompactedAway = value === undefined && this.#isCompacted && lastValues.get(record.key) !== record.value
      if (!isCompactedAway) this.#fail(`offset ${offset} has ${value ?? 'nothing'}, and not ${record.value}`)
    }
    return Math.max(fetchOffset, endOffset)
  }

  #fail(message: string): void {
    this.#world.history.fail(new PropertyViolation("a tenant's records stay", `In ${this.#life.name}, ${message}`))
  }
}

function valuesOf(batches: Buffer): { readonly values: Map<number, string>; readonly endOffset: number } {
  const values = new Map<number, string>()
  let endOffset = 0
  const view = new BatchView(batches)
  for (let at = 0; at < batches.length; at += view.sizeBytes) {
    view.moveTo(batches, at)
    for (const { offset, value } of readRecords(view, openRecordBytes(view, 1 << 20))) values.set(offset, `${value}`)
    endOffset = view.lastOffset + 1
  }
  return { values, endOffset }
}
