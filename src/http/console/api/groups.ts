import {
  allPartitionsOf,
  applyReset,
  byTopicAndPartition,
  type Cluster,
  checkResetEnds,
  deleteGroup as deleteGroupOf,
  describeGroup,
  earliest,
  type GroupDescription,
  type GroupLag,
  groupLags,
  lagProblemsOf,
  latest,
  type OffsetReset,
  parseResetTarget,
  planReset,
  type Range,
  readersOf,
  summarizeGroups,
  tryListOffsets,
} from '../../../client/engine/index.ts'
import { requireNoSkippedJobs } from '../../../client/jobs/index.ts'
import { partitionName, RookeryError, type TopicPartition } from '../../../foundation/base/index.ts'
import type { CallContext } from './call.ts'
import { readGently } from './gentle-reader.ts'
import type { Sample } from './history.ts'
import { requireSameTopic, topicNamed } from './image.ts'
import type { Input } from './input.ts'
import { type JobEffect, withJobEffects } from './job-effects.ts'
import { type SortValue, sortedBy } from './order.ts'
import { nameFilter, type Page, pageOf } from './paging.ts'
import type { Stall } from './stalls.ts'
import { CallRefusedError } from './visitor.ts'

const samplesInList = 30
/** A list looks for partitions without a commit in this many of its groups. */
const maxDescribedGroups = 10
/** For finding one record behind a run of transaction markers and aborted records. */
const maxCheckMs = 100

interface Trend {
  readonly lag: number | null
  readonly history: readonly Sample[]
  /** The longest comes first. A row of a list has only that one. */
  readonly stalls: readonly Stall[]
}

interface GroupList extends Page<GroupLag & Trend> {
  readonly problems: readonly string[]
}

/** `topics` and `lag` need the offsets of every group. */
const orders = {
  name: ({ groupId }) => groupId,
  state: ({ state }) => state,
  type: ({ type }) => type,
  topics: ({ topics }) => topics?.join() || null,
  lag: ({ lag }) => lag,
} satisfies Record<string, (group: Partial<GroupLag>) => SortValue>

/** A topic name has no slash, so these keys are distinct. */
const lagKey = (groupId: string, topic = '') => `lag/${topic}/${groupId}`
const readKey = (groupId: string) => `read/${groupId}`

/**
 * All groups, or those that read `topic` with their lag in it. The lags on the page are always current. Names, states and the
 * division into pages may be from a cached summary.
 */
export async function groups(input: Input, context: CallContext): Promise<GroupList> {
  const { node, withClient, history, stalls, summaries } = context
  const matches = nameFilter(input)
  const sort = input.oneOf('sort', Object.keys(orders) as (keyof typeof orders)[], 'name')
  const isDescending = input.flag('isDescending')
  const topic = input.has('topic') ? topicNamed(node, input.text('topic')).name : undefined
  const list = await withClient(async (cluster) => {
    const walk = async () => {
      const { groups: all, problems } = await summarizeGroups(cluster)
      const local = { id: node.config.nodeId, groups: node.instruments.groups?.groups() ?? [] }
      let shown = all.filter(({ groupId }) => matches(groupId))
      if (topic !== undefined) shown = await readersOf(cluster, topic, shown, local)
      else if (sort === 'lag' || sort === 'topics') shown = await groupLags(cluster, shown, local)
      const isSorted = sort === 'name' && !isDescending
      const page = pageOf(isSorted ? shown : sortedBy(shown, orders[sort], isDescending), input)
      return { page, problems, itemCount: problems.length === 0 ? all.length : 0 }
    }
    const query = [topic, sort, isDescending, input.has('page') && input.number('page'), input.text('filter', '')]
    const { page, problems } = await summaries.take(`groups ${query}`, input, walk, ({ itemCount }) => itemCount)
    const unread = new Map(page.rows.map(({ groupId }) => [groupId, [] as Range[]]))
    const lags = await groupLags(
      cluster,
      page.rows,
      undefined,
      topic,
      (groupId, topicPartition, nextOffset, endOffset) => {
        if (nextOffset > endOffset) return
        unread
          .get(groupId)!
          .push({ topic: topicPartition.topic, partition: topicPartition.partition, nextOffset, endOffset })
      },
    )
    const deletedAfter = await deletedCounter(cluster, [...unread.values()].flat())
    const rows = lags.map((row) => {
      const deleted = unread.get(row.groupId)!.reduce((sum, range) => sum + deletedAfter(range, range.nextOffset), 0)
      return { ...row, lag: row.lag && Math.max(0, row.lag - deleted) }
    })
    const mayLackCommits = rows.filter(
      ({ state, type, lag, uncommittedPartitions }) =>
        state === 'Stable' && type !== 'share' && (lag === null || uncommittedPartitions > 0),
    )
    for (const { groupId } of mayLackCommits.slice(0, maxDescribedGroups)) {
      try {
        const ranges = await uncommittedRanges(cluster, await describeGroup(cluster, groupId))
        unread.get(groupId)!.push(...ranges.filter((range) => range.topic === (topic ?? range.topic)))
      } catch (error) {
        // The lags are still worth showing.
        if (!(error instanceof RookeryError)) throw error
        break
      }
    }
    for (const row of rows) stalls.note(row, unread.get(row.groupId)!, topic)
    return {
      ...page,
      rows: sortedBy(rows, orders[sort], isDescending),
      problems: [...problems, ...lagProblemsOf(rows)],
    }
  })
  const found = await findStalls(list.rows, context)
  const withTrend = (row: GroupLag) => ({
    ...row,
    history: history.add(lagKey(row.groupId, topic), row.lag, input.flag('isRepeat')).slice(-samplesInList),
    stalls: found
      .get(row.groupId)!
      .filter((stall) => stall.topic === (topic ?? stall.topic))
      .slice(0, 1),
  })
  return { ...list, rows: list.rows.map(withTrend) }
}

/** The function counts the offsets from a committed one on that were deleted. Nobody can read them, so they are no lag. */
async function deletedCounter(cluster: Cluster, topicPartitions: readonly TopicPartition[]) {
  const distinct = new Map(topicPartitions.map((each) => [partitionName(each), each]))
  const firsts = await tryListOffsets(cluster, [...distinct.values()], earliest)
  return (topicPartition: TopicPartition, committedOffset: number | null): number => {
    const first = firsts.get(partitionName(topicPartition))
    return typeof first === 'number' ? Math.max(0, first - (committedOffset ?? first)) : 0
  }
}

/** The records of the partitions that a member reads, and in which the group has never committed. */
async function uncommittedRanges(cluster: Cluster, { offsets }: GroupDescription): Promise<Range[]> {
  const assigned = offsets.filter((each) => each.committedOffset === null && each.memberId !== null && each.endOffset)
  const firsts = await tryListOffsets(cluster, assigned, earliest)
  return assigned.flatMap(({ topic, partition, endOffset }) => {
    const nextOffset = firsts.get(partitionName({ topic, partition }))
    return typeof nextOffset === 'number' && nextOffset < endOffset!
      ? { topic, partition, nextOffset, endOffset: endOffset! }
      : []
  })
}

/** Adds the partitions of the group's topics that have neither a commit nor a member. */
async function withAllPartitions(cluster: Cluster, found: GroupDescription): Promise<GroupDescription> {
  if (found.uncommittedPartitions === 0) return found
  const listed = new Set(found.offsets.map((each) => partitionName(each)))
  const others = (await allPartitionsOf(cluster, found.offsets)).filter((each) => !listed.has(partitionName(each)))
  const ends = await tryListOffsets(cluster, others, latest)
  const added = others.map((each) => {
    const end = ends.get(partitionName(each))
    return {
      ...each,
      committedOffset: null,
      endOffset: typeof end === 'number' ? end : null,
      lag: null,
      memberId: null,
    }
  })
  return { ...found, offsets: [...found.offsets, ...added].sort(byTopicAndPartition) }
}

function findStalls(rows: readonly Pick<GroupLag, 'groupId'>[], { stalls, withClient, platform }: CallContext) {
  const hasRecord = (range: Range) =>
    withClient(async (cluster) => {
      // A read beyond the start of an open transaction would wait for its end.
      const stableOffset = (await tryListOffsets(cluster, [range], latest)).get(partitionName(range))
      if (typeof stableOffset !== 'number' || stableOffset <= range.nextOffset) return false
      const stable = { ...range, endOffset: Math.min(range.endOffset, stableOffset) }
      const endMs = platform.clock.monotonic() + maxCheckMs
      let isFound = false
      const { oversized } = await readGently(cluster, platform, [stable], {
        take: (records) => {
          isFound ||= records.length > 0
        },
        mayGoOn: () => !isFound && platform.clock.monotonic() < endMs,
      })
      return isFound || oversized !== undefined
    }, 'read_committed')
  return stalls.find(
    rows.map(({ groupId }) => groupId),
    hasRecord,
  )
}

interface GroupDetails extends GroupDescription, Trend {
  /** Committed offsets per second. */
  readonly rates: readonly Sample[]
  /** By the clock of the samples. */
  readonly nowMs: number
}

export async function group(input: Input, context: CallContext): Promise<GroupDetails> {
  const { withClient, history, stalls } = context
  const isRepeat = input.flag('isRepeat')
  const groupId = input.text('group')
  const { found, uncommitted } = await withClient(async (cluster) => {
    const described = await describeGroup(cluster, groupId)
    // The lag of a share group comes from its leaders, which know what was deleted.
    const behind = described.offsets.filter((each) => each.lag && described.type !== 'share')
    const deletedAfter = await deletedCounter(cluster, behind)
    const offsets = described.offsets.map((each) => ({
      ...each,
      lag: each.lag && Math.max(0, each.lag - deletedAfter(each, each.committedOffset)),
    }))
    return {
      found: await withAllPartitions(cluster, { ...described, offsets }),
      uncommitted: await uncommittedRanges(cluster, described),
    }
  })
  if (found.state === 'Dead') throw new CallRefusedError(404, `There is no group ${groupId}`)
  const committed = found.offsets.filter(({ committedOffset }) => committedOffset !== null)
  const isKnown = committed.length > 0 && committed.every((each) => each.lag !== null)
  const lag = isKnown ? committed.reduce((sum, each) => sum + each.lag!, 0) : null
  const read = committed.reduce((sum, each) => sum + each.committedOffset!, 0)
  const rates = history.addTotal(readKey(groupId), read, committed.length, isRepeat)
  const unread = committed
    .filter((each) => each.lag)
    .map(({ topic, partition, ...offsets }) => ({
      topic,
      partition,
      nextOffset: offsets.committedOffset!,
      endOffset: offsets.endOffset!,
    }))
  stalls.note(found, [...unread, ...uncommitted])
  const own = (await findStalls([found], context)).get(groupId)!
  return {
    ...found,
    lag,
    history: history.add(lagKey(groupId), lag, isRepeat),
    rates,
    stalls: own,
    nowMs: context.platform.clock.now(),
  }
}

interface PlannedReset extends OffsetReset {
  readonly topicId: string
  /** Offsets from the committed one on that were deleted. */
  readonly deletedCount: number
  readonly jobs?: JobEffect | undefined
}

interface ResetPreview {
  readonly resets: readonly PlannedReset[]
  /** Set if the offset lies beyond the end of the shorter partitions. */
  readonly warning: string | undefined
}

/** Covers every partition of the topics, also one in which the group has not committed yet. */
export function previewReset(input: Input, { withClient, platform }: CallContext): Promise<ResetPreview> {
  const groupId = input.text('group')
  const to = parseResetTarget('Position', input.text('to'), Date.now())
  return withClient(async (cluster) => {
    const { type, offsets } = await describeGroup(cluster, groupId)
    const topics = input.has('topic') ? [input.text('topic')] : offsets.map(({ topic }) => topic)
    const plan = await planReset(cluster, groupId, topics, to)
    const warning = checkResetEnds(to, plan)
    const deletedAfter = await deletedCounter(cluster, plan)
    const resets = plan.map((each) => ({
      ...each,
      topicId: cluster.lastKnownTopic(each.topic)!.topicId,
      deletedCount: deletedAfter(each, each.committedOffset),
    }))
    return {
      resets: type === 'share' ? await withJobEffects(cluster, platform, groupId, resets, offsets) : resets,
      warning,
    }
  })
}

/** Commits the offsets of a preview. Planning again could give other offsets than the visitor saw. */
export async function resetOffsets(
  input: Input,
  { withClient, history, audit }: CallContext,
): Promise<{ readonly partitions: number }> {
  const groupId = input.text('group')
  const resets = input.list('offsets').map((each) => ({
    topic: each.text('topic'),
    partition: each.number('partition'),
    newOffset: each.offset('newOffset'),
  }))
  await withClient(async (cluster) => {
    const byTopic = new Map(input.list('offsets').map((each) => [each.text('topic'), each]))
    for (const each of byTopic.values()) await requireSameTopic(cluster, each)
    await requireNoSkippedJobs(cluster, groupId, resets)
    await applyReset(cluster, groupId, resets)
  })
  history.forget(readKey(groupId)) // skipped messages were not read
  const value = Object.fromEntries(
    resets.map(({ topic, partition, newOffset }) => [`${topic}-${partition}`, newOffset]),
  )
  audit('group offsets were reset from the console', { resource: `group ${groupId}`, value })
  return { partitions: resets.length }
}

export async function deleteGroup(input: Input, { withClient, history, audit }: CallContext): Promise<object> {
  const groupId = input.text('group')
  await withClient((cluster) => deleteGroupOf(cluster, groupId))
  history.forget(lagKey(groupId))
  history.forget(readKey(groupId))
  audit('group was deleted from the console', { resource: `group ${groupId}` })
  return {}
}
