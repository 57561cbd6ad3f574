import { RookeryError, scheduleSuffix, suggested } from '../base/index.ts'
import { alterConfigs, type Cluster, describeConfigs, isPermissionFault } from '../client/index.ts'
import { ErrorCode } from '../protocol/index.ts'
import { QueueError } from './errors.ts'

const maxAgeMs = 5000
const isolationKey = 'share.isolation.level'

/** The settings of a worker's group. A worker needs no permission to read them, so they may be unknown. */
export class GroupSettings {
  readonly #cluster: Cluster
  readonly #groupId: string
  #values: ReadonlyMap<string, string | null> = new Map()
  #hasOwnIsolation = false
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

  /** Makes the next `refresh` read the settings. */
  expire(): void {
    this.#refreshAtMs = 0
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

  /**
   * Sets `read_committed`, unless the group has a level of its own. Returns a warning if the group still reads
   * uncommitted records, and one of `topics` has a schedule topic.
   */
  async readCommitted(topics: readonly string[]): Promise<QueueError | undefined> {
    if (this.#values.get(isolationKey) !== 'read_uncommitted') return undefined
    if (!this.#hasOwnIsolation) {
      const change = { operation: 'set', key: isolationKey, value: 'read_committed' } as const
      const set = () => alterConfigs(this.#cluster, { kind: 'group', name: this.#groupId }, [change], false)
      const refusal = await this.#cluster
        .retrying(set)
        .catch((error: unknown) => (error instanceof RookeryError ? error : Promise.reject(error)))
      if (refusal === undefined) return undefined
    }
    const metadata = await this.#cluster.refresh(topics.map((topic) => topic + scheduleSuffix)).catch(() => undefined)
    const found = metadata?.topics.find(({ errorCode }) => errorCode === ErrorCode.NONE)
    if (found === undefined) return undefined
    const advice = suggested`rookery configs alter group ${this.#groupId} --set share.isolation.level=read_committed`
    const message = `Group ${this.#groupId} reads uncommitted records, so a failover can make it run a job of ${found.name} twice, or a cancelled one. Run \`${advice}\``
    return new QueueError('READ_UNCOMMITTED', message)
  }

  async #read(): Promise<void> {
    try {
      const entries = await describeConfigs(this.#cluster, { kind: 'group', name: this.#groupId })
      this.#values = new Map(entries.map(({ key, value }) => [key, value]))
      this.#hasOwnIsolation = entries.some(({ key, source }) => key === isolationKey && source === 'group')
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
      // Each denial is a line in the broker's log.
      if (isPermissionFault(error)) this.#refreshAtMs = Number.POSITIVE_INFINITY
    }
  }
}
