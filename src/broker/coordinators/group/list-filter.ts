import type { ListedGroup, ListGroupsRequest } from './types.ts'

export interface ListFilter {
  readonly topic: ListGroupsRequest['topic']
  isWanted(group: Pick<ListedGroup, 'state' | 'type'>): boolean
}

/** Every state and type is shorter. Very long texts in a Set would take quadratic time (see `foundation/base/json-key.ts`). */
const maxTextLength = 64

/** A request may hold megabytes of filters, so one result serves all partitions of `__consumer_offsets`. */
export function listFilterOf({ states, types, topic }: ListGroupsRequest): ListFilter {
  const [hasState, hasType] = [matcherOf(states), matcherOf(types)]
  return { topic, isWanted: ({ state, type }) => hasState(state) && hasType(type) }
}

function matcherOf(texts: readonly string[]): (name: string) => boolean {
  const wanted = new Set(texts.map((text) => text.slice(0, maxTextLength).toLowerCase()))
  return (name) => wanted.size === 0 || wanted.has(name.toLowerCase())
}
