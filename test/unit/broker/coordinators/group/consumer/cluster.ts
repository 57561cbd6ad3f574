import type { ConsumerGroupConfig } from '../../../../../../src/broker/coordinators/group/consumer/types.ts'
import type { GroupContext, GroupTopic, GroupTopics } from '../../../../../../src/broker/coordinators/group/context.ts'
import type { Uuid } from '../../../../../../src/foundation/base/index.ts'
import { groupSettingsFrom, parseConfig } from '../../../../../../src/foundation/config/index.ts'

export const consumerConfig: ConsumerGroupConfig = {
  isEnabled: true,
  maxSize: 2 ** 31 - 1,
  assignors: ['uniform', 'range'],
  migrationPolicy: 'bidirectional',
  hasDefaultHeartbeatInterval: () => false,
}

const { values } = parseConfig({})
const noOverrides = new Map<string, string>()

/** The id of a topic is its name, padded. */
export const idOf = (name: string) => `${name.padEnd(21, '_')}A` as Uuid

export function topicsOf(partitionCounts: Readonly<Record<string, number>>): GroupTopics {
  const all = Object.entries(partitionCounts).map(
    ([name, length]): GroupTopic => ({ name, topicId: idOf(name), partitions: { length } }),
  )
  const byName = new Map(all.map((topic) => [topic.name, topic]))
  const byId = new Map(all.map((topic) => [topic.topicId, topic]))
  return { byName: (name) => byName.get(name), byId: (topicId) => byId.get(topicId), all: () => all }
}

/** The metadata of a cluster with Kafka's default settings. A test changes its fields. */
export class FakeCluster implements GroupContext {
  level = 1
  realMs = 0
  readonly settingsOf = groupSettingsFrom(
    () => noOverrides,
    () => values,
  )
  #topics: GroupTopics

  constructor(partitionCounts: Readonly<Record<string, number>>) {
    this.#topics = topicsOf(partitionCounts)
  }

  setTopics(partitionCounts: Readonly<Record<string, number>>): void {
    this.#topics = topicsOf(partitionCounts)
  }

  topics(): GroupTopics {
    return this.#topics
  }

  featureLevel(): number {
    return this.level
  }

  platformMs(): number {
    return this.realMs
  }
}
