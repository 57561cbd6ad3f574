/** One group machine and its clients, driven by a list of actions. No promise and no network, so a run takes milliseconds. */
import { deepStrictEqual } from 'node:assert/strict'
import * as fc from 'fast-check'
import type {
  ConsumerHeartbeatResult,
  DescribeConsumerGroupResponse,
} from '../../../../../src/broker/coordinators/group/consumer/types.ts'
import type { JoinGroupResponse, SyncGroupResponse } from '../../../../../src/broker/coordinators/group/index.ts'
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
  decodeVersioned,
  encodeVersioned,
} from '../../../../../src/foundation/protocol/index.ts'
import { keysOf, ModelConsumer, type ModelSubscription } from '../../../../support/groups/model-consumer.ts'
import { Bench, type Reply } from '../../../../unit/broker/coordinators/group/bench.ts'
import { consumerConfig, FakeCluster, idOf } from '../../../../unit/broker/coordinators/group/consumer/cluster.ts'
import { PropertyViolation } from '../../../simulator/checkers/checker.ts'

const rebalanceTimeoutMs = 20_000
const subscriptions: readonly ModelSubscription[] = [
  { subscribedTopicNames: ['a', 'b'], subscribedTopicRegex: '' },
  { subscribedTopicNames: ['a'], subscribedTopicRegex: '' },
  { subscribedTopicNames: [], subscribedTopicRegex: '[bc]' },
]
const classicTopics = ['a', 'b']

const slot = fc.nat(3)
const isLost = fc.nat(4).map((n) => n === 0)
const weighted = <T>(weight: number, arbitrary: fc.Arbitrary<T>) => ({ weight, arbitrary })
const named = <Kind extends string, T>(kind: Kind, fields: { [K in keyof T]: fc.Arbitrary<T[K]> }) =>
  fc.record(fields).map((values) => ({ kind, ...(values as T) }))

const action = fc.oneof(
  weighted(24, named('step', { slot, isLost })),
  weighted(8, named('follow', { slot })),
  weighted(4, named('start', { slot, as: fc.constantFrom('dynamic', 'dynamic', 'static', 'classic', 'classic') })),
  weighted(2, named('leave', { slot })),
  weighted(1, named('subscribe', { slot, choice: fc.nat(subscriptions.length - 1) })),
  weighted(1, named('topic', { name: fc.constantFrom('a', 'b', 'c'), isDeleted: isLost })),
  weighted(2, named('wait', { ms: fc.constantFrom(3000, 21_000, 46_000) })),
  weighted(2, named('refuse', { isOn: fc.boolean() })),
  weighted(2, named('move', { compacts: fc.array(fc.boolean(), { minLength: 1, maxLength: 7 }) })),
)
type Action = typeof action extends fc.Arbitrary<infer T> ? T : never

export const actions = fc.array(action, { minLength: 20, maxLength: 200, size: 'max' })

/** Throws a `PropertyViolation` if two members own a partition, or one is not owned in the end. */
export function runModel(steps: readonly Action[]): void {
  const model = new Model()
  for (const step of steps) model.run(step)
  model.end()
}

/** An eager classic member: it releases everything before each join. */
class ClassicConsumer {
  memberId = ''
  generation = -1
  owned: ModelConsumer['owned'] = []
  needsJoin = true
  join: Reply<JoinGroupResponse> | undefined
  sync: Reply<SyncGroupResponse> | undefined
}

class Model {
  #counts: Record<string, number> = { a: 4, b: 2 }
  readonly #cluster = new FakeCluster(this.#counts)
  readonly #bench = new Bench({ consumer: consumerConfig }, this.#cluster)
  readonly #clients = new Map<number, ModelConsumer | ClassicConsumer>()
  #started = 0

  constructor() {
    for (const slot of [0, 1]) this.run({ kind: 'start', slot, as: slot === 0 ? 'classic' : 'dynamic' })
  }

  run(step: Action): void {
    const client = 'slot' in step ? this.#clients.get(step.slot) : undefined
    if (step.kind === 'start') {
      // The slot's previous client has crashed.
      const instanceId = step.as === 'static' ? `instance-${step.slot}` : null
      const started =
        step.as === 'classic'
          ? new ClassicConsumer()
          : new ModelConsumer(`new-${this.#started++}`, instanceId, subscriptions[0]!)
      this.#clients.set(step.slot, started)
    } else if (step.kind === 'step') {
      if (client instanceof ModelConsumer) this.#beat(client, step.isLost)
      else if (client !== undefined) this.#stepClassic(client, step.isLost)
    } else if (step.kind === 'leave') {
      if (client instanceof ModelConsumer) this.#send(client.leave())
      else if (client !== undefined) this.#bench.leave(client.memberId)
      this.#clients.delete(step.slot)
    } else if (step.kind === 'topic') {
      // A topic comes back with its id here, so that nothing may depend on a new one.
      const { [step.name]: count = 0, ...others } = this.#counts
      this.#counts = step.isDeleted && step.name === 'c' ? others : { ...others, [step.name]: count + 1 }
      this.#cluster.setTopics(this.#counts)
    } else if (step.kind === 'wait') this.#bench.advance(step.ms)
    else if (step.kind === 'refuse') this.#bench.refusal = step.isOn ? 'not-enough-replicas' : undefined
    else if (step.kind === 'move') this.#move(step.compacts)
    else if (client instanceof ModelConsumer) {
      if (step.kind === 'follow') client.follow()
      else client.subscribe(subscriptions[step.choice]!)
    }
    // Only these two make a client take a partition.
    if (step.kind === 'follow' || (step.kind === 'step' && client instanceof ClassicConsumer)) this.#checkOwners()
  }

  #send(fields: ReturnType<ModelConsumer['heartbeat']>): ConsumerHeartbeatResult {
    const request = { ...fields, groupId: 'g', clientId: 'client', clientHost: '/127.0.0.1' }
    const view = { viewerId: '', matching: (pattern: string) => this.#matching(pattern) }
    return this.#bench.ask<ConsumerHeartbeatResult>((machine, now, ticket) =>
      machine.consumers.heartbeat(request, view, ticket, now),
    ).answer!
  }

  #matching(pattern: string): string[] {
    return pattern === ''
      ? []
      : Object.keys(this.#counts)
          .filter((name) => new RegExp(pattern).test(name))
          .sort()
  }

  #beat(client: ModelConsumer, isLost: boolean): void {
    const result = this.#send(client.heartbeat(rebalanceTimeoutMs))
    if (isLost) return
    if (result.ok) client.onResponse(result.memberEpoch, result.assignment)
    else if (/^(fenced|unknown|group-id)/.test(result.reason)) client.onFenced()
  }

  #stepClassic(client: ClassicConsumer, isLost: boolean): void {
    const bench = this.#bench
    const reply = client.join ?? client.sync
    if (reply !== undefined && reply.answer === undefined) return
    const [joined, synced] = [client.join?.answer, client.sync?.answer]
    client.join = undefined
    client.sync = undefined
    if (reply !== undefined && isLost) return
    if (joined?.ok) {
      client.memberId = joined.memberId
      client.generation = joined.generationId
      client.sync = bench.sync(client.memberId, client.generation, { assignments: this.#assign(joined.members) })
    } else if (joined !== undefined) {
      if (joined.reason === 'unknown-member-id') client.memberId = ''
    } else if (synced !== undefined) {
      if (!synced.ok) return
      client.needsJoin = false
      const list =
        synced.assignment.length === 0
          ? []
          : decodeVersioned(ConsumerProtocolAssignment, synced.assignment).assignedPartitions
      client.owned = list.map(({ topic, partitions }) => ({ topicId: idOf(topic), partitions }))
    } else if (client.needsJoin) {
      client.owned = []
      const protocols = [
        { name: 'range', metadata: encodeVersioned(ConsumerProtocolSubscription, 0, { topics: classicTopics }) },
      ]
      client.join = bench.join({ memberId: client.memberId, protocols, rebalanceTimeoutMs })
    } else if (bench.heartbeat(client.memberId, client.generation)?.ok === false && !isLost) client.needsJoin = true
  }

  #assign(members: readonly { readonly memberId: string }[]) {
    return members.map(({ memberId }, i) => {
      const assignedPartitions = classicTopics.map((topic) => ({
        topic,
        partitions: [...Array(this.#counts[topic]).keys()].filter((partition) => partition % members.length === i),
      }))
      return { memberId, assignment: encodeVersioned(ConsumerProtocolAssignment, 0, { assignedPartitions }) }
    })
  }

  #describe(): DescribeConsumerGroupResponse {
    return this.#bench.ask<DescribeConsumerGroupResponse>((machine, now, ticket) =>
      machine.consumers.describe('g', ticket, now),
    ).answer!
  }

  /** Compacts some of the log, and gives it to a new coordinator, which must find the same consumer group. */
  #move(compacts: readonly boolean[]): void {
    const stored = () => {
      const group = this.#describe()
      if (!group.ok || group.members.length === 0) return undefined
      const members = group.members.map((member) => ({ ...member, isAcknowledged: true }))
      const plain = members.map(
        ({ assignment, targetAssignment, ...rest }) => [rest, keysOf(assignment), keysOf(targetAssignment)] as const,
      )
      return { ...group, members: plain.sort(([left], [right]) => left.memberId.localeCompare(right.memberId)) }
    }
    const before = stored()
    const { log } = this.#bench
    const lastOfKey = new Map(log.map(({ key }, i) => [key.toString('hex'), i]))
    const keptKeys = new Set<string>()
    const kept = log.filter(({ key, value }, i) => {
      const name = key.toString('hex')
      // A tombstone may go once no older value of its key is left.
      const mayGo = value === null ? !keptKeys.has(name) : lastOfKey.get(name) !== i
      if (mayGo && compacts[i % compacts.length]) return false
      keptKeys.add(name)
      return true
    })
    log.splice(0, log.length, ...kept)
    this.#bench.reload()
    for (const client of this.#clients.values()) {
      if (client instanceof ClassicConsumer) Object.assign(client, { join: undefined, sync: undefined })
    }
    try {
      deepStrictEqual(stored(), before)
    } catch (error) {
      throw new PropertyViolation('a new coordinator finds the same group', (error as Error).message)
    }
  }

  /** A client that the group has removed does not count. It learns of that with its next heartbeat, and cannot commit. */
  #owned(): string[] {
    const [consumer, classic] = [this.#describe(), this.#bench.describe()]
    const members = new Set(
      (consumer.ok ? consumer.members : classic.ok ? classic.members : []).map(({ memberId }) => memberId),
    )
    return [...this.#clients.values()]
      .filter(({ memberId }) => members.has(memberId))
      .flatMap(({ owned }) => keysOf(owned))
  }

  #checkOwners(): void {
    const claimed = [...this.#clients.values()].flatMap(({ owned }) => keysOf(owned))
    if (new Set(claimed).size === claimed.length) return
    const owned = this.#owned()
    const twice = owned.find((key, i) => owned.indexOf(key) !== i)
    if (twice !== undefined) throw new PropertyViolation('a partition has at most one owner', twice)
  }

  /** Without further faults, crashed members expire and the others own everything. */
  end(): void {
    this.#bench.refusal = undefined
    for (let round = 0; round < 40; round++) {
      // A classic leader would notice new partitions by itself.
      for (const client of this.#clients.values())
        if (round === 24 && client instanceof ClassicConsumer) client.needsJoin = true
      for (const slot of this.#clients.keys()) {
        this.run({ kind: 'step', slot, isLost: false })
        this.run({ kind: 'follow', slot })
      }
      this.#bench.advance(round < 24 ? 3000 : 100)
    }
    const names = [...this.#clients.values()].flatMap((client) =>
      client instanceof ClassicConsumer
        ? classicTopics
        : [...client.subscription.subscribedTopicNames, ...this.#matching(client.subscription.subscribedTopicRegex)],
    )
    const wanted = keysOf(
      [...new Set(names)].map((name) => ({ topicId: idOf(name), partitions: [...Array(this.#counts[name]).keys()] })),
    )
    const owned = this.#owned()
    const group = this.#describe()
    if (wanted.sort().join() !== owned.sort().join() || (group.ok && /ing$/.test(group.state))) {
      throw new PropertyViolation(
        'every partition is owned in the end',
        `${owned} of ${wanted}; ${JSON.stringify(group)}`,
      )
    }
  }
}
