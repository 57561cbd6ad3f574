import { type Permissions, type Principal, unrestricted } from '../../control-plane/security/index.ts'
import type { Scope } from '../../foundation/schemas/topic/index.ts'
import type { SchemaRegistryHost } from '../node/index.ts'
import { quoted, RegistryError } from './errors.ts'

const operationNames = { describe: 'Describe', write: 'Write', alterConfigs: 'AlterConfigs' } as const

/** One client's permissions on subjects, by the ACLs of their topics. */
export class Access {
  readonly #permissions: Permissions
  readonly #user: string

  constructor({ authorizer, coordination }: SchemaRegistryHost, principal: Principal, remoteAddress: string) {
    const client = { principal, connection: { remoteAddress } }
    this.#permissions = authorizer?.permissionsOf(client, coordination.image) ?? unrestricted
    this.#user = `${principal.type}:${principal.name}`
  }

  /** Throws `RegistryError`. The whole registry's scope is the cluster. */
  require(operation: keyof typeof operationNames, scope: Scope): void {
    const topic = scope === null ? undefined : topicOf(scope)
    if (this.#permissions.authorize(operation, topic === undefined ? 'cluster' : 'topic', topic)) return
    const resource = topic === undefined ? 'the cluster' : `topic ${quoted(topic)}`
    throw new RegistryError('forbidden', `${this.#user} needs ${operationNames[operation]} on ${resource}`)
  }

  has(operation: keyof typeof operationNames, subject: string): boolean {
    return this.#permissions.has(operation, 'topic', topicOf(subject))
  }

  mayRead(subject: string): boolean {
    return this.has('describe', subject)
  }
}

function topicOf(subject: string): string {
  return /^(.+)-(?:key|value)$/s.exec(subject)?.[1] ?? subject
}
