import { zeroUuid } from '../../../foundation/base/index.ts'
import type { GroupContext, GroupTopic } from './context.ts'
import type { Effects } from './effects.ts'
import type { Group } from './group.ts'
import type { GroupTable } from './group-table.ts'
import type { GroupRecord } from './records.ts'
import type { TopicStart } from './topic-start.ts'

/** Partitions that may be empty, and so belong to a group's start. Only their leaders know. */
export interface StartQuestion {
  readonly groupId: string
  readonly topic: GroupTopic
  readonly start: TopicStart
  readonly partitions: readonly number[]
}

/** The rules that take and store a group's `TopicStart`. `StartFinder` calls them in the background. */
export class StartRules {
  readonly #groups: GroupTable
  readonly #context: GroupContext

  constructor(groups: GroupTable, context: GroupContext) {
    this.#groups = groups
    this.#context = context
  }

  /** True if `record`, which was just written, may show that its group reads another topic. */
  isDueAfter(record: GroupRecord): boolean {
    if (record.kind === 'group') return record.value !== null && record.value.members.length > 0
    if (record.kind === 'consumer') return record.part === 'epoch' && record.value !== null
    if (record.kind !== 'offset' || record.value === null) return false
    const group = this.#groups.get(record.groupId)
    const topic = this.#context.topics().byId(record.value.topicId)
    return group?.isEmpty === false && topic !== undefined && group.offsets.startOf(topic)?.isAsked !== true
  }

  /** Gives the group a start in each topic that it reads or has offsets in. */
  begin(groupId: string, effects: Effects): StartQuestion[] {
    const group = this.#groups.touch(groupId)
    if (group === undefined || group.type === 'share') return []
    const { offsets, isEmpty } = group
    const subscribed = group.subscribedTopics()
    const names = new Set([...(subscribed ?? []), ...offsets.byTopic.keys()])
    if (subscribed !== undefined && !isEmpty)
      for (const name of offsets.unstoredTopics) if (!names.has(name)) offsets.dropUnstoredStart(name)
    const questions: StartQuestion[] = []
    for (const name of names) {
      const committed = offsets.byTopic.get(name)
      // The next check for expired offsets may come only after the group has dropped the topic again.
      if (committed !== undefined && subscribed?.has(name) === true) committed.droppedMs = undefined
      const topic = this.#context.topics().byName(name)
      if (topic === undefined || (isEmpty && offsets.storedStartOf(topic) !== undefined)) continue
      const start = offsets.begin(topic)
      if (offsets.storedStartOf(topic) === undefined) this.#store(group, topic, start, effects)
      // A mirror or a restore commits for a group without members, and its partitions begin empty.
      if (isEmpty || start.isAsked) continue
      start.isAsked = true
      const partitions = Array.from({ length: start.partitionCount }, (_, partition) => partition).filter(
        (partition) => !start.precedes(partition) && offsets.get(name, partition) === undefined,
      )
      if (partitions.length > 0) questions.push({ groupId, topic, start, partitions })
    }
    return questions
  }

  /**
   * Adds the partitions that were found empty. A partition that is empty now was empty when the group came, so a late response
   * is right too. Returns false if the question no longer matters.
   */
  addEmpty({ groupId, topic, start }: StartQuestion, empty: readonly number[], effects: Effects): boolean {
    const group = this.#groups.get(groupId)
    if (group?.offsets.startOf(topic) !== start || this.#context.topics().byId(topic.topicId) === undefined)
      return false
    if (empty.length > 0) {
      start.addEmpty(empty)
      this.#store(group, topic, start, effects)
    }
    // The group's next member asks again for the partitions that are left.
    if (group.isEmpty) start.isAsked = false
    return !group.isEmpty
  }

  /** Writes one of the group's offsets again, with the start. Without such an offset, the next commit stores it. */
  #store({ groupId, offsets, pendingOffsets }: Group, topic: GroupTopic, start: TopicStart, effects: Effects): void {
    const { name, topicId } = topic
    for (const [partition, committed] of offsets.byTopic.get(name) ?? []) {
      if (committed.topicId !== topicId && committed.topicId !== zeroUuid) continue
      // A later record would supersede a transaction's offset.
      if (pendingOffsets.has(name, partition)) continue
      const value = { ...committed, topicId, ...start.tags }
      effects.records.push({ kind: 'offset', groupId, topic: name, partition, value })
      effects.isDivisible = true
      return
    }
  }
}
