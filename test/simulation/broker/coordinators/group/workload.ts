/** Members of one consumer group (KIP-848) in a simulated cluster, and the properties that they check. */
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import type { Logger } from '../../../../../src/foundation/telemetry/index.ts'
import { keysOf, ModelConsumer } from '../../../../support/groups/model-consumer.ts'
import { PropertyViolation } from '../../../simulator/checkers/checker.ts'
import { createTopic } from '../../../simulator/node/admin.ts'
import { Client } from '../../../simulator/node/client.ts'
import { findCoordinator } from '../../../simulator/node/offsets.ts'
import { type NamedClient, numbered } from '../../../simulator/node/run-clients.ts'
import type { ClientWorld } from '../../../simulator/node/world.ts'

const subject = { group: 'consumers' }
const topic = 'shared'
const partitionCount = 5
const rebalanceTimeoutMs = 3000
const subscription = { subscribedTopicNames: [topic], subscribedTopicRegex: '' }

/** Short sessions, and a `__consumer_offsets` that is compacted all the time. */
export const consumerGroupSettings = [
  'group.consumer.min.session.timeout.ms=1',
  'group.consumer.min.heartbeat.interval.ms=1',
  'group.consumer.session.timeout.ms=5000',
  'group.consumer.heartbeat.interval.ms=500',
  'log.roll.ms=600',
  'log.cleaner.backoff.ms=200',
]

export class ConsumerGroupWorkload {
  readonly counts = { handovers: 0, lostResponses: 0, coordinatorLoads: 0, offsetCompactions: 0 }
  /** The running member of each machine. */
  readonly #members = new Map<string, ModelConsumer>()
  /** Members that a coordinator has removed for a timeout since their last join. They cannot commit any more. */
  readonly #removed = new Set<string>()
  #isSettled = false

  /** Wraps a node's logger, to learn of removed members. */
  observing(logger: Logger): Logger {
    const info: Logger['info'] = (fields, message) => {
      const { reason, memberId, topic } = fields as Record<string, unknown>
      if (message === 'group epoch began' && (reason === 'session-expired' || reason === 'rebalance-timed-out')) {
        this.#removed.add(memberId as string)
      }
      if (message === 'coordinator loaded') this.counts.coordinatorLoads++
      if (message === 'log compacted' && topic === '__consumer_offsets') this.counts.offsetCompactions++
      logger.info(fields, message)
    }
    return {
      child: (fields) => this.observing(logger.child(fields)),
      debug: (fields, message) => logger.debug(fields, message),
      info,
      warn: (fields, message) => logger.warn(fields, message),
      error: (fields, message) => logger.error(fields, message),
    }
  }

  clients(world: ClientWorld): NamedClient[] {
    return numbered('group-member', 3, (name) => ({ run: () => this.#run(new Client(world, name)) }))
  }

  /** Runs one member after another on a machine. After the faults it ends when every partition has one owner. */
  async #run(client: Client): Promise<void> {
    const { name, world } = client
    const isFirst = name.endsWith('0')
    if (isFirst) {
      const plan = { isDurable: true, hasRetention: false, isCompacted: false, configs: {} }
      await createTopic(client, { ...plan, name: topic, partitionCount })
    }
    while (!(await findCoordinator(client, subject.group))) await client.think(50)
    for (let run = 0; !this.#isSettled; run++) {
      const member = new ModelConsumer(`${name}-${run}`, isFirst ? name : null, subscription)
      this.#members.set(name, member)
      do {
        await this.#beat(client, member)
        await client.sleep(client.platform.random.int(200))
        if (client.chance(0.7)) this.#follow(world, member)
        this.#isSettled ||= world.isDraining && this.#isShared()
      } while (!this.#isSettled && (world.isDraining || !client.chance(0.05)))
      const leaving = member.leave()
      if (client.chance(0.9)) await this.#send(client, leaving)
    }
  }

  #send(client: Client, fields: ReturnType<ModelConsumer['heartbeat']>) {
    return client.request(apis.ConsumerGroupHeartbeat, 1, { ...fields, groupId: subject.group }, subject)
  }

  async #beat(client: Client, member: ModelConsumer): Promise<void> {
    const isJoin = member.memberEpoch === 0
    if (isJoin) this.#removed.delete(member.memberId)
    const response = await this.#send(client, member.heartbeat(rebalanceTimeoutMs))
    if (response === undefined || (!client.world.isDraining && client.chance(0.1))) {
      this.counts.lostResponses++
    } else if (response.errorCode === ErrorCode.NONE) {
      member.onResponse(response.memberEpoch, response.assignment?.topicPartitions ?? null)
    } else if (
      response.errorCode === ErrorCode.FENCED_MEMBER_EPOCH ||
      response.errorCode === ErrorCode.UNKNOWN_MEMBER_ID
    ) {
      member.onFenced()
    } else client.onRefused(subject)
  }

  #follow(world: ClientWorld, member: ModelConsumer): void {
    const before = keysOf(member.owned)
    member.follow()
    this.counts.handovers += keysOf(member.owned).filter((key) => !before.includes(key)).length
    const owned = [...this.#members.values()].flatMap(({ memberId, owned }) =>
      this.#removed.has(memberId) ? [] : keysOf(owned),
    )
    const twice = owned.find((key, i) => owned.indexOf(key) !== i)
    if (twice !== undefined)
      world.history.fail(new PropertyViolation('a partition has at most one owner', `${member.memberId} took ${twice}`))
  }

  #isShared(): boolean {
    const shares = [...this.#members.values()].map(({ owned }) => keysOf(owned))
    const owned = shares.flat()
    return (
      owned.length === partitionCount &&
      new Set(owned).size === partitionCount &&
      shares.every(({ length }) => length > 0)
    )
  }
}
