import type { NodeView } from '../../../broker/node/index.ts'
import { describeTopic, type TopicDescription } from '../../../client/engine/index.ts'
import { type MetadataImage, noLeader, type TopicImage } from '../../../control-plane/metadata/index.ts'
import { isUnderReplicated } from '../../../foundation/base/index.ts'
import { isInternalTopic, type TopicConfig } from '../../../foundation/config/index.ts'
import type { CallContext } from './call.ts'
import { isTooSoon, type Reading, rateBetween } from './history.ts'
import { imageOf, topicNamed } from './image.ts'
import type { Input } from './input.ts'
import { type SortValue, sortedBy } from './order.ts'
import { nameFilter, type Page, pageOf } from './paging.ts'
import { costOf, measureOffsets, TopicSizes } from './usage.ts'

interface TopicRow {
  readonly name: string
  readonly isInternal: boolean
  readonly replicationFactor: number
  /** This and the next two count partitions. */
  readonly partitions: number
  readonly offline: number
  readonly underReplicated: number
}

const rowsByImage = new WeakMap<MetadataImage['topics'], readonly TopicRow[]>()

/** All topics, sorted by name. */
export function topicRows({ topics: image }: MetadataImage): readonly TopicRow[] {
  const known = rowsByImage.get(image)
  if (known !== undefined) return known
  const rows = Array.from(image.all(), ({ name, partitions }) => ({
    name,
    isInternal: isInternalTopic(name),
    // During a reassignment the list has the old and the new replicas.
    replicationFactor: (partitions[0]?.replicas.length ?? 0) - (partitions[0]?.addingReplicas.length ?? 0),
    partitions: partitions.length,
    offline: partitions.filter(({ leader }) => leader === noLeader).length,
    underReplicated: partitions.filter(isUnderReplicated).length,
  })).sort((left, right) => (left.name < right.name ? -1 : 1))
  rowsByImage.set(image, rows)
  return rows
}

/** The costly figures of a topic. Each is null while it is unknown. */
interface Usage {
  readonly name: string
  readonly messages: number | null
  /** Of one copy. */
  readonly bytes: number | null
  /** Messages per second since the previous measurement. */
  readonly rate: number | null
}

const rowOrders: Readonly<Record<string, (row: TopicRow, node: NodeView) => SortValue>> = {
  name: ({ name }) => name,
  // The worst come first.
  state: ({ offline, underReplicated }) => -(offline * 2 ** 20 + underReplicated),
  partitions: ({ partitions }) => partitions,
  replicas: ({ replicationFactor }) => replicationFactor,
  retention: ({ name }, node) => retentionOf(node.topicConfig(name)!).maxMs ?? Number.MAX_SAFE_INTEGER,
}
const usageOrders = ['messages', 'bytes', 'rate'] as const

/** What removes a topic's records. A limit is null if there is none. */
interface Retention {
  readonly isCompacted: boolean
  readonly maxMs: number | null
  /** Of each partition. */
  readonly maxBytes: number | null
}

interface TopicList extends Page<TopicRow & { readonly retention: Retention }> {
  /** Of the rows of this page. Present only if the list is sorted by usage, which takes measuring every topic. */
  readonly usage?: readonly Usage[]
}

export async function topics(input: Input, context: CallContext): Promise<TopicList> {
  const matches = nameFilter(input)
  const sort = input.oneOf('sort', [...Object.keys(rowOrders), ...usageOrders], 'name')
  const isDescending = input.flag('isDescending')
  const shown = topicRows(imageOf(context.node)).filter(
    ({ name, isInternal }) => matches(name) && (!isInternal || input.flag('internal')),
  )
  const figure = usageOrders.find((each) => each === sort)
  const withRetention = (page: Page<TopicRow>) => ({
    ...page,
    rows: page.rows.map((row) => ({ ...row, retention: retentionOf(context.node.topicConfig(row.name)!) })),
  })
  if (figure === undefined) {
    const sorted = sortedBy(shown, (row) => rowOrders[sort]!(row, context.node), isDescending)
    return withRetention(pageOf(sorted, input))
  }
  const byName = new Map((await usageOf(shown, input, context)).map((each) => [each.name, each]))
  const page = pageOf(
    sortedBy(shown, ({ name }) => byName.get(name)?.[figure], isDescending),
    input,
  )
  return { ...withRetention(page), usage: page.rows.flatMap(({ name }) => byName.get(name) ?? []) }
}

function retentionOf({ cleanupPolicy, retentionMs, retentionBytes }: TopicConfig): Retention {
  const limit = (value: number) => (cleanupPolicy.delete && value >= 0 && Number.isFinite(value) ? value : null)
  return { isCompacted: cleanupPolicy.compact, maxMs: limit(retentionMs), maxBytes: limit(retentionBytes) }
}

/** The usage of the topics of a page. This is a call of its own, so that a slow broker does not delay the list. */
export async function topicUsage(input: Input, context: CallContext): Promise<readonly Usage[]> {
  const { rows, usage } = await topics(input, context)
  return usage ?? (await usageOf(rows, input, context))
}

function usageOf(rows: readonly TopicRow[], input: Input, context: CallContext): Promise<readonly Usage[]> {
  const { node, platform, summaries } = context
  const images = rows.flatMap(({ name }) => imageOf(node).topics.byName(name) ?? [])
  const measure = async () => {
    const [offsets, sizes] = await Promise.all([measureOffsets(images, context), TopicSizes.measure(images, context)])
    const atMs = platform.clock.monotonic()
    return images.map((image): Usage => {
      const { messages, written: total, partitionCount: partCount } = offsets.get(image.name)!
      const isWhole = partCount === image.partitions.length
      const rate = partCount === 0 ? null : rateOf(image, { atMs, total, partCount }, input.flag('isRepeat'))
      return { name: image.name, messages: isWhole ? messages : null, bytes: sizes.ofTopic(image), rate }
    })
  }
  // The first measurement has no rates, so it is not kept.
  const itemCountOf = (usage: readonly Usage[]) => (usage.some(({ rate }) => rate !== null) ? costOf(images, node) : 0)
  return summaries.take(`usage ${rows.map(({ name }) => name)}`, input, measure, itemCountOf)
}

/** One reading for each topic. It goes away with the topic's image. */
const lastReadings = new WeakMap<TopicImage, Reading & { readonly rate: number | null }>()

function rateOf(topic: TopicImage, reading: Reading, isRepeat: boolean): number | null {
  const last = lastReadings.get(topic)
  if (!isTooSoon(last, reading)) lastReadings.set(topic, { ...reading, rate: rateBetween(last, reading, isRepeat) })
  return lastReadings.get(topic)!.rate
}

/** What a dialog must know before it changes a topic. It needs no other node, so an outage does not leave the id unknown. */
export async function topicIdentity(
  input: Input,
  { node }: CallContext,
): Promise<{ readonly topicId: string; readonly isOnlyCompacted: boolean }> {
  const { name, topicId } = topicNamed(node, input.text('topic'))
  return { topicId, isOnlyCompacted: node.topicConfig(name)?.cleanupPolicy.delete === false }
}

interface TopicDetails {
  readonly topicId: string
  readonly partitions: readonly (TopicDescription['partitions'][number] & {
    readonly bytes: number | null
    /** In the object store; only for a tiered topic. */
    readonly remoteBytes: number | undefined
    /** Replicas that a reassignment is adding. */
    readonly adding: readonly number[]
  })[]
  /** Of all replicas on brokers that respond. */
  readonly diskBytes: number
  readonly isEachMeasured: boolean
}

export async function topic(input: Input, context: CallContext): Promise<TopicDetails> {
  const name = input.text('topic')
  const { partitions } = await context.withClient((cluster) => describeTopic(cluster, name, { allConfigs: false }))
  const image = topicNamed(context.node, name)
  const sizes = await TopicSizes.measure([image], context)
  return {
    topicId: image.topicId,
    partitions: partitions.map((each) => ({
      ...each,
      bytes: sizes.ofPartition(name, each.partition),
      remoteBytes: sizes.inStore(name, each.partition),
      adding: image.partitions[each.partition]?.addingReplicas ?? [],
    })),
    diskBytes: sizes.onDisk(name),
    isEachMeasured: image.partitions.every(({ partition, replicas }) =>
      replicas.every((id) => sizes.on(name, partition, id) !== undefined),
    ),
  }
}
