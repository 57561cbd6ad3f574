import { maxTopicLength } from '../../../foundation/base/index.ts'

/**
 * Leaves out the subscribed names that are too long for a topic. As in Kafka, a member may subscribe to such a name, and it is
 * stored and described. But a Set of all members' very long names would take quadratic time (see `foundation/base/json-key.ts`).
 */
export function possibleTopicsOf(names: readonly string[]): readonly string[] {
  return names.every(isPossible) ? names : names.filter(isPossible)
}

function isPossible(name: string): boolean {
  return name.length <= maxTopicLength
}
