import {
  type Cluster,
  missingText,
  parseFroms,
  positionsAllowed,
  type Range,
  type RecordJson,
  startingOffsetsEach,
  TopicWriter,
} from '../../../../client/engine/index.ts'
import { UsageError } from '../../../../foundation/base/index.ts'
import { firstHeader, hasHeaderValue, headerList } from '../../../../foundation/protocol/index.ts'
import type { CallContext } from './call.ts'
import { type DecodedRecord, decodingFor } from './decoding.ts'
import { encodedContent } from './encoding.ts'
import type { Input } from './input.ts'
import { isSearchedAsBytes } from './preview.ts'
import { readableRanges, sizeOf } from './ranges.ts'
import { RecordFields } from './record-fields.ts'
import { type SearchResult, search } from './search.ts'
import { changeableTopic } from './topic-changes.ts'

const searchLimits = { limit: 50, budgetMs: 1500 }
/** A tail skips what exceeds these, so a busy topic costs little more than a quiet one. */
const tailLimits = { limit: 200, budgetMs: 200 }

interface Messages extends SearchResult {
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
export function messages(input: Input, context: CallContext): Promise<Messages> {
  const { withClient, platform } = context
  const only = input.has('partition') ? input.number('partition') : undefined
  const fields = new RecordFields(input)
  const matches = matcherOf(input)
  const work = async (cluster: Cluster): Promise<Messages> => {
    const { ranges: whole, unreadable, unstable } = await readableRanges(cluster, [input.text('topic')], only)
    const ranges = await narrowed(cluster, whole, input)
    const found = await search(cluster, platform, {
      ranges,
      isNewestFirst: !input.has('from'),
      decode: await decodingFor(context, cluster),
      matches: (record) => matches(record) && fields.matches(record),
      cellsOf: (record) => fields.cellsOf(record),
      text: input.text('text', ''),
      ...(input.has('after') ? tailLimits : searchLimits),
    })
    const left = sizeOf(found.rest)
    return {
      ...found,
      searched: sizeOf(ranges) - left,
      left,
      unstable,
      ends: whole,
      hasSkippedValues: fields.hasSkipped,
      unreadable: unreadable.map(({ partition }) => partition),
    }
  }
  return withClient(work, input.flag('uncommitted') ? 'read_uncommitted' : 'read_committed')
}

async function narrowed(cluster: Cluster, whole: readonly Range[], input: Input): Promise<readonly Range[]> {
  if (input.has('after')) {
    const ends = new Map(input.list('after').map((each) => [each.number('partition'), each.offset('endOffset')]))
    return whole.map((range) => {
      const seen = ends.get(range.partition) ?? 0
      // An end that has moved back means that the topic was recreated.
      return seen > range.endOffset ? range : { ...range, nextOffset: Math.max(range.nextOffset, seen) }
    })
  }
  if (input.has('rest')) {
    const rest = input.list('rest').map((each) => ({
      partition: each.number('partition'),
      nextOffset: each.offset('nextOffset'),
      endOffset: each.offset('endOffset'),
    }))
    return overlap(whole, rest)
  }
  if (!input.has('from')) return whole
  const from = parseFroms(input.text('from').trim(), Date.now())
  if (from === undefined) throw new UsageError(`${input.text('from')}: expected ${positionsAllowed}`)
  return overlap(whole, await startingOffsetsEach(cluster, whole, from))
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
 * `text` is a part of any field, in any letter case. `key` and `header` (`name` or `name=value`) are exact. A key such as
 * `0x00ff` also matches the bytes that it spells. A decoded key or value is searched as its JSON text.
 */
function matcherOf(input: Input): (record: DecodedRecord) => boolean {
  const tests: ((record: DecodedRecord) => boolean)[] = []
  if (input.has('key')) {
    const wanted = [Buffer.from(input.text('key'))]
    const hex = /^0x((?:[\da-f]{2})+)$/i.exec(input.text('key').replaceAll(' ', ''))?.[1]
    if (hex !== undefined) wanted.push(Buffer.from(hex, 'hex'))
    const texts: unknown[] = [input.text('key'), JSON.stringify(input.text('key'))]
    tests.push(({ key, decoded }) => wanted.some((each) => key?.equals(each)) || texts.includes(decoded?.key?.json))
  }
  if (input.has('header')) {
    const [name = '', ...parts] = input.text('header').split('=')
    const wanted = parts.length === 0 ? undefined : Buffer.from(parts.join('='))
    tests.push(({ headers }) =>
      wanted === undefined ? firstHeader(headers, name) !== undefined : hasHeaderValue(headers, name, wanted),
    )
  }
  if (input.has('text')) {
    const wanted = input.text('text').toLowerCase()
    const has = (field: Buffer | string | null) => field?.toString().toLowerCase().includes(wanted) === true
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

export async function produce(input: Input, context: CallContext): Promise<Pick<RecordJson, 'partition' | 'offset'>> {
  const { withClient, platform, audit } = context
  const topic = changeableTopic(input)
  const wanted = input.has('partition') ? input.number('partition') : undefined
  const record = { ...(await encodedContent(input, context)), timestamp: platform.clock.now() }
  return await withClient(async (cluster) => {
    const { length } = (await cluster.topic(topic)).partitions // a misspelt name must not create a topic
    if (wanted !== undefined && wanted >= length) throw new UsageError(missingText(topic, wanted, length))
    const producer = await TopicWriter.open(cluster, { topic })
    await producer.checkSize(record, 'The message')
    producer.add(record, wanted)
    await producer.flush()
    const { partition, firstOffset: offset } = producer.produced[0]!
    audit('record was produced from the console', { resource: `topic ${topic}`, value: { partition, offset } })
    return { partition, offset }
  })
}
