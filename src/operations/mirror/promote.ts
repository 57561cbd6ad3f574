/**
 * Ends a mirror: the copies become ordinary topics, which applications can write to.
 *
 * Opening the copies as soon as the lag is 0 would lose records. Say that the target has caught up at offset 1,000, and a last
 * producer then writes offset 1,000 in the source. Once the copy is open, that offset goes to another record, and the source's
 * record can never be copied. A consumer that commits in the source after its group was copied would likewise read records
 * twice.
 *
 * So `promote` works in this order:
 *
 * 1. It catches up, and marks the copies as promoting. The target now holds back the applications that arrive early.
 * 2. It pauses the source's scheduled deliveries, and waits until the source's producers and groups have left.
 * 3. It copies the remaining records, and then the groups' offsets.
 * 4. It looks at the source once more. If an end offset, the set of topics or a partition count has changed, or a group has
 * members again, it starts over.
 * 5. It opens the copies, and names everything that the source has and the target lacks.
 *
 * `copyOnce` takes a copy of a source that keeps running. `forcePromotion` is for a source that is gone, and opens the copies
 * as they are.
 */

import type { Cluster } from '../../client/engine/index.ts'
import { RequestRefusedError, UnknownTopicError } from '../../client/engine/index.ts'
import { partitionName, suggested } from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import type { CopiedGroups } from '../copy/index.ts'
import {
  activeShareGroups,
  type DescribedTopic,
  describeTopics,
  endOffsets,
  firstDifference,
  isScheduleTopic,
  MirrorError,
  mirrorSettingsOf,
  type Opened,
  openCopies,
  pausedKey,
  pauseSchedules,
  resumeCommand,
  selectorOf,
  setMirrorState,
  targetsOf,
  topicPartitionsOf,
  waitUntilQuiet,
} from '../copy/index.ts'
import { defaultFindings } from './defaults.ts'
import { type Finding, findingText, refuseProblems, warning } from './finding.ts'
import { partitionsLackingKeys } from './ledger.ts'
import { LiveGroups } from './live-groups.ts'
import type { Mirror } from './mirror.ts'
import { clusterFindings } from './permissions.ts'
import { type Clusters, isFollowing } from './plan.ts'
import { expiredCopyFindings, queuePartFindings } from './summary.ts'
import { producerFindings } from './writers.ts'

export interface Promotion extends Opened {
  /** Null if the source was not asked. */
  readonly groups: CopiedGroups | null
  /** Sentences that name what else the source has and the target lacks. */
  readonly leftOut: readonly string[]
  /** The same as data. */
  readonly findings: readonly Finding[]
}

interface PromoteOptions extends Clusters {
  /** Groups of the source whose members are not waited for. */
  readonly ignoredGroups?: readonly string[] | undefined
  readonly skipsDeleted?: boolean | undefined
}

const pollMs = 200

/** Waits until the applications have left the source, copies the rest, and opens the topics. */
export async function promote(
  mirror: Mirror,
  clusters: PromoteOptions,
  onBusy: (reason: string) => void,
): Promise<Promotion> {
  const wait = (reason: string): void => {
    mirror.follower.requireRunning()
    onBusy(reason)
  }
  await clusters.source.confirmView()
  mirror.report(await producerFindings(clusters.source, mirror.pairs.filter(isFollowing)))
  const groups = await mirror.follower.whileRunning(async () => {
    for (;;) {
      try {
        const copied = await copyRest(mirror, clusters, wait)
        if (copied !== undefined) return copied
      } catch (error) {
        if (!(error instanceof UnknownTopicError)) throw error
        wait('The source is deleting a topic')
        await mirror.sync()
      }
    }
  })
  // Such a copy would hold back its producers for ever.
  const abandoned = mirror.orphans.filter((topic) => mirrorSettingsOf(topic)!.state === 'promoting')
  await setMirrorState(
    clusters.target,
    abandoned.map(({ name }) => name),
    'following',
  )
  const findings = await leftOutOf(mirror, clusters)
  return { ...(await closeAll(mirror, clusters.target)), groups, leftOut: findings.map(findingText), findings }
}

/** Undefined if the source has changed meanwhile. */
async function copyRest(
  mirror: Mirror,
  { source, target, ignoredGroups, skipsDeleted }: PromoteOptions,
  wait: (reason: string) => void,
): Promise<CopiedGroups | undefined> {
  const layout = checkedLayoutOf(mirror)
  const pairs = mirror.pairs.filter(isFollowing)
  if (pairs.length === 0) return { copied: [], leftAlone: [] }
  const topicPartitions = topicPartitionsOf(pairs.map((pair) => pair.source))
  const isUnchanged = async () => {
    await mirror.sync()
    return checkedLayoutOf(mirror) === layout
  }
  const requireWhole = async () => {
    if (skipsDeleted !== true) refuseProblems(await expiredCopyFindings({ source, target }, pairs))
  }
  await mirror.follower.catchUp(await endOffsets(source, topicPartitions))
  await requireWhole()
  // The target holds back only the members of groups that it knows.
  await mirror.copyGroups(await mirror.readGroups(), 'settings')
  const names = pairs.map(({ name }) => name)
  await setMirrorState(target, names, 'promoting')
  await target.retrying(async () => {
    const { topics } = await describeTopics(target, (name) => names.includes(name))
    const late = topics.find((topic) => mirrorSettingsOf(topic)?.state === 'following')
    if (late !== undefined) throw new RequestRefusedError(`Topic ${late.name}`, ErrorCode.LEADER_NOT_AVAILABLE)
  })
  for (const name of await pauseSchedules(
    source,
    pairs.map((pair) => pair.source),
    'the source',
  )) {
    mirror.notify(
      `The source delivers no more records of ${name}, unless a tool removes ${pausedKey} there. If you give up the promotion, run there: ${resumeCommand(name)}`,
    )
  }
  const live = new LiveGroups(source, new Set(names), ignoredGroups)
  const ends = await waitUntilQuiet(source, topicPartitions, live.reason, wait)
  if (!(await isUnchanged())) return undefined
  await mirror.follower.catchUp(ends)
  const groups = await mirror.readGroups(true)
  // Workers that came before the promotion may have begun after the open jobs, and their group cannot be moved.
  for (; groups.shared.length > 0; await pause(target.platform.timers, pollMs, { keepsAlive: true })) {
    const active = await activeShareGroups(target)
    const early = groups.shared.find(({ groupId }) => active.has(groupId))
    if (early === undefined) break
    wait(`Share group ${early.groupId} has members in the target, which must be restarted`)
  }
  const copied = await mirror.copyGroups(groups, 'final')
  if (!(await isUnchanged()) || (await live.reason()) !== undefined) return undefined
  await requireWhole()
  return firstDifference(ends, await endOffsets(source, topicPartitions)) === undefined ? copied : undefined
}

/** The source's topics that are being copied, with their partitions. Throws if a selected topic cannot be copied. */
function checkedLayoutOf(mirror: Mirror): string {
  const recreated = mirror.pairs.find(({ relation }) => relation === 'recreated')
  if (recreated !== undefined) throw new MirrorError(`Topic ${recreated.name} is no copy of the source's topic`)
  for (const reason of mirror.blocked.values()) throw new MirrorError(reason)
  const open = mirror.pairs.filter(({ relation }) => relation !== 'promoted' && relation !== 'closing')
  return JSON.stringify(
    open.map(({ sourceId, source, target }) => [sourceId, source.partitionCount, target?.partitionCount]),
  )
}

/**
 * Copies the records that the source has now, and opens the topics. The source's applications keep running. The topics in
 * `unfinishedTopics` may lack keys, and stay closed, so that another call can go on with them.
 */
export async function copyOnce(
  mirror: Mirror,
  clusters: Clusters,
): Promise<Promotion & { readonly unfinishedTopics: readonly string[] }> {
  const unfinished = new Map<string, string>()
  const catchUp = async (topics: readonly DescribedTopic[]) => {
    const ends = await endOffsets(clusters.source, topicPartitionsOf(topics))
    for (const [name, reason] of (await mirror.follower.catchUpWhole(ends, ['stopped'])).failed)
      unfinished.set(name, reason)
  }
  const groups = await mirror.follower.whileRunning(async () => {
    await mirror.sync()
    // Before the ends, so that the output of each consumed record is copied too.
    const read = await mirror.readGroups()
    const topics = mirror.pairs.filter(isFollowing).map((pair) => pair.source)
    await catchUp(topics)
    // The targets come last, so that they have the delivery of each record that a schedule's copy has deleted.
    const schedules = topics.filter(isScheduleTopic)
    mirror.follower.freeze(new Set(schedules.map(({ name }) => name)))
    const targets = targetsOf(schedules, topics).filter((topic) => !isScheduleTopic(topic))
    if (targets.length > 0) await catchUp(targets)
    return await mirror.copyGroups(read, 'settings')
  })
  const findings = await leftOutOf(mirror, clusters)
  const closed = [...unfinished].map(
    ([name, reason]) => `Topic ${name} is unfinished, and stays read-only until this command succeeds. ${reason}`,
  )
  const leftOut = [...closed, ...mirror.blocked.values(), ...findings.map(findingText)]
  const unfinishedTopics = [...unfinished.keys()]
  const opened = await closeAll(mirror, clusters.target, 'pause-schedules', unfinishedTopics)
  return { ...opened, groups, leftOut, findings, unfinishedTopics }
}

async function leftOutOf(mirror: Mirror, clusters: Clusters): Promise<Finding[]> {
  const late = mirror.pairs.some(({ relation }) => relation === 'promoted')
  return [
    ...(await defaultFindings(clusters, mirror.pairs)),
    ...mirror.orphans.map(({ name }) =>
      warning(
        'topic',
        name,
        `The source has deleted ${name}`,
        `\`${suggested`rookery mirror promote --force ${name}`}\` opens its copy`,
      ),
    ),
    ...(late
      ? [
          warning(
            'producer',
            'source',
            'The source may have been written after an earlier promotion',
            '`rookery mirror status` shows that',
          ),
        ]
      : []),
    ...(mirror.selectsAll ? [] : await queuePartFindings(clusters, mirror.pairs)),
    ...(await clusterFindings(clusters)),
  ]
}

/** Opens the selected copies as they are, without the source. */
export async function forcePromotion(target: Cluster, patterns: readonly string[]): Promise<Promotion> {
  await target.tryConfirmView()
  const { topics } = await describeTopics(target, selectorOf(patterns))
  const copies = topics.filter((topic) => mirrorSettingsOf(topic) !== undefined)
  const unknown = patterns.find((name) => !name.includes('*') && !copies.some((topic) => topic.name === name))
  if (unknown !== undefined) throw new MirrorError(`This cluster has no mirrored topic ${unknown}`)
  if (copies.length === 0) throw new MirrorError('This cluster has no such mirrored topics')
  // A running mirror may add a note until it is fenced, and the promotion then removes the notes.
  const open = copies.filter((topic) => mirrorSettingsOf(topic)!.state !== 'promoted').map(({ name }) => name)
  await setMirrorState(target, open, 'closing')
  const noted = new Map(
    (await describeTopics(target, (name) => open.includes(name))).topics.map((each) => [each.name, each]),
  )
  const findings = copies.flatMap((topic) => lackingKeysFindings(noted.get(topic.name) ?? topic))
  const opened = await openCopies(target, copies, 'pause-schedules')
  return { ...opened, groups: null, leftOut: findings.map(findingText), findings }
}

function lackingKeysFindings(copy: DescribedTopic): Finding[] {
  const names = partitionsLackingKeys(copy).map((partition) => partitionName(copy.name, partition))
  if (names.length === 0) return []
  const effect = `Keys may be missing in ${names.join(', ')}, also old ones, because compaction in the source was ahead of the mirror`
  return [warning('topic', copy.name, effect, 'Write the current values again, or restore the topic from a backup')]
}

async function closeAll(
  mirror: Mirror,
  target: Cluster,
  mode?: 'pause-schedules',
  unfinished: readonly string[] = [],
): Promise<Opened> {
  const pairs = mirror.pairs.filter(
    (pair) => (isFollowing(pair) || pair.relation === 'closing') && !unfinished.includes(pair.name),
  )
  const ids = new Set(pairs.map((pair) => pair.target!.topicId))
  const names = new Set(pairs.map(({ name }) => name))
  // The mirror has changed their settings since it last looked.
  const { topics } = await describeTopics(target, (name) => names.has(name))
  const gone = pairs.find(({ name }) => !topics.some((topic) => topic.name === name && ids.has(topic.topicId)))
  if (gone !== undefined) throw new MirrorError(`The copy of ${gone.name} was deleted meanwhile. Run this again`)
  return await openCopies(target, topics, mode)
}
