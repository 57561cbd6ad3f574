import { type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { Alarm } from '../alarm.ts'
import type { Cluster } from '../cluster.ts'
import { UnknownTopicError } from '../errors.ts'
import { refusalOfRead } from '../passing-refusal.ts'
import type { Assigned } from './ownership.ts'
import type { Retries } from './retries.ts'

/** Topic names, or a test for them. A test never sees an internal topic. */
type Topics = readonly string[] | ((name: string) => boolean)

interface TopicShape {
  readonly topicId: Uuid | undefined
  readonly partitionCount: number
}

/** The time between two requests for the metadata of so many partitions. It grows so that the traffic stays near 2 KB/s. */
export function refreshMsFor(partitionCount: number): number {
  return Math.max(5000, Math.min(60_000, 20 * partitionCount))
}

/** The topics of a consumer as the metadata shows them, kept up to date. */
export class Subscription {
  /** The topics that exist, by name. */
  shapes: ReadonlyMap<string, TopicShape> = new Map()
  /** Further topics to watch: the leader of a classic group assigns those of all members. */
  others: readonly string[] = []
  /** New topics and partitions are noticed within this time. */
  refreshMs = refreshMsFor(0)
  readonly #cluster: Cluster
  readonly #topics: Topics
  readonly #alarm: Alarm
  #names: readonly string[] = []
  #isClosed = false

  constructor(cluster: Cluster, topics: Topics) {
    this.#cluster = cluster
    this.#topics = topics
    this.#alarm = new Alarm(cluster.platform.timers)
  }

  /** Sorted. A named topic is listed also while it is missing. */
  get names(): readonly string[] {
    return this.#names
  }

  get partitions(): Assigned[] {
    return this.#names.flatMap((topic) => {
      const { topicId, partitionCount = 0 } = this.shapes.get(topic) ?? {}
      return Array.from({ length: partitionCount }, (_, partition) => ({ topic, partition, topicId }))
    })
  }

  async refresh(): Promise<void> {
    const wanted = this.#topics
    const isPattern = typeof wanted === 'function'
    const { topics } = await this.#cluster.refresh(isPattern ? null : [...new Set([...wanted, ...this.others])])
    const shapes = new Map<string, TopicShape>()
    const matching: string[] = []
    for (const { name, errorCode, topicId, isInternal, partitions } of topics) {
      if (name === null || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      if (errorCode !== 0 && !isPattern && wanted.includes(name)) throw refusalOfRead(`Topic ${name}`, errorCode)
      // A passing error must not look like the deletion of a topic, which would make the group drop its partitions.
      const last = this.shapes.get(name)
      if (errorCode !== 0 && (last === undefined || errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)) continue
      const shape = { topicId: topicId === zeroUuid ? undefined : topicId, partitionCount: partitions.length }
      shapes.set(name, errorCode === 0 ? shape : last!)
      if (isPattern && !isInternal && wanted(name)) matching.push(name)
    }
    this.shapes = shapes
    this.refreshMs = refreshMsFor(topics.reduce((sum, { partitions }) => sum + partitions.length, 0))
    this.#names = (isPattern ? matching : [...new Set(wanted)]).sort()
  }

  /** Refreshes until `close`, and calls `onChange` after each change. A named topic that is missing counts as a failure. */
  async watch(retries: Retries, onChange: () => void): Promise<void> {
    for (let failure: unknown = this.#missing(); ;) {
      if (failure === undefined) {
        retries.reset()
        await this.#alarm.sleep(this.refreshMs)
      } else await retries.wait(failure)
      if (this.#isClosed) return
      const before = this.fingerprint(this.#names.concat(this.others))
      failure = await this.refresh().then(
        () => this.#missing(),
        (error: unknown) => error,
      )
      if (this.#isClosed) return
      if (this.fingerprint(this.#names.concat(this.others)) !== before) onChange()
    }
  }

  /** A text that changes when one of these topics is created, deleted or given more partitions. */
  fingerprint(names: readonly string[]): string {
    return JSON.stringify(names.map((name) => [name, this.shapes.get(name)]))
  }

  close(): void {
    this.#isClosed = true
    this.#alarm.wake()
  }

  #missing(): UnknownTopicError | undefined {
    const name = this.#names.find((each) => !this.shapes.has(each))
    return name === undefined ? undefined : new UnknownTopicError(name, undefined)
  }
}
