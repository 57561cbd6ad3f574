import { jsonKeyOf } from '../../foundation/base/index.ts'

/** The clients that a quota applies to. A null name stands for the default of its type. */
export type QuotaEntity = readonly { readonly entityType: string; readonly entityName: string | null }[]

export const quotaEntityTypes: readonly string[] = ['user', 'client-id', 'ip']

export const quotaKeys = {
  produce: 'producer_byte_rate',
  fetch: 'consumer_byte_rate',
  request: 'request_percentage',
  mutation: 'controller_mutation_rate',
  connect: 'connection_creation_rate',
} as const

/** Equal for equal entities, in whatever order their parts are. */
export function quotaEntityKey(entity: QuotaEntity): string {
  return jsonKeyOf(sortedPartsOf(entity))
}

export function sortedPartsOf(entity: QuotaEntity): (readonly [type: string, name: string | null])[] {
  const sorted = entity.toSorted((a, b) => (a.entityType < b.entityType ? -1 : 1))
  return sorted.map(({ entityType, entityName }) => [entityType, entityName])
}
