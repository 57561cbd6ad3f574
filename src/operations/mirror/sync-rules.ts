/**
 * Says what a round of the mirror may copy, and what it does with each topic. `Mirror` carries that out.
 *
 * Records are always safe to copy, because any broker serves only committed ones. Everything else can go back in time. Say that an
 * operator revokes an ACL at 10:00, while the broker that the mirror asks has been cut off from its cluster since 9:59. That broker
 * still lists the ACL, and a mirror that believed it would grant the access again in the target. The same holds for a retention
 * that was raised, and for a group's offsets.
 *
 * So each round first finds out how far the source's responses can be trusted, and copies only what `copiedWith` allows for that view.
 * Stopping altogether without a confirmed view would be simpler. But a source that has lost most of its brokers is the very case
 * for which the copy is kept, and its last broker may have records that the target lacks.
 */
import { isFollowing, type Relation, type TopicPair } from './plan.ts'

/**
 *   confirmed     most of the source's brokers have answered, and the mirror asks the one with the newest metadata
 *   in-step       too few have answered, but the broker that is asked has all that the quorum has committed
 *   unconfirmed   neither, so that broker may be cut off
 */
export type SourceView = 'confirmed' | 'in-step' | 'unconfirmed'

/** The kinds of state that are copied beside records, new topics and new partitions. */
interface CopiedKinds {
  /** Topic settings, ACLs and quotas. */
  readonly settings: boolean
  readonly groups: boolean
}

export const copiedWith: Readonly<Record<SourceView, CopiedKinds>> = {
  confirmed: { settings: true, groups: true },
  // A listing of groups needs every broker, and would hold up the next round for the whole timeout.
  'in-step': { settings: true, groups: false },
  unconfirmed: { settings: false, groups: false },
}

/** A look at the topics: the first one, which may still refuse the whole command, or a later one. */
export interface Look {
  readonly isStart: boolean
  /** False with an unconfirmed view. */
  readonly copiesSettings: boolean
}

/**
 *   fail             the command ends before it has changed anything
 *   block            the topic is reported and not copied, and the others go on
 *   ensure           the copy is created, or gets the source's partitions and settings
 *   add-partitions   the copy gets only the partitions that it lacks
 *   leave            the copy stays as it is
 */
export type TopicAction = 'fail' | 'block' | 'ensure' | 'add-partitions' | 'leave'

interface TopicFacts extends Look {
  readonly pair: TopicPair
  /** The target has something under this name that the mirror must not write to. */
  readonly hasConflict: boolean
}

const afterPromotion: readonly Relation[] = ['closing', 'promoted']

/** The first row that applies decides. */
const topicRules: readonly (readonly [applies: (facts: TopicFacts) => boolean, action: TopicAction])[] = [
  // The operator is watching the start, and has probably named the wrong target.
  [({ hasConflict, isStart, pair }) => hasConflict && isStart && pair.relation === 'unrelated', 'fail'],
  [({ hasConflict }) => hasConflict, 'block'],
  // A topic never loses partitions, so even an old view is right about new ones.
  [({ copiesSettings, pair }) => !copiesSettings && isFollowing(pair) && lacksPartitions(pair), 'add-partitions'],
  [({ copiesSettings, pair }) => !copiesSettings && isFollowing(pair), 'leave'],
  // The copy belongs to the promotion, and then to the applications.
  [({ pair }) => afterPromotion.includes(pair.relation), 'leave'],
]

export function actionFor(facts: TopicFacts): TopicAction {
  return topicRules.find(([applies]) => applies(facts))?.[1] ?? 'ensure'
}

/** For a pair whose copy exists. */
export function lacksPartitions({ source, target }: TopicPair): boolean {
  return target!.partitionCount < source.partitionCount
}
