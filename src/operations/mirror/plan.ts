/** Compares the topics of source and target. It changes nothing. */
import { zeroUuid } from '../../base/index.ts'
import type { Cluster } from '../../client/index.ts'
import type { FollowedTopic } from './resume-point.ts'
import {
  type DescribedTopic,
  describeSource,
  describeTopics,
  policiesOf,
  type SourceTopic,
  tombstoneLifeMsOf,
} from './source-topics.ts'
import { type MirrorSettings, mirrorSettingsOf, sourceIdOf } from './target-topics.ts'

/**
 * - `missing`: the target has no such topic.
 * - `unrelated`: its topic is no copy of this one.
 * - `recreated`: it is the copy of an earlier topic of this name.
 */
export type Relation = 'missing' | 'unrelated' | 'recreated' | MirrorSettings['state']

export interface TopicPair {
  readonly name: string
  readonly relation: Relation
  readonly sourceId: string
  readonly source: SourceTopic
  readonly target: DescribedTopic | undefined
  readonly settings: MirrorSettings | undefined
}

export interface Pairs {
  readonly sourceClusterId: string
  readonly targetClusterId: string
  readonly pairs: readonly TopicPair[]
  /** Copies whose topic the source has deleted. They stay. */
  readonly orphans: readonly DescribedTopic[]
}

export async function pairTopics(
  source: Cluster,
  target: Cluster,
  isSelected: (name: string) => boolean,
): Promise<Pairs> {
  const [theirs, ours] = await Promise.all([describeSource(source, isSelected), describeTopics(target, isSelected)])
  const here = new Map(ours.topics.map((topic) => [topic.name, topic]))
  const isOfSource = (settings: MirrorSettings | undefined) => settings?.source.startsWith(`${theirs.clusterId}/`)
  const pairs = theirs.topics.map((topic): TopicPair => {
    const copy = here.get(topic.name)
    here.delete(topic.name)
    const settings = copy && mirrorSettingsOf(copy)
    const sourceId = sourceIdOf(theirs.clusterId, topic)
    let relation: Relation = copy === undefined ? 'missing' : 'unrelated'
    if (settings?.source === sourceId) relation = settings.state
    else if (isOfSource(settings) === true) relation = settings!.state === 'promoted' ? 'promoted' : 'recreated'
    return { name: topic.name, relation, sourceId, source: topic, target: copy, settings }
  })
  const orphans = [...here.values()].filter((topic) => isOfSource(mirrorSettingsOf(topic)))
  return { sourceClusterId: theirs.clusterId, targetClusterId: ours.clusterId, pairs, orphans }
}

export function isFollowing({ relation }: TopicPair): boolean {
  return relation === 'following' || relation === 'promoting'
}

export function followedTopicOf(
  { name, source, target, settings }: TopicPair,
  options: { readonly sinceMs?: number | undefined; readonly skipsDeleted?: boolean | undefined },
): FollowedTopic {
  const { isCompacted } = policiesOf(source.settings)
  return {
    name,
    topicId: source.topicId,
    partitionCount: Math.min(source.partitionCount, target?.partitionCount ?? 0),
    identity: `${source.topicId} ${target?.topicId ?? zeroUuid}`,
    isCompacted,
    tombstoneLifeMs: tombstoneLifeMsOf(source.settings),
    caughtUpMs: settings?.caughtUpMs ?? 0,
    // The old records of a compacted topic are its current state.
    sinceMs: isCompacted ? undefined : options.sinceMs,
    // Kafka Streams deletes the records of a repartition topic as soon as it has processed them.
    skipsDeleted: options.skipsDeleted === true || name.endsWith('-repartition'),
  }
}
