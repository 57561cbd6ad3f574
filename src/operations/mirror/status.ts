import type { Cluster } from '../../client/engine/index.ts'
import { connectionErrorText } from '../../client/engine/index.ts'
import { counted, type Offset, partitionName } from '../../foundation/base/index.ts'
import { isFinishedCopy } from '../../foundation/config/index.ts'
import {
  checkReadable,
  copySelectorOf,
  endOffsets,
  findResumePoints,
  movedEndOf,
  readGroups,
  readShareGroups,
  TargetLog,
  topicPartitionsOf,
} from '../copy/index.ts'
import { adviceFor } from './advice.ts'
import { conflictOf } from './conflicts.ts'
import { type Finding, findingText, isProblem, problem } from './finding.ts'
import { readableStateFindings } from './lost-state.ts'
import { missingUsers } from './permissions.ts'
import { followedTopicOf, isFollowing, pairTopics, type Relation, viewFindings } from './plan.ts'
import { expiredCopyFindings, summarize } from './summary.ts'

interface TopicStatus {
  readonly name: string
  /** `deleted`: the source has no such topic any more. */
  readonly state: Relation | 'deleted'
  /** True after `mirror finish`. The state stays `promoted`. */
  readonly isFinished: boolean
  readonly partitions: number
  /** Offsets of the source that the copy lacks. After a promotion these are writes that came too late. */
  readonly lag: number | null
  readonly skippedSettings: readonly string[]
  /** Sentences. */
  readonly problems: readonly string[]
}

export interface MirrorStatus {
  readonly topics: readonly TopicStatus[]
  readonly groups: readonly {
    readonly groupId: string
    readonly hasMembersInSource: boolean
    readonly hasMembersInTarget: boolean
    /** The sum of the distances by which its offsets in the target are behind those in the source. */
    readonly lag: number
  }[]
  /** The source's SCRAM users that the target lacks; null if that is unknown. */
  readonly missingUsers: readonly string[] | null
  /** Sentences that name the other differences between the clusters. */
  readonly leftOut: readonly string[]
  /** The topics' problems, and then all differences. */
  readonly findings: readonly Finding[]
}

/** Compares both clusters. It needs no running mirror, and changes nothing. */
export async function mirrorStatus(
  source: Cluster,
  target: Cluster,
  patterns: readonly string[],
): Promise<MirrorStatus> {
  const viewWarnings = await viewFindings({ source, target })
  const { pairs, orphans, unselected } = await pairTopics(source, target, copySelectorOf(patterns))
  await checkReadable(
    source,
    patterns.filter((name) => !orphans.some((each) => each.name === name)),
    [],
  )
  const followed = pairs.filter(isFollowing).flatMap((pair) => {
    const of = followedTopicOf(pair, {})
    return topicPartitionsOf([of]).map((topicPartition) => ({ ...topicPartition, of }))
  })
  const points = await findResumePoints(source, new TargetLog(target, () => undefined), followed)
  const sourceEnds = await endOffsets(source, topicPartitionsOf(pairs.map((pair) => pair.source)))
  const clusters = { source, target }
  const reachable = pairs.filter(
    (pair) =>
      !topicPartitionsOf([pair.source]).some(
        (topicPartition) => points.get(partitionName(topicPartition)) instanceof Error,
      ),
  )
  const states = [
    ...(await readableStateFindings(clusters, pairs)),
    ...(await expiredCopyFindings(clusters, reachable)),
  ]
  for (const pair of pairs) if (pair.relation === 'recreated') states.push((await conflictOf(clusters, pair))!)
  const findings: Finding[] = []
  const topics = pairs.map((pair): TopicStatus => {
    const { name, relation, source: topic, settings } = pair
    const problems = states.filter((each) => each.subject === name && isProblem(each))
    const add = (effect: string, remedy: string) => problems.push(problem('topic', name, effect, remedy))
    if (relation === 'closing') add(`The promotion of ${name} is unfinished`, 'Run `mirror promote` again')
    let lag = 0
    for (const topicPartition of topicPartitionsOf([topic])) {
      const point = points.get(partitionName(topicPartition))
      let copied: Offset = settings?.promotedOffsets.length ? movedEndOf(settings, topicPartition.partition) : 0
      if (point instanceof Error)
        add(
          `${partitionName(topicPartition)}: ${connectionErrorText(point)}`,
          'Check both clusters with `rookery doctor`',
        )
      else if (point !== undefined && 'cause' in point)
        add(`${partitionName(topicPartition)} cannot go on. ${point.reason}`, adviceFor(topicPartition, point))
      else if (point !== undefined) copied = point.fetchOffset
      lag += Math.max(0, sourceEnds.get(partitionName(topicPartition))! - copied)
    }
    const isKnown = problems.length === 0 && relation !== 'unrelated'
    if (isKnown && relation === 'promoted' && lag > 0) {
      add(
        `The source has ${counted(lag, 'offset')} of ${name} from after the promotion, which the target lacks`,
        'Unless `mirror back` wrote them, move their producer. `rookery mirror finish --append-late` appends them here',
      )
    }
    findings.push(...problems)
    const { partitionCount: partitions, skippedSettings } = topic
    const isFinished = relation === 'promoted' && isFinishedCopy(pair.target!.own)
    return {
      name,
      state: relation,
      isFinished,
      partitions,
      lag: isKnown ? lag : null,
      skippedSettings,
      problems: problems.map(findingText),
    }
  })
  for (const { name, partitionCount: partitions, own } of orphans) {
    topics.push({
      name,
      state: 'deleted',
      isFinished: isFinishedCopy(own),
      partitions,
      lag: null,
      skippedSettings: [],
      problems: [],
    })
  }
  const differences = [
    ...states.filter((each) => !isProblem(each)),
    ...(await summarize(clusters, { pairs, unselected }, patterns)),
  ]
  return {
    topics,
    groups: await groupsOf(source, target, new Set(pairs.filter(isFollowing).map(({ name }) => name))),
    missingUsers: await missingUsers(clusters),
    leftOut: differences.filter(({ kind }) => !['user', 'producer', 'group'].includes(kind)).map(findingText),
    findings: [...viewWarnings, ...findings, ...differences],
  }
}

async function groupsOf(
  source: Cluster,
  target: Cluster,
  topics: ReadonlySet<string>,
): Promise<MirrorStatus['groups']> {
  const groupsIn = async (cluster: Cluster) => [
    ...(await readGroups(cluster, topics)),
    ...(await readShareGroups(cluster, topics)).map(({ positions, ...group }) => ({
      ...group,
      commits: positions.map((each) => ({ ...each, offset: Math.max(0, each.startOffset) })),
    })),
  ]
  const here = new Map((await groupsIn(target)).map((group) => [group.groupId, group]))
  return (await groupsIn(source)).map(({ groupId, hasMembers, commits }) => {
    const copy = here.get(groupId)
    const copied = new Map(copy?.commits.map((commit) => [partitionName(commit), commit.offset]))
    const lag = commits.reduce(
      (sum, each) => sum + Math.max(0, each.offset - (copied.get(partitionName(each)) ?? 0)),
      0,
    )
    return { groupId, hasMembersInSource: hasMembers, hasMembersInTarget: copy?.hasMembers ?? false, lag }
  })
}
