/**
 * Keeps a schedule topic and its target together in a snapshot. A delivery moves a job from the one to the other. If only the
 * schedule topic were saved afterwards, a restore would have the job in neither.
 */
import { type Cluster, describeTopicSettings } from '../../client/engine/index.ts'
import { scheduleTargetOf } from '../../foundation/config/index.ts'
import { copySelectorOf, type SourceTopic } from '../copy/index.ts'

/** Matches the topics that `patterns` name, with their targets and schedule topics as they are now. */
export async function readSelector(source: Cluster, patterns: readonly string[]): Promise<(name: string) => boolean> {
  const isNamed = copySelectorOf(patterns)
  if (patterns.length === 0) return isNamed
  const described = await source.retrying(async () => {
    const names = (await source.allTopics()).map(({ name }) => name)
    return await describeTopicSettings(source, names, ['schedule.target'])
  })
  const partners = new Map<string, string[]>()
  const link = (from: string, to: string) => partners.set(from, [...(partners.get(from) ?? []), to])
  for (const { topic, own } of described) {
    const target = scheduleTargetOf(own)
    if (target === undefined) continue
    link(topic, target)
    link(target, topic)
  }
  const selected = new Set([...partners.keys()].filter(isNamed))
  // The loop also visits the names that it adds.
  for (const name of selected) for (const partner of partners.get(name)!) selected.add(partner)
  return (name) => selected.has(name) || isNamed(name)
}

/** The schedule topics that must keep their earlier snapshot because their targets do, with the reasons. */
export function heldSchedules(
  topics: readonly SourceTopic[],
  unsaved: { has(name: string): boolean },
): Map<string, string> {
  const held = new Map<string, string>()
  for (const { name, own } of topics) {
    const target = scheduleTargetOf(own)
    if (target === undefined || unsaved.has(name)) continue
    if (unsaved.has(target) || held.has(target)) held.set(name, `Its target ${target} could not be saved`)
  }
  return held
}
