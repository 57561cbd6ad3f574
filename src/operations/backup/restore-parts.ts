import { createAcls } from '../../client/engine/admin/acls/index.ts'
import type { Cluster, EntityQuotas } from '../../client/engine/index.ts'
import { alterQuotas, listUsers, RequestRefusedError } from '../../client/engine/index.ts'
import type { Acl } from '../../foundation/protocol/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { ownSettingsOf, readBrokerSettingKeys, readIfAllowed, setGroupSettings } from '../copy/index.ts'
import type { Snapshot } from './format/index.ts'

type OnLeftOut = (text: string) => void

/** Of `groupIds`, or of all groups. A key that a group has here keeps its value. */
export async function restoreGroupSettings(
  target: Cluster,
  { groupSettings }: Snapshot,
  groupIds: readonly string[] | undefined,
  onLeftOut: OnLeftOut,
): Promise<void> {
  for (const { groupId, settings } of groupSettings ?? []) {
    if (groupIds?.includes(groupId) === false) continue
    const here = (await ownSettingsOf(target, groupId)) ?? {}
    const entries = Object.entries(settings)
    for (const [key, value] of entries.filter(([key, value]) => (here[key] ?? value) !== value)) {
      onLeftOut(`Group ${groupId} keeps ${key}=${here[key]}. The backup has ${value}`)
    }
    const missing = new Map(entries.filter(([key]) => here[key] === undefined))
    for (const text of (await setGroupSettings(target, groupId, missing)).values()) onLeftOut(text)
  }
}

/** Restores ACLs and quotas. Returns the users that the target lacks. */
export async function restoreAccess(target: Cluster, snapshot: Snapshot, onLeftOut: OnLeftOut): Promise<string[]> {
  const { acls, quotas, users, brokerSettings } = snapshot
  if (acls !== null && acls.length > 0) {
    try {
      await createAcls(target, acls as readonly Acl[])
    } catch (error) {
      if (!(error instanceof RequestRefusedError && error.errorCode === ErrorCode.SECURITY_DISABLED)) throw error
      onLeftOut(`The backup's ${acls.length} ACLs were not restored, because this cluster has no authorizer`)
    }
  }
  for (const each of (quotas ?? []) as readonly EntityQuotas[]) {
    try {
      await alterQuotas(target, each.entity, new Map(Object.entries(each.quotas)))
    } catch (error) {
      if (!(error instanceof RequestRefusedError && error.errorCode === ErrorCode.INVALID_REQUEST)) throw error
      onLeftOut(`The quotas of ${JSON.stringify(each.entity)} were not restored. ${error.message}`)
    }
  }
  const lacking = async (saved: readonly string[] | null, readHere: () => Promise<readonly string[]>) => {
    if (saved === null || saved.length === 0) return []
    const here = new Set(await readIfAllowed(target, readHere))
    return saved.filter((name) => !here.has(name))
  }
  const keys = await lacking(brokerSettings, () => readBrokerSettingKeys(target))
  if (keys.length > 0)
    onLeftOut(`Settings that were changed on the running brokers, and are not restored: ${keys.join(', ')}`)
  return await lacking(users, async () => (await listUsers(target)).map(({ name }) => name))
}
