import { createHash } from 'node:crypto'
import type { GroupCoordinator, GroupState, GroupType } from '../../broker/coordinators/group/index.ts'
import type { NodeView } from '../../broker/node/index.ts'
import type { MetadataImage } from '../../control-plane/metadata/index.ts'
import { zeroUuid } from '../../foundation/base/index.ts'
import type { Pacer } from '../../foundation/platform/index.ts'
import type { Ends } from './end-offsets.ts'
import { maxNamedRows } from './partition-census.ts'
import { labelPair, partitionLabelText, type Row } from './text-format.ts'

interface OffsetRow extends Row {
  readonly offset: number
  /** Undefined if the end of the partition is unknown. */
  readonly lag: number | undefined
}

/** The committed offsets of one group in one topic. */
interface Commits {
  readonly pairs: string
  readonly ends: ReadonlyMap<number, number | undefined>
  readonly partitions: number[]
  readonly offsets: number[]
}

type CountedGroup = ReturnType<GroupCoordinator['groups']> extends Iterable<infer Each> ? Each : never

const maxGroupIdLength = 255
/** Consumer groups without members that get series. */
const maxIdleGroups = 5000

/** The groups that this broker coordinates, and their lag. Call `take`, fill in `ends`, then call `computeLag`. */
export class GroupCensus {
  readonly states: Record<GroupState, number> = {
    Empty: 0,
    PreparingRebalance: 0,
    CompletingRebalance: 0,
    Assigning: 0,
    Reconciling: 0,
    Stable: 0,
    Dead: 0,
  }
  readonly groups: (Row & { readonly members: number })[] = []
  readonly shareGroups: (Row & { readonly groupId: string; readonly value: number })[] = []
  readonly byPartition: OffsetRow[] = []
  readonly byTopic: OffsetRow[] = []
  readonly ends: Ends = new Map()
  groupCount = 0
  offsetCount = 0
  unknownLags = 0
  omittedGroups = 0
  omittedOffsets = 0
  #listedOffsetCount = 0
  readonly #commits: Commits[] = []
  readonly #counts: Record<GroupType, Partial<Record<GroupState, number>>> = { classic: {}, consumer: {}, share: {} }

  /** The groups of a type, in one state or in all. */
  countOf(type: GroupType, state?: GroupState): number {
    const counts = this.#counts[type]
    return state === undefined ? Object.values(counts).reduce((sum, count) => sum + count, 0) : (counts[state] ?? 0)
  }

  /** Copies the offsets. The ends are read afterwards, so that no offset is newer than its end. */
  async take(node: NodeView, image: MetadataImage, speaksForCluster: boolean, pacer: Pacer): Promise<void> {
    const idle: { readonly group: CountedGroup; readonly committedMs: number }[] = []
    for (const group of node.instruments.groups?.groups() ?? []) {
      if (pacer.isSpent) await pacer.nextTurn()
      const { type, state, members, offsets } = group
      this.groupCount++
      this.states[state]++
      this.#counts[type][state] = this.countOf(type, state) + 1
      this.offsetCount += offsets.size
      if (!speaksForCluster) continue
      if (members.size > 0 || type === 'share') await this.#list(group, image, pacer)
      else idle.push({ group, committedMs: offsets.lastCommitMs })
    }
    // One-off group ids gather for a year. The lag that matters is that of a consumer which has stopped lately.
    if (idle.length > maxIdleGroups) idle.sort((left, right) => right.committedMs - left.committedMs)
    this.omittedGroups += idle.splice(maxIdleGroups).length
    for (const { group } of idle) await this.#list(group, image, pacer)
  }

  async #list({ groupId, type, members, offsets }: CountedGroup, image: MetadataImage, pacer: Pacer): Promise<void> {
    if (pacer.isSpent) await pacer.nextTurn()
    const rowCount = this.groups.length + this.shareGroups.length
    const isFull = rowCount >= maxNamedRows || this.#commits.length + offsets.byTopic.size > maxNamedRows
    if (isFull) this.omittedGroups++
    if (isFull && members.size === 0) return
    if (type === 'share') {
      const labels = `{${labelPair('sharegroup', shortened(groupId))}} `
      this.shareGroups.push({ labels, groupId, value: members.size })
      return
    }
    const pair = labelPair('consumergroup', shortened(groupId))
    this.groups.push({ labels: `{${pair}} `, members: members.size })
    if (isFull) return
    this.#listedOffsetCount += offsets.size
    for (const [name, committed] of offsets.byTopic) {
      const topic = image.topics.byName(name)
      if (topic === undefined) continue
      const ends = this.ends.getOrInsertComputed(topic, () => new Map())
      const commits: Commits = { pairs: `${pair},${labelPair('topic', name)}`, ends, partitions: [], offsets: [] }
      const zeros = offsets.impliedZerosOf(topic).map((each) => [each, { offset: 0, topicId: zeroUuid }] as const)
      for (const [partition, { offset, topicId }] of [...committed, ...zeros]) {
        if (pacer.isSpent) await pacer.nextTurn()
        const isOfTopic = (topicId === zeroUuid || topicId === topic.topicId) && partition in topic.partitions
        if (offset < 0 || !isOfTopic) continue
        ends.set(partition, undefined)
        commits.partitions.push(partition)
        commits.offsets.push(offset)
      }
      if (commits.offsets.length > 0) this.#commits.push(commits)
    }
  }

  async computeLag(maxPartitions: number, pacer: Pacer): Promise<void> {
    for (const { pairs, ends, partitions, offsets } of this.#commits.splice(0)) {
      let offsetSum = 0
      let lagSum: number | undefined
      for (const [index, partition] of partitions.entries()) {
        if (pacer.isSpent) await pacer.nextTurn()
        const offset = offsets[index]!
        const end = ends.get(partition)
        const lag = end === undefined ? undefined : Math.max(0, end - offset)
        offsetSum += offset
        if (lag === undefined) this.unknownLags++
        else lagSum = (lagSum ?? 0) + lag
        if (this.#listedOffsetCount > maxPartitions) this.omittedOffsets++
        else this.byPartition.push({ labels: partitionLabelText(pairs, partition), offset, lag })
      }
      this.byTopic.push({ labels: `{${pairs}} `, offset: offsetSum, lag: lagSum })
    }
  }
}

/** A group id may have 32 kB. The digest keeps long ids apart. */
export function shortened(groupId: string): string {
  if (groupId.length <= maxGroupIdLength) return groupId
  // A slice would keep the whole id in memory.
  const start = structuredClone(groupId.slice(0, maxGroupIdLength))
  return `${start}~${createHash('sha256').update(groupId).digest('hex').slice(0, 16)}`
}
