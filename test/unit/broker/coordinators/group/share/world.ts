import type { GroupTopic, GroupTopics } from '../../../../../../src/broker/coordinators/group/context.ts'
import { GroupCoordinator } from '../../../../../../src/broker/coordinators/group/index.ts'
import type {
  ShareHeartbeatRequest,
  TopicIdPartition,
} from '../../../../../../src/broker/coordinators/group/share/types.ts'
import type { Uuid } from '../../../../../../src/foundation/base/index.ts'
import { groupSettingsFrom, parseConfig } from '../../../../../../src/foundation/config/index.ts'
import type { Random } from '../../../../../../src/foundation/platform/index.ts'
import { BatchView, buildBatch, openRecordBytes, readRecords } from '../../../../../../src/foundation/protocol/index.ts'
import { Metrics, silentLogger } from '../../../../../../src/foundation/telemetry/index.ts'
import { inlineOffload, ManualTime, MemoryStore } from '../../runtime/support.ts'
import { defaultConfig } from '../bench.ts'

const { values } = parseConfig()
const keyOf = ({ topicId, partition }: TopicIdPartition) => `${topicId}/${partition}`

/** The share group `g` on a coordinator in memory, with topics and share state that a test controls. */
export class World {
  readonly time = new ManualTime()
  store = new MemoryStore()
  coordinator!: GroupCoordinator
  settings: ReadonlyMap<string, string> = new Map()
  /** By `topicId/partition`. */
  readonly states = new Map<string, { stateEpoch: number; startOffset: number }>()
  /** Calls of the share coordinators fail. */
  isStateDown: boolean = false
  /** Calls of the share coordinators wait for this. */
  stateGate: Promise<void> | undefined
  /** Called before a partition's state is replaced. */
  onInitialize: ((key: string) => void) | undefined
  readonly lines: Record<string, unknown>[] = []
  readonly #topics = new Map<string, GroupTopic>()
  #view!: GroupTopics
  #leaderEpoch = 0
  #topicCount = 0

  static async start(topics: Record<string, number> = {}): Promise<World> {
    const world = new World()
    world.deleteTopic('')
    for (const [name, count] of Object.entries(topics)) world.setTopic(name, count)
    await world.reload()
    return world
  }

  get shares() {
    return this.coordinator.shareGroups
  }

  /** Creates the topic, or adds partitions to it. */
  setTopic(name: string, length: number): Uuid {
    const topicId = this.#topics.get(name)?.topicId ?? (`${'A'.repeat(17)}${1000 + this.#topicCount++}A` as Uuid)
    this.#topics.set(name, { name, topicId, partitions: { length } })
    this.deleteTopic('')
    return topicId
  }

  deleteTopic(name: string): void {
    this.#topics.delete(name)
    const topics = [...this.#topics.values()]
    this.#view = {
      byName: (wanted) => topics.find((each) => each.name === wanted),
      byId: (wanted) => topics.find((each) => each.topicId === wanted),
      all: () => topics,
    }
  }

  topic(name: string): GroupTopic | undefined {
    return this.#topics.get(name)
  }

  /** Moves the group to a new coordinator. */
  async reload(): Promise<void> {
    this.coordinator?.stop()
    const call =
      <Input extends TopicIdPartition, const Result>(apply: (input: Input) => Result) =>
      async (inputs: readonly Input[]) => {
        await this.stateGate
        return inputs.map((each) =>
          this.isStateDown ? ({ ok: false, error: 'COORDINATOR_NOT_AVAILABLE' } as const) : apply(each),
        )
      }
    this.coordinator = new GroupCoordinator({
      config: defaultConfig,
      context: {
        topics: () => this.#view,
        featureLevel: () => 2,
        platformMs: () => this.time.monotonic(),
        settingsOf: groupSettingsFrom(
          () => this.settings,
          () => values,
        ),
      },
      share: {
        maxSize: 4,
        stateTimeoutMs: 5000,
        state: {
          initialize: call((input) => {
            const { stateEpoch, startOffset } = input
            if (stateEpoch < (this.states.get(keyOf(input))?.stateEpoch ?? 0))
              return { ok: false, error: 'FENCED_STATE_EPOCH' } as const
            this.onInitialize?.(keyOf(input))
            this.states.set(keyOf(input), { stateEpoch, startOffset })
            return { ok: true } as const
          }),
          delete: call((input) => ({ ok: true, existed: this.states.delete(keyOf(input)) })),
          summaries: call((input) => {
            const startOffset = this.states.get(keyOf(input))?.startOffset ?? -1
            return { ok: true, startOffset, leaderEpoch: 0, deliveryCompleteCount: 3 }
          }),
        },
        endOffsets: async (partitions) => partitions.map(() => ({ ok: true, offset: 100 })),
      },
      store: this.store,
      platform: { clock: this.time, timers: this.time, random: {} as Random, offload: inlineOffload },
      logger: { ...silentLogger, info: (fields, message) => void this.lines.push({ ...fields, message }) },
      metrics: new Metrics(),
      partitionCount: () => 1,
      writeTimeoutMs: 5000,
    })
    this.coordinator.becomeLeader(0, this.store.lead(0, ++this.#leaderEpoch))
    await this.time.settle()
  }

  /** Compacts the first `fraction` of the log, and loads the result. */
  async compact(fraction: number, dropsTombstones: boolean): Promise<void> {
    const records = this.store.batches().flatMap((batch) => {
      const view = new BatchView(batch)
      return [...readRecords(view, openRecordBytes(view, 2 ** 26))]
    })
    const end = Math.floor(records.length * fraction)
    const lastOf = new Map(records.slice(0, end).map(({ key }, i) => [key!.toString('hex'), i]))
    const kept = records.filter(
      ({ key, value }, i) =>
        i >= end || (lastOf.get(key!.toString('hex')) === i && !(dropsTombstones && value === null)),
    )
    this.store = new MemoryStore()
    if (kept.length > 0) {
      this.store.preload(buildBatch({ records: kept.map(({ key, value }) => ({ key, value, timestamp: 1 })) }))
    }
    await this.reload()
  }

  /** Resolves after the state changes that the heartbeat began have run, unless they wait. */
  async heartbeat(
    memberId: string,
    memberEpoch: number,
    topics: string[] | null = null,
    more: Partial<ShareHeartbeatRequest> = {},
  ) {
    const client = { clientId: 'client', clientHost: '/127.0.0.1', rackId: null }
    const request = { groupId: 'g', memberId, memberEpoch, subscribedTopicNames: topics, ...client, ...more }
    const response = await this.shares.heartbeat(request)
    await this.time.settle()
    return response
  }

  member(memberId: string, topics: string[]): Member {
    return new Member(this, memberId, topics)
  }
}

/** Behaves as Kafka's clients do: it sends all fields after an error, and joins again when it is fenced. */
export class Member {
  readonly memberId: string
  epoch = 0
  /** Each as `topicId/partition`. */
  partitions: string[] = []
  topics: string[]
  sendsAll: boolean = true
  readonly #world: World

  constructor(world: World, memberId: string, topics: string[]) {
    this.#world = world
    this.memberId = memberId
    this.topics = topics
  }

  async beat({ isLost = false } = {}) {
    const response = await this.#world.heartbeat(this.memberId, this.epoch, this.sendsAll ? this.topics : null)
    this.sendsAll = isLost || !response.ok
    if (isLost) return response
    if (response.ok) this.epoch = response.memberEpoch
    else if (response.reason === 'fenced-member-epoch') [this.epoch, this.partitions] = [0, []]
    if (response.ok && response.assignment !== null) {
      this.partitions = response.assignment.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => keyOf({ topicId, partition })),
      )
    }
    return response
  }

  /** Two heartbeats: one that starts the initialization, and one that gets the partitions. */
  async join(): Promise<this> {
    await this.beat()
    await this.beat()
    return this
  }

  leave() {
    return this.#world.heartbeat(this.memberId, -1)
  }
}
