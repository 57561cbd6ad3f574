/** The progress of share groups. */

import {
  alterShareOffsets,
  type Cluster,
  expectNoError,
  fetchShareOffsets,
  listAllGroups,
  noFence,
  RequestRefusedError,
  type WriteFence,
} from '../../client/engine/index.ts'
import { forEachBounded, type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { type CopiedGroups, forEachGroup, type GroupReading, isActive, listingFor } from './group-offsets.ts'
import type { PositionMap } from './position-map.ts'
import { acknowledged, type RecordStates, ShareStates } from './share-states.ts'

export interface SharePosition extends TopicPartition {
  /** All records before it are finished. -1 if the group has not read the partition yet. */
  readonly startOffset: Offset
  /** The records from `startOffset` on that are finished or have failed. */
  readonly states: readonly RecordStates[]
}

interface ShareGroup {
  readonly groupId: string
  readonly positions: readonly SharePosition[]
}

const maxConcurrentGroups = 16

/** The share groups that have state in one of the topics. Without `reading` they get only their start offsets. */
export async function readShareGroups(
  cluster: Cluster,
  topics: ReadonlySet<string>,
  reading?: GroupReading,
): Promise<readonly (ShareGroup & { readonly hasMembers: boolean })[]> {
  const groups: (ShareGroup & { readonly hasMembers: boolean })[] = []
  const stored = new ShareStates(cluster)
  await forEachGroup(await listingFor(cluster, reading), 'share', reading, async (groupId, hasMembers) => {
    const offsets = await cluster.retrying(async () => {
      const own = (await fetchShareOffsets(cluster, groupId)).filter(({ topic }) => topics.has(topic))
      const existing = await withoutLostPartitions(cluster, own)
      for (const each of existing) expectNoError(`Offset of group ${groupId} in ${partitionName(each)}`, each.errorCode)
      return existing
    })
    const positions: SharePosition[] = []
    for (const { topic, partition, startOffset, lag } of offsets) {
      const mayHaveStates = reading !== undefined && startOffset !== null && lag !== 0
      const exact = mayHaveStates ? await stored.read(groupId, { topic, partition }) : undefined
      if (exact === null) reading?.onLeftOut?.(inexactText(groupId, 'source'))
      positions.push({ topic, partition, startOffset: startOffset ?? -1, states: [], ...exact })
    }
    if (positions.length === 0) return
    const names = reading === undefined ? [] : [...new Set(positions.map(({ topic }) => topic))]
    const described = names.length === 0 ? [] : (await cluster.retrying(() => cluster.refresh(names))).topics
    const counts = new Map(described.map(({ name, partitions }) => [name!, partitions.length]))
    groups.push({ hasMembers, ...withAddedPartitions({ groupId, positions }, counts) })
  })
  return groups.sort((left, right) => (left.groupId < right.groupId ? -1 : 1))
}

/** After a return to older metadata, a group may have state in partitions that its topic no longer has. */
async function withoutLostPartitions<Each extends TopicPartition & { readonly errorCode: number }>(
  cluster: Cluster,
  offsets: readonly Each[],
): Promise<readonly Each[]> {
  const unknown = offsets.filter(({ errorCode }) => errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  if (unknown.length === 0) return offsets
  const { topics } = await cluster.refresh([...new Set(unknown.map(({ topic }) => topic))])
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))
  return offsets.filter((each) => !unknown.includes(each) || each.partition < (counts.get(each.topic) ?? 0))
}

/**
 * A partition that was added to a group's topic has no state until a worker joins, and then starts at 0. The copy of the group
 * must say so: in the target the topic is new to the group, and such a partition would start at its end. `counts` are by topic.
 */
export function withAddedPartitions(
  { groupId, positions }: ShareGroup,
  counts: ReadonlyMap<string, number>,
): ShareGroup {
  const known = new Set(positions.map((each) => partitionName(each)))
  const added = [...new Set(positions.map(({ topic }) => topic))]
    .flatMap((topic) => Array.from({ length: counts.get(topic) ?? 0 }, (_, partition) => ({ topic, partition })))
    .filter((topicPartition) => !known.has(partitionName(topicPartition)))
  return {
    groupId,
    positions: [...positions, ...added.map((topicPartition) => ({ ...topicPartition, startOffset: 0, states: [] }))],
  }
}

function inexactText(groupId: string, cluster: string): string {
  const effect = 'jobs that were finished after its oldest open one run again'
  return `Share group ${groupId}: ${effect}, since this user lacks ClusterAction in the ${cluster}`
}

/** For partitions that have got their own records back, so that their groups keep their progress. `ends` are by `partitionName`. */
export async function keepShareProgress(
  target: Cluster,
  refilled: readonly TopicPartition[],
  ends: ReadonlyMap<string, Offset>,
  onLeftOut: (text: string) => void,
): Promise<void> {
  if (refilled.length === 0) return
  const names = new Set(refilled.map((each) => partitionName(each)))
  const groups = await readShareGroups(target, new Set(refilled.map(({ topic }) => topic)))
  const stored = new ShareStates(target)
  await forEachBounded(groups, maxConcurrentGroups, async ({ groupId, positions }) => {
    for (const position of positions.filter((each) => names.has(partitionName(each)))) {
      if (await stored.confirmRecords(groupId, position, ends.get(partitionName(position))!)) continue
      return onLeftOut(`Share group ${groupId}: the refilled jobs run again, since this user lacks ClusterAction`)
    }
  })
}

/** The share groups of a cluster that have members. */
export async function activeShareGroups(cluster: Cluster): Promise<ReadonlySet<string>> {
  const active = (await listAllGroups(cluster)).filter((each) => each.protocolType === 'share' && isActive(each.state))
  return new Set(active.map(({ groupId }) => groupId))
}

/** Gives the share groups of the target the progress of another cluster's. */
export class ShareGroupCopier {
  readonly #target: Cluster
  readonly #onLeftOut: (text: string) => void
  /** The position that was written last, by group and `partitionName`. */
  #last = new Map<string, Map<string, string>>()
  /** Groups that were seen with members in the target. */
  readonly #used = new Set<string>()

  constructor(target: Cluster, onLeftOut: (text: string) => void) {
    this.#target = target
    this.#onLeftOut = onLeftOut
  }

  async copy(groups: readonly ShareGroup[], map: PositionMap, fence: WriteFence = noFence): Promise<CopiedGroups> {
    if (groups.length === 0) return { copied: [], leftAlone: [] }
    const ids = groups.map(({ groupId }) => groupId)
    const active = await activeShareGroups(this.#target)
    for (const id of ids) if (active.has(id)) this.#used.add(id)
    this.#last = new Map(ids.map((id) => [id, this.#last.get(id) ?? new Map()]))
    const stored = new ShareStates(this.#target)
    await forEachBounded(groups, maxConcurrentGroups, async ({ groupId, positions }) => {
      const last = this.#last.get(groupId)!
      const changed = positions
        .flatMap((position) => translatedJobs(position, map) ?? [])
        .filter((position) => last.get(partitionName(position)) !== JSON.stringify(position))
      if (this.#used.has(groupId) || changed.length === 0) return
      if (!(await this.#reset(groupId, changed, fence))) return void this.#used.add(groupId)
      for (const position of changed) {
        const isExact = position.states.length === 0 || (await stored.write(groupId, position, fence))
        if (!isExact) this.#onLeftOut(inexactText(groupId, 'target'))
        last.set(partitionName(position), JSON.stringify(position))
      }
    })
    return { copied: ids.filter((id) => !this.#used.has(id)), leftAlone: ids.filter((id) => this.#used.has(id)) }
  }

  /** The next `copy` writes every position of every group that has no members then. */
  forget(): void {
    this.#last.clear()
    this.#used.clear()
  }

  /** False if the group has members, or if its id belongs to a consumer group. */
  async #reset(groupId: string, positions: readonly SharePosition[], fence: WriteFence): Promise<boolean> {
    try {
      const resets = positions.map((each) => ({ ...each, newOffset: each.startOffset }))
      await alterShareOffsets(this.#target, groupId, resets, fence)
      return true
    } catch (error) {
      const taken: readonly number[] = [ErrorCode.NON_EMPTY_GROUP, ErrorCode.GROUP_ID_NOT_FOUND]
      if (error instanceof RequestRefusedError && taken.includes(error.errorCode)) return false
      throw error
    }
  }
}

/** A record counts as finished only if it is the copy of a finished job. Undefined if the partition was not copied. */
export function translatedJobs(position: SharePosition, map: PositionMap): SharePosition | undefined {
  const positions = map(position)
  if (positions === undefined) return undefined
  const startOffset = Math.min(positions.translate(position.startOffset), positions.firstForeignOffset)
  // The start offset waits at a foreign record, so the finished jobs behind that record need states of their own.
  const before = { firstOffset: 0, lastOffset: position.startOffset - 1, deliveryState: acknowledged, deliveryCount: 1 }
  const states = [before, ...position.states]
    .flatMap((each) => positions.translateRange(each).map((range) => ({ ...each, ...range })))
    .filter(({ lastOffset }) => lastOffset >= startOffset)
    .map((each) => ({ ...each, firstOffset: Math.max(each.firstOffset, startOffset) }))
  return { ...position, startOffset, states }
}
