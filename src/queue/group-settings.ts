import { RookeryError, scheduleSuffix } from '../base/index.ts'
import { type Cluster, groupSettingsOf, isPermissionFault } from '../client/index.ts'
import { ErrorCode } from '../protocol/index.ts'
import { QueueError } from './errors.ts'

const maxAgeMs = 5000

/** The settings of a worker's group. A worker needs no permission to read them, so they may be unknown. */
export class GroupSettings {
  readonly #cluster: Cluster
  readonly #groupId: string
  #values: ReadonlyMap<string, string | null> = new Map()
  #refreshAtMs = 0
  #reading: Promise<void> | undefined

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster
    this.#groupId = groupId
  }

  get startsAtEarliest(): boolean {
    return this.#values.get('share.auto.offset.reset') === 'earliest'
  }

  /** Infinity if it is unknown. */
  get deliveryLimit(): number {
    return Number(this.#values.get('share.delivery.count.limit') ?? Number.POSITIVE_INFINITY)
  }

  /** Reads the settings unless they are fresh. After a failure the old ones stay. */
  async refresh(): Promise<void> {
    const nowMs = this.#cluster.platform.clock.monotonic()
    if (nowMs >= this.#refreshAtMs) {
      this.#refreshAtMs = nowMs + maxAgeMs
      this.#reading = this.#read()
    }
    await this.#reading
  }

  /** A warning if one of `topics` has a schedule topic, and the group would run its aborted deliveries too. */
  async isolationWarning(topics: readonly string[]): Promise<QueueError | undefined> {
    if (this.#values.get('share.isolation.level') !== 'read_uncommitted') return undefined
    const metadata = await this.#cluster.refresh(topics.map((topic) => topic + scheduleSuffix)).catch(() => undefined)
    const found = metadata?.topics.find(({ errorCode }) => errorCode === ErrorCode.NONE)
    if (found === undefined) return undefined
    const advice = `rookery configs alter group ${this.#groupId} --set share.isolation.level=read_committed`
    const message = `Group ${this.#groupId} reads uncommitted records, so a failover can make it run a job of ${found.name} twice, or a cancelled one. Run \`${advice}\``
    return new QueueError('READ_UNCOMMITTED', message)
  }

  async #read(): Promise<void> {
    try {
      this.#values = await groupSettingsOf(this.#cluster, this.#groupId)
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
      // Each denial is a line in the broker's log.
      if (isPermissionFault(error)) this.#refreshAtMs = Number.POSITIVE_INFINITY
    }
  }
}
