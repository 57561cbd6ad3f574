import { type ClusterPart, clusterParts, type Snapshot, type SnapshotTopic } from './snapshot.ts'

/**
 * Joins snapshots of one cluster, of which there is at least one. Each topic comes with its groups from the snapshot that
 * saved it last. A topic is dropped only if it was seen to be deleted, or another topic was seen under its name.
 */
export function mergeSnapshots(snapshots: readonly Snapshot[]): Snapshot {
  const all = snapshots.toSorted((left, right) => left.timeMs - right.timeMs)
  const newest = all.at(-1)!
  const deleted = new Map(all.flatMap(({ deletedTopics }) => deletedTopics).map((each) => [each.topicId, each]))
  const saved = all.flatMap((from) => from.topics.map((topic) => ({ topic, from })))
  const byName = new Map<string, { readonly topic: SnapshotTopic; readonly from: Snapshot }>()
  for (const entry of saved.sort((left, right) => left.topic.timeMs - right.topic.timeMs)) {
    const { name, topicId, timeMs } = entry.topic
    if ((deleted.get(topicId)?.timeMs ?? -1) > timeMs) continue
    const replacedId = byName.get(name)?.topic.topicId
    if (replacedId !== undefined) deleted.set(replacedId, { name, topicId: replacedId, timeMs })
    deleted.delete(topicId)
    byName.set(name, entry)
  }
  const entriesOf = <Entry extends { readonly topic: string }>(from: Snapshot, entries: readonly Entry[]) => {
    const isCurrent = ({ topic }: Entry) => byName.get(topic)?.from === from
    return entries.every(isCurrent) ? entries : entries.filter(isCurrent)
  }
  const groups = joinedBy(
    all.flatMap((from) => from.groups.map(({ groupId, commits }) => ({ groupId, commits: entriesOf(from, commits) }))),
    'commits',
  )
  const shareGroups = joinedBy(
    all.flatMap((from) =>
      from.shareGroups.map(({ groupId, positions }) => ({ groupId, positions: entriesOf(from, positions) })),
    ),
    'positions',
  )
  const keeps = all.flatMap(({ keep }) => keep ?? [])
  return {
    ...newest,
    ...newestParts(all),
    keep: keeps.sort((left, right) => left.shortenedMs - right.shortenedMs || left.ms - right.ms).at(-1) ?? null,
    keptFromMs: Math.max(...all.map(({ keptFromMs }) => keptFromMs)),
    topics: [...byName.values()].map(({ topic }) => topic).sort((left, right) => (left.name < right.name ? -1 : 1)),
    deletedTopics: [...deleted.values()],
    unsavedTopics: newest.unsavedTopics.filter((name) => !byName.has(name)),
    groups,
    shareGroups,
  }
}

/** Joins the entries of equal groups, and drops the groups without any. Each snapshot's are sorted, so this is faster than a Map. */
function joinedBy<Key extends string, Group extends { groupId: string } & Record<Key, readonly object[]>>(
  groups: readonly Group[],
  key: Key,
): Group[] {
  const joined: Group[] = []
  const byId = (left: Group, right: Group) => (left.groupId < right.groupId ? -1 : Number(left.groupId > right.groupId))
  for (const group of groups.filter((each) => each[key].length > 0).sort(byId)) {
    const isRepeated = joined.at(-1)?.groupId === group.groupId
    joined.push(isRepeated ? { ...group, [key]: [...joined.pop()![key], ...group[key]] } : group)
  }
  return joined
}

function newestParts(snapshots: readonly Snapshot[]): Partial<Snapshot> {
  const parts: Partial<Snapshot> = {}
  const readTimes: Partial<Record<ClusterPart, number>> = {}
  for (const part of clusterParts) {
    for (const snapshot of snapshots) {
      const timeMs = snapshot.readTimes[part]
      if (snapshot[part] === null || timeMs === undefined || timeMs < (readTimes[part] ?? 0)) continue
      Object.assign(parts, { [part]: snapshot[part] })
      readTimes[part] = timeMs
    }
  }
  return { ...parts, readTimes }
}
