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
  const byGroup = <Entry extends { readonly topic: string }>(
    groupsOf: (from: Snapshot) => readonly (readonly [groupId: string, entries: readonly Entry[]])[],
  ) => {
    const groups = new Map<string, Entry[]>()
    for (const from of all) {
      for (const [groupId, entries] of groupsOf(from)) {
        const current = entries.filter(({ topic }) => byName.get(topic)?.from === from)
        if (current.length > 0) groups.set(groupId, [...(groups.get(groupId) ?? []), ...current])
      }
    }
    return [...groups].sort(([left], [right]) => (left < right ? -1 : 1))
  }
  const groups = byGroup((from) => from.groups.map(({ groupId, commits }) => [groupId, commits]))
  const shareGroups = byGroup((from) => from.shareGroups.map(({ groupId, positions }) => [groupId, positions]))
  const keeps = all.flatMap(({ keep }) => keep ?? [])
  return {
    ...newest,
    ...newestParts(all),
    keep: keeps.sort((left, right) => left.shortenedMs - right.shortenedMs || left.ms - right.ms).at(-1) ?? null,
    keptFromMs: Math.max(...all.map(({ keptFromMs }) => keptFromMs)),
    topics: [...byName.values()].map(({ topic }) => topic).sort((left, right) => (left.name < right.name ? -1 : 1)),
    deletedTopics: [...deleted.values()],
    unsavedTopics: newest.unsavedTopics.filter((name) => !byName.has(name)),
    groups: groups.map(([groupId, commits]) => ({ groupId, commits })),
    shareGroups: shareGroups.map(([groupId, positions]) => ({ groupId, positions })),
  }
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
