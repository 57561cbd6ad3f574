/**
 * The owner of a topic can write its `mirror.*` settings, and a mirror command acts on them with its own user's rights.
 * These checks keep an owner from reaching further that way. Brokers guard the entries for ACLs and quotas themselves.
 */
import { nameText } from '../../base/index.ts'
import { listAcls } from '../../client/admin/acls/index.ts'
import type { Cluster } from '../../client/index.ts'
import { type Acl, aclCovers } from '../../metadata/index.ts'
import { readBrokerSettings, readIfAllowed } from './cluster-state.ts'
import { type Finding, problem } from './finding.ts'
import { sharedHistories } from './lost-state.ts'
import type { Clusters, TopicPair } from './plan.ts'

const everybody = 'User:*'

/** The permissions that a cluster's ACLs give. Super users need no ACLs, so they don't appear. */
export class Grants {
  readonly #acls: readonly Acl[]
  readonly #allowsWithoutAcl: boolean

  /** Undefined if this user may not read the ACLs. */
  static async read(cluster: Cluster): Promise<Grants | undefined> {
    const acls = await readIfAllowed(cluster, () => listAcls(cluster, [{}]))
    if (acls === null) return undefined
    const isOpen =
      acls.length === 0 || (await readBrokerSettings(cluster))?.get('allow.everyone.if.no.acl.found') === 'true'
    return new Grants(acls, isOpen)
  }

  private constructor(acls: readonly Acl[], allowsWithoutAcl: boolean) {
    this.#acls = acls
    this.#allowsWithoutAcl = allowsWithoutAcl
  }

  /** Those who may write the topic's settings, except the cluster's administrators. */
  ownersOf(topic: string): string[] {
    return [...new Set([everybody, ...this.#acls.map(({ principal }) => principal)])].filter(
      (principal) =>
        !this.#allows(principal, 'alter', 'cluster') &&
        (this.#allows(principal, 'alterConfigs', 'topic', topic, 'some') ||
          this.#allows(principal, 'create', 'topic', topic, 'some') ||
          this.#allows(principal, 'create', 'cluster', undefined, 'some')),
    )
  }

  has(principal: string, operation: Acl['operation'], type: 'topic' | 'group', name: string): boolean {
    return this.#allows(principal, operation, type, name)
  }

  /** With `some`, a denial for a single host does not count. */
  #allows(
    principal: string,
    operation: Acl['operation'],
    type: Acl['resourceType'],
    name = 'kafka-cluster',
    hosts?: 'some',
  ): boolean {
    const all = this.#acls.filter((acl) => aclCovers(acl, type, name))
    if (all.length === 0) return this.#allowsWithoutAcl
    const own = all.filter(
      (acl) => [principal, everybody].includes(acl.principal) && [operation, 'all'].includes(acl.operation),
    )
    const isDenied = own.some(({ permission, host }) => permission === 'deny' && (hosts !== 'some' || host === '*'))
    return !isDenied && own.some(({ permission }) => permission === 'allow')
  }
}

/**
 * Problems for the topics that only their settings call promoted, where that would let an owner read or write the source's
 * topic. A common record proves a copy. The operator vouches for a topic by naming it in `patterns`.
 */
export async function unprovenCopyFindings(
  clusters: Clusters,
  pairs: readonly TopicPair[],
  patterns: readonly string[],
  operation: 'read' | 'write',
): Promise<Finding[]> {
  const unnamed = pairs.filter(({ name }) => !patterns.includes(name))
  const histories = await sharedHistories(clusters, unnamed)
  const unproven = unnamed.filter(({ name }) => !histories.get(name)!.some(({ isShared }) => isShared))
  if (unproven.length === 0) return []
  const [here, there] = [await Grants.read(clusters.target), await Grants.read(clusters.source)]
  return unproven.flatMap(({ name, settings }) => {
    const mayThere = (principal: string, wanted: Acl['operation']) =>
      there?.has(principal, wanted, 'topic', name) !== false
    // The user of a mirror owns the copies, and has only these two permissions in the source.
    const mayMirror = (principal: string) => mayThere(principal, 'read') && mayThere(principal, 'describeConfigs')
    const stranger = here
      ?.ownersOf(name)
      .find((each) => here.has(each, operation, 'topic', name) && !mayThere(each, operation) && !mayMirror(each))
    const differs = histories
      .get(name)!
      .some(({ endOffset }, partition) => endOffset < (settings!.promotedOffsets[partition] ?? 0))
    if (stranger === undefined && !differs) return []
    const doubt =
      stranger === undefined
        ? 'its records differ from those'
        : `${nameText(stranger)} can change them and may not ${operation} the topic`
    const effect = `Only its settings say that ${name} was promoted, and ${doubt} in the other cluster`
    return problem(
      'state',
      name,
      effect,
      'If it was promoted, name it in this command. Otherwise name only the other topics',
    )
  })
}
