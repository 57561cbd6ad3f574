import { listAcls } from '../../client/engine/admin/acls/index.ts'
import { type Cluster, isPermissionError, RequestRefusedError, readBrokerSettings } from '../../client/engine/index.ts'
import { isTrue } from '../../foundation/base/index.ts'
import { type Acl, aclCovers, ErrorCode } from '../../foundation/protocol/index.ts'

export const everyone = 'User:*'

interface AuthorizerSettings {
  readonly isEnabled: boolean
  readonly superUsers: readonly string[]
  readonly allowsWithoutAcl: boolean
}

/** The permissions that a cluster's ACLs give. Super users need no ACLs, so only `settings` names them. */
export class Grants {
  readonly settings: AuthorizerSettings
  readonly #acls: readonly Acl[]

  /** Undefined if this user may not list the ACLs. */
  static async read(cluster: Cluster): Promise<Grants | undefined> {
    try {
      return new Grants(await cluster.retrying(() => listAcls(cluster, [{}])), await authorizerSettings(cluster))
    } catch (error) {
      if (error instanceof RequestRefusedError && error.errorCode === ErrorCode.SECURITY_DISABLED)
        return new Grants([], { isEnabled: false, superUsers: [], allowsWithoutAcl: true })
      if (isPermissionError(error)) return undefined
      throw error
    }
  }

  private constructor(acls: readonly Acl[], settings: AuthorizerSettings) {
    this.#acls = acls
    this.settings = settings
  }

  aclsOn(type: Acl['resourceType'], name: string): Acl[] {
    return this.#acls.filter((acl) => aclCovers(acl, type, name))
  }

  /** Those who may write the topic's settings, except the cluster's administrators. */
  ownersOf(topic: string): string[] {
    return [...new Set([everyone, ...this.#acls.map(({ principal }) => principal)])].filter(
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
    const all = this.aclsOn(type, name)
    // A cluster without any ACL keeps no teams apart.
    if (all.length === 0) return this.settings.allowsWithoutAcl || this.#acls.length === 0
    const own = all.filter(
      (acl) => [principal, everyone].includes(acl.principal) && [operation, 'all'].includes(acl.operation),
    )
    const isDenied = own.some(({ permission, host }) => permission === 'deny' && (hosts !== 'some' || host === '*'))
    return !isDenied && own.some(({ permission }) => permission === 'allow')
  }
}

/** A user who may not read the settings gets their defaults. */
async function authorizerSettings(cluster: Cluster): Promise<AuthorizerSettings> {
  const values = await readBrokerSettings(cluster)
  return {
    isEnabled: true,
    superUsers: (values?.get('super.users') ?? '').split(';').map((each) => each.trim()),
    allowsWithoutAcl: isTrue(values?.get('allow.everyone.if.no.acl.found')),
  }
}
