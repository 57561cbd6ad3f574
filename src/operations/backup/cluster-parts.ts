/** Reads the parts of a snapshot that have no slices. */

import { listAcls } from '../../client/engine/admin/acls/index.ts'
import { type Cluster, listAllGroups, listQuotas, listUsers } from '../../client/engine/index.ts'
import { someOf } from '../../foundation/base/index.ts'
import {
  readBrokerSettingKeys,
  readGroupSettings,
  readGroups,
  readShareGroups,
  readState,
  unreadableText,
} from '../copy/index.ts'
import { clusterParts, type Snapshot } from './format/index.ts'
import { type MarkedTopic, readGroupMarks, unchangedSince } from './unchanged-groups.ts'

type Parts = Pick<
  Snapshot,
  'groups' | 'groupMarks' | 'shareGroups' | 'readTimes' | 'leftOut' | (typeof clusterParts)[number]
>

export const unreadParts: Parts = {
  groups: [],
  shareGroups: [],
  acls: null,
  quotas: null,
  users: null,
  brokerSettings: null,
  groupSettings: null,
  readTimes: {},
  leftOut: [],
}

/**
 * The groups of `topics`, and the settings of the cluster. That which the user may no longer read stays as in `base`. So do the
 * groups without a coordinator, because a damaged cluster needs a backup of all the rest most. `onUnreadGroups` gets a sentence then.
 */
export async function readClusterParts(
  source: Cluster,
  topics: readonly MarkedTopic[],
  base: Snapshot | undefined,
  timeMs: number,
  onUnreadGroups: (reason: string) => void,
): Promise<Parts> {
  const leftOut = new Set<string>()
  const denied = new Set<string>()
  const leaderless = new Set<string>()
  const onLeaderless = (partition: string) => void leaderless.add(partition)
  const all = await listAllGroups(source, onLeaderless)
  const marks = await readGroupMarks(source, topics, all)
  const isUnchanged = unchangedSince(base, topics, marks)
  // A listing misses a group whose coordinator is moving, and one that the user may not see.
  const known = (groups: readonly { readonly groupId: string }[] = []) => ({
    knownIds: groups.map(({ groupId }) => groupId),
    onDenied: (groupId: string) => void denied.add(groupId),
    onLeaderless,
    onLeftOut: (text: string) => void leftOut.add(text),
  })
  const names = new Set(topics.map(({ name }) => name))
  const listing = { groups: all, isComplete: leaderless.size === 0 }
  const { same = [], other = [] } = Object.groupBy(base?.groups ?? [], ({ groupId }) =>
    isUnchanged(groupId) ? 'same' : 'other',
  )
  const changed = { ...listing, groups: all.filter(({ groupId }) => !isUnchanged(groupId)) }
  const groups = await readGroups(source, names, false, { ...known(other), listing: changed })
  const shareGroups = await readShareGroups(source, names, { ...known(base?.shareGroups), listing })
  const readIds = new Set([...groups, ...shareGroups].map(({ groupId }) => groupId))
  const isUnread = ({ groupId }: { readonly groupId: string }) =>
    denied.has(groupId) || (leaderless.size > 0 && !readIds.has(groupId))
  if (leaderless.size > 0) {
    const reason = `The groups in these partitions have old offsets, or none, because no broker coordinates them: ${someOf([...leaderless])}`
    leftOut.add(reason)
    onUnreadGroups(reason)
  }
  if (denied.size > 0)
    leftOut.add(`This user may no longer describe these groups, so their offsets are old: ${[...denied].join(', ')}`)
  const allowed = async <T>(kind: Parameters<typeof unreadableText>[0], read: () => Promise<readonly T[]>) => {
    const found = await readState(source, read)
    if (typeof found !== 'string') return found
    leftOut.add(unreadableText(kind, found))
    return null
  }
  const settings = await readGroupSettings(source, known(base?.groupSettings ?? []))
  const parts = {
    acls: await allowed('acls', () => listAcls(source, [{}])),
    quotas: await allowed('quotas', () => listQuotas(source, {}, { strict: false })),
    users: await allowed('users', async () => (await listUsers(source)).map(({ name }) => name)),
    brokerSettings: await allowed('brokerSettings', () => readBrokerSettingKeys(source)),
    groupSettings: [
      ...settings.groups,
      ...(base?.groupSettings?.filter(({ groupId }) => settings.denied.has(groupId)) ?? []),
    ],
  }
  return {
    ...parts,
    groups: [
      ...same.filter(({ commits }) => commits.some(({ topic }) => names.has(topic))),
      ...groups.map(({ groupId, commits }) => ({ groupId, commits })),
      ...other.filter(isUnread),
    ],
    // An unread group has old offsets, so no later run may take them for current.
    ...(marks.length > 0 && denied.size + leaderless.size === 0 && { groupMarks: { timeMs, partitions: marks } }),
    shareGroups: [
      ...shareGroups.map(({ groupId, positions }) => ({ groupId, positions })),
      ...(base?.shareGroups.filter(isUnread) ?? []),
    ],
    readTimes: Object.fromEntries(clusterParts.map((part) => [part, timeMs])),
    leftOut: [...leftOut],
  }
}
