/** The way back to a cluster that cannot be told offsets: the records since the promotion are produced there. */

import {
  counted,
  forEachBounded,
  type Offset,
  partitionName,
  suggested,
  type TopicPartition,
} from '../../base/index.ts'
import {
  type Cluster,
  type Commit,
  commitOffsets,
  earliest,
  type FetchedRecord,
  listOffsets,
  type TopicWriter,
} from '../../client/index.ts'
import { schemasTopic } from '../../config/index.ts'
import { apis } from '../../protocol/index.ts'
import {
  type DescribedTopic,
  describeTopics,
  endOffsets,
  firstDifference,
  hasSameContent,
  isScheduleTopic,
  MirrorError,
  movedEndOf,
  pauseSchedules,
  placesOf,
  policiesOf,
  readGroups,
  readShareGroups,
  resumeCommand,
  ShareGroupCopier,
  type SharePosition,
  selectorOf,
  tombstoneLifeMsOf,
  waitUntilQuiet,
} from '../copy/index.ts'
import { findingText, refuseProblems } from './finding.ts'
import { KeptRecords } from './late-records.ts'
import { LiveGroups } from './live-groups.ts'
import { readableStateFindings } from './lost-state.ts'
import { pairTopics, type TopicPair } from './plan.ts'
import {
  flush,
  flushBytes,
  maxConcurrentPartitions,
  type Range,
  recordsIn,
  withDueTime,
  writerOf,
} from './record-ranges.ts'
import { unprovenCopyFindings } from './topic-owners.ts'

export interface BackOptions {
  /** The cluster whose topics were promoted. */
  readonly current: Cluster
  /** Their former source. */
  readonly former: Cluster
  readonly topics: readonly string[]
  /** Groups whose members are not waited for, in either cluster. */
  readonly ignoredGroups?: readonly string[] | undefined
  /** Records that only the former cluster got since the promotion are no conflict. The copied ones follow them. */
  readonly keepsLate?: boolean | undefined
  readonly onBusy: (reason: string) => void
  readonly onNotice: (text: string) => void
  /** `done` of `total` offsets. */
  readonly onProgress: (done: number, total: number) => void
}

export interface WayBack {
  readonly partitions: readonly (TopicPartition & {
    /** Committed records since the promotion, with those that an earlier call has written. */
    readonly records: number
    /** The first offset whose record has another offset in the former cluster; null if all are equal. */
    readonly differsFrom: Offset | null
  })[]
  readonly groups: readonly string[]
  /** Topics that were not promoted from the former cluster. They are not copied. */
  readonly otherTopics: readonly string[]
  /** Schedule topics, which deliver in neither cluster until they are resumed in the former one. */
  readonly pausedTopics: readonly string[]
  /** Sentences that name what else is not copied back. */
  readonly leftOut: readonly string[]
}

/** Waits until the applications have stopped. A repeated call finds the records that are there, and goes on after them. */
export async function copyBack(options: BackOptions): Promise<WayBack> {
  const { current, former, topics, ignoredGroups, keepsLate = false, onBusy, onNotice, onProgress } = options
  const isSelected = selectorOf(topics)
  const { pairs: all } = await pairTopics(former, current, isSelected)
  const pairs = all.filter(({ relation }) => relation === 'promoted')
  const clusters = { source: former, target: current }
  const namesakes = await readableStateFindings(clusters, all, 'promoted')
  refuseProblems(namesakes)
  for (const pair of all) checkPair(pair)
  refuseProblems(await unprovenCopyFindings(clusters, pairs, topics, 'write'))
  if (pairs.length === 0)
    throw new MirrorError(
      ['None of these topics was promoted from the cluster of --to', ...namesakes.map(findingText)].join('\n'),
    )
  const names = new Set(pairs.map(({ name }) => name))
  const places = placesOf(pairs.map((pair) => pair.target!))
  await pauseSchedules(
    former,
    pairs.map((pair) => pair.source),
    'the cluster of --to',
  )
  const paused = await pauseSchedules(
    current,
    pairs.map((pair) => pair.target!),
    'this cluster',
  )
  // An interruption or a conflict leaves them paused.
  for (const name of paused)
    onNotice(`This cluster delivers no more records of ${name}. If you stay, run here: ${resumeCommand(name)}`)
  const ends = await waitUntilQuiet(current, places, new LiveGroups(current, names, ignoredGroups).reason, onBusy)
  const leftOut = new Set([
    'Settings, ACLs, quotas and users that were changed since the promotion are not copied back',
    ...namesakes.map(findingText),
  ])
  const onLeftOut = (text: string) => void leftOut.add(text)
  const groups = await readGroups(current, names, true)
  const shared = await readShareGroups(current, names, { onLeftOut })
  const reading = await new LiveGroups(former, names, ignoredGroups).reason()
  if (reading !== undefined)
    throw new MirrorError(`${reading} in the cluster of --to: stop them, or use --ignore-group`)
  // A start offset moves like a committed one.
  const shareStarts = new Map(
    shared
      .flatMap(({ positions }) => positions)
      .map((each) => [each, { ...each, offset: each.startOffset, metadata: null }]),
  )
  const [starts, formerStarts] = [
    await listOffsets(current, places, earliest),
    await listOffsets(former, places, earliest),
  ]
  const formerEnds = await endOffsets(former, places)
  const commits = Map.groupBy([...groups.flatMap((group) => group.commits), ...shareStarts.values()], partitionName)
  const returns = pairs.flatMap(({ source, target, settings }) =>
    placesOf([target!]).map((place) => {
      const name = partitionName(place)
      const promoted = movedEndOf(settings!, place.partition)
      const here = { cluster: current, from: Math.max(promoted, starts.get(name)!), end: ends.get(name)! }
      const there = { cluster: former, from: Math.max(promoted, formerStarts.get(name)!), end: formerEnds.get(name)! }
      return new PartitionReturn(place, promoted, here, { ...there, topic: source }, commits.get(name) ?? [])
    }),
  )
  // All comparisons first, so that a conflict changes nothing.
  await forEachBounded(returns, maxConcurrentPartitions, (each) => each.compare(keepsLate))
  for (const { place, kept } of returns.filter((each) => each.kept.count > 0)) {
    onLeftOut(
      `${partitionName(place)} keeps ${counted(kept.count, 'late record')} in the former cluster. A group that has read newer records here skips them`,
    )
  }
  const left = () => returns.reduce((sum, each) => sum + each.offsetsLeft, 0)
  const total = left()
  await forEachBounded(returns, maxConcurrentPartitions, (each) => each.write(() => onProgress(total - left(), total)))
  const withHoles = new Set(returns.flatMap(({ place, differsFrom }) => (differsFrom === null ? [] : place.topic)))
  for (const pair of pairs.filter(({ name }) => withHoles.has(name))) {
    if (mayLackTombstones(pair, current.platform.clock.now())) onLeftOut(lostTombstonesText(pair))
  }
  const moved = new Map(returns.flatMap((each) => [...each.movedCommits]))
  for (const { groupId, commits: own } of groups) {
    const isTaken = await commitOffsets(
      former,
      groupId,
      own.map((commit) => ({ ...commit, offset: moved.get(commit)! })),
    )
    if (!isTaken) throw new MirrorError(`Group ${groupId} has members in the cluster of --to: stop them`)
  }
  const byPlace = new Map(returns.map((each) => [partitionName(each.place), each]))
  const movedPosition = (groupId: string, position: SharePosition): SharePosition => {
    const differsFrom = byPlace.get(partitionName(position))?.differsFrom ?? Number.POSITIVE_INFINITY
    const states = position.states.filter(({ lastOffset }) => lastOffset < differsFrom)
    if (states.length < position.states.length)
      onLeftOut(`Share group ${groupId}: some finished jobs run again, since their offsets differ`)
    return { ...position, startOffset: moved.get(shareStarts.get(position)!)!, states }
  }
  const hasShareGroups = (await former.any()).serves(apis.AlterShareGroupOffsets)
  for (const { groupId } of hasShareGroups ? [] : shared)
    onLeftOut(`Share group ${groupId} is not copied: the cluster of --to has none`)
  const { copied, leftAlone } = await new ShareGroupCopier(former, onLeftOut).copy(
    (hasShareGroups ? shared : []).map(({ groupId, positions }) => ({
      groupId,
      positions: positions
        .filter((each) => byPlace.has(partitionName(each)))
        .map((each) => movedPosition(groupId, each)),
    })),
    (place) => byPlace.get(partitionName(place))?.formerEndOffset,
  )
  if (leftAlone.length > 0) throw new MirrorError(`Group ${leftAlone[0]} has members in the cluster of --to: stop them`)
  const { topics: selected } = await describeTopics(current, isSelected)
  // With the partitions that were added meanwhile.
  const latestEnds = await endOffsets(current, placesOf(selected.filter(({ name }) => names.has(name))))
  const written = firstDifference(latestEnds, ends)
  if (written !== undefined)
    throw new MirrorError(`${written} was written meanwhile. Stop its producer, and run this again`)
  return {
    partitions: returns.map(({ place, records, differsFrom }) => ({ ...place, records, differsFrom })),
    groups: [...groups.map(({ groupId }) => groupId), ...copied],
    otherTopics: selected.map(({ name }) => name).filter((name) => !names.has(name)),
    pausedTopics: pairs.filter(({ source }) => isScheduleTopic(source)).map(({ name }) => name),
    leftOut: [...leftOut],
  }
}

function checkPair(pair: TopicPair): void {
  const { name, relation, source, target, settings, sourceId } = pair
  if (relation !== 'promoted') return
  if (settings!.finishedOffsets.length > 0) {
    const command = suggested`rookery configs alter topic ${name} --delete mirror.finished.offsets`
    throw new MirrorError(
      `The move of ${name} is finished. Name only the other topics, or reopen its way back with \`${command}\``,
    )
  }
  if (settings!.source !== sourceId)
    throw new MirrorError(`The cluster of --to has deleted and recreated topic ${name}`)
  if (source.partitionCount < target!.partitionCount) {
    const counts = `${target!.partitionCount} partitions here and ${source.partitionCount} in the cluster of --to`
    throw new MirrorError(`Topic ${name} has ${counts}. Add the missing ones there`)
  }
}

/** `caughtUpMs` is not later than the promotion. */
function mayLackTombstones({ target, settings }: TopicPair, nowMs: number): boolean {
  const { effective } = target!
  return policiesOf(effective).isCompacted && nowMs - settings!.caughtUpMs > tombstoneLifeMsOf(effective)
}

function lostTombstonesText({ name, source }: TopicPair): string {
  const effect = isScheduleTopic(source)
    ? 'Records that were delivered or cancelled here may be pending in the former cluster. Check them before you resume it'
    : 'Keys that were deleted here may still have their old values in the former cluster'
  return `Topic ${name} was promoted more than delete.retention.ms ago, so compaction may have removed tombstones. ${effect}`
}

interface FormerRange extends Range {
  readonly topic: DescribedTopic
}

/** The records of one partition since its promotion, and the offsets that they get in the former cluster. */
class PartitionReturn {
  readonly place: TopicPartition
  readonly movedCommits = new Map<Commit, Offset>()
  records = 0
  /** Those that only the former cluster has. */
  readonly kept: KeptRecords
  differsFrom: Offset | null = null
  readonly #here: Range
  /** The former cluster's end, once all is written. */
  formerEndOffset: Offset | undefined
  readonly #there: FormerRange
  /** Commits beyond the records that have their new offsets, the lowest last. */
  readonly #waiting: Commit[]
  #nextOffset: Offset

  constructor(
    place: TopicPartition,
    promotedOffset: Offset,
    here: Range,
    there: FormerRange,
    commits: readonly Commit[],
  ) {
    this.place = place
    this.#here = here
    this.kept = new KeptRecords(policiesOf(there.topic.effective).isCompacted)
    this.#there = there
    this.#nextOffset = here.from
    for (const commit of commits) if (commit.offset <= promotedOffset) this.movedCommits.set(commit, commit.offset)
    this.#waiting = commits.filter(({ offset }) => offset > promotedOffset).sort((a, b) => b.offset - a.offset)
  }

  get offsetsLeft(): number {
    return this.#here.end - this.#nextOffset
  }

  /** Passes over the records that the former cluster has already. Throws if it has others, unless `keepsLate`. */
  async compare(keepsLate: boolean): Promise<void> {
    const ours = recordsIn(this.place, this.#here)
    let record: FetchedRecord | undefined
    for await (const theirs of recordsIn(this.place, this.#there)) {
      record ??= (await ours.next()).value
      for (; record !== undefined && this.kept.covers(record); record = (await ours.next()).value)
        this.#nextOffset = record.offset + 1
      const hasOtherTime = keepsLate && !theirs.hasLogAppendTime && theirs.timestamp !== record?.timestamp
      if (record !== undefined && hasSameContent(record, theirs) && !hasOtherTime) {
        this.#note(record, theirs.offset)
        record = undefined
      } else if (keepsLate && this.place.topic !== schemasTopic) this.kept.add(theirs)
      else {
        const remedy =
          this.place.topic === schemasTopic
            ? 'Their schema ids may collide, so name only the other topics'
            : "--keep-late puts this cluster's records after it"
        const where = `${partitionName(this.place)} has a record at offset ${theirs.offset} in the cluster of --to`
        throw new MirrorError(`${where} that this cluster lacks. Both were written after the promotion. ${remedy}`)
      }
    }
  }

  async write(onProgress: () => void): Promise<void> {
    const { partition } = this.place
    let producer: TopicWriter | undefined
    let offset = this.#there.end
    for await (const record of recordsIn(this.place, { ...this.#here, from: this.#nextOffset })) {
      if (this.kept.covers(record)) continue
      producer ??= await writerOf(this.#there.cluster, this.#there.topic)
      producer.add(isScheduleTopic(this.#there.topic) ? withDueTime(record) : record, partition)
      this.#note(record, offset++)
      if (producer.pendingBytes < flushBytes) continue
      await flush(producer)
      onProgress()
    }
    if (producer !== undefined) await flush(producer)
    if (producer !== undefined && producer.produced[0]!.lastOffset !== offset - 1) {
      throw new MirrorError(`Another producer writes to ${partitionName(this.place)} in the cluster of --to`)
    }
    this.#nextOffset = this.#here.end
    this.formerEndOffset = offset
    for (const commit of this.#waiting.splice(0)) this.movedCommits.set(commit, offset)
  }

  #note({ offset }: FetchedRecord, formerOffset: Offset): void {
    while ((this.#waiting.at(-1)?.offset ?? Number.POSITIVE_INFINITY) <= offset) {
      this.movedCommits.set(this.#waiting.pop()!, formerOffset)
    }
    if (offset !== formerOffset) this.differsFrom ??= offset
    this.records++
    this.#nextOffset = offset + 1
  }
}
