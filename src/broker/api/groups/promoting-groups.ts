import type { ConfigsImage, MetadataImage } from '../../../control-plane/metadata/index.ts'
import { isPromotingTopic } from '../../../foundation/config/index.ts'
import type { ApiServices } from '../services.ts'

const promotingTopics = new WeakMap<ConfigsImage, ReadonlySet<string>>()

/**
 * A promotion commits the last offsets of the source's groups here. A member that joined before that would read records
 * again, and would keep the offsets from being committed. So a new member waits while a topic of its group is promoted.
 *
 * Undefined if no topic is being promoted, so that a join keeps its turn.
 */
export function awaitsPromotion(groupId: string, services: ApiServices): Promise<boolean> | undefined {
  const topics = promotingIn(services.coordination.image)
  if (topics.size === 0) return undefined
  return services.groups
    .offsetFetch([{ groupId, topics: null, mayBeStale: true }])
    .then(([fetched]) => fetched?.ok === true && fetched.topics.some(({ topic }) => topics.has(topic)))
}

/** A share group's start offsets cannot be set while it has members, so a new member waits for its topics too. */
export function isBeingPromoted(names: readonly string[], services: ApiServices): boolean {
  const topics = promotingIn(services.coordination.image)
  return names.some((name) => topics.has(name))
}

function promotingIn({ topics, configs }: MetadataImage): ReadonlySet<string> {
  let names = promotingTopics.get(configs)
  if (names === undefined) {
    names = new Set(
      [...topics.all()].map(({ name }) => name).filter((name) => isPromotingTopic(configs.of('topic', name))),
    )
    promotingTopics.set(configs, names)
  }
  return names
}
