import { type Cluster, deleteRecords, describeLogDirs } from '../../client/engine/index.ts'
import { within } from '../../foundation/platform/index.ts'
import type { LoadSample } from './load.ts'
import type { BenchSettings } from './result.ts'

/** The limit for a cluster that does not report its free space. */
const blindLimitBytes = 2 ** 30
/** A record's key and framing, at most, if it is alone in its batch. */
const overheadBytes = 90
/** A broker that is silent for this long keeps its last limit. */
const deleteTimeoutMs = 2000

/** Keeps a run from taking more than half of the space that any disk had free at its start. */
export class DiskGuard {
  /** The most records that the run may have sent. Each `check` moves it. */
  maxSentCount: number
  readonly #cluster: Cluster
  readonly #settings: BenchSettings
  readonly #givenCount: number
  /** Half of the first free space, by broker and directory. */
  readonly #reserves = new Map<string, number>()
  /** The most records that each disk has room for, as of its last report. A broker that is away gets them later. */
  readonly #maxCounts = new Map<string, number>()

  constructor(cluster: Cluster, settings: BenchSettings, maxWriteBytes: number | undefined) {
    this.#cluster = cluster
    this.#settings = settings
    this.#givenCount = Math.floor((maxWriteBytes ?? Number.POSITIVE_INFINITY) / settings.recordBytes)
    this.maxSentCount = Math.floor((maxWriteBytes ?? blindLimitBytes) / settings.recordBytes)
  }

  /** The reason to give when the run reaches `maxSentCount`. */
  get reason(): string {
    if (this.maxSentCount === this.#givenCount) return 'The run has written all that --max-write allows'
    return this.#reserves.size === 0
      ? 'The run has written 1 GiB, and the brokers do not report their free space. --max-write allows more'
      : "More records could take more than half of a broker's free disk space. Choose a shorter --duration or a lower --rate"
  }

  /** Reads the free space, which accounts for `storedCount` records. If it gets short, deletes the records below `positions`. */
  async check(storedCount: number, positions: LoadSample['positions']): Promise<void> {
    const disks = (await Promise.all([...this.#cluster.addresses.keys()].map((id) => this.#disksOf(id)))).flat()
    if (disks.length === 0) return
    const { recordBytes, replicationFactor } = this.#settings
    // All replicas may share one disk, and a broker may write a record to a journal too.
    const costBytes = (recordBytes + overheadBytes) * replicationFactor * 2
    for (const { key, roomBytes } of disks) this.#maxCounts.set(key, storedCount + Math.floor(roomBytes / costBytes))
    this.maxSentCount = Math.min(this.#givenCount, ...this.#maxCounts.values())
    if (!disks.some(({ roomBytes, reserveBytes }) => roomBytes < reserveBytes * 0.75)) return
    const cuts = positions.map(({ topic, partition, nextOffset }) => ({ topic, partition, beforeOffset: nextOffset }))
    await within(this.#cluster.platform.timers, deleteTimeoutMs, deleteRecords(this.#cluster, cuts))
  }

  /** Empty if the broker is away, too old, or refuses. */
  async #disksOf(brokerId: number): Promise<{ key: string; roomBytes: number; reserveBytes: number }[]> {
    const asking = describeLogDirs(this.#cluster, brokerId, []).catch(() => [])
    const dirs = await within(this.#cluster.platform.timers, deleteTimeoutMs, asking)
    return (dirs === 'overdue' ? [] : dirs).flatMap(({ path, freeBytes, isOffline }) => {
      if (freeBytes === null || isOffline) return []
      const key = `${brokerId}:${path}`
      const reserveBytes = this.#reserves.get(key) ?? freeBytes / 2
      this.#reserves.set(key, reserveBytes)
      return { key, roomBytes: freeBytes - reserveBytes, reserveBytes }
    })
  }
}
