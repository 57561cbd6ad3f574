import type { NodeView } from '../../broker/node/index.ts'
import { emptyImage, type MetadataImage } from '../../control-plane/metadata/index.ts'
import type { BrokerLoad } from '../../foundation/base/index.ts'
import { Pacer, type Platform } from '../../foundation/platform/index.ts'
import { EndOffsets } from './end-offsets.ts'
import { GroupCensus } from './group-census.ts'
import { PartitionCensus } from './partition-census.ts'
import { ProcessWatch } from './process-watch.ts'
import { jobEnds, type QueueRow, queueLags, recordsInFlight } from './queue-census.ts'
import { type Readings, RecentWindow } from './readings.ts'
import { labelText, type Row } from './text-format.ts'
import { withThreads } from './thread-values.ts'
import { TimeLimit } from './time-limit.ts'

/** Everything that the metrics are read from. */
export interface Scrape {
  readonly node: NodeView
  readonly image: MetadataImage
  readonly isController: boolean
  readonly readings: Readings
  /** Data threads that did not respond in time. */
  readonly lateThreads: number
  /** Undefined until the node serves as a broker. */
  readonly load: BrokerLoad | undefined
  readonly partitions: PartitionCensus
  readonly groups: GroupCensus
  readonly queues: Readonly<
    Record<'lags' | 'inFlight' | 'done' | 'failed' | 'cancelled' | 'skipped', readonly QueueRow[]>
  >
  readonly directories: readonly DirectoryRow[]
}

interface DirectoryRow extends Row {
  readonly isOffline: boolean
  readonly isFull: boolean
  readonly freeBytes?: number
  readonly totalBytes?: number
}

/** Collects a `Scrape` in any state of the node. Call `collect` once at a time. */
export class Scraper {
  readonly #node: NodeView
  readonly #platform: Platform
  readonly #process: ProcessWatch
  readonly #limit: TimeLimit
  readonly #endOffsets: EndOffsets
  readonly #window: RecentWindow
  /** A window of its own, because the control thread may miss a scrape. */
  readonly #controlWindow: RecentWindow

  constructor(node: NodeView, platform: Platform) {
    this.#node = node
    this.#platform = platform
    this.#process = new ProcessWatch(platform)
    this.#limit = new TimeLimit(platform.timers)
    this.#endOffsets = new EndOffsets(node, platform, this.#limit)
    const startMs = platform.clock.monotonic() - process.uptime() * 1000
    this.#window = new RecentWindow(startMs)
    this.#controlWindow = new RecentWindow(startMs)
  }

  async collect(): Promise<Scrape> {
    const [read, directories, censuses, load] = await Promise.all([
      this.#read(),
      this.#directories(),
      this.#censuses(),
      this.#node.instruments.load?.(),
    ])
    return { node: this.#node, ...read, directories, ...censuses, load }
  }

  stop(): void {
    this.#process.stop()
    this.#endOffsets.stop()
  }

  async #censuses(): Promise<Pick<Scrape, 'image' | 'isController' | 'partitions' | 'groups' | 'queues'>> {
    const node = this.#node
    const pacer = new Pacer(this.#platform, 2)
    await pacer.nextTurn()
    const { quorum, coordination } = node.instruments
    const image = quorum?.image ?? emptyImage
    const isController = quorum?.state.isActive === true
    // A node that starts or is cut off may have been replaced as leader or coordinator without knowing it.
    const speaksForCluster = node.instruments.state() === 'running' && coordination?.outage?.cause !== 'no-controller'
    const partitions = new PartitionCensus()
    const groups = new GroupCensus()
    await node.instruments.replicas?.refresh?.()
    await partitions.take(node, image, speaksForCluster, pacer)
    await groups.take(node, image, speaksForCluster, pacer)
    const ids = groups.shareGroups.map(({ groupId }) => groupId)
    const [lags = []] = await Promise.all([
      ids.length === 0 ? [] : this.#limit.run('share groups', () => queueLags(node, image, ids)),
      this.#endOffsets.fill(groups.ends, pacer),
    ])
    await groups.computeLag(node.config.values.httpMetricsMaxPartitions, pacer)
    const inFlight = speaksForCluster ? await recordsInFlight(node, pacer) : []
    return {
      image,
      isController,
      partitions,
      groups,
      queues: { lags, inFlight, ...(await jobEnds(node, image, pacer)) },
    }
  }

  async #read(): Promise<Pick<Scrape, 'readings' | 'lateThreads'>> {
    const { metrics, control, threads } = this.#node.instruments
    const [ofControl, inFiles = [], reports = []] = await Promise.all([
      control && this.#limit.run('control', () => control.measure()),
      this.#limit.run('process', () => this.#process.valuesInFiles()),
      threads?.measure(),
    ])
    const nowMs = this.#platform.clock.monotonic()
    const values = new Map([...metrics.values(), ...this.#process.valuesInMemory(), ...inFiles])
    const readings = new Map(this.#window.read(withThreads(values, reports), nowMs))
    for (const [name, more] of ofControl === undefined ? [] : this.#controlWindow.read(ofControl, nowMs)) {
      readings.set(name, [...(readings.get(name) ?? []), ...more])
    }
    return { readings, lateThreads: reports.filter(({ isLate }) => isLate).length }
  }

  #directories(): Promise<DirectoryRow[]> {
    const { logs, files, quorum } = this.#node.instruments
    if (logs === undefined) return Promise.resolve([])
    const errors = new Map(logs.directoryStates().map(({ path, error }) => [path, error]))
    const paths = new Set([...errors.keys(), logs.metadataDirectory])
    return Promise.all(
      [...paths].map(async (path) => ({
        labels: labelText({ directory: path }),
        isOffline: errors.get(path) !== undefined,
        isFull:
          errors.get(path)?.isDiskFull || (path === logs.metadataDirectory && quorum?.state.waitsForRoom === true),
        ...(await this.#limit.run(`disk ${path}`, () => files.space(path))),
      })),
    )
  }
}
