import { type Logger, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import type { Machine } from '../../simulator/cluster/machine.ts'
import { assembleForScript, Script, type ScriptOptions } from '../../simulator/cluster/script.ts'
import type { ClusterWorld } from '../../simulator/cluster/world.ts'
import { Prng } from '../../simulator/platform/prng.ts'
import { Workload } from './workload.ts'

/** Three brokers whose disks may be damaged, and their client. */
export class Stage extends Script {
  readonly minInSyncReplicas: number
  readonly workload: Workload
  /** Warnings and errors of all nodes. */
  readonly complaints: readonly string[]

  /** The seed picks the voters from `voterChoices`. */
  static async create(options: ScriptOptions, voterChoices: readonly (readonly string[])[]): Promise<Stage> {
    const random = new Prng(options.seed, 'bad disks')
    const complaints: string[] = []
    const minInSyncReplicas = random.pick([1, 2, 2])
    const controllerNames = random.pick(voterChoices)
    const createLogger: ScriptOptions['createLogger'] = (node, clock) =>
      overhearing(options.createLogger?.(node, clock) ?? silentLogger, (message, name) => {
        complaints.push(message)
        if (!message.startsWith('repairing a damaged replica')) return
        const { isr } = stage.partitions.find(({ partition }) => String(name).endsWith(`-${partition}`))!
        if (!isr.some((id) => `n${id}` === node)) return
        world.history.fail(stage.violation('no replica is cut in the ISR', `${node} cuts ${name}`))
      })
    const world = await assembleForScript({ ...options, controllerNames, createLogger }, [
      `min.insync.replicas=${minInSyncReplicas}`,
      `replica.high.watermark.checkpoint.interval.ms=${random.pick([100, 5000])}`,
      `log.flush.offset.checkpoint.interval.ms=${random.pick([100, 60_000])}`,
      'log.initial.task.delay.ms=50',
      `log.roll.ms=${random.pick([40, 1_000_000])}`,
    ])
    const stage: Stage = new Stage(world, random, minInSyncReplicas, complaints)
    return stage
  }

  private constructor(world: ClusterWorld, random: Prng, minInSyncReplicas: number, complaints: readonly string[]) {
    super(world, random, 20_000)
    this.minInSyncReplicas = minInSyncReplicas
    this.complaints = complaints
    this.workload = new Workload(world, () => this.partitions)
    for (const machine of this.brokers) {
      machine.server.replaceDisk = ({ message }) => {
        machine.failure = message
      }
    }
  }

  override async begin(partitionCount: number, configs?: Record<string, string>): Promise<void> {
    await super.begin(partitionCount, configs)
    await this.finish('a new topic takes writes', this.workload.writeToAll())
  }

  /** Starts the machines in a random order, some of them much later than the others. */
  async startAll(machines: readonly Machine[]): Promise<void> {
    for (const machine of this.shuffled(machines)) {
      machine.start()
      await this.wait(0, this.pick([1, 50, 50, 2500]))
    }
  }

  shuffled<T>(values: readonly T[]): T[] {
    const keyed = values.map((value) => ({ value, key: this.random.between(0, 1 << 20) }))
    return keyed.sort((a, b) => a.key - b.key).map(({ value }) => value)
  }

  protected describe(): string[] {
    const partitions = this.partitions.map(
      ({ leader, isr, elr, leaderRecoveryState }) =>
        `leader ${leader}, ISR [${isr}], ELR [${elr}], ${leaderRecoveryState}`,
    )
    const failures = this.machines.flatMap(({ id, failure }) => (failure ? `n${id} has ended: ${failure}` : []))
    return [`min.insync.replicas=${this.minInSyncReplicas}`, ...partitions, ...failures]
  }
}

function overhearing(logger: Logger, hear: (message: string, partition: unknown) => void): Logger {
  const noting = (level: 'warn' | 'error') => (fields: Parameters<Logger['warn']>[0], message: string) => {
    hear(message, fields.partition)
    logger[level](fields, message)
  }
  return {
    ...silentLogger,
    info: (fields, message) => logger.info(fields, message),
    warn: noting('warn'),
    error: noting('error'),
    child: (fields) => overhearing(logger.child(fields), hear),
  }
}
