/** Finds copies whose `mirror.*` settings another tool has deleted, and works out those settings from the records. */
import { forEachBounded, type Offset, suggested, type TopicPartition } from '../../foundation/base/index.ts'
import { hasSameContent, mirrorKeys, topicPartitionsOf } from '../copy/index.ts'
import { type Finding, problem, unlessDenied, warning } from './finding.ts'
import type { Clusters, TopicPair } from './plan.ts'
import { firstRecordIn, maxConcurrentPartitions, type Range, rangesIn } from './record-ranges.ts'

/** One finding for each of the target's topics that has a part of its state, or has none and a namesake in the source. */
export async function lostStateFindings(
  clusters: Clusters,
  pairs: readonly TopicPair[],
  assumed: 'following' | 'promoted' = 'following',
): Promise<Finding[]> {
  const lacking = pairs.filter((pair) => missingKeysOf(pair).length > 0)
  const histories = await sharedHistories(clusters, lacking)
  return lacking.map((pair) => findingOf(pair, histories.get(pair.name)!, assumed))
}

/** Like `lostStateFindings`, but the user need not be allowed to read a namesake that has no `mirror.*` settings. */
export async function readableStateFindings(
  clusters: Clusters,
  pairs: readonly TopicPair[],
  assumed?: 'following' | 'promoted',
): Promise<Finding[]> {
  const hasState = ({ target }: TopicPair) => Object.values(mirrorKeys).some((key) => target?.own.has(key))
  const findings = await lostStateFindings(clusters, pairs.filter(hasState), assumed)
  for (const pair of pairs.filter((each) => !hasState(each)))
    findings.push(
      ...(await unlessDenied(`records of ${pair.name}`, () => lostStateFindings(clusters, [pair], assumed))),
    )
  return findings.sort((left, right) => (left.subject < right.subject ? -1 : 1))
}

/** Empty also for a topic that came from elsewhere. */
export function missingKeysOf({ target, source, sourceId }: TopicPair): string[] {
  if (target === undefined) return []
  const { own, topicId } = target
  const isOriginal = source.own.get(mirrorKeys.source)?.endsWith(`/${topicId}`) === true
  if (own.get(mirrorKeys.source) ? own.get(mirrorKeys.source) !== sourceId : isOriginal) return []
  const offsets = own.get(mirrorKeys.state) === 'promoted' ? [mirrorKeys.promotedOffsets] : []
  return [mirrorKeys.source, mirrorKeys.state, ...offsets].filter((key) => !own.get(key))
}

function findingOf(pair: TopicPair, histories: readonly SharedHistory[], assumed: string): Finding {
  const { name, sourceId } = pair
  const { own } = pair.target!
  const repair = (state: string): string => {
    const wanted = { [mirrorKeys.source]: sourceId, [mirrorKeys.state]: state, [mirrorKeys.caughtUpMs]: '0' }
    if (state === 'promoted') wanted[mirrorKeys.promotedOffsets] = histories.map(({ endOffset }) => endOffset).join()
    const settings = Object.entries(wanted).flatMap(([key, value]) => (own.get(key) ? [] : `${key}=${value}`))
    return `\`${suggested`rookery configs alter topic ${name} --set ${settings}`}\``
  }
  const isPartial = [mirrorKeys.source, mirrorKeys.state, mirrorKeys.caughtUpMs, mirrorKeys.promotedOffsets].some(
    (key) => own.get(key),
  )
  if (!isPartial && !histories.some(({ isShared }) => isShared)) {
    const effect = `Both clusters have a topic ${name}, but nothing shows that one is a copy of the other`
    return warning('state', name, effect, `If it was promoted here, run ${repair('promoted')}`)
  }
  const effect = isPartial
    ? `Topic ${name} has lost ${missingKeysOf(pair).join(' and ')}, so its records cannot be moved in either direction`
    : `Topic ${name} shares records with its namesake but has no mirror.* settings, so its records cannot be moved in either direction`
  const wasPromoted = own.get(mirrorKeys.promotedOffsets) || histories.some(({ hasOwnRecords }) => hasOwnRecords)
  const known = own.get(mirrorKeys.state) ?? (wasPromoted ? 'promoted' : undefined)
  const otherwise =
    assumed === 'promoted'
      ? `was never promoted, run ${repair('following')}`
      : `was promoted already, run ${repair('promoted')}`
  const remedy = `Keep other tools from deleting those settings, and run ${repair(known ?? assumed)}`
  return problem('state', name, effect, known === undefined ? `${remedy}. If it ${otherwise} instead` : remedy)
}

interface SharedHistory {
  /** Some offset has the same record in both clusters. */
  readonly isShared: boolean
  /** Some offset has different records. */
  readonly differs: boolean
  /** The clusters agree below it. */
  readonly endOffset: Offset
  /** The target goes on after `endOffset`. */
  readonly hasOwnRecords: boolean
}

/** By topic, for each partition that both clusters have. */
async function sharedHistories(
  { source, target }: Clusters,
  pairs: readonly TopicPair[],
): Promise<Map<string, SharedHistory[]>> {
  const histories = new Map(pairs.map(({ name }) => [name, [] as SharedHistory[]]))
  if (pairs.length === 0) return histories
  const topicPartitions = topicPartitionsOf(
    pairs.map((pair) => (pair.source.partitionCount < pair.target!.partitionCount ? pair.source : pair.target!)),
  )
  const promotedOffsets = new Map(pairs.map(({ name, settings }) => [name, settings?.promotedOffsets]))
  const [theirs, ours] = [await rangesIn(source, topicPartitions), await rangesIn(target, topicPartitions)]
  await forEachBounded(topicPartitions, maxConcurrentPartitions, async (topicPartition) => {
    const history = await sharedHistoryOf(topicPartition, theirs(topicPartition), ours(topicPartition))
    const promoted = promotedOffsets.get(topicPartition.topic)?.[topicPartition.partition] ?? 0
    // Compaction may have left no common record, and after the way back the later ones have different offsets.
    const mayAgree =
      history.endOffset < promoted && promoted <= Math.min(theirs(topicPartition).end, ours(topicPartition).end)
    const below = (range: Range) => ({ ...range, end: promoted })
    const agrees =
      mayAgree &&
      !(await sharedHistoryOf(topicPartition, below(theirs(topicPartition)), below(ours(topicPartition)))).differs
    histories.get(topicPartition.topic)![topicPartition.partition] = agrees
      ? { ...history, endOffset: promoted }
      : history
  })
  return histories
}

/** A binary search. If it cannot tell, the end is too low: `copyBack` then reports a conflict, where a high one would skip records. */
async function sharedHistoryOf(topicPartition: TopicPartition, theirs: Range, ours: Range): Promise<SharedHistory> {
  const end = Math.min(theirs.end, ours.end)
  let low = Math.min(end, Math.max(theirs.from, ours.from))
  let [isShared, differs] = [false, false]
  // The last offset comes first, since it usually settles the search.
  for (let [high, from] = [end, end - 1]; low < high; from = Math.floor((low + high) / 2)) {
    const found = await compareFirst(topicPartition, { ...theirs, from, end: high }, { ...ours, from, end: high })
    isShared ||= found?.isSame === true
    differs ||= found?.isSame === false
    if (found?.isSame === true) low = found.offset + 1
    else high = from
  }
  // Markers and compacted records may follow the last common record.
  const endOffset = differs ? low : ((await firstRecordIn(topicPartition, { ...ours, from: low, end }))?.offset ?? end)
  return { isShared, differs, endOffset, hasOwnRecords: ours.end > endOffset }
}

/** Compares the records at the first offset that has one in both ranges. */
async function compareFirst(topicPartition: TopicPartition, theirs: Range, ours: Range) {
  for (let { from } = ours; ;) {
    const own = await firstRecordIn(topicPartition, { ...ours, from })
    const other = own && (await firstRecordIn(topicPartition, { ...theirs, from: own.offset }))
    if (own === undefined || other === undefined) return undefined
    from = other.offset
    if (from === own.offset)
      return { offset: from, isSame: own.timestamp === other.timestamp && hasSameContent(own, other) }
  }
}
