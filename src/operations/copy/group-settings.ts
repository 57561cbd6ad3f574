/** The settings that groups have for themselves. A group may have them before it exists. */

import type { Cluster } from '../../client/engine/index.ts'
import {
  alterConfigs,
  describeConfigs,
  groupsWithConfigs,
  isPermissionError,
  listAllGroups,
} from '../../client/engine/index.ts'
import { forEachBounded } from '../../foundation/base/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import { readIfAllowed } from './cluster-state.ts'
import { isTransient } from './errors.ts'
import type { GroupReading } from './group-offsets.ts'

export interface GroupSettings {
  readonly groupId: string
  readonly settings: Readonly<Record<string, string>>
}

const maxConcurrentGroups = 16
/** Version 0 of the API lists only client metrics. */
const versionWithGroups = 1

/** The groups that have settings, and the ids of those that this user may not ask. */
export async function readGroupSettings(
  cluster: Cluster,
  { knownIds = [], onLeftOut, onLeaderless }: Omit<GroupReading, 'onDenied'>,
): Promise<{ readonly groups: readonly GroupSettings[]; readonly denied: ReadonlySet<string> }> {
  const connection = await cluster.retrying(() => cluster.any())
  const canList = connection.serves(apis.ListConfigResources, versionWithGroups)
  const listed = canList ? await readIfAllowed(cluster, () => groupsWithConfigs(cluster)) : null
  // No setting applies to a classic group.
  const existing = async () => (await listAllGroups(cluster, onLeaderless)).filter(({ type }) => type !== 'classic')
  const ids = listed ?? new Set([...(await existing()).map(({ groupId }) => groupId), ...knownIds])
  if (canList && listed === null) {
    onLeftOut?.('Settings of groups that have never run cannot be read: this user lacks DescribeConfigs on the cluster')
  }
  const groups: GroupSettings[] = []
  const denied = new Set<string>()
  await forEachBounded(ids, maxConcurrentGroups, async (groupId) => {
    const settings = await ownSettingsOf(cluster, groupId)
    if (settings === null) denied.add(groupId)
    else if (Object.keys(settings).length > 0) groups.push({ groupId, settings })
  })
  if (denied.size > 0) {
    onLeftOut?.(
      `Settings of these groups cannot be read without DescribeConfigs on them: ${[...denied].sort().join(', ')}`,
    )
  }
  return { groups: groups.sort((left, right) => (left.groupId < right.groupId ? -1 : 1)), denied }
}

/** Null if this user may not read them. */
export async function ownSettingsOf(cluster: Cluster, groupId: string): Promise<GroupSettings['settings'] | null> {
  try {
    const entries = await cluster.retrying(() => describeConfigs(cluster, { kind: 'group', name: groupId }))
    return Object.fromEntries(
      entries.flatMap(({ key, value, source }) => (source === 'group' && value !== null ? [[key, value]] : [])),
    )
  } catch (error) {
    if (isPermissionError(error)) return null
    throw error
  }
}

/** Sets the keys that the cluster accepts; null deletes one. Returns a sentence for each of the others, by key. */
export async function setGroupSettings(
  cluster: Cluster,
  groupId: string,
  changes: ReadonlyMap<string, string | null>,
): Promise<ReadonlyMap<string, string>> {
  const refusalOf = (entries: readonly (readonly [string, string | null])[]) =>
    cluster.retrying(async () => {
      const wanted = entries.map(
        ([key, value]) => ({ operation: value === null ? 'delete' : 'set', key, value }) as const,
      )
      const refusal = await alterConfigs(cluster, { kind: 'group', name: groupId }, wanted, false)
      if (isTransient(refusal)) throw refusal
      return refusal
    })
  const refused = new Map<string, string>()
  // Together first, since a session timeout and its heartbeat interval may be valid only as a pair.
  if (changes.size === 0 || (await refusalOf([...changes])) === undefined) return refused
  for (const [key, value] of changes) {
    const refusal = await refusalOf([[key, value]])
    if (refusal !== undefined) refused.set(key, `Group ${groupId}: not copied: ${key}=${value}. ${refusal.message}`)
  }
  return refused
}
