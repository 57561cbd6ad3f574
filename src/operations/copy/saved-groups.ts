/** Gives the target the groups that a backup or a former cluster's logs have. */

import type { Cluster, Commit } from '../../client/engine/index.ts'
import { type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { MirrorError } from './errors.ts'
import { type CopiedGroups, GroupCopier, joinGroups } from './group-offsets.ts'
import { sameOffsets } from './position-map.ts'
import { activeShareGroups, ShareGroupCopier, type SharePosition } from './share-groups.ts'

export interface SavedGroups {
  readonly groups: readonly { readonly groupId: string; readonly commits: readonly Commit[] }[]
  readonly shareGroups: readonly { readonly groupId: string; readonly positions: readonly SharePosition[] }[]
}

/** A share group with members cannot be moved, and its members may have begun at the end, after the open jobs. */
export async function checkNoWorkers(
  target: Cluster,
  { shareGroups }: Pick<SavedGroups, 'shareGroups'>,
  topics: ReadonlySet<string>,
): Promise<void> {
  const needed = shareGroups.filter(({ positions }) => positions.some(({ topic }) => topics.has(topic)))
  if (needed.length === 0) return
  const active = await activeShareGroups(target)
  const busy = needed.find(({ groupId }) => active.has(groupId))
  if (busy === undefined) return
  throw new MirrorError(
    `Share group ${busy.groupId} has members here, so its open jobs would be lost. Stop them, and run this again`,
  )
}

/** `ends` has the restored partitions, by `partitionName`. With `adopts`, a consumer group may have had members in the target. */
export async function restoreGroups(
  target: Cluster,
  saved: SavedGroups,
  ends: ReadonlyMap<string, Offset>,
  onLeftOut: (text: string) => void,
  { adopts = false } = {},
): Promise<CopiedGroups> {
  const map = sameOffsets((topicPartition) => ends.get(partitionName(topicPartition)))
  const isRestored = (topicPartition: TopicPartition) => ends.has(partitionName(topicPartition))
  const consumers = saved.groups.filter(({ commits }) => commits.some(isRestored))
  const shared = saved.shareGroups.filter(({ positions }) => positions.some(isRestored))
  const shareGroups = await new ShareGroupCopier(target, onLeftOut).copy(shared, map)
  // Workers may have started while the records were written.
  const refused = shared.filter(({ groupId }) => shareGroups.leftAlone.includes(groupId))
  const topics = new Set(refused.flatMap(({ positions }) => positions.map(({ topic }) => topic)))
  await checkNoWorkers(target, { shareGroups: refused }, topics)
  return joinGroups(await new GroupCopier(target, adopts).copy(consumers, map), shareGroups)
}
