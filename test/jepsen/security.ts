import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ClientSecurity, KafkaClient } from '../../src/foundation/network/index.ts'
import type { TlsIdentity } from '../../src/foundation/platform/index.ts'
import { apis, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { type Authority, createAuthority, tlsOf } from '../support/security/certificates.ts'

const mechanism = 'SCRAM-SHA-256'
/** `broker` and `ops` are super users. `app` has ACLs. */
const users = ['broker', 'ops', 'app'] as const
type User = (typeof users)[number]
const passwordOf = (user: User) => `${user}-secret`

interface Generation {
  readonly authority: Authority
  /** Contents, by node id. */
  readonly keyStores: ReadonlyMap<number, Buffer>
}

/** SCRAM over TLS for clients and brokers, an authorizer, and required certificates among controllers. */
export class ClusterSecurity {
  /** Arguments of `rookery start`. */
  readonly args = users.flatMap((user) => ['--user', `${user}=${passwordOf(user)}`])
  readonly #folder: string
  readonly #nodeIds: readonly number[]
  #current: Generation
  /** Issued before the nodes start. openssl blocks this process and its proxies, so running nodes might fence each other. */
  #next: Generation | undefined
  #generationCount = 0
  #clientIdentity: TlsIdentity | undefined

  static async create(folder: string, nodeIds: readonly number[]): Promise<ClusterSecurity> {
    mkdirSync(folder)
    const security = new ClusterSecurity(folder, nodeIds)
    await security.#trust([security.#current.authority])
    security.#writeKeyStores()
    return security
  }

  private constructor(folder: string, nodeIds: readonly number[]) {
    this.#folder = folder
    this.#nodeIds = nodeIds
    this.#current = this.#issue()
    this.#next = this.#issue()
  }

  settingsOf(id: number): Record<string, string> {
    const module = 'org.apache.kafka.common.security.scram.ScramLoginModule required'
    return {
      'listener.security.protocol.map': 'CLIENT:SASL_SSL,BROKER:SASL_SSL,CONTROLLER:SSL',
      'ssl.keystore.location': this.#keyStore(id),
      'ssl.truststore.location': this.#trustStore,
      'listener.name.controller.ssl.client.auth': 'required',
      'listener.name.broker.ssl.client.auth': 'required',
      'sasl.enabled.mechanisms': mechanism,
      'sasl.mechanism.inter.broker.protocol': mechanism,
      'listener.name.client.scram-sha-256.sasl.jaas.config': `${module};`,
      'listener.name.broker.scram-sha-256.sasl.jaas.config': `${module} username="broker" password="${passwordOf('broker')}";`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': ['User:broker', 'User:ops', ...this.#nodeIds.map((each) => `User:CN=node-${each}`)].join(';'),
    }
  }

  of(username: User): ClientSecurity {
    return { tls: () => this.#clientIdentity!, login: { mechanism, username, password: passwordOf(username) } }
  }

  /** Allows `app` everything on topics, groups and transactional ids, and nothing on the cluster. */
  async grant(ops: KafkaClient): Promise<void> {
    const allowAll = { resourceName: '*', principal: 'User:app', host: '*', operation: 2, permissionType: 3 }
    const creations = [2, 3, 5].map((resourceType) => ({ ...allowAll, resourceType }))
    const { results } = await ops.request(apis.CreateAcls, 3, { creations })
    const refused = results.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
    if (refused !== undefined) throw new Error(`No ACL created: error ${refused.errorCode}`)
  }

  /** Replaces the CA and all certificates in three steps. `apply` runs a step and waits until the nodes have reloaded. */
  async replaceAuthority(apply: (step: () => Promise<void> | void) => Promise<void>): Promise<void> {
    const old = this.#current.authority
    this.#current = this.#next ?? this.#issue()
    this.#next = undefined
    const { authority } = this.#current
    await apply(() => this.#trust([old, authority]))
    await apply(() => this.#writeKeyStores())
    await apply(() => this.#trust([authority]))
  }

  async #trust(authorities: readonly Authority[]): Promise<void> {
    writeFileSync(this.#trustStore, Buffer.concat(authorities.map(({ file }) => readFileSync(file))))
    this.#clientIdentity = await tlsOf({ ...this.#current.authority, file: this.#trustStore }, undefined)
  }

  #issue(): Generation {
    const authority = createAuthority(this.#folder, `ca-${this.#generationCount++}`)
    const keyStoreOf = (id: number) => readFileSync(authority.issue(`node-${id}`).keyStoreFile)
    return { authority, keyStores: new Map(this.#nodeIds.map((id) => [id, keyStoreOf(id)])) }
  }

  #writeKeyStores(): void {
    for (const [id, content] of this.#current.keyStores) writeFileSync(this.#keyStore(id), content)
  }

  get #trustStore(): string {
    return join(this.#folder, 'truststore.pem')
  }

  #keyStore(id: number): string {
    return join(this.#folder, `keystore-${id}.pem`)
  }
}
