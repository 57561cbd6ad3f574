import type { PartitionImage } from '../../../../src/control-plane/metadata/index.ts'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import { smallJournal } from '../../../support/storage/small-journal.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import { createTopic } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { type Simulation, SimulationStuckError } from '../platform/index.ts'
import type { Prng } from '../platform/prng.ts'
import { assembleCluster, type ClusterOptions } from './assembly.ts'
import { Machine } from './machine.ts'
import { type ClusterWorld, nodeName } from './world.ts'

export const topic = 'orders'

export type ScriptOptions = Pick<ClusterOptions, 'seed' | 'threads' | 'recordTrace' | 'createLogger'>

/** The cluster of the swarm, with the script's own settings. No fault of a script hits the metadata log. */
export async function assembleForScript(options: ClusterOptions, settings: readonly string[]): Promise<ClusterWorld> {
  const { world } = await assembleCluster({
    ...options,
    scenario: { isDynamic: false, isScripted: true, settings },
    settings: ['metadata.log.dir=/metadata', 'broker.session.timeout.ms=1500', 'broker.heartbeat.interval.ms=400'],
    logSettings: { journal: { ...smallJournal, directSyncBytes: 4000, directWriteBytes: 4000 } },
  })
  return world
}

/** Drives a cluster with one topic step by step. A step that takes too long violates the property that it names. */
export abstract class Script {
  readonly world: ClusterWorld
  readonly simulation: Simulation
  readonly random: Prng
  readonly brokers: readonly Machine[]
  /** The brokers, and the controller if it has its own machine. */
  readonly machines: readonly Machine[]
  readonly admin: Client
  readonly #patienceMs: number

  constructor(world: ClusterWorld, random: Prng, patienceMs: number) {
    const silent = new Set<Machine['server']>()
    this.world = world
    this.simulation = world.simulation
    this.random = random
    this.machines = world.servers.map((server) => new Machine(world, server, silent))
    this.brokers = this.machines.slice(0, 3)
    this.admin = new Client(world, 'admin', 1500)
    this.#patienceMs = patienceMs
  }

  /** The state of the cluster, for the message of a failure. */
  protected abstract describe(): string[]

  /** The newest metadata. The watch sees only that of the brokers. */
  get image() {
    const [{ newest }, controller] = [this.world.watch, this.machines[3]?.server.image]
    return controller !== undefined && controller.index > (newest?.index ?? 0) ? controller : newest
  }

  get partitions(): readonly PartitionImage[] {
    return this.image?.topics.byName(topic)?.partitions ?? []
  }

  logOf(brokerId: number, partition: number): PartitionLog | undefined {
    return this.world.watch.logAt(nodeName(brokerId), topic, partition)
  }

  /** Starts the cluster, and creates the topic. */
  async begin(partitionCount: number, configs: Readonly<Record<string, string>> = {}): Promise<void> {
    for (const machine of this.machines) machine.start()
    await this.until('the cluster starts', () => this.machines.every(({ server }) => server.isUp))
    const plan = { name: topic, partitionCount, isDurable: true, hasRetention: true, isCompacted: false, configs }
    await this.finish('the topic is created', createTopic(this.admin, plan), 10_000)
    await this.untilWhole()
  }

  /** Every broker runs, is in every ISR, and has all committed records. */
  get isWhole(): boolean {
    const isWhole = ({ isr, leader, partition }: PartitionImage) => {
      const highWatermark = this.logOf(leader, partition)?.highWatermark ?? Number.POSITIVE_INFINITY
      return isr.length === 3 && isr.every((id) => (this.logOf(id, partition)?.logEndOffset ?? -1) >= highWatermark)
    }
    const { brokers, partitions } = this
    return brokers.every(({ server }) => server.isUp) && partitions.length > 0 && partitions.every(isWhole)
  }

  untilWhole(): Promise<void> {
    return this.until('every replica returns to the ISR without an operator', () => this.isWhole)
  }

  until(property: string, condition: () => boolean, maxVirtualMs = this.#patienceMs): Promise<void> {
    return this.#inTime(property, this.simulation.runUntil(condition, { maxVirtualMs }))
  }

  finish<T>(property: string, work: Promise<T>, maxVirtualMs = this.#patienceMs): Promise<T> {
    return this.#inTime(property, this.simulation.run(work, { maxVirtualMs }))
  }

  async wait(minMs: number, maxMs: number): Promise<void> {
    await this.#inTime('', this.simulation.runFor(this.random.between(minMs * 1000, maxMs * 1000) / 1000))
  }

  pick<T>(values: readonly T[]): T {
    return this.random.pick(values)
  }

  tell(event: string | undefined): void {
    if (event !== undefined) this.world.story.push(`${Math.round(this.simulation.nowMs)} ms: ${event}`)
  }

  violation(property: string, message: string): PropertyViolation {
    return new PropertyViolation(property, [message, ...this.world.story, ...this.describe()].join('\n  '))
  }

  async #inTime<T>(property: string, run: Promise<T>): Promise<T> {
    try {
      return await run
    } catch (error) {
      if (error instanceof SimulationStuckError) throw this.violation(property, 'The time is up')
      throw error instanceof PropertyViolation ? this.violation(error.property, error.detail) : error
    }
  }
}
