/** The rules that follow from the roles of a topic's keys. `KeyRole` has the table. */
import type { AnyKey } from './keys/keys.ts'
import { topicKeys } from './keys/topic-keys.ts'
import type { TopicOverrides } from './topic-config.ts'

const namesOf = (role: AnyKey['role']): readonly string[] =>
  Object.values<AnyKey>(topicKeys).flatMap((key) => (key.role === role ? key.name : []))

/** The keys in which Rookery keeps its own state. */
export const topicStateKeys: readonly string[] = namesOf('state')
const ownSettingKeys = namesOf('setting')
const { schedulePaused, mirrorPausedSchedule } = topicKeys

/** A broker of 0.9 describes Rookery's own topic settings as read-only, although a user may change them. */
export function isAlterable({ key, readOnly }: { readonly key: string; readonly readOnly: boolean }): boolean {
  return !readOnly || ownSettingKeys.includes(key)
}

/**
 * The part of a topic's settings that outlasts a request that replaces them all. A pause that a move or a restore
 * has set is a part of it, since scheduled records could otherwise be delivered twice.
 */
export function topicStateOf(own: TopicOverrides): TopicOverrides {
  const state = new Map([...own].filter(([key]) => topicStateKeys.includes(key)))
  return state.has(mirrorPausedSchedule.name) && isPaused(own) ? state.set(schedulePaused.name, 'true') : state
}

/** The mark of a mirror's pause ends with the pause. */
export function withoutEndedState(own: TopicOverrides): TopicOverrides {
  return isPaused(own) ? own : new Map([...own].filter(([key]) => key !== mirrorPausedSchedule.name))
}

function isPaused(own: TopicOverrides): boolean {
  return schedulePaused.parse(own.get(schedulePaused.name) ?? '')?.value === true
}
