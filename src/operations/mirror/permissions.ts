/** ACLs, quotas and users of a source. Only what a mirror has made in the target is ever removed there. */

import { createAcls, deleteAcls, listAcls } from '../../client/admin/acls/index.ts'
import type { Cluster } from '../../client/index.ts'
import { alterQuotas, listQuotas, listUsers } from '../../client/index.ts'
import { clusterState, readBrokerSettingKeys, readIfAllowed } from './cluster-state.ts'
import type { Ledger } from './ledger.ts'
import { describeTopics } from './source-topics.ts'
import { mirrorSettingsOf } from './target-topics.ts'

interface Clusters {
  readonly source: Cluster
  readonly target: Cluster
}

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
  const coversOne = ({ resourceType, patternType, resourceName }: Acl) =>
    resourceType === 'topic' &&
    topics.some((name) =>
      patternType === 'prefixed' ? name.startsWith(resourceName) : ['*', name].includes(resourceName),
    )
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
  const namesIn = (cluster: Cluster) =>
    readIfAllowed(cluster, async () => (await listUsers(cluster)).map(({ name }) => name))
  const [theirs, here] = [await namesIn(source), await namesIn(target)]
  return theirs === null || here === null ? null : theirs.filter((name) => !here.includes(name))
}

const maxNamed = 20

/** Sentences that name the ACLs, quotas and settings of brokers in which the clusters differ. */
export async function clusterDifferences({ source, target }: Clusters): Promise<string[]> {
  const readers = {
    acls: async (cluster: Cluster) => [...(await aclsOf(cluster)).keys()],
    quotas: async (cluster: Cluster) => [...(await quotasOf(cluster)).keys()],
    brokerSettings: readBrokerSettingKeys,
  }
  const sentences: string[] = []
  const name = (lead: string, ids: readonly string[]) => {
    const more = ids.length > maxNamed ? `, and ${ids.length - maxNamed} more` : ''
    if (ids.length > 0) sentences.push(`${lead}: ${ids.slice(0, maxNamed).join(', ')}${more}`)
  }
  for (const kind of ['acls', 'quotas', 'brokerSettings'] as const) {
    const { title } = clusterState[kind]
    const theirs = await readIfAllowed(source, () => readers[kind](source))
    const here = await readIfAllowed(target, () => readers[kind](target))
    if (theirs === null || here === null) {
      sentences.push(`${title} were not compared: this user lacks Describe or DescribeConfigs on a cluster`)
      continue
    }
    const only = (left: readonly string[], right: ReadonlySet<string>) => left.filter((id) => !right.has(id))
    name(
      `${title} that only the source has${kind === 'brokerSettings' ? '' : ` (see --${kind})`}`,
      only(theirs, new Set(here)),
    )
    if (kind !== 'brokerSettings') name(`${title} that only this cluster has`, only(here, new Set(theirs)))
  }
  return sentences
}
