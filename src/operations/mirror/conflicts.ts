import { endOffsets, findResumePoints, mirrorKeys, TargetLog, topicPartitionsOf } from '../copy/index.ts'
import { type Finding, isProblem, problem } from './finding.ts'
import { lostStateFindings } from './lost-state.ts'
import { type Clusters, followedTopicOf, type TopicPair } from './plan.ts'

interface ConflictOptions extends Clusters {
  readonly adopts?: boolean | undefined
  readonly skipsDeleted?: boolean | undefined
}

/** The reason why the target's topic cannot be a copy of the source's, if any. It only reads. */
export async function conflictOf(options: ConflictOptions, pair: TopicPair): Promise<Finding | undefined> {
  const { source, target, adopts } = options
  const { name, relation, target: copy, settings } = pair
  const anew = `Delete ${name} in the target to copy it anew`
  const conflict = (effect: string, remedy = anew) => problem('topic', name, effect, remedy)
  const lostState = async () => (await lostStateFindings(options, [pair])).find(isProblem)
  if (relation === 'recreated')
    return conflict(
      `The source has deleted and recreated topic ${name}`,
      `The copy may be the last one of the old records. If they are not needed, delete it, and the topic is copied anew`,
    )
  if (relation !== 'unrelated' || copy === undefined) return await lostState()
  if (settings !== undefined && settings.state !== 'promoted') {
    return conflict(
      `Topic ${name} of the target is a copy from another cluster (${mirrorKeys.source}=${settings.source})`,
      'Name only the other topics',
    )
  }
  if (copy.partitionCount > pair.source.partitionCount) {
    return (
      (await lostState()) ??
      conflict(
        `Topic ${name} has ${copy.partitionCount} partitions in the target and ${pair.source.partitionCount} in the source`,
      )
    )
  }
  const topicPartitions = topicPartitionsOf([copy])
  if ([...(await endOffsets(target, topicPartitions)).values()].every((end) => end === 0)) return undefined
  if (adopts !== true) {
    return (
      (await lostState()) ??
      conflict(
        `Topic ${name} of the target has records of its own`,
        `${anew}, or use --adopt if the source continues them`,
      )
    )
  }
  const of = followedTopicOf(pair, options)
  const points = await target.retrying(async () => {
    const found = await findResumePoints(
      source,
      new TargetLog(target, () => undefined),
      topicPartitions.map((topicPartition) => ({ ...topicPartition, of })),
    )
    for (const point of found.values()) if (point instanceof Error) throw point
    return found
  })
  for (const [topicPartition, point] of points)
    if ('reason' in point) return conflict(`${topicPartition} cannot be adopted. ${point.reason}`)
  return undefined
}
