import { apis, buildBatch, ErrorCode, resourceTypes } from '../../../../../src/foundation/protocol/index.ts'
import { PropertyViolation } from '../../checkers/checker.ts'
import type { LongFaults } from '../../cluster/long-faults.ts'
import { type ClusterWorld, nodeNames } from '../../cluster/world.ts'
import { Client } from '../../node/client.ts'
import type { TopicPlan } from '../../node/scenario.ts'
import { type Router, sleep } from '../../node/world.ts'
import { Prng } from '../../platform/prng.ts'

/** Longer than any pause, so that a node's first responses after it are heard. */
const commandPatienceMs = 40_000

/** The surroundings of one feature's clients. `name` is the feature's, and that of their machine. */
export class Stage {
  readonly world: ClusterWorld
  readonly longFaults: LongFaults
  readonly name: string
  readonly random: Prng

  constructor(world: ClusterWorld, longFaults: LongFaults, name: string) {
    this.world = world
    this.longFaults = longFaults
    this.name = name
    this.random = new Prng(world.simulation.seed, `clients/${name}`)
  }

  /** Pauses for up to `mostMs` during a long fault, and otherwise for three times as long. */
  async rest(mostMs: number): Promise<void> {
    for (let leftMs = this.random.int(mostMs) + 1; leftMs > 0 && !this.world.isDraining; leftMs -= 100)
      await sleep(this.world.timers, Math.min(leftMs, 100) * (this.longFaults.isActive ? 1 : 3))
  }

  /** Begins episodes until the faults are over. One that waits for a node does not hold up the next. */
  async repeat(restMs: number, maxAtOnce: number, episode: (number: number) => Promise<void>): Promise<void> {
    const running = new Set<Promise<unknown>>()
    // The pauses grow, which bounds the cost of a long seed.
    for (let number = 0; !this.world.isDraining; await this.rest(restMs * (1 + number / 30))) {
      if (running.size >= maxAtOnce) continue
      const done: Promise<unknown> = episode(number++).then(
        () => running.delete(done),
        (error: Error) => this.world.history.fail(error),
      )
      running.add(done)
    }
    await Promise.all(running)
  }

  /** An admin that sends each request to the node that `choose` names. */
  admin(choose = () => this.random.pick(nodeNames)): Client {
    const router: Router = { nodeFor: async () => choose(), onRefused() {}, leaderEpochOf: () => -1 }
    return new Client(withRouter(this.world, router), this.name, commandPatienceMs)
  }

  /** Runs a command that connects anew, so its requests go to any node but a paused one. */
  async command<T>(work: (admin: Client) => Promise<T>): Promise<T> {
    const admin = this.admin(() => {
      const awake = nodeNames.filter((name) => this.world.simulation.host(name).process?.isPaused !== true)
      return this.random.pick(awake.length > 0 ? awake : nodeNames)
    })
    return await work(admin).finally(() => admin.close())
  }

  fail(property: string, message: string): void {
    this.world.history.fail(new PropertyViolation(property, message))
  }
}

/** Unlike a copy of the world, the result follows `isDraining`. */
export function withRouter(world: ClusterWorld, router: Router): ClusterWorld {
  return Object.create(world, { routerOf: { value: () => router } })
}

export function planOf(name: string, partitionCount: number, configs: TopicPlan['configs'] = {}): TopicPlan {
  return { name, partitionCount, isDurable: true, hasRetention: false, isCompacted: false, configs }
}

/** Sets a setting, or removes it with null. Returns true if that was confirmed. */
export async function setOnce(
  admin: Client,
  type: 'group' | 'topic',
  resourceName: string,
  name: string,
  value: string | null,
) {
  const configs = [{ name, configOperation: value === null ? 1 : 0, value }]
  const resources = [{ resourceType: resourceTypes[type], resourceName, configs }]
  const response = await admin.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
  return response?.responses[0]?.errorCode === ErrorCode.NONE
}

/** Returns the record's offset if it was acknowledged. */
export async function writeOnce(
  client: Client,
  topic: string,
  partition: number,
  timestamp = client.platform.clock.now(),
) {
  const records = buildBatch({ records: [{ timestamp, value: Buffer.from('1') }] })
  const request = {
    acks: -1,
    timeoutMs: 1000,
    topicData: [{ name: topic, partitionData: [{ index: partition, records }] }],
  }
  const result = (await client.request(apis.Produce, 9, request, { topic, partition }))?.responses[0]
    ?.partitionResponses[0]
  if (result?.errorCode === ErrorCode.NONE) return result.baseOffset
  client.onRefused({ topic, partition })
  return undefined
}
