/** A queue may have three topics: its own, a schedule topic and a dead-letter topic. A selection by name can miss two of them. */
import { type Cluster, deadLetterTopicKey } from '../../client/engine/index.ts'
import { scheduleTargetOf } from '../../foundation/config/index.ts'
import { type GroupSettings, ownSettingsOf } from './group-settings.ts'
import type { SavedGroups } from './saved-groups.ts'
import { readShareGroups } from './share-groups.ts'
import { describeTopics } from './source-topics.ts'

interface Source extends Pick<SavedGroups, 'shareGroups'> {
  /** All of them, with their own settings. */
  readonly topics: readonly { readonly name: string; readonly own: ReadonlyMap<string, string> }[]
  readonly groupSettings: readonly GroupSettings[]
}

/** Sentences by topic, for those that are not selected although they belong to a selected one. */
export function unselectedQueueParts(source: Source, isSelected: (name: string) => boolean): Map<string, string> {
  const left = new Set(source.topics.map(({ name }) => name).filter((name) => !isSelected(name)))
  const texts = new Map<string, string>()
  for (const { name, own } of source.topics) {
    const target = scheduleTargetOf(own)
    if (target === undefined) continue
    if (left.has(name) && isSelected(target))
      texts.set(name, `Topic ${name} is not selected, and has the delayed jobs of ${target}`)
    else if (left.has(target) && isSelected(name))
      texts.set(target, `Topic ${target} is not selected, and gets the scheduled records of ${name}`)
  }
  const letters = new Map(source.groupSettings.map(({ groupId, settings }) => [groupId, settings[deadLetterTopicKey]]))
  for (const { groupId, positions } of source.shareGroups) {
    const [name, read] = [letters.get(groupId), positions.find(({ topic }) => isSelected(topic))]
    if (name !== undefined && left.has(name) && read !== undefined)
      texts.set(name, `Topic ${name} is not selected, and has the failed jobs of ${read.topic}`)
  }
  return texts
}

/** The same for a running cluster. It looks only at what the user may describe. */
export async function readUnselectedQueueParts(
  cluster: Cluster,
  isSelected: (name: string) => boolean,
): Promise<Map<string, string>> {
  const { topics } = await describeTopics(cluster, () => true, 'skip-denied')
  const selected = new Set(topics.map(({ name }) => name).filter(isSelected))
  if (selected.size === topics.length) return new Map()
  const shareGroups = await readShareGroups(cluster, selected, { onDenied: () => undefined })
  const groupSettings: GroupSettings[] = []
  for (const { groupId } of shareGroups)
    groupSettings.push({ groupId, settings: (await ownSettingsOf(cluster, groupId)) ?? {} })
  return unselectedQueueParts({ topics, shareGroups, groupSettings }, isSelected)
}
