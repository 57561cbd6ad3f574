/** The committed offsets of groups, with their metadata. */

import {
  type Cluster,
  type Commit,
  commitOffsets,
  fetchCommitted,
  fetchCommittedOfMany,
  type GroupListing,
  isPermissionError,
  listAllGroups,
  noFence,
  RequestRefusedError,
  type WriteFence,
} from '../../client/engine/index.ts'
import { forEachBounded } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import type { PositionMap } from './position-map.ts'

export interface GroupCommits {
  readonly groupId: string
  readonly hasMembers: boolean
  readonly commits: readonly Commit[]
}

export interface GroupReading {
  /** Groups that are asked even if the listing lacks them. */
  readonly knownIds?: readonly string[]
  /** Gets each of those that the user may not describe. */
  readonly onDenied?: (groupId: string) => void
  /** Gets a sentence for each other thing that cannot be read. */
  readonly onLeftOut?: (text: string) => void
  /**
   * Gets each partition of `__consumer_offsets` that has no coordinator. The groups of the other partitions are read, and those
   * of `knownIds` only if they are listed. Without this callback, such a partition fails the whole reading.
   */
  readonly onLeaderless?: ((partition: string) => void) | undefined
  /** The groups to read, if the caller has listed them. It is complete if no partition was without a coordinator. */
  readonly listing?: Listing
}

interface Listing {
  readonly groups: readonly GroupListing[]
  readonly isComplete: boolean
}

const maxConcurrentGroups = 16
export const isActive = (state: string): boolean => state !== 'Empty' && state !== 'Dead'

/** The caller's listing, or else a new one. */
export async function listingFor(cluster: Cluster, { listing, onLeaderless }: GroupReading = {}): Promise<Listing> {
  if (listing !== undefined) return listing
  const leaderless: string[] = []
  const groups = await listAllGroups(cluster, onLeaderless && ((partition) => leaderless.push(partition)))
  for (const partition of leaderless) onLeaderless?.(partition)
  return { groups, isComplete: leaderless.length === 0 }
}

export async function forEachGroup(
  { groups, isComplete }: Listing,
  kind: 'consumer' | 'share',
  { knownIds = [], onDenied }: GroupReading = {},
  read: (groupId: string, hasMembers: boolean) => Promise<void>,
): Promise<void> {
  const isOfKind = ({ protocolType }: GroupListing) => (protocolType === 'share') === (kind === 'share')
  const listed = new Map(groups.filter(isOfKind).map((group) => [group.groupId, group]))
  const unlisted = new Set(isComplete ? knownIds : [])
  if (unlisted.size > 0) for (const { groupId } of groups) unlisted.delete(groupId)
  await forEachBounded([...listed.keys(), ...unlisted], maxConcurrentGroups, async (groupId) => {
    const group = listed.get(groupId)
    try {
      await read(groupId, group !== undefined && isActive(group.state))
    } catch (error) {
      if (error instanceof RequestRefusedError && error.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return
      if (onDenied === undefined || !isPermissionError(error)) throw error
      onDenied(groupId)
    }
  })
}

/** The consumer groups that have committed an offset in one of the topics. `requireStable` waits for open transactions. */
export async function readGroups(
  cluster: Cluster,
  topics: ReadonlySet<string>,
  requireStable = false,
  reading?: GroupReading,
): Promise<readonly GroupCommits[]> {
  const groups: GroupCommits[] = []
  const listing = await listingFor(cluster, reading)
  const groupIds = listing.groups.flatMap(({ groupId, protocolType }) => (protocolType === 'share' ? [] : groupId))
  // Fewer groups are asked all at once anyway.
  const isMany = groupIds.length > maxConcurrentGroups
  const fetched = isMany ? await fetchCommittedOfMany(cluster, groupIds, { requireStable, topics }) : undefined
  const read = async (groupId: string, hasMembers: boolean) => {
    const commits = (fetched?.get(groupId) ?? (await fetchCommitted(cluster, groupId, requireStable, topics))).map(
      ({ topic, partition, committedOffset: offset, metadata }) => ({ topic, partition, offset, metadata }),
    )
    if (commits.length > 0) groups.push({ groupId, hasMembers, commits })
  }
  await forEachGroup(listing, 'consumer', reading, read)
  return groups.sort((left, right) => (left.groupId < right.groupId ? -1 : 1))
}

export interface CopiedGroups {
  readonly copied: readonly string[]
  /** Groups that have, or had, members in the target. Their offsets there are their own. */
  readonly leftAlone: readonly string[]
}

export function joinGroups(left: CopiedGroups, right: CopiedGroups): CopiedGroups {
  return { copied: [...left.copied, ...right.copied].sort(), leftAlone: [...left.leftAlone, ...right.leftAlone].sort() }
}

/** Leaves out the partitions that were not copied. */
export function translatedCommits(commits: readonly Commit[], map: PositionMap): Commit[] {
  return commits.flatMap((commit) => {
    const offset = map(commit)?.translate(commit.offset)
    return offset === undefined ? [] : { ...commit, offset }
  })
}

/** An offset expires after 7 days by Kafka's default, so an unchanged one is committed again. */
const recommitAfterMs = 24 * 3_600_000

/** Commits the offsets of another cluster's groups in the target. */
export class GroupCopier {
  readonly #target: Cluster
  readonly #adopts: boolean
  readonly #last = new Map<string, { readonly text: string; readonly atMs: number }>()

  /** `adopts`: a group that had members in the target is copied too, while it has none. */
  constructor(target: Cluster, adopts: boolean) {
    this.#target = target
    this.#adopts = adopts
  }

  async copy(
    groups: readonly Omit<GroupCommits, 'hasMembers'>[],
    map: PositionMap,
    fence: WriteFence = noFence,
  ): Promise<CopiedGroups> {
    const target = this.#target
    if (groups.length === 0) return { copied: [], leftAlone: [] }
    const here = await listAllGroups(target)
    // A group gets its protocol type from its first member. Commits alone leave it empty.
    const used = here.filter(
      ({ state, protocolType }) =>
        isActive(state) || protocolType === 'share' || (protocolType !== '' && !this.#adopts),
    )
    const leftAlone = new Set(used.map(({ groupId }) => groupId))
    const nowMs = target.platform.clock.now()
    await forEachBounded(groups, maxConcurrentGroups, async ({ groupId, commits: all }) => {
      const commits = translatedCommits(all, map)
      const text = JSON.stringify(commits)
      const last = this.#last.get(groupId)
      const isCurrent = last?.text === text && nowMs - last.atMs < recommitAfterMs
      if (leftAlone.has(groupId) || commits.length === 0 || isCurrent) return
      if (await commitOffsets(target, groupId, commits, fence)) this.#last.set(groupId, { text, atMs: nowMs })
      else leftAlone.add(groupId)
    })
    const ids = groups.map(({ groupId }) => groupId)
    const current = new Set(ids)
    for (const id of this.#last.keys()) if (!current.has(id)) this.#last.delete(id)
    return { copied: ids.filter((id) => !leftAlone.has(id)), leftAlone: ids.filter((id) => leftAlone.has(id)) }
  }

  /** The next `copy` commits every offset, since another mirror may have committed older ones. */
  forget(): void {
    this.#last.clear()
  }
}
