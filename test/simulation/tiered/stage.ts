import { isTieredTopic, tieringGenerationOf } from '../../../src/config/index.ts'
import type { PartitionLog } from '../../../src/log/index.ts'
import type { MetadataImage, PartitionImage } from '../../../src/metadata/index.ts'
import { loadDataThreads } from '../../../src/node/threads-loading.ts'
import { loadTiering } from '../../../src/node/tiering-loading.ts'
import { apis, resourceTypes } from '../../../src/protocol/index.ts'
import { loadNodeMessages } from '../../../src/rpc/index.ts'
import { loadShareParts } from '../../../src/share/share-service.ts'
import { silentLogger } from '../../../src/telemetry/index.ts'
import { Machine } from '../bad-disks/machine.ts'
import { Script } from '../bad-disks/script.ts'
import type { StageOptions } from '../bad-disks/stage.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import { ThreadDraws } from '../node/threads.ts'
import { Bucket } from './bucket.ts'
import { TieredWatch } from './watch.ts'
import { partitions, topic, Workload } from './workload.ts'

/** Two calls to the store may hang until their timeouts, one after the other. */
const patienceMs = 60_000

/** Three brokers with one tiered topic, a controller that never fails, and their store. */
export class TieredStage extends Script {
  readonly bucket = new Bucket()
  readonly watch = new TieredWatch(this, this.bucket)
  readonly brokers: readonly Machine[]
  readonly workload: Workload
  readonly #machines: readonly Machine[]
  #image: MetadataImage | undefined

  static async create(options: StageOptions): Promise<TieredStage> {
    await Promise.all([loadDataThreads(), loadTiering(), loadShareParts()])
    return new TieredStage(options, await loadNodeMessages())
  }

  private constructor(options: StageOptions, messages: Awaited<ReturnType<typeof loadNodeMessages>>) {
    super(options, 'tiered', patienceMs)
    const { seed } = options
    const { simulation } = this
    const shared = [
      'controller.quorum.voters=4@n4:9093',
      'controller.listener.names=CONTROLLER',
      'broker.session.timeout.ms=1500',
      'broker.heartbeat.interval.ms=400',
      'auto.leader.rebalance.enable=false',
      'transaction.state.log.num.partitions=1',
      'share.coordinator.state.topic.num.partitions=1',
      'group.share.auto.offset.reset=earliest',
      'log.initial.task.delay.ms=50',
      'log.retention.check.interval.ms=200',
      'log.local.min.free.percent=0',
      'remote.log.storage.system.enable=true',
      'remote.log.storage.url=/bucket',
      'remote.log.manager.task.interval.ms=200',
      `remote.log.copy.interval.ms=${this.pick([1000, 3_600_000])}`,
      `follower.fetch.last.tiered.offset.enable=${this.pick([true, true, false])}`,
      `replica.high.watermark.checkpoint.interval.ms=${this.pick([300, 5000])}`,
    ]
    const silent = new Set<string>()
    this.#machines = [1, 2, 3, 4].map((id) => {
      const [role, listener] = id < 4 ? ['broker', `PLAINTEXT://n${id}:9092`] : ['controller', 'CONTROLLER://n4:9093']
      return new Machine({
        ...{ simulation, id, messages, silent },
        settings: [...shared, `process.roles=${role}`, `listeners=${listener}`],
        logger: options.createLogger?.(`n${id}`, { now: () => Math.floor(simulation.nowMs) }) ?? silentLogger,
        threads: options.threads ? new ThreadDraws(seed, `n${id}`) : undefined,
        tieredStoreOf: (platform) => this.bucket.storeOf(id, platform),
      })
    })
    this.brokers = this.#machines.slice(0, 3)
    this.workload = new Workload(simulation.host('client').platform, this)
    this.bucket.listener = this.watch
    simulation.checkAfterEachEvent(() => {
      this.watch.look(simulation.nowMs)
      for (const { id, failure } of this.#machines)
        if (failure) this.fail('no node ends by itself', `n${id}: ${failure}`)
      if (this.watch.violation !== undefined) throw this.watch.violation
    })
  }

  /** The newest metadata that any node has had. */
  get image(): MetadataImage | undefined {
    for (const { image } of this.#machines) if (image && image.index > (this.#image?.index ?? -1)) this.#image = image
    return this.#image
  }

  get partitions(): readonly PartitionImage[] {
    return this.image?.topics.byName(topic)?.partitions ?? []
  }

  get generation(): number {
    const settings = this.image?.configs.of('topic', topic)
    return settings !== undefined && isTieredTopic(settings) ? tieringGenerationOf(settings) : 0
  }

  logOf(brokerId: number, partition: number): PartitionLog | undefined {
    const machine = this.#machines[brokerId - 1]
    return machine?.host.isUp ? machine.logManagers.flatMap((logs) => logs.get(topic, partition) ?? [])[0] : undefined
  }

  leaderLog(partition: number): PartitionLog | undefined {
    return this.logOf(this.partitions[partition]!.leader, partition)
  }

  /** Starts the cluster, and creates the topic. */
  async begin(): Promise<void> {
    for (const machine of this.#machines) machine.start()
    await this.until('the cluster starts', () => this.#machines.every(({ node }) => node !== undefined))
    const configs = Object.entries({
      'remote.storage.enable': 'true',
      'min.insync.replicas': '1',
      'internal.segment.bytes': this.pick(['1500', '3000']),
      'local.retention.bytes': this.pick(['1', '2000']),
      'file.delete.delay.ms': this.pick(['0', '500']),
    }).map(([name, value]) => ({ name, value }))
    const topics = [{ name: topic, numPartitions: partitions.length, replicationFactor: 3, assignments: [], configs }]
    const created = this.workload.administer(
      (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 1000 }),
      (response) => response.topics[0]?.errorCode,
      /^NONE|ALREADY_EXISTS/,
    )
    await this.finish('the topic is created', created, 10_000)
    await this.untilWhole()
  }

  async configure(settings: Readonly<Record<string, string>>): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const resources = [{ resourceType: resourceTypes.topic, resourceName: topic, configs }]
    const altered = this.workload.administer(
      (client) => client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false }),
      (response) => response.responses[0]?.errorCode,
    )
    await this.finish('settings change', altered)
  }

  async untilWhole(): Promise<void> {
    const isWhole = ({ isr, leader, partition }: PartitionImage) => {
      const highWatermark = this.logOf(leader, partition)?.highWatermark ?? Number.POSITIVE_INFINITY
      return isr.length === 3 && isr.every((id) => (this.logOf(id, partition)?.logEndOffset ?? -1) >= highWatermark)
    }
    await this.until('every replica returns to the ISR', () => {
      return (
        this.brokers.every(({ node }) => node !== undefined) &&
        this.partitions.length > 0 &&
        this.partitions.every(isWhole)
      )
    })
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

  /** Ends the run after this event. */
  fail(property: string, message: string): void {
    this.watch.fail(property, message)
  }

  violation(property: string, message: string): PropertyViolation {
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
    const at = `At ${Math.round(this.simulation.nowMs)} ms; the last error of a client: ${this.workload.lastError}`
    return new PropertyViolation(property, [message, at, ...this.story, ...lines].join('\n  '))
  }
}
