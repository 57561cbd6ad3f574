import type { Uuid } from '../../../../src/foundation/base/index.ts'
import {
  offsetsTopic,
  partitionFor,
  shareStateTopic,
  transactionsTopic,
} from '../../../../src/foundation/config/index.ts'
import { KafkaClientError } from '../../../../src/foundation/network/index.ts'
import { apis, type BatchOptions, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { all, ShareMember } from '../../../support/groups/share-member.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import type { OwnFault } from '../cluster/nemesis.ts'
import type { Workload } from '../cluster/workloads.ts'
import { type ClusterWorld, nodeName } from '../cluster/world.ts'
import { createTopic } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { findCoordinator } from '../node/offsets.ts'
import type { Router, Subject } from '../node/world.ts'
import type { Feature } from './draw.ts'
import { type Lasting, noDescriptors, wrongClock, wrongName } from './faults.ts'

const maxWaitMs = 5000
/** A leader whose disk is saturated waits 4 s for a silent follower, instead of 1 s. */
const busyDiskMs = 3000
/** Each broker leads one partition of each topic at first. */
const partitions = [0, 1, 2]
const topics = { writes: 'probe', transactions: 'probe-transactions', jobs: 'probe-jobs', due: 'probe-due' }
const scheduled = 'probe-due.scheduled'

const absences: Record<string, Lasting> = {
  'is dead': (nemesis, server) => {
    nemesis.setIsolated(server, true)
    server.end(true)
    return () => nemesis.setIsolated(server, false)
  },
  'is paused': (_nemesis, { host }) => {
    host.pause()
    return () => host.resume()
  },
  'is isolated': (nemesis, server) => {
    nemesis.setIsolated(server, true)
    return () => nemesis.setIsolated(server, false)
  },
}

function cutLink(isOneWay: boolean): Lasting {
  return (nemesis, server) => {
    const { servers, simulation } = nemesis.world
    const other = nemesis.pick(servers.filter((each) => each !== server)).host.name
    nemesis.tell(`its other end is ${other}`)
    simulation.network.cut(server.host.name, other)
    if (!isOneWay) simulation.network.cut(other, server.host.name)
    return () => simulation.network.healAll()
  }
}

/** Under one lasting fault, each feature completes an operation within 5 s, or 8 s if a disk is saturated. */
export class Liveness {
  /** Every partition needs a third replica. */
  static readonly settings = ['offsets.topic.replication.factor=3', 'group.share.auto.offset.reset=earliest']

  readonly faults = {
    'lasting-node': this.#under(absences),
    'lasting-link': this.#under({ 'has a cut link': cutLink(false), 'has a link that is cut one way': cutLink(true) }),
    'lasting-belief': this.#under({
      'has a wrong clock': wrongClock,
      'has a name that leads elsewhere': wrongName,
      'has no file descriptors': noDescriptors,
    }),
  }

  readonly #has: (feature: Feature) => boolean
  #world!: ClusterWorld
  #count = 0

  constructor(has: (feature: Feature) => boolean) {
    this.#has = has
  }

  workload(world: ClusterWorld): Workload {
    this.#world = world
    return {
      create: async (admin) => {
        const plan = { partitionCount: 3, isDurable: true, hasRetention: false, isCompacted: false, configs: {} }
        const { writes, transactions, jobs, due } = topics
        await createTopic(admin, { ...plan, name: writes, configs: { 'internal.segment.bytes': '1024' } })
        if (this.#has('transactions')) await createTopic(admin, { ...plan, name: transactions })
        if (this.#has('queues')) await createTopic(admin, { ...plan, name: jobs })
        if (this.#has('schedules')) {
          await createTopic(admin, { ...plan, name: due })
          await createTopic(admin, { ...plan, name: scheduled, configs: { 'schedule.target': due } })
        }
        while (!(await findCoordinator(admin, 'probe'))) await admin.sleep(100)
        return { clients: [] }
      },
      verify: async () => ({ probes: this.#count }),
    }
  }

  #under(faults: Record<string, Lasting>): OwnFault {
    return async (nemesis, server) => {
      const { simulation, history } = this.#world
      if (!(await nemesis.untilSpare(server))) return
      // A round without the fault creates the internal topics.
      await Promise.all(Object.values(this.#probes()))
      await nemesis.pass(1500, 3000)
      if (!(await nemesis.untilSpare(server))) return
      const [name, begin] = nemesis.pick(Object.entries(faults))
      nemesis.tell(`${server.host.name} ${name}`)
      const end = begin(nemesis, server)
      const startedMs = simulation.nowMs
      const wasBusy = this.#hasBusyDisk()
      const waiting = new Set<string>()
      const probes = Object.entries(this.#probes()).map(async ([probe, done]) => {
        waiting.add(probe)
        await done
        waiting.delete(probe)
      })
      await Promise.race([Promise.all(probes), nemesis.pass(maxWaitMs, maxWaitMs)])
      if (waiting.size > 0 && (wasBusy || this.#hasBusyDisk()))
        await Promise.race([Promise.all(probes), nemesis.pass(busyDiskMs, busyDiskMs)])
      if (waiting.size > 0) {
        const message = `${[...waiting].join(', ')} still wait ${simulation.nowMs - startedMs} ms after a fault`
        history.fail(new PropertyViolation('every feature goes on within 5 s', message))
      }
      end()
    }
  }

  #hasBusyDisk(): boolean {
    const { servers, watch } = this.#world
    return servers.some(({ host }) =>
      partitions.some((partition) => watch.logAt(host.name, topics.writes, partition)?.disk.wasLimitLately),
    )
  }

  /** Begins one operation of each feature for each partition. */
  #probes(): Record<string, Promise<unknown>> {
    const each = (attempt: (probe: Probe) => Promise<boolean>) =>
      Promise.all(
        partitions.map((partition) => new Probe(this.#world, `probe${this.#count++}`, partition).run(attempt)),
      )
    return {
      writes: each(async (probe) => (await probe.write(topics.writes)) >= 0),
      commits: each((probe) => probe.commit()),
      ...(this.#has('transactions') && { transactions: each((probe) => probe.transact()) }),
      ...(this.#has('queues') && { jobs: each((probe) => probe.work()) }),
      ...(this.#has('schedules') && { schedules: each((probe) => probe.schedule()) }),
    }
  }
}

/** A client that follows a new leader at once, so that its waits are those of the brokers. A method returns true when done. */
class Probe implements Router {
  readonly #world: ClusterWorld
  readonly #client: Client
  readonly #partition: number
  /** The offset that the operation has written, or that a delivery must pass. */
  #offset = -1

  constructor(world: ClusterWorld, name: string, partition: number) {
    this.#world = world
    this.#client = new Client({ ...world, routerOf: () => this }, name, 600, 'probe')
    this.#partition = partition
  }

  async run(attempt: (probe: Probe) => Promise<boolean>): Promise<void> {
    while (!(await attempt(this))) await this.#client.sleep(50)
  }

  async nodeFor(subject: Subject): Promise<string> {
    const leaderOf = (topic: string, key: string | number) => {
      const { partitions = [] } = this.#world.watch.newest!.topics.byName(topic) ?? {}
      return nodeName(
        partitions[typeof key === 'number' ? key : partitionFor(key, partitions.length || 1)]?.leader ?? -1,
      )
    }
    if (subject === 'anything') return leaderOf(topics.writes, this.#partition)
    if ('topic' in subject) return leaderOf(subject.topic, subject.partition)
    return 'group' in subject
      ? leaderOf(offsetsTopic, subject.group)
      : leaderOf(transactionsTopic, subject.transactionalId)
  }

  onRefused(): void {}

  leaderEpochOf(): number {
    return -1
  }

  /** Returns the offset, or -1. The record fills a segment, so each write needs a new file. */
  async write(topic: string, fields: Partial<BatchOptions> = {}, headers: { key: string; value: Buffer }[] = []) {
    const client = this.#client
    const record = { key: Buffer.from(client.name), value: Buffer.alloc(600), timestamp: client.platform.clock.now() }
    const records = buildBatch({ records: [{ ...record, headers }], ...fields })
    const topicData = [{ name: topic, partitionData: [{ index: this.#partition, records }] }]
    const request = { transactionalId: fields.transactional ? client.name : null, acks: -1, timeoutMs: 500, topicData }
    const response = await client.request(apis.Produce, 12, request, { topic, partition: this.#partition })
    const result = response?.responses[0]?.partitionResponses[0]
    return result?.errorCode === ErrorCode.NONE ? result.baseOffset : -1
  }

  async commit(): Promise<boolean> {
    const group = this.#client.name
    const committed = [
      { name: topics.writes, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: null }] },
    ]
    const response = await this.#client.request(
      apis.OffsetCommit,
      8,
      { groupId: group, memberId: '', generationIdOrMemberEpoch: -1, topics: committed },
      { group },
    )
    return response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE
  }

  /** Done when a read_committed consumer gets the record. */
  async transact(): Promise<boolean> {
    const client = this.#client
    const subject = { transactionalId: client.name }
    if (this.#offset >= 0) return (await this.#stableEnd(topics.transactions, this.#partition)) > this.#offset
    const granted = await client.request(apis.InitProducerId, 5, { ...subject, transactionTimeoutMs: 60_000 }, subject)
    if (granted?.errorCode !== ErrorCode.NONE) return false
    const producer = { producerId: granted.producerId, producerEpoch: granted.producerEpoch }
    const offset = await this.write(topics.transactions, { ...producer, baseSequence: 0, transactional: true })
    if (offset < 0) return false
    const ended = await client.request(apis.EndTxn, 5, { ...subject, ...producer, committed: true }, subject)
    if (ended?.errorCode === ErrorCode.NONE) this.#offset = offset
    return false
  }

  /** Done when a member of a new share group has accepted a job. */
  async work(): Promise<boolean> {
    const client = this.#client
    const partition = this.#partition
    const { topics: image } = this.#world.watch.newest!
    const topicId = image.byName(topics.jobs)!.topicId as Uuid
    const groupId = client.name
    if (this.#offset < 0) {
      const statePartition = partitionFor(
        `${groupId}:${topicId}:${partition}`,
        image.byName(shareStateTopic)!.partitions.length,
      )
      const request = { groupId, topics: [{ topicId, partitions: [{ partition, stateEpoch: 1, startOffset: -1 }] }] }
      const state = await client.request(apis.InitializeShareGroupState, 0, request, {
        topic: shareStateTopic,
        partition: statePartition,
      })
      if (state?.results[0]?.partitions[0]?.errorCode === ErrorCode.NONE) this.#offset = await this.write(topics.jobs)
      return false
    }
    const member = new ShareMember(
      await client.connection({ topic: topics.jobs, partition }),
      groupId,
      'member',
      topicId,
      partition,
    )
    try {
      const { records } = await member.fetch({ maxWaitMs: 300 })
      if (records.length > 0 && (await member.acknowledge(all('accept', records))) === 'NONE') return true
    } catch (error) {
      if (!(error instanceof KafkaClientError)) throw error
    }
    // An acceptance without a response may have ended the job.
    await this.write(topics.jobs)
    return false
  }

  /** Done when the tombstone of the delivery is committed. */
  async schedule(): Promise<boolean> {
    if (this.#offset >= 0) return (await this.#stableEnd(scheduled, this.#partition)) > this.#offset + 1
    this.#offset = await this.write(scheduled, {}, [{ key: 'deliver-after', value: Buffer.from('0') }])
    return false
  }

  async #stableEnd(topic: string, partition: number): Promise<number> {
    const request = {
      replicaId: -1,
      isolationLevel: 1,
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: -1n }] }],
    }
    const end = (await this.#client.request(apis.ListOffsets, 7, request, { topic, partition }))?.topics[0]
      ?.partitions[0]
    return end?.errorCode === ErrorCode.NONE ? end.offset : -1
  }
}
