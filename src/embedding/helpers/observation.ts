import type { Partition } from '../../broker/replication/index.ts'
import { emptyImage, type MetadataImage, type PartitionImage } from '../../control-plane/metadata/index.ts'
import { messageOf } from '../../foundation/base/index.ts'
import type { Platform } from '../../foundation/platform/index.ts'
import { listed, ObservationError } from './errors.ts'
import { HaltedError, type ObservedBroker } from './observed-broker.ts'

export interface ObservationOptions {
  /** The brokers that serve now. */
  readonly brokers: () => readonly ObservedBroker[]
  /** One phrase for each node that does not serve: 'node 2 is paused'. */
  readonly absences?: () => readonly string[]
  /** Its timers run in real time, and do not halt with any node. */
  readonly platform: Pick<Platform, 'timers' | 'offload' | 'random' | 'clock'>
}

/**
 * A view of one broker or of a whole cluster from inside, without a connection. It finds the leader of a partition, and
 * lets callers wait for a condition. Waiters are woken by changes to metadata, groups and nodes.
 */
export class Observation {
  readonly platform: ObservationOptions['platform']
  readonly #options: ObservationOptions
  /** Callbacks that make each waiter check again. */
  readonly #wakes = new Set<() => void>()
  #lastImage: MetadataImage = emptyImage
  #end: Error | undefined

  constructor(options: ObservationOptions) {
    this.#options = options
    this.platform = options.platform
  }

  /** The metadata, a group or the state of a node changed. */
  readonly onChange = (): void => {
    for (const wake of this.#wakes) wake()
  }

  /** Rejects all waiters, present and future. */
  end(cause: Error | undefined): void {
    const why = cause === undefined ? '' : `: ${messageOf(cause)}`
    this.#end ??= new ObservationError('BROKER_ENDED', `The broker has stopped${why}`, { cause })
    this.onChange()
  }

  get brokers(): readonly ObservedBroker[] {
    return this.#options.brokers()
  }

  /** The serving broker with the newest metadata. Others may be cut off and stale. */
  get newest(): ObservedBroker | undefined {
    const indexOf = ({ parts }: ObservedBroker) => parts.coordination.image.index
    return this.brokers.toSorted((left, right) => indexOf(right) - indexOf(left))[0]
  }

  /** The newest metadata; the last that was seen while no broker serves. */
  get image(): MetadataImage {
    this.#lastImage = this.newest?.parts.coordination.image ?? this.#lastImage
    return this.#lastImage
  }

  /** The broker that leads a partition, if it serves. */
  leaderOf(partition: PartitionImage | undefined): ObservedBroker | undefined {
    return this.brokers.find(({ id }) => id === partition?.leader)
  }

  /** The leading replica, once its broker serves and has taken the role. Throws if its log could not be opened. */
  async leadingReplica(
    topic: string,
    image: PartitionImage,
  ): Promise<{ readonly broker: ObservedBroker; readonly replica: Partition } | undefined> {
    const broker = this.leaderOf(image)
    if (broker === undefined) return undefined
    const catchingUp = broker.whenCurrent()
    if (catchingUp !== undefined) await catchingUp
    const replicas = broker.managerOf(topic, image.partition)
    const find = () => replicas.led(topic, image.partition, image.leaderEpoch)
    if (find() === undefined) await broker.unlessHalted(replicas.whenOpened())
    const failure = replicas.hosted(topic, image.partition)?.failure
    if (failure !== undefined) throw failure
    const replica = find()
    return replica && { broker, replica }
  }

  /** Throws `ObservationError` if the topic exists but lacks the partition, since waiting would not create it. */
  checkPartition(topic: string, partition: number): void {
    const count = this.image.topics.byName(topic)?.partitions.length
    if (count === undefined || partition < count) return
    const has = count === 1 ? 'only partition 0' : `partitions 0 to ${count - 1}`
    throw new ObservationError('INVALID_ARGUMENT', `Topic ${topic} has no partition ${partition}: it has ${has}`)
  }

  /** The end of a message about a missing topic. */
  existingTopics(): string {
    const names = [...this.image.topics.all()].map(({ name }) => name)
    const own = listed(names.filter((name) => !name.startsWith('__')))
    return own === '' ? '' : `; topics are ${own}`
  }

  /**
   * Calls `check` now and after each change, until it returns a value. When the time is up, throws an `ObservationError`
   * with the message of `describe`.
   */
  async until<T>(
    timeoutMs: number,
    check: (wake: () => void) => Promise<T | undefined> | T | undefined,
    describe: () => string | Promise<string>,
    code: ObservationError['code'] = 'WAIT_TIMED_OUT',
  ): Promise<T> {
    let change = Promise.withResolvers<void>()
    let isOver = false
    const wake = () => change.resolve()
    const timer = this.platform.timers.set(timeoutMs, () => {
      isOver = true
      wake()
    })
    this.#wakes.add(wake)
    try {
      for (;;) {
        change = Promise.withResolvers<void>() // before `check`, so that no change is missed
        const isLast = isOver
        if (this.#end !== undefined) throw this.#end
        try {
          const found = await check(wake)
          if (found !== undefined) return found
        } catch (error) {
          if (!(error instanceof HaltedError)) throw error // a halt is a change, so the check is repeated
        }
        if (isLast) throw new ObservationError(code, `${await describe()}${this.#absences()}`)
        if (!isOver) await change.promise
      }
    } finally {
      timer.cancel()
      this.#wakes.delete(wake)
    }
  }

  #absences(): string {
    const absences = this.#options.absences?.() ?? []
    return absences.length === 0 ? '' : ` (${absences.join(', ')})`
  }
}
