import {
  beyondEndText,
  type Cluster,
  missingPartition,
  missingText,
  parseFroms,
  type Range,
  type RecordJson,
  startingOffsetsEach,
  TopicWriter,
} from '../../../client/engine/index.ts'
import { UsageError } from '../../../foundation/base/index.ts'
import { firstHeader, hasHeaderValue, headerList, type RecordHeader } from '../../../foundation/protocol/index.ts'
import type { CallContext } from './call.ts'
import { type DecodedRecord, decodingFor } from './decoding.ts'
import { encodedContent } from './encoding.ts'
import { requireSameTopic } from './image.ts'
import type { Input } from './input.ts'
import { stringOf } from './json-fields.ts'
import { checksumOf, isSearchedAsBytes } from './preview.ts'
import { sizeOf } from './range-size.ts'
import { endsOf, readableRanges } from './ranges.ts'
import { RecordFields } from './record-fields.ts'
import { type SearchResult, search } from './search.ts'
import { keyFormOf, searchedForms, textPatterns } from './text-pattern.ts'
import { changeableTopic } from './topic-changes.ts'
import { withUncommittedMarks } from './uncommitted.ts'

const searchLimits = { limit: 50, budgetMs: 1500 }
/** A tail skips what exceeds these, so a busy topic costs little more than a quiet one. */
const tailLimits = { limit: 200, budgetMs: 200 }
/** No longer key can be typed. */
const maxKeyLength = 32_767

interface Messages extends SearchResult {
  /** If the call has named another id, the topic was created again, and the search has begun anew. */
  readonly topicId: string
  /** Set if `from` is an offset that no message has yet. */
  readonly warning: string | undefined
  /** Counts of offsets. */
  readonly searched: number
  readonly left: number
  /** Offsets at the ends that an open transaction holds back. */
  readonly unstable: number
  /** Passed back as `after`, it selects the records that were written since. */
  readonly ends: readonly Range[]
  /** Partitions that were left out. */
  readonly unreadable: readonly number[]
  /** The filter on fields could not read some value. */
  readonly hasSkippedValues: boolean
}

/** Searches from the end backwards, or forwards if `from` is given. `rest` continues a search, and `after` tails. */
export async function messages(input: Input, context: CallContext): Promise<Messages> {
  const { withClient, platform } = context
  const only = input.has('partition') ? input.number('partition') : undefined
  const fields = new RecordFields(input)
  const patterns = textPatterns(input.text('text', ''))
  const matches = matcherOf(input, patterns)
  const work = async (cluster: Cluster): Promise<Messages> => {
    const { ranges: whole, unreadable, unstable } = await readableRanges(cluster, [input.text('topic')], only)
    const { topicId } = await cluster.topic(input.text('topic'))
    const isSameTopic = topicId === input.text('topicId', topicId)
    const { ranges, warning } = (isSameTopic && continued(whole, input)) || (await begun(cluster, whole, input))
    const found = await search(cluster, platform, {
      ranges,
      isNewestFirst: !input.has('from'),
      decode: await decodingFor(context, cluster),
      matches: (record) => matches(record) && fields.matches(record),
      cellsOf: (record) => fields.cellsOf(record),
      text: patterns[0],
      ...(isSameTopic && input.has('after') ? tailLimits : searchLimits),
    })
    const left = sizeOf(found.rest)
    return {
      ...found,
      reachedTimestamp: unreadable.length === 0 ? found.reachedTimestamp : null,
      topicId,
      warning,
      searched: sizeOf(ranges) - left,
      left,
      unstable,
      ends: whole,
      hasSkippedValues: fields.hasSkipped,
      unreadable: unreadable.map(({ partition }) => partition),
    }
  }
  if (!input.flag('uncommitted')) return await withClient(work, 'read_committed')
  const found = await withClient(work, 'read_uncommitted')
  return { ...found, records: await withUncommittedMarks(found.records, context) }
}

interface Selection extends Partial<Pick<Messages, 'warning'>> {
  readonly ranges: readonly Range[]
}

/** Undefined for the first step of a search. */
function continued(whole: readonly Range[], input: Input): Selection | undefined {
  if (input.has('after')) {
    const ends = endsOf(input.list('after'))
    // A partition without an end was added since, so all of it is new. That is not so if the search had to leave it out.
    const leftOut = new Set(input.has('leftOut') ? input.list('leftOut').map((each) => each.number('partition')) : [])
    const ranges = whole.map((range) => {
      const seen = ends.get(range.partition) ?? (leftOut.has(range.partition) ? range.endOffset : 0)
      // An end that has moved back means that the log was truncated, or emptied by a test.
      return seen > range.endOffset ? range : { ...range, nextOffset: Math.max(range.nextOffset, seen) }
    })
    return { ranges }
  }
  if (input.has('rest')) {
    const rest = input.list('rest').map((each) => ({
      partition: each.number('partition'),
      nextOffset: each.offset('nextOffset'),
      endOffset: each.offset('endOffset'),
    }))
    return { ranges: overlap(whole, rest) }
  }
  return undefined
}

async function begun(cluster: Cluster, whole: readonly Range[], input: Input): Promise<Selection> {
  if (!input.has('from')) return { ranges: whole }
  const from = parseFroms('From', input.text('from'), Date.now())
  const { name, partitions } = await cluster.topic(input.text('topic'))
  const missing = missingPartition(from, partitions.length)
  if (missing !== undefined) {
    const reason = missingText(name, missing, partitions.length)
    throw new UsageError(`From ${input.text('from')} names a partition. ${reason}. A time needs its date`)
  }
  const ranges = overlap(whole, await startingOffsetsEach(cluster, whole, from))
  return { ranges, warning: sizeOf(ranges) === 0 ? beyondEndText(from, whole) : undefined }
}

function overlap(whole: readonly Range[], parts: readonly Omit<Range, 'topic'>[]): Range[] {
  const byPartition = new Map(parts.map((part) => [part.partition, part]))
  return whole.flatMap((range) => {
    const part = byPartition.get(range.partition)
    if (part === undefined) return []
    return {
      ...range,
      nextOffset: Math.max(range.nextOffset, part.nextOffset),
      endOffset: Math.min(range.endOffset, part.endOffset),
    }
  })
}

/**
 * `text` is a part of any field, in any letter case. `key` and `header` (`name` or `name=value`) are whole, with or without
 * the blanks around them. Hex also matches the bytes that it spells. A decoded key or value is searched as its JSON text.
 */
function matcherOf(input: Input, patterns: readonly RegExp[]): (record: DecodedRecord) => boolean {
  const tests: ((record: DecodedRecord) => boolean)[] = []
  if (input.has('key')) tests.push(keyTestOf(input.text('key')))
  if (input.has('header')) tests.push(headerTestOf(input.text('header')))
  if (patterns.length > 0) {
    const bytes = bytesIn(input.text('text'))
    const has = (field: Buffer | string | null) => {
      if (bytes !== undefined && Buffer.isBuffer(field) && field.includes(bytes)) return true
      return searchedForms(field?.toString() ?? '').some((text) => patterns.every((pattern) => pattern.test(text)))
    }
    tests.push(
      ({ key, value, headers, decoded }) =>
        has(decoded?.value?.json ?? value) ||
        has(decoded?.key?.json ?? key) ||
        (isSearchedAsBytes(headers)
          ? has(headers.bytes)
          : headerList(headers).some((each) => has(each.key) || has(each.value))),
    )
  }
  return (record) => tests.every((test) => test(record))
}

/** Takes a key as the list shows it. The list cuts a long key, and ends it with its checksum. */
function keyTestOf(typed: string): (record: DecodedRecord) => boolean {
  const [bytes, form] = [bytesIn(typed), keyFormOf(typed)]
  const checksum = /#([\da-f]{8})$/.exec(form)?.[1]
  const hasForm = (text: string) => text.length <= maxKeyLength && keyFormOf(text) === form
  return ({ key, decoded }) => {
    if (key === null) return false
    if (bytes?.equals(key) || (checksum !== undefined && checksumOf(key) === checksum)) return true
    const json = decoded?.key?.json
    return json === undefined ? hasForm(key.toString()) : hasForm(json) || hasForm(stringOf(json) ?? json)
  }
}

/** Takes `name`, or `name=value` with the value as a message's dialog shows it. */
function headerTestOf(typed: string): (record: DecodedRecord) => boolean {
  const [name = '', ...parts] = typed.split('=')
  const names = [...new Set([name, name.trim()])]
  if (parts.length === 0) return ({ headers }) => names.some((each) => firstHeader(headers, each) !== undefined)
  const text = parts.join('=')
  const [form, exact] = [keyFormOf(text), [Buffer.from(text), bytesIn(text) ?? Buffer.from(text.trim())]]
  const hasForm = ({ key, value }: RecordHeader) =>
    names.includes(key) && value !== null && value.length <= maxKeyLength && keyFormOf(value.toString()) === form
  return ({ headers }) =>
    names.some((each) => exact.some((value) => hasHeaderValue(headers, each, value))) ||
    (!isSearchedAsBytes(headers) && headerList(headers).some(hasForm))
}

/** The bytes of `0x00ff`, or of `hex 00 ff` as the list shows a value. */
function bytesIn(typed: string): Buffer | undefined {
  const hex = /^(?:0x|hex)((?:[\da-f]{2})+)$/i.exec(typed.replace(/\s/g, ''))?.[1]
  return hex === undefined ? undefined : Buffer.from(hex, 'hex')
}

export async function produce(input: Input, context: CallContext): Promise<Pick<RecordJson, 'partition' | 'offset'>> {
  const { withClient, platform, audit } = context
  const topic = changeableTopic(input)
  const wanted = input.has('partition') ? input.number('partition') : undefined
  const record = { ...(await encodedContent(input, context)), timestamp: platform.clock.now() }
  if (record.key === null && context.node.topicConfig(topic)?.cleanupPolicy.compact) {
    throw new UsageError(`${topic} is compacted, so each message needs a key`)
  }
  return await withClient(async (cluster) => {
    const { length } = (await cluster.topic(topic)).partitions // a misspelt name must not create a topic
    if (wanted !== undefined && wanted >= length) throw new UsageError(missingText(topic, wanted, length))
    const producer = await TopicWriter.open(cluster, { topic })
    await producer.checkSize(record, 'The message')
    await requireSameTopic(cluster, input)
    producer.add(record, wanted)
    await producer.flush()
    const { partition, firstOffset: offset } = producer.produced[0]!
    audit('record was produced from the console', { resource: `topic ${topic}`, value: { partition, offset } })
    return { partition, offset }
  })
}
