/** The node's side of the schema registry. The registry itself is in `broker/schema-registry/`, and only its user loads it. */

import type { Admin, AlterConfigRequest, Coordination } from '../../../control-plane/coordination/index.ts'
import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import type { Authenticator, Authorizer, Principal } from '../../../control-plane/security/index.ts'
import { messageOf } from '../../../foundation/base/index.ts'
import { isSchemaStore, type ParsedConfig, schemaStoreKey, schemasTopic } from '../../../foundation/config/index.ts'
import type { HeapBudget, Platform, TlsIdentity } from '../../../foundation/platform/index.ts'
import type { AuditLog, Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import type { RecordValidator } from '../../../storage/log/index.ts'
import type { BrokerAccess } from '../inter-broker/broker-access.ts'

/** The checks that the Kafka listeners apply to clients. */
export interface ClientChecks {
  /** One for each SASL listener. */
  readonly authenticators: ReadonlyMap<string, Authenticator>
  readonly authorizer: Authorizer | undefined
}

/** The parts of a broker that its schema registry uses. */
export interface SchemaRegistryHost extends ClientChecks {
  readonly config: ParsedConfig
  readonly clusterId: string
  readonly platform: Platform
  readonly logger: Logger
  readonly audit: AuditLog
  readonly metrics: Metrics
  readonly heap: HeapBudget
  readonly coordination: Pick<Coordination, 'image' | 'admin' | 'outage' | 'catchUp'>
  readonly brokerAccess: BrokerAccess
  /** For the https:// listeners. */
  readonly tls: (() => TlsIdentity) | undefined
  readonly maxConnections: number
}

/** A request of the REST API from this process, for a user who has logged in. */
export interface RegistryRequest {
  readonly method: string
  /** The path and the query, percent-encoded. */
  readonly url: string
  readonly body: Readonly<Record<string, unknown>>
  /** For the audit log, if it should name another than the principal. */
  readonly by?: string | undefined
  readonly principal: Principal
  readonly remoteAddress: string
  /** For the audit log. */
  readonly clientId: string | null
}

type RegistryResponse =
  | { readonly ok: true; readonly value: unknown }
  | { readonly ok: false; readonly status: number; readonly message: string }

export interface SchemaRegistry extends RecordValidator {
  /** One for each listener, with a host that this machine can connect to. */
  readonly urls: readonly string[]
  request(request: RegistryRequest): Promise<RegistryResponse>
  /** Deletes all schemas and settings permanently. Ids are not given again. */
  clear(): Promise<void>
  close(): Promise<void>
}

/** `admin`, except that it keeps the mark on the registry's topic. The controller enforces what the mark means. */
export function keepingSchemaStore(admin: Admin, image: () => MetadataImage): Admin {
  const message = `${schemasTopic} must keep ${schemaStoreKey}=true while this broker serves the schema registry`
  const unmarks = ({ resourceType, resourceName, changes }: AlterConfigRequest): boolean => {
    if (resourceType !== 'topic' || resourceName !== schemasTopic) return false
    if (!isSchemaStore(image().configs.of('topic', schemasTopic))) return false
    const change = changes.get(schemaStoreKey)
    if (change === undefined) return false
    return typeof change !== 'string' || !isSchemaStore(new Map([[schemaStoreKey, change]]))
  }
  return {
    ...admin,
    async alterConfigs(requests, options) {
      const isRefused = requests.map(unmarks)
      const rest = requests.filter((_, i) => !isRefused[i])
      const results = rest.length === 0 ? [] : await admin.alterConfigs(rest, options)
      let next = 0
      return isRefused.map((refused) => (refused ? { ok: false, reason: 'invalid-config', message } : results[next++]!))
    },
  }
}

/** Call on a broker without a registry. If it is the only broker, nobody needs the topic's protection any more. */
export async function maybeReleaseSchemaStore({ image, admin }: Coordination, logger: Logger): Promise<void> {
  if (image.cluster.size > 1 || !isSchemaStore(image.configs.of('topic', schemasTopic))) return
  const changes = new Map([[schemaStoreKey, null]])
  await admin
    .alterConfigs([{ resourceType: 'topic', resourceName: schemasTopic, changes, replaces: false }], {
      timeoutMs: 10_000,
    })
    .catch((error: unknown) => logger.warn({ topic: schemasTopic, reason: messageOf(error) }, 'topic stays protected'))
}
