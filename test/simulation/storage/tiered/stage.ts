import { loadShareParts } from '../../../../src/broker/coordinators/share/share-service.ts'
import { loadTiering } from '../../../../src/broker/node/tiering/tiering-loading.ts'
import { isTieredTopic, tieringGenerationOf } from '../../../../src/foundation/config/index.ts'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import type { ClusterOptions } from '../../simulator/cluster/assembly.ts'
import { assembleForScript, Script, type ScriptOptions, topic } from '../../simulator/cluster/script.ts'
import { type ClusterWorld, nodeIdOf } from '../../simulator/cluster/world.ts'
import { configure } from '../../simulator/node/admin.ts'
import { Prng } from '../../simulator/platform/prng.ts'
import { Bucket, tieringSettings } from './bucket.ts'
import { TieredWatch } from './watch.ts'
import { partitions, Workload } from './workload.ts'

/** Two calls to the store may hang until their timeouts, one after the other. */
const patienceMs = 60_000

/** Three brokers with one tiered topic, a controller that never fails, and their store. */
export class TieredStage extends Script {
  readonly bucket: Bucket
  readonly watch: TieredWatch
  readonly workload: Workload

  static async create(options: ScriptOptions): Promise<TieredStage> {
    await Promise.all([loadTiering(), loadShareParts()])
    const random = new Prng(options.seed, 'tiered')
    const bucket = new Bucket()
    const storeOf: ClusterOptions['storeOf'] = (node, platform) => bucket.storeOf(nodeIdOf(node), platform)
    const world = await assembleForScript({ ...options, controllerNames: ['n4'], storeOf }, [
      ...tieringSettings(random, 200),
      'auto.leader.rebalance.enable=false',
      'transaction.state.log.num.partitions=1',
      'share.coordinator.state.topic.num.partitions=1',
      'group.share.auto.offset.reset=earliest',
      'log.initial.task.delay.ms=50',
      `replica.high.watermark.checkpoint.interval.ms=${random.pick([300, 5000])}`,
    ])
    return new TieredStage(world, random, bucket)
  }

  private constructor(world: ClusterWorld, random: Prng, bucket: Bucket) {
    super(world, random, patienceMs)
    this.bucket = bucket
    this.watch = new TieredWatch(this, bucket)
    this.workload = new Workload(world, 1500)
    bucket.listener = this.watch
    this.simulation.checkAfterEachEvent(() => this.watch.look(this.simulation.nowMs))
  }

  get generation(): number {
    const settings = this.image?.configs.of('topic', topic)
    return settings !== undefined && isTieredTopic(settings) ? tieringGenerationOf(settings) : 0
  }

  leaderLog(partition: number): PartitionLog | undefined {
    return this.logOf(this.partitions[partition]!.leader, partition)
  }

  configure(settings: Readonly<Record<string, string>>): Promise<void> {
    return this.finish('settings change', configure(this.admin, 'topic', topic, settings))
  }

  /** Waits until every leader has removed segments whose records must still be read. */
  async untilTiered(): Promise<void> {
    const { floors } = this.workload
    await this.until('segments leave the disk', () => {
      if (partitions.every((partition) => (this.leaderLog(partition)?.localStartOffset ?? 0) > floors[partition]! + 10))
        return true
      this.workload.writesLeft = Math.max(1, this.workload.writesLeft)
      return false
    })
  }

  protected describe(): string[] {
    const lines = this.partitions.flatMap(({ partition, leader, leaderEpoch, isr }) => [
      `partition ${partition}: leader ${leader} in epoch ${leaderEpoch}, ISR [${isr}], may start at ${this.workload.floors[partition]}`,
      ...this.brokers.map(({ id }) => {
        const log = this.logOf(id, partition)
        const epochs = log?.tiering.leaderEpochs().map(({ epoch, startOffset }) => `${epoch}@${startOffset}`)
        const offsets = log && [
          log.logStartOffset,
          log.localStartOffset,
          log.lastStableOffset,
          log.highWatermark,
          log.logEndOffset,
        ]
        return `  n${id}: start, local start, LSO, HW, end ${offsets?.join(' ')}; epochs ${epochs?.join(' ')}`
      }),
      `  store: ${[...this.bucket.objects.keys()]
        .filter((key) => key.includes(`/${partition}/${this.generation}/`))
        .sort()
        .map((key) => key.replace(/.*\/|\b0+(?=\d)|-\d+\.slice/g, ''))
        .join(' ')}`,
    ])
    return [
      ...lines,
      `At ${Math.round(this.simulation.nowMs)} ms; the last error of a client: ${this.workload.lastError}`,
    ]
  }
}
