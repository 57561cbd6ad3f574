import { allFinished, type BrokerEpoch, type Remote, type Uuid } from '../../../foundation/base/index.ts'
import {
  type LogDirectoryState,
  type LogDirectoryStatus,
  type LogManager,
  type MoveResult,
  mergeIntegrity,
  type StorageError,
} from '../../../storage/log/index.ts'
import type { LogDirectoryFacts } from '../../api/index.ts'
import type { Loop } from './loop.ts'
import type { DataThreadCalls, OpenedLogs } from './thread-calls.ts'

/** The logs of a whole node. `directories` has the partitions of the first thread only. */
export type NodeLogs = Pick<
  LogManager,
  | keyof OpenedLogs
  | 'clusterId'
  | 'metadataDirectory'
  | 'metadataDirectoryId'
  | 'directories'
  | 'directoryStates'
  | 'collisionOf'
  | 'ignoresCase'
  | 'move'
  | 'close'
>

/** The log managers of all threads, as the first thread sees them. A directory is online only if it is on every thread. */
export class ShardedLogs implements NodeLogs {
  readonly clusterId: string
  readonly metadataDirectory: string
  readonly metadataDirectoryId: Uuid
  readonly directoryIds: readonly Uuid[]
  readonly isEmpty: boolean
  readonly cleanBrokerEpoch: BrokerEpoch | null
  readonly #integrity: OpenedLogs['integrity']
  readonly #loop: Loop
  readonly #own: LogManager
  readonly #others: readonly Remote<DataThreadCalls>[]
  /** The directories that are offline on other threads: errors by path, then by thread. */
  readonly #errors = new Map<string, Map<number, StorageError>>()

  constructor(loop: Loop, own: LogManager, others: readonly OpenedLogs[]) {
    this.#loop = loop
    this.#own = own
    this.#others = loop.others()
    this.clusterId = own.clusterId
    this.metadataDirectory = own.metadataDirectory
    this.metadataDirectoryId = own.metadataDirectoryId
    this.directoryIds = own.directoryIds.filter((id) => others.every(({ directoryIds }) => directoryIds.includes(id)))
    this.isEmpty = own.isEmpty && others.every(({ isEmpty }) => isEmpty)
    const isClean = others.every(({ cleanBrokerEpoch }) => cleanBrokerEpoch === own.cleanBrokerEpoch)
    this.cleanBrokerEpoch = isClean ? own.cleanBrokerEpoch : null
    this.#integrity = mergeIntegrity([own.integrity(), ...others.map(({ integrity }) => integrity)])
  }

  /** As it was when the logs were loaded. */
  integrity(): OpenedLogs['integrity'] {
    return this.#integrity
  }

  onDirectoryChange(thread: number, path: string, error: StorageError | undefined): void {
    const errors = this.#errors.getOrInsertComputed(path, () => new Map<number, StorageError>())
    if (error === undefined) errors.delete(thread)
    else errors.set(thread, error)
  }

  directoryStates(): readonly LogDirectoryState[] {
    return this.#own.directoryStates().map((state) => this.#ofAllThreads(state))
  }

  directories(): readonly LogDirectoryStatus[] {
    return this.#own.directories().map((status) => ({ ...status, ...this.#ofAllThreads(status) }))
  }

  #ofAllThreads(own: LogDirectoryState): LogDirectoryState {
    const errors = [own.error ?? [], [...(this.#errors.get(own.path)?.values() ?? [])]].flat()
    const directoryId = this.directoryIds.find((id) => id === own.directoryId)
    // A full disk recovers by itself, so any other error is the more important one.
    return { path: own.path, directoryId, error: errors.find(({ isDiskFull }) => !isDiskFull) ?? errors[0] }
  }

  /** `directories` with the partitions of all threads. */
  async gather(): Promise<readonly LogDirectoryFacts[]> {
    const described = (await Promise.all(this.#others.map((other) => other.call('describeDirectories')))).flat()
    return this.directories().map((own) => {
      const all = [own, ...described.filter(({ path }) => path === own.path)]
      const partitions = all.flatMap((each): LogDirectoryFacts['partitions'] => each.partitions)
      const damaged = all.flatMap((each) => each.damaged ?? [])
      return { path: own.path, error: own.error, partitions, damaged, copies: all.flatMap(({ copies }) => copies) }
    })
  }

  ignoresCase(): boolean {
    return this.#own.ignoresCase()
  }

  collisionOf(topic: string, partition: number): Promise<StorageError | undefined> {
    return this.#own.collisionOf(topic, partition)
  }

  move(topic: string, partition: number, path: string): Promise<MoveResult> {
    const other = this.#loop.channels[this.#loop.threads.threadOf(topic, partition)]?.as<DataThreadCalls>()
    return other?.call('move', topic, partition, path) ?? this.#own.move(topic, partition, path)
  }

  async close(brokerEpoch?: BrokerEpoch, hasServed = true): Promise<void> {
    this.#loop.logs = undefined
    const closing = this.#others.map((other) => other.call('closeLogs', brokerEpoch, hasServed))
    await allFinished([this.#own.close(brokerEpoch, hasServed), ...closing])
  }
}
