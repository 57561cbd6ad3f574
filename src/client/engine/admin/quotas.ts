import { apis } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'

/** Names by entity type: `user`, `client-id` or `ip`. Null stands for the default of the type. */
export type QuotaEntity = Readonly<Record<string, string | null>>

export interface EntityQuotas {
  readonly entity: QuotaEntity
  /** By Kafka's key, such as `producer_byte_rate`. */
  readonly quotas: Readonly<Record<string, number>>
}

const matchTypes = { exact: 0, default: 1, any: 2 }

/**
 * The quotas of entities that have these parts; an undefined name matches any. With `strict` they have no other parts.
 * Throws `RequestRefusedError`.
 */
export async function listQuotas(
  cluster: Cluster,
  parts: Partial<QuotaEntity>,
  { strict }: { readonly strict: boolean },
): Promise<readonly EntityQuotas[]> {
  const components = Object.entries(parts).map(([entityType, name]) =>
    name === undefined
      ? { entityType, matchType: matchTypes.any, match: null }
      : { entityType, matchType: name === null ? matchTypes.default : matchTypes.exact, match: name },
  )
  const response = await (await cluster.any()).call(apis.DescribeClientQuotas, { components, strict })
  expectNoError('Quotas', response.errorCode, response.errorMessage)
  const sortKey = ({ entity }: EntityQuotas) => JSON.stringify([entity.user, entity['client-id'], entity.ip])
  return (response.entries ?? [])
    .map(({ entity, values }) => ({
      entity: Object.fromEntries(entity.map(({ entityType, entityName }) => [entityType, entityName])),
      quotas: Object.fromEntries(values.map(({ key, value }) => [key, value])),
    }))
    .sort((left, right) => (sortKey(left) < sortKey(right) ? -1 : 1))
}

/** Sets quotas by key; null removes one. Throws `RequestRefusedError`. */
export async function alterQuotas(
  cluster: Cluster,
  of: QuotaEntity,
  changes: ReadonlyMap<string, number | null>,
): Promise<void> {
  const entity = Object.entries(of).map(([entityType, entityName]) => ({ entityType, entityName }))
  const ops = [...changes].map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }))
  await cluster.retrying(async () => {
    const request = { entries: [{ entity, ops }], validateOnly: false }
    const { entries } = await (await cluster.forChange()).call(apis.AlterClientQuotas, request)
    for (const { errorCode, errorMessage } of entries) expectNoError('Quotas', errorCode, errorMessage)
  })
}
