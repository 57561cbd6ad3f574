import type { Uuid } from '../../../foundation/base/index.ts'
import type { GroupSettingsOf } from '../../../foundation/config/index.ts'

export interface GroupTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: { readonly length: number }
}

/** An immutable view of the cluster's topics. Each change makes a new one, so a group can compare it by identity. */
export interface GroupTopics {
  byName(name: string): GroupTopic | undefined
  byId(topicId: Uuid): GroupTopic | undefined
  all(): Iterable<GroupTopic>
}

/** The cluster's current metadata, for groups that the broker assigns. Each call is cheap. */
export interface GroupContext {
  topics(): GroupTopics
  /** 'lost': the metadata lacks the topic, and shows no deletion. Without this method, every topic counts as existing. */
  fateOf?(topicId: Uuid): 'exists' | 'deleted' | 'lost'
  /** 0 if the feature is off. */
  featureLevel(feature: string): number
  readonly settingsOf: GroupSettingsOf
  /** Monotonic time that a manual clock does not stop. A join must not wait for a test to advance the clock. */
  platformMs(): number
}

/** A cluster without topics and features. It serves only classic groups. */
export const classicOnly: GroupContext = {
  topics: () => noTopics,
  featureLevel: () => 0,
  platformMs: () => 0,
  settingsOf: () => {
    throw new Error('Classic groups have no group settings')
  },
}

const noTopics: GroupTopics = { byName: () => undefined, byId: () => undefined, all: () => [] }
