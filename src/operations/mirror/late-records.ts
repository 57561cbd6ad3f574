import { createHash } from 'node:crypto'
import { type FetchedRecord, listOffsets } from '../../client/engine/index.ts'
import { partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { encodeHeaders, lastHeader, withHeaders } from '../../foundation/protocol/index.ts'
import { hasSameContent, isScheduleTopic, policiesOf } from '../copy/index.ts'
import { withDueTime } from './due-times.ts'
import type { TopicPair } from './plan.ts'
import { flush, flushBytes, fromOffset, type Range, recordsIn, writerOf } from './record-ranges.ts'

/** Marks an appended record in a topic with LogAppendTime, where its timestamp cannot identify it. */
const originHeader = 'mirror-source-offset'

/**
 * The committed records that one partition of the source got after its promotion. They are looked up in the target before
 * they are appended, so an interrupted append needs no state to go on.
 */
export class LateRecords {
  readonly pair: TopicPair
  readonly topicPartition: TopicPartition
  /** Records of a compacted topic whose key has a newer record in the target. They would bring back an old value. */
  superseded = 0
  /** With LogAppendTime: records that repeat the target's first ones in order, as those of `copyBack` do. */
  returned = 0
  readonly #theirs: Range
  readonly #ours: Range
  /** The source's offsets of the records that the target lacks. */
  readonly #missing = new Set<number>()

  /** `theirs` holds the late records, and `ours` the target's records since the promotion. */
  constructor(pair: TopicPair, topicPartition: TopicPartition, theirs: Range, ours: Range) {
    this.pair = pair
    this.topicPartition = topicPartition
    this.#theirs = theirs
    this.#ours = ours
  }

  get count(): number {
    return this.#missing.size
  }

  async compare(): Promise<void> {
    const { isCompacted } = policiesOf(this.pair.target!.effective)
    const byContent = new Map<string, number[]>()
    const byKey = new Map<string, { offset: number; timestamp: number }[]>()
    let oldestMs = Number.POSITIVE_INFINITY
    for await (const record of recordsIn(this.topicPartition, this.#theirs)) {
      const { offset, timestamp, key } = record
      this.#missing.add(offset)
      add(byContent, this.#identityOf(this.#toAppend(record)), offset)
      if (isCompacted) add(byKey, digestOf([key]), { offset, timestamp })
      oldestMs = Math.min(oldestMs, timestamp)
    }
    if (this.count === 0) return
    if (this.#hasAppendTime && this.pair.settings!.finishedOffsets.length === 0) await this.#skipReturned()
    const outdated = new Set<number>()
    for await (const record of recordsIn(this.topicPartition, await this.#oursSince(oldestMs))) {
      const original = byContent.get(this.#identityOf(record))?.shift()
      if (original !== undefined) this.#missing.delete(original)
      for (const { offset, timestamp } of isCompacted ? (byKey.get(digestOf([record.key])) ?? []) : []) {
        if (original === undefined ? timestamp <= record.timestamp : offset < original) outdated.add(offset)
      }
    }
    for (const offset of outdated) if (this.#missing.delete(offset)) this.superseded++
  }

  async append(): Promise<void> {
    const writer = await writerOf(this.#ours.cluster, this.pair.target!)
    for await (const record of recordsIn(this.topicPartition, this.#theirs)) {
      if (this.#missing.has(record.offset)) writer.add(this.#toAppend(record), this.topicPartition.partition)
      if (writer.pendingBytes >= flushBytes) await flush(writer)
    }
    await flush(writer)
  }

  async #skipReturned(): Promise<void> {
    const ours = recordsIn(this.topicPartition, this.#ours)
    let own: FetchedRecord | undefined
    for await (const record of recordsIn(this.topicPartition, this.#theirs)) {
      own ??= (await ours.next()).value
      if (own === undefined || own.timestamp > record.timestamp || !hasSameContent(own, record)) continue
      own = undefined
      this.#missing.delete(record.offset)
      this.returned++
    }
  }

  get #hasAppendTime(): boolean {
    return this.pair.target!.effective.get('message.timestamp.type') === 'LogAppendTime'
  }

  async #oursSince(timestampMs: number): Promise<Range> {
    if (this.#hasAppendTime || timestampMs < 0) return this.#ours
    const first = (await listOffsets(this.#ours.cluster, [this.topicPartition], BigInt(timestampMs))).get(
      partitionName(this.topicPartition),
    )!
    return fromOffset(this.#ours, first < 0 ? this.#ours.end : first)
  }

  #toAppend(record: FetchedRecord): FetchedRecord {
    if (!this.#hasAppendTime) return record
    const { headers } = isScheduleTopic(this.pair.target!) ? withDueTime(record) : record
    return {
      ...record,
      headers: withHeaders(headers, [{ key: originHeader, value: Buffer.from(String(record.offset)) }]),
    }
  }

  #identityOf({ timestamp, key, value, headers }: FetchedRecord): string {
    return digestOf([this.#hasAppendTime ? null : String(timestamp), key, value, encodeHeaders(headers)])
  }
}

/** The late records that a former source keeps on the way back. */
export class RetainedRecords {
  count = 0
  readonly #isCompacted: boolean
  readonly #byContent = new Map<string, number[]>()
  readonly #newestMs = new Map<string, number>()

  constructor(isCompacted: boolean) {
    this.#isCompacted = isCompacted
  }

  add({ offset, timestamp, key, value, hasLogAppendTime }: FetchedRecord): void {
    this.count++
    add(this.#byContent, digestOf([String(hasLogAppendTime ? offset : timestamp), key, value]), offset)
    if (this.#isCompacted) this.#newestMs.set(digestOf([key]), timestamp)
  }

  /** True if the record must not follow these: it was appended from one of them, or is an older value of one's key. */
  covers({ timestamp, key, value, headers }: FetchedRecord): boolean {
    if (this.count === 0) return false
    const origin = lastHeader(headers, originHeader)?.value ?? timestamp
    if (this.#byContent.get(digestOf([String(origin), key, value]))?.shift() !== undefined) return true
    return timestamp < (this.#newestMs.get(digestOf([key])) ?? timestamp)
  }
}

function digestOf(parts: readonly (Buffer | string | null)[]): string {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(`${part?.length}:`).update(part ?? '')
  return hash.digest('base64')
}

function add<Item>(lists: Map<string, Item[]>, key: string, item: Item): void {
  if (lists.has(key)) lists.get(key)!.push(item)
  else lists.set(key, [item])
}
