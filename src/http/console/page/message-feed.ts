import type { Preview } from '../api/preview.ts'
import { sizeOf } from '../api/range-size.ts'
import { CallError, call, pause, type Responses } from './calls.ts'

export const maxRecords = 500
const tailIntervalMs = 1000
/** A search that finds nothing continues by itself so many times. */
const maxSearchSteps = 10

/** The results of one search. `more` adds to their end, and `follow` adds new messages to their start. */
export class MessageFeed {
  records: readonly Preview[] = []
  /** Counts of offsets. */
  searched = 0
  left = 0
  skipped = 0
  unstable = 0
  reachedTimestamp: number | null = null
  oversized: Responses['messages']['oversized']
  /** Partitions that the last response could not read. */
  unreadable: readonly number[] = []
  /** Partitions that could not be read when the search began. It never gets to their older messages. */
  leftOut: readonly number[] = []
  /** Records of the live tail that are not followed by the next older ones. */
  readonly beforeGap = new WeakSet<Preview>()
  hasSkippedValues = false
  /** Records were dropped to stay within `maxRecords`. */
  isTrimmed = false
  isTopicEmpty = false
  isSearching = true
  error: string | undefined
  warning: string | undefined
  /** The id of the topic that `records` are from. */
  topicId: string | undefined
  /** The topic was deleted and created again while this list was open. */
  isRecreated = false
  readonly #query: object
  readonly #onChange: () => void
  readonly #closed = new AbortController()
  readonly #ends = new Map<number, Responses['messages']['ends'][number]>()
  #rest: Responses['messages']['rest'] | undefined
  /** Newer messages than the first record were dropped or skipped. */
  #lacksNewest = false

  constructor(query: object, onChange: () => void) {
    this.#query = query
    this.#onChange = onChange
  }

  async more(): Promise<void> {
    this.isSearching = true
    for (let step = 0; step < maxSearchSteps; step++) {
      this.#onChange()
      const response = await this.#ask({ rest: this.#rest }, this.#closed.signal)
      if (response === undefined) break
      this.#addToEnd(response)
      if (response.records.length > 0 || response.left === 0) break
    }
    this.isSearching = false
    this.#onChange()
  }

  async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (this.#rest !== undefined) await this.#addNew(signal)
      else if (!this.isSearching) await this.more()
      await pause(tailIntervalMs)
    }
  }

  close(): void {
    this.#closed.abort()
  }

  #addToEnd(response: Responses['messages']): void {
    if (this.#rest === undefined) {
      this.#noteEnds(response)
      this.warning = response.warning
      this.leftOut = response.unreadable
    }
    // A partition that is offline now keeps its place for the next step.
    this.#rest = [
      ...response.rest,
      ...(this.#rest ?? []).filter(({ partition }) => response.unreadable.includes(partition)),
    ]
    this.left = sizeOf(this.#rest)
    this.reachedTimestamp = response.reachedTimestamp
    this.#lacksNewest ||= this.records.length + response.records.length > maxRecords
    this.isTrimmed ||= this.#lacksNewest
    this.records = [...this.records, ...response.records].slice(-maxRecords)
  }

  /** Forgets the messages of a topic that was deleted. */
  #clear(): void {
    Object.assign(this, { records: [], searched: 0, left: 0, skipped: 0, isTrimmed: false, oversized: undefined })
    this.#lacksNewest = false
    this.#ends.clear()
    this.#rest = undefined
  }

  async #addNew(signal: AbortSignal): Promise<void> {
    const leftOut = this.leftOut.map((partition) => ({ partition }))
    const response = await this.#ask({ after: [...this.#ends.values()], leftOut }, signal)
    if (response !== undefined && this.#rest === undefined) this.#addToEnd(response)
    else if (response !== undefined) {
      // After `broker.reset()`, the offsets start again.
      const restarted = response.ends.filter(
        ({ partition, endOffset }) => endOffset < (this.#ends.get(partition)?.endOffset ?? 0),
      )
      const all = [
        ...response.records,
        ...this.records.filter((record) => !restarted.some(({ partition }) => partition === record.partition)),
      ]
      this.#noteEnds(response)
      this.skipped += response.left
      this.#lacksNewest ||= response.left > 0
      if (this.#lacksNewest && response.records.length > 0) {
        this.beforeGap.add(response.records.at(-1)!)
        this.#lacksNewest = false
      }
      this.records = all.slice(0, maxRecords)
      if (all.length > maxRecords) {
        this.isTrimmed = true
        this.left = 0 // older records would follow after a gap
      }
    }
    this.#onChange()
  }

  /** Forgets the messages that were deleted since they were listed. */
  #dropDeleted({ ends }: Responses['messages']): void {
    const firsts = new Map(ends.map(({ partition, nextOffset }) => [partition, nextOffset]))
    this.records = this.records.filter(({ partition, offset }) => offset >= (firsts.get(partition) ?? 0))
    this.#rest = this.#rest?.map((range) => ({
      ...range,
      nextOffset: Math.max(range.nextOffset, firsts.get(range.partition) ?? 0),
    }))
    this.left = Math.min(this.left, sizeOf(this.#rest ?? []))
    this.isTopicEmpty = sizeOf(ends) === 0
  }

  #noteEnds({ ends }: Responses['messages']): void {
    for (const end of ends) this.#ends.set(end.partition, end)
  }

  async #ask(position: object, signal: AbortSignal): Promise<Responses['messages'] | undefined> {
    try {
      const response = await call('messages', { ...this.#query, ...position, topicId: this.topicId }, signal)
      if (response.topicId !== (this.topicId ?? response.topicId)) {
        this.#clear()
        this.isRecreated = true
      }
      this.topicId = response.topicId
      this.#dropDeleted(response)
      this.error = undefined
      this.searched += response.searched
      this.unreadable = response.unreadable
      this.unstable = response.unstable
      this.oversized ??= response.oversized
      this.hasSkippedValues ||= response.hasSkippedValues
      return response
    } catch (error) {
      if (error instanceof CallError && error.status === 404) this.#clear()
      if (!signal.aborted) this.error = (error as Error).message
      return undefined
    }
  }
}
