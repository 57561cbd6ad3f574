import { maxTopicLength } from '../../foundation/base/index.ts'
import { aclCodes, clusterResourceName } from '../../foundation/protocol/index.ts'
import type { AclTable, MetadataImage } from '../metadata/index.ts'
import { decide, type Operation, Requester, type ResourceType, sampleTopics, type Verdict } from './acls.ts'
import type { DenialLog } from './denial-log.ts'
import type { Principal } from './principal.ts'

/** One client's permissions under one metadata image. The cluster needs no `name`. */
export interface Permissions {
  /** For something that the client asked for. A refusal is logged. */
  authorize(operation: Operation, type: ResourceType, name?: string): boolean
  /** For filtering a list, or where another permission would do too. Logs nothing. */
  has(operation: Operation, type: ResourceType, name?: string): boolean
  hasOnAnyTopic(operation: Operation): boolean
  /** For a topic that the broker writes on the client's behalf: true if a DENY forbids that. A refusal is logged. */
  isDeniedWrite(topic: string): boolean
}

/** The permissions of a super user, and of everyone on a broker without an authorizer. */
export const unrestricted: Permissions = {
  authorize: () => true,
  has: () => true,
  hasOnAnyTopic: () => true,
  isDeniedWrite: () => false,
}

interface AuthorizerOptions {
  /** Each as `User:name`. */
  readonly superUsers: ReadonlySet<string>
  /** `allow.everyone.if.no.acl.found`. */
  readonly allowsWithoutAcl: boolean
  readonly denials: Pick<DenialLog, 'add'>
}

/** The same object for all requests of a connection. */
interface Client {
  readonly principal: Principal
  readonly connection: { readonly remoteAddress: string; readonly isInProcess?: boolean }
}

/** Gives each request its permissions. */
export class Authorizer {
  readonly #options: AuthorizerOptions
  #source: AclTable | undefined
  /** Replaced when the ACLs change, so that idle connections keep no old ones alive. */
  #known = new WeakMap<Client, { readonly principal: Principal; readonly permissions: Permissions }>()

  constructor(options: AuthorizerOptions) {
    this.#options = options
  }

  permissionsOf(client: Client, { security }: MetadataImage): Permissions {
    if (security.acls !== this.#source) {
      this.#source = security.acls
      this.#known = new WeakMap()
    }
    const { principal, connection } = client
    const known = this.#known.get(client)
    if (known?.principal === principal) return known.permissions
    const requester = new Requester(`${principal.type}:${principal.name}`, connection.remoteAddress)
    let permissions = unrestricted
    if (!connection.isInProcess && !this.#options.superUsers.has(requester.principal)) {
      permissions = new AclPermissions(security.acls, requester, this.#options)
    }
    this.#known.set(client, { principal, permissions })
    return permissions
  }
}

/** With `maxTopicLength`, this bounds the memory of one connection. */
const maxWritable = 32

class AclPermissions implements Permissions {
  readonly #acls: AclTable
  readonly #requester: Requester
  readonly #options: AuthorizerOptions
  /** Topics that were authorized for writing. A producer names the same few in every request. */
  readonly #writable = new Set<string>()

  constructor(acls: AclTable, requester: Requester, options: AuthorizerOptions) {
    this.#acls = acls
    this.#requester = requester
    this.#options = options
  }

  authorize(operation: Operation, type: ResourceType, name: string = clusterResourceName): boolean {
    const isProduce = operation === 'write' && type === 'topic'
    if (isProduce && this.#writable.has(name)) return true
    const decided = decide(this.#acls, this.#requester, operation, type, name)
    if (this.#allows(decided, type, name)) {
      if (isProduce && this.#writable.size < maxWritable && name.length <= maxTopicLength) this.#writable.add(name)
      return true
    }
    const verdict = decided ?? (this.#acls.protects(aclCodes.resource[type], name) ? 'unmatched' : 'no-acl')
    this.#options.denials.add({ requester: this.#requester, operation, type, name, verdict })
    return false
  }

  has(operation: Operation, type: ResourceType, name: string = clusterResourceName): boolean {
    return this.#allows(decide(this.#acls, this.#requester, operation, type, name), type, name)
  }

  hasOnAnyTopic(operation: Operation): boolean {
    for (const name of sampleTopics(this.#acls, this.#requester, operation))
      if (this.has(operation, 'topic', name)) return true
    return false
  }

  isDeniedWrite(topic: string): boolean {
    const isDenied = decide(this.#acls, this.#requester, 'write', 'topic', topic) === 'denied'
    if (isDenied)
      this.#options.denials.add({
        requester: this.#requester,
        operation: 'write',
        type: 'topic',
        name: topic,
        verdict: 'denied',
      })
    return isDenied
  }

  #allows(decided: Verdict | undefined, type: ResourceType, name: string): boolean {
    if (decided !== undefined) return decided === 'allowed'
    return this.#options.allowsWithoutAcl && !this.#acls.protects(aclCodes.resource[type], name)
  }
}
