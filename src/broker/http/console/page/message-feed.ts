import type { Preview } from '../api/preview.ts'
import { sizeOf } from '../api/range-size.ts'
import { type Answers, CallError, call, pause } from './calls.ts'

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
  oversized: Answers['messages']['oversized']
  /** Partitions that the last answer could not read. */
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
  readonly #ends = new Map<number, Answers['messages']['ends'][number]>()
  #rest: Answers['messages']['rest'] | undefined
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
      const answer = await this.#ask({ rest: this.#rest }, this.#closed.signal)
      if (answer === undefined) break
      this.#addToEnd(answer)
      if (answer.records.length > 0 || answer.left === 0) break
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

  #addToEnd(answer: Answers['messages']): void {
    if (this.#rest === undefined) {
      this.#noteEnds(answer)
      this.warning = answer.warning
      this.leftOut = answer.unreadable
    }
    // A partition that is offline now keeps its place for the next step.
    this.#rest = [
      ...answer.rest,
      ...(this.#rest ?? []).filter(({ partition }) => answer.unreadable.includes(partition)),
    ]
    this.left = sizeOf(this.#rest)
    this.reachedTimestamp = answer.reachedTimestamp
    this.#lacksNewest ||= this.records.length + answer.records.length > maxRecords
    this.isTrimmed ||= this.#lacksNewest
    this.records = [...this.records, ...answer.records].slice(-maxRecords)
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
    const answer = await this.#ask({ after: [...this.#ends.values()], leftOut }, signal)
    if (answer !== undefined && this.#rest === undefined) this.#addToEnd(answer)
    else if (answer !== undefined) {
      // After `broker.reset()`, the offsets start again.
      const restarted = answer.ends.filter(
        ({ partition, endOffset }) => endOffset < (this.#ends.get(partition)?.endOffset ?? 0),
      )
      const all = [
        ...answer.records,
        ...this.records.filter((record) => !restarted.some(({ partition }) => partition === record.partition)),
      ]
      this.#noteEnds(answer)
      this.skipped += answer.left
      this.#lacksNewest ||= answer.left > 0
      if (this.#lacksNewest && answer.records.length > 0) {
        this.beforeGap.add(answer.records.at(-1)!)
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
  #dropDeleted({ ends }: Answers['messages']): void {
    const firsts = new Map(ends.map(({ partition, nextOffset }) => [partition, nextOffset]))
    this.records = this.records.filter(({ partition, offset }) => offset >= (firsts.get(partition) ?? 0))
    this.#rest = this.#rest?.map((range) => ({
      ...range,
      nextOffset: Math.max(range.nextOffset, firsts.get(range.partition) ?? 0),
    }))
    this.left = Math.min(this.left, sizeOf(this.#rest ?? []))
    this.isTopicEmpty = sizeOf(ends) === 0
  }

  #noteEnds({ ends }: Answers['messages']): void {
    for (const end of ends) this.#ends.set(end.partition, end)
  }

  async #ask(position: object, signal: AbortSignal): Promise<Answers['messages'] | undefined> {
    try {
      const answer = await call('messages', { ...this.#query, ...position, topicId: this.topicId }, signal)
      if (answer.topicId !== (this.topicId ?? answer.topicId)) {
        this.#clear()
        this.isRecreated = true
      }
      this.topicId = answer.topicId
      this.#dropDeleted(answer)
      this.error = undefined
      this.searched += answer.searched
      this.unreadable = answer.unreadable
      this.unstable = answer.unstable
      this.oversized ??= answer.oversized
      this.hasSkippedValues ||= answer.hasSkippedValues
      return answer
    } catch (error) {
      if (error instanceof CallError && error.status === 404) this.#clear()
      if (!signal.aborted) this.error = (error as Error).message
      return undefined
    }
  }
}
