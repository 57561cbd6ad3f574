/**
 * A topic that is filled again under its old id still has its groups' offsets. Such an offset may lie beyond the new end, so
 * that the group would skip new records. It may also name a leader epoch, while the copied records have a newer one, so that
 * a consumer would take the log for truncated.
 */

import {
  type Cluster,
  type Commit,
  type CommittedOffset,
  commitOffsets,
  earliest,
  fetchCommitted,
  listOffsets,
} from '../../client/engine/index.ts'
import { type Offset, partitionName } from '../../foundation/base/index.ts'
import { BatchView } from '../../foundation/protocol/index.ts'
import { MirrorError } from './errors.ts'
import { forEachGroup, listingFor } from './group-offsets.ts'
import { batchAt } from './raw-fetch.ts'

/** Commits those offsets again: without an epoch, and no later than `ends`. Throws if such a group has members. */
export async function renewOutdatedOffsets(
  target: Cluster,
  topics: ReadonlySet<string>,
  ends: ReadonlyMap<string, Offset>,
): Promise<void> {
  if (topics.size === 0) return
  const outdated = new Map<string, Commit[]>()
  // A user who may list all groups need not be allowed to describe those of other teams.
  await forEachGroup(await listingFor(target), 'consumer', { onDenied: () => undefined }, async (groupId) => {
    const commits: Commit[] = []
    for (const committed of await fetchCommitted(target, groupId, false, topics)) {
      const { topic, partition, committedOffset, metadata } = committed
      const endOffset = ends.get(partitionName(committed))
      if (endOffset !== undefined && (committedOffset > endOffset || (await hasFormerEpoch(target, committed))))
        commits.push({ topic, partition, offset: Math.min(committedOffset, endOffset), metadata })
    }
    if (commits.length > 0) outdated.set(groupId, commits)
  })
  for (const [groupId, commits] of outdated) {
    if (await commitOffsets(target, groupId, commits)) continue
    throw new MirrorError(
      `Group ${groupId} has members, and an offset from before ${partitionName(commits[0]!)} was filled again. Stop them, and run this again`,
    )
  }
}

async function hasFormerEpoch(target: Cluster, committed: CommittedOffset): Promise<boolean> {
  const { topic, partition, committedOffset, committedLeaderEpoch } = committed
  if (committedLeaderEpoch < 0) return false
  const startOffset = (await listOffsets(target, [{ topic, partition }], earliest)).get(partitionName(committed))!
  if (committedOffset <= startOffset) return false
  const last = await target.retrying(() => batchAt(target, { topic, partition, fetchOffset: committedOffset - 1 }))
  return last === undefined || new BatchView(last).leaderEpoch > committedLeaderEpoch
}
