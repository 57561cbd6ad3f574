import { Deque, type PartitionStatus, type Uuid } from '../../../foundation/base/index.ts'
import type { Timer } from '../../../foundation/platform/index.ts'
import { headersSizeOf } from '../../../foundation/protocol/index.ts'
import type { TransactionWriter } from '../producer/index.ts'
import type { Backlog } from './backlog.ts'
import type { Feed, Position } from './feed.ts'
import type { LazyRecord } from './lazy-record.ts'
import type { Assigned } from './ownership.ts'
import { type Entry, Window, type WindowOptions } from './window.ts'

/** A record that is written in the transaction that commits its input. */
export type Output = Parameters<TransactionWriter['commit']>[0][number]

/** The input of one call of the handler. */
export interface Task {
  readonly input: LazyRecord | LazyRecord[]
  attemptCount: number
  /** Set when the task has finished. */
  outputs: Output[] | undefined
}

/** One call of the handler. */
export class Attempt {
  readonly partition: OwnedPartition
  readonly entry: Entry<Task>
  /** 1 at first. */
  readonly number: number
  /** Written only if this attempt succeeds. */
  outputs: Output[] | undefined
  /** The handler's result no longer counts. */
  isAborted = false
  /** Created on demand, because most handlers never read the signal. */
  #controller: AbortController | undefined

  constructor(partition: OwnedPartition, entry: Entry<Task>) {
    this.partition = partition
    this.entry = entry
    this.number = ++entry.work.attemptCount
  }

  get input(): Task['input'] {
    return this.entry.work.input
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  abort(reason: unknown): void {
    this.isAborted = true
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }

  /** For a consumer that stops within a batch: the records from `offset` on stay unfinished. */
  stopAt(offset: number): void {
    this.partition.feed = undefined
    this.entry.offset = offset
    this.entry.leaderEpoch = -1
  }
}

/** Records that have left their feed, and wait for more to fill their batch. */
interface FillingBatch {
  readonly records: LazyRecord[]
  sizeBytes: number
  timer: Timer | undefined
  isDue: boolean
}

/** The outputs of one finished task, and the position behind it. */
interface Passed extends Position {
  readonly outputs: readonly Output[]
  readonly sizeBytes: number
}

/** A record's size in its batch, besides key, value and headers. */
const recordOverheadBytes = 10

/** The state of one partition, from its assignment to its release. A partition that is assigned again gets a new one. */
export class OwnedPartition {
  readonly topicPartition: Assigned
  readonly window: Window<Task>
  /** The id of the topic whose offsets the window holds. */
  topicId: Uuid | undefined
  /** Undefined before the start is known, and after the feed's end. */
  feed: Feed | undefined
  isAtEnd = false
  /** Nothing more is committed. */
  isLost = false

  // The dispatcher's part.
  isQueued = false
  /** Also counts a handler that has not yet returned its promise. */
  runningCount = 0
  readonly running = new Set<Attempt>()
  readonly backoffs = new Map<Entry<Task>, Timer>()
  filling: FillingBatch | undefined
  /** The feed has passed records that were dropped, so the window must not follow it. */
  isBehindFeed = false
  /** Set once no more records are admitted. Resolves when no handler runs. */
  drained: PromiseWithResolvers<void> | undefined

  // The committer's part.
  isDirty = false
  /** Undefined while the group has no offset, and after a commit whose outcome is unknown. */
  committed: Position | undefined
  /** The last offset that the group is known to have had, and the last that was sent. Its offset is probably one of them. */
  storedOffset = -1
  sentOffset = -1
  /** The position is to be committed, though it has not moved. */
  isRepeatDue = false
  /** Called after the next commit, or when the partition is lost. */
  readonly commitWaiters: (() => void)[] = []
  /** The outputs of the finished prefix, in the order of their inputs. */
  readonly #passed = new Deque<Passed>()
  /** The first of `#passed`, whose positions are those of a deleted topic. */
  #orphanCount = 0
  readonly #backlog: Backlog

  constructor(topicPartition: Assigned, limits: Omit<WindowOptions<Task>, 'onPassed'>, backlog: Backlog) {
    this.#backlog = backlog
    this.topicPartition = topicPartition
    this.topicId = topicPartition.topicId
    this.window = new Window({ ...limits, onPassed: (_, entry) => this.#keep(entry) })
  }

  statusAt(nowMs: number): PartitionStatus {
    const { topic, partition } = this.topicPartition
    const { offset } = this.window.finished
    const endOffset = this.feed?.knownEndOffset ?? -1
    const lag = offset < 0 || endOffset < 0 ? null : Math.max(0, endOffset - offset)
    // An old end still shows a backlog, but cannot show that there is none.
    const isOutdated = lag === 0 && nowMs >= this.feed!.endKnownUntilMs
    return { topic, partition, offset: offset < 0 ? null : offset, lag: isOutdated ? null : lag }
  }

  /** The old position must not be committed again, least of all to a new topic. Outputs wait for the next position. */
  forgetPosition(): void {
    this.window.skipTo({ offset: -1, leaderEpoch: -1 })
    this.#orphanCount = this.#passed.length
    // Other records may lead to the same offset, and their commit is no repeat.
    this.committed = undefined
  }

  /**
   * Takes the outputs of whole tasks while they have less than `maxBytes`. `position` is the one to commit with them, or
   * undefined if it is the same as before.
   */
  takeOutputs(maxBytes = Number.POSITIVE_INFINITY) {
    const outputs: Output[] = []
    let sizeBytes = 0
    let last: Passed | undefined
    const mayTake = this.isLost || this.window.finished.offset >= 0
    for (let isOrphan = false; mayTake && this.#passed.length > 0 && (sizeBytes < maxBytes || isOrphan);) {
      isOrphan = this.#orphanCount > 0
      if (isOrphan) this.#orphanCount--
      last = this.#passed.popFront()!
      for (const output of last.outputs) outputs.push(output)
      sizeBytes += last.sizeBytes
    }
    this.#backlog.count -= outputs.length
    this.#backlog.sizeBytes -= sizeBytes
    const isAll = this.#passed.length === 0 || !mayTake
    const position: Position | undefined = isAll
      ? this.window.finished
      : last && { offset: last.offset, leaderEpoch: last.leaderEpoch }
    return { outputs, sizeBytes, position, isAll }
  }

  #keep({ work: { outputs }, offset, leaderEpoch }: Entry<Task>): void {
    if (outputs === undefined || outputs.length === 0) return
    let sizeBytes = 0
    for (const { record } of outputs) sizeBytes += sizeOf(record)
    this.#passed.pushBack({ outputs, sizeBytes, offset, leaderEpoch })
    this.#backlog.count += outputs.length
    this.#backlog.sizeBytes += sizeBytes
  }
}

/** A string counts by its length, which is close enough. */
export function sizeOf({ key, value, headers = [] }: Output['record']): number {
  let sizeBytes = recordOverheadBytes + (key?.length ?? 0) + (value?.length ?? 0)
  sizeBytes += headersSizeOf(headers)
  return sizeBytes
}
