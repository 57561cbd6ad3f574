import { RookeryError, suggested } from '../../foundation/base/index.ts'
import { scheduleSuffix } from '../../foundation/jobs/index.ts'
import { within } from '../../foundation/platform/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import {
  alterConfigs,
  type Cluster,
  type ConfigEntry,
  describeConfigs,
  isMissingApi,
  isPermissionError,
  RequestRefusedError,
} from '../engine/index.ts'
import { groupLimitsOf } from '../jobs/index.ts'
import { QueueError } from './errors.ts'

const maxAgeMs = 5000
export const offsetResetKey = 'share.auto.offset.reset'
const isolationKey = 'share.isolation.level'

/** The settings of a worker's group. A worker needs no permission to read them, so they may be unknown. */
export class GroupSettings {
  /** Undefined if it is unknown. */
  offsetReset: ConfigEntry | undefined
  /** The group is known to have no setting of its own. */
  isBlank = false
  readonly #cluster: Cluster
  readonly #groupId: string
  #values: ReadonlyMap<string, string | null> = new Map()
  #hasOwnIsolation = false
  #refreshAtMs = 0
  #reading: Promise<void> | undefined
  /** A change waits for the controller, and would hold up the worker's other requests on a shared connection. */
  #writer: Cluster | undefined

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster
    this.#groupId = groupId
  }

  /** Infinity if it is unknown. */
  get deliveryLimit(): number {
    return Number(this.#values.get('share.delivery.count.limit') ?? Number.POSITIVE_INFINITY)
  }

  /** True if it is unknown, as by default. */
  get allowsRenewals(): boolean {
    return this.#values.get('share.renew.acknowledge.enable')?.toLowerCase() !== 'false'
  }

  /** False if it is unknown. */
  get lacksLimits(): boolean {
    const { rate, running } = groupLimitsOf(this.#values).limits
    return this.#values.size > 0 && (rate ?? running) === null
  }

  /** Reads the settings now. Throws if they cannot be read in time, because a worker must not start on guesses. */
  async load(): Promise<void> {
    this.#refreshAtMs = this.#cluster.platform.clock.monotonic() + maxAgeMs
    await this.#cluster.retrying(() => this.#read())
  }

  /** Reads the settings unless they are fresh. After a failure the old ones stay. */
  async refresh(): Promise<void> {
    const nowMs = this.#cluster.platform.clock.monotonic()
    if (nowMs >= this.#refreshAtMs) {
      this.#refreshAtMs = nowMs + maxAgeMs
      this.#reading = this.#read().catch((error: unknown) => {
        if (!(error instanceof RookeryError)) throw error
      })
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
      const writer = this.#cluster.sibling()
      this.#writer?.close()
      this.#writer = writer
      const set = async () => {
        const refusal = await alterConfigs(writer, { kind: 'group', name: this.#groupId }, [change], false)
        if (refusal !== undefined) throw refusal
      }
      try {
        // The retries count from the first failure, which may itself take the whole timeout. They go on after this wait.
        const { awake, timeoutMs } = this.#cluster
        const setting = writer.retrying(set).finally(() => writer.close())
        if ((await within(awake.timers, timeoutMs, setting)) !== 'overdue') return undefined
        return this.#uncommitted(`and that could not be changed within ${timeoutMs} ms`)
      } catch (error) {
        if (!(error instanceof RookeryError)) throw error
        if (!isLasting(error)) return this.#uncommitted(`and that could not be changed: ${error.message}`)
      }
    }
    const names = topics.map((topic) => topic + scheduleSuffix)
    const metadata = await this.#cluster.retrying(() => this.#cluster.refresh(names))
    const found = metadata.topics.find(({ errorCode }) => errorCode === ErrorCode.NONE)
    if (found === undefined) return undefined
    return this.#uncommitted(`so a failover can make it run a job of ${found.name} twice, or a cancelled one`)
  }

  close(): void {
    this.#writer?.close()
  }

  #uncommitted(detail: string): QueueError {
    const advice = suggested`rookery configs alter group ${this.#groupId} --set share.isolation.level=read_committed`
    return new QueueError(
      'READ_UNCOMMITTED',
      `Group ${this.#groupId} reads uncommitted records, ${detail}. Run \`${advice}\``,
    )
  }

  async #read(): Promise<void> {
    try {
      const entries = await describeConfigs(this.#cluster, { kind: 'group', name: this.#groupId })
      this.#values = new Map(entries.map(({ key, value }) => [key, value]))
      this.offsetReset = entries.find(({ key }) => key === offsetResetKey)
      this.isBlank = !entries.some(({ source }) => source === 'group')
      this.#hasOwnIsolation = entries.some(({ key, source }) => key === isolationKey && source === 'group')
    } catch (error) {
      if (!isLasting(error)) throw error
      // Each denial is a line in the broker's log.
      if (isPermissionError(error)) this.#refreshAtMs = Number.POSITIVE_INFINITY
    }
  }
}

/** The user lacks the permission, or the cluster has no settings for groups. */
function isLasting(error: unknown): boolean {
  if (!(error instanceof RequestRefusedError)) return isMissingApi(error)
  return !error.retriable && error.errorCode !== ErrorCode.UNKNOWN_SERVER_ERROR
}
