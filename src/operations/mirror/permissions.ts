/** ACLs, quotas and users of a source. Only what a mirror has made in the target is ever removed there. */

import { createAcls, deleteAcls, listAcls } from '../../client/engine/admin/acls/index.ts'
import type { Cluster } from '../../client/engine/index.ts'
import { alterQuotas, listQuotas, listUsers } from '../../client/engine/index.ts'
import { nameText } from '../../foundation/base/index.ts'
import { aclCovers } from '../../foundation/protocol/index.ts'
import {
  clusterState,
  describeTopics,
  mirrorSettingsOf,
  readBrokerSettingKeys,
  readState,
  type Unreadable,
} from '../copy/index.ts'
import { type Finding, namesText, warning } from './finding.ts'
import type { Ledger } from './ledger.ts'
import type { Clusters } from './plan.ts'

interface Change {
  readonly ledger: Ledger
  readonly adds: boolean
  readonly removes: boolean
  readonly onNotice: (text: string) => void
}

type Acl = Awaited<ReturnType<typeof listAcls>>[number]

const aclsOf = async (cluster: Cluster) => new Map((await listAcls(cluster, [{}])).map((acl) => [aclText(acl), acl]))

function aclText({ permission, principal, host, operation, resourceType, patternType, resourceName }: Acl): string {
  return `${permission} ${principal} from ${host} to ${operation} ${resourceType} ${resourceName} (${patternType})`
}

/** One entry for each key of each entity. */
async function quotasOf(cluster: Cluster) {
  const entries = (await listQuotas(cluster, {}, { strict: false })).flatMap(({ entity, quotas }) => {
    const name = JSON.stringify(Object.fromEntries(Object.entries(entity).sort()))
    return Object.entries(quotas).map(([key, value]) => [`${key} of ${name}`, { entity, key, value }] as const)
  })
  return new Map(entries)
}

/** Reads both clusters. The result makes the change, so a missing permission to read shows before anything is changed. */
export async function planAcls({ source, target }: Clusters): Promise<(change: Change) => Promise<void>> {
  const here = await target.retrying(() => aclsOf(target))
  const theirs = await source.retrying(() => aclsOf(source))
  return (change) =>
    reconcile('acls', change, here, theirs, {
      put: (acls) => createAcls(target, acls),
      remove: async (acls) => {
        const isInUse = inUseBy(await promotedTopics({ source, target }), [...here.values()])
        const unused = acls.filter((acl) => !isInUse(acl))
        if (unused.length > 0) await target.retrying(() => deleteAcls(target, unused))
        for (const acl of acls.filter(isInUse))
          change.onNotice(
            `The source has removed the ACL ${aclText(acl)}. It stays here, since a promoted topic may need it`,
          )
      },
    })
}

/** The target's topics that came from the source, whether this mirror selects them or not. */
async function promotedTopics({ source, target }: Clusters): Promise<string[]> {
  const { clusterId } = await source.retrying(() => source.refresh([]))
  const { topics } = await describeTopics(target, () => true, 'skip-denied')
  return topics.flatMap((topic) => {
    const settings = mirrorSettingsOf(topic)
    const isOpen = settings?.state === 'promoted' || settings?.state === 'closing'
    return isOpen && settings.source.startsWith(`${clusterId}/`) ? topic.name : []
  })
}

/**
 * Tidying the source after a move must not lock the moved applications out. They need the ACLs of their topics, and
 * their users' ACLs on groups, transactional ids and the cluster.
 */
function inUseBy(topics: readonly string[], all: readonly Acl[]): (acl: Acl) => boolean {
  const coversOne = (acl: Acl) => topics.some((name) => aclCovers(acl, 'topic', name))
  const principals = new Set(all.filter(coversOne).map(({ principal }) => principal))
  return (acl) => (acl.resourceType === 'topic' ? coversOne(acl) : principals.has(acl.principal))
}

/** Like `planAcls`. */
export async function planQuotas({ source, target }: Clusters): Promise<(change: Change) => Promise<void>> {
  const here = await target.retrying(() => quotasOf(target))
  const theirs = await source.retrying(() => quotasOf(source))
  return (change) =>
    reconcile('quotas', change, here, theirs, {
      put: async (quotas) => {
        for (const { entity, key, value } of quotas) await alterQuotas(target, entity, new Map([[key, value]]))
      },
      remove: async (quotas) => {
        for (const { entity, key } of quotas) await alterQuotas(target, entity, new Map([[key, null]]))
      },
    })
}

async function reconcile<Item>(
  kind: 'acls' | 'quotas',
  { ledger, adds, removes }: Change,
  here: ReadonlyMap<string, Item>,
  theirs: ReadonlyMap<string, Item>,
  { put, remove }: Record<'put' | 'remove', (items: Item[]) => Promise<unknown>>,
): Promise<void> {
  const differing = [...theirs].filter(([id, item]) => adds && JSON.stringify(here.get(id)) !== JSON.stringify(item))
  // The ledger first, so that an interruption leaves nothing that nobody removes.
  ledger.add({ kind }, new Map(differing).keys())
  await ledger.save()
  if (differing.length > 0) await put(differing.map(([, item]) => item))
  if (!removes) return
  const revoked = [...here].filter(([id]) => !theirs.has(id) && ledger.has({ kind }, id))
  if (revoked.length > 0) await remove(revoked.map(([, item]) => item))
  ledger.retain({ kind }, theirs.keys())
  await ledger.save()
}

/** The source's SCRAM users that the target lacks. A password cannot be read. Null if either cluster doesn't tell. */
export async function missingUsers({ source, target }: Clusters): Promise<readonly string[] | null> {
  const [theirs, here] = [await userNamesOf(source), await userNamesOf(target)]
  return typeof theirs === 'string' || typeof here === 'string' ? null : theirs.filter((name) => !here.includes(name))
}

function userNamesOf(cluster: Cluster): Promise<readonly string[] | Unreadable> {
  return readState(cluster, async () => (await listUsers(cluster)).map(({ name }) => name))
}

function uncompared(kind: keyof typeof clusterState, side: keyof Clusters, cause: Unreadable): Finding {
  const effect = `${clusterState[kind].title} were not compared`
  return cause === 'denied'
    ? warning('permission', side, effect, `Grant this user Describe and DescribeConfigs on the ${side} cluster`)
    : warning('cluster', side, `${effect}, since the ${side} has no API for them`, 'Compare them by hand')
}

/** The users, ACLs, quotas and settings of brokers in which the clusters differ. */
export async function clusterFindings({ source, target }: Clusters): Promise<Finding[]> {
  const readers = {
    acls: async (cluster: Cluster) => [...(await aclsOf(cluster)).keys()],
    quotas: async (cluster: Cluster) => [...(await quotasOf(cluster)).keys()],
    brokerSettings: readBrokerSettingKeys,
  }
  const users = await missingUsers({ source, target })
  const findings: Finding[] = []
  if (users === null) {
    // The finding about the ACLs names a missing permission.
    if ((await userNamesOf(source)) === 'unserved') findings.push(uncompared('users', 'source', 'unserved'))
  } else if (users.length > 0) {
    const effect = `Users to create here, since passwords cannot be copied: ${users.map(nameText).join(', ')}`
    findings.push(warning('user', 'target', effect, 'See `rookery users`'))
  }
  const name = (side: keyof Clusters, lead: string, ids: readonly string[], remedy: string) => {
    if (ids.length > 0) findings.push(warning('cluster', side, `${lead}: ${namesText(ids.map(nameText))}`, remedy))
  }
  for (const kind of ['acls', 'quotas', 'brokerSettings'] as const) {
    const { title } = clusterState[kind]
    const theirs = await readState(source, () => readers[kind](source))
    if (typeof theirs === 'string') {
      findings.push(uncompared(kind, 'source', theirs))
      continue
    }
    const here = await readState(target, () => readers[kind](target))
    if (typeof here === 'string') {
      findings.push(uncompared(kind, 'target', here))
      continue
    }
    const only = (left: readonly string[], right: ReadonlySet<string>) => left.filter((id) => !right.has(id))
    const remedy =
      kind === 'brokerSettings'
        ? 'Set those that you need with `rookery configs alter broker`'
        : `Give the mirror --${kind}`
    name('source', `${title} that only the source has`, only(theirs, new Set(here)), remedy)
    if (kind !== 'brokerSettings')
      name(
        'target',
        `${title} that only this cluster has`,
        only(here, new Set(theirs)),
        'Delete any that the source has revoked',
      )
  }
  return findings
}
