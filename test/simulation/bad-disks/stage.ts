import type { PartitionImage } from '../../../src/metadata/index.ts'
import { loadDataThreads } from '../../../src/node/threads-loading.ts'
import type { Clock } from '../../../src/platform/index.ts'
import { loadNodeMessages } from '../../../src/rpc/index.ts'
import { type Logger, silentLogger } from '../../../src/telemetry/index.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import { ThreadDraws } from '../node/threads.ts'
import { Machine } from './machine.ts'
import { Script } from './script.ts'
import { topic, Workload } from './workload.ts'

export interface StageOptions {
  readonly seed: number
  readonly threads?: boolean
  /** No broker is a voter. */
  readonly hasOwnController?: boolean
  readonly recordTrace?: boolean
  readonly createLogger?: (node: string, clock: Pick<Clock, 'now'>) => Logger
}

/** Three brokers with one topic, their client, and the steps from which the scenarios are made. */
export class Stage extends Script {
  readonly minInSyncReplicas: number
  readonly brokers: readonly Machine[]
  /** The brokers, and the controller if it has its own machine. */
  readonly machines: readonly Machine[]
  readonly workload: Workload
  /** Warnings and errors of all nodes. */
  readonly complaints: string[] = []
  #partitions: readonly PartitionImage[] = []
  #imageIndex = 0

  static async create(options: StageOptions): Promise<Stage> {
    if (options.threads) await loadDataThreads()
    return new Stage(options, await loadNodeMessages())
  }

  private constructor(options: StageOptions, messages: Awaited<ReturnType<typeof loadNodeMessages>>) {
    super(options, 'bad disks', 20_000)
    const { seed } = options
    const { simulation } = this
    this.minInSyncReplicas = this.pick([1, 2, 2])
    const voterIds = this.pick(options.hasOwnController ? [[4]] : [[4], [4], [1, 2, 3]])
    const shared = [
      `controller.quorum.voters=${voterIds.map((id) => `${id}@n${id}:9093`)}`,
      'controller.listener.names=CONTROLLER',
      `min.insync.replicas=${this.minInSyncReplicas}`,
      'broker.session.timeout.ms=1500',
      'broker.heartbeat.interval.ms=400',
      `replica.high.watermark.checkpoint.interval.ms=${this.pick([100, 5000])}`,
      `log.flush.offset.checkpoint.interval.ms=${this.pick([100, 60_000])}`,
      'log.initial.task.delay.ms=50',
      `log.roll.ms=${this.pick([40, 1_000_000])}`,
    ]
    const silent = new Set<string>()
    this.machines = [...new Set([1, 2, 3, ...voterIds])].map((id) => {
      const roles = [
        ...(id <= 3 ? [['broker', `PLAINTEXT://n${id}:9092`]] : []),
        ...(voterIds.includes(id) ? [['controller', `CONTROLLER://n${id}:9093`]] : []),
      ]
      const settings = [
        ...shared,
        `process.roles=${roles.map(([role]) => role)}`,
        `listeners=${roles.map(([, at]) => at)}`,
      ]
      const logger = options.createLogger?.(`n${id}`, { now: () => Math.floor(simulation.nowMs) }) ?? silentLogger
      const threads = options.threads ? new ThreadDraws(seed, `n${id}`) : undefined
      return new Machine({ simulation, id, settings, logger: this.#overhearing(logger), messages, threads, silent })
    })
    this.brokers = this.machines.slice(0, 3)
    this.workload = new Workload(simulation.host('client').platform, () => this.partitions)
  }

  /** By the newest metadata that any node has had. */
  get partitions(): readonly PartitionImage[] {
    for (const { image } of this.machines) {
      if (image === undefined || image.index <= this.#imageIndex) continue
      this.#imageIndex = image.index
      this.#partitions = image.topics.byName(topic)?.partitions ?? []
    }
    return this.#partitions
  }

  /** Starts the cluster, and creates the topic. */
  async begin(partitionCount: number, configs = new Map<string, string>()): Promise<void> {
    for (const machine of this.machines) machine.start()
    await this.until('the cluster starts', () => this.machines.every(({ node }) => node !== undefined))
    const request = { name: topic, partitionCount, replicationFactor: 3, configs }
    await this.finish('the topic is created', this.brokers[0]!.node!.admin.createTopics([request], { timeoutMs: 5000 }))
    await this.untilWhole()
    await this.finish('a new topic takes writes', this.workload.writeToAll())
  }

  /** Every broker runs and is in every ISR, by metadata that has its current run. */
  get isWhole(): boolean {
    return (
      this.brokers.every(({ node }) => node !== undefined) &&
      this.partitions.length > 0 &&
      this.partitions.every(({ isr, leader }) => leader >= 0 && isr.length === 3)
    )
  }

  async untilWhole(): Promise<void> {
    await this.until('every replica returns to the ISR without an operator', () => this.isWhole)
  }

  /** Starts the machines in a random order, some of them much later than the others. */
  async startAll(machines: readonly Machine[]): Promise<void> {
    for (const machine of this.shuffled(machines)) {
      machine.start()
      await this.wait(0, this.pick([1, 50, 50, 2500]))
    }
  }

  violation(property: string, message: string): PropertyViolation {
    const partitions = this.partitions.map(
      ({ leader, isr, elr, leaderRecoveryState }) =>
        `leader ${leader}, ISR [${isr}], ELR [${elr}], ${leaderRecoveryState}`,
    )
    const failures = this.machines.flatMap(({ id, failure }) => (failure ? `n${id} has ended: ${failure}` : []))
    const lines = [message, `min.insync.replicas=${this.minInSyncReplicas}`, ...this.story, ...partitions, ...failures]
    return new PropertyViolation(property, lines.join('\n  '))
  }

  shuffled<T>(values: readonly T[]): T[] {
    const keyed = values.map((value) => ({ value, key: this.random.between(0, 1 << 20) }))
    return keyed.sort((a, b) => a.key - b.key).map(({ value }) => value)
  }

  #overhearing(logger: Logger): Logger {
    const noting = (level: 'warn' | 'error') => (fields: Parameters<Logger['warn']>[0], message: string) => {
      this.complaints.push(message)
      logger[level](fields, message)
    }
    const child: Logger['child'] = (fields) => this.#overhearing(logger.child(fields))
    return {
      ...silentLogger,
      info: (fields, message) => logger.info(fields, message),
      warn: noting('warn'),
      error: noting('error'),
      child,
    }
  }
}
