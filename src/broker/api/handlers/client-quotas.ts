/** DescribeClientQuotas and AlterClientQuotas, 0 to 1. Quotas that Rookery does not enforce are stored, with a warning. */
import { type QuotaEntity, quotaEntityKey, quotaEntityTypes } from '../../../control-plane/metadata/index.ts'
import { apis, ErrorCode, type MessageType } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorFieldsOf, outcomeFieldsOf } from '../errors.ts'

const versions = { min: 0, max: 1 }

export const describeClientQuotas = defineApi({
  api: apis.DescribeClientQuotas,
  versions,
  access: { cluster: 'describeConfigs' },
  handle(request, { services }) {
    const error = filterError(request)
    if (error !== undefined) return { body: { ...error, entries: null } }
    const found = [...services.coordination.image.security.quotas.values()].filter(({ entity }) =>
      matches(request, entity),
    )
    const entries = [...Map.groupBy(found, ({ entity }) => quotaEntityKey(entity)).values()].map((quotas) => ({
      entity: sortedByType(quotas[0]!.entity),
      values: quotas.map(({ key, value }) => ({ key, value: value! })),
    }))
    return { body: { errorCode: ErrorCode.NONE, errorMessage: '', entries } }
  },
  errorResponse: (_request, errorCode) => ({ ...errorFieldsOf(errorCode), entries: null }),
})

export const alterClientQuotas = defineApi({
  api: apis.AlterClientQuotas,
  versions,
  access: { cluster: 'alterConfigs' },
  async handle({ entries, validateOnly }, { services, connection }) {
    const requests = entries.map(({ entity, ops }) => ({
      entity,
      changes: ops.map(({ key, value, remove }) => ({ key, value: remove ? null : value })),
    }))
    const options = { timeoutMs: services.config.values.requestTimeoutMs, validateOnly, signal: connection.signal }
    const results = await services.coordination.admin.alterClientQuotas(requests, options)
    const outcomes = entries.map(({ entity }, i) => ({ ...outcomeFieldsOf(results[i]!), entity: sortedByType(entity) }))
    return { body: { entries: outcomes } }
  },
  errorResponse: ({ entries }, errorCode) => ({
    entries: entries.map(({ entity }) => ({ ...errorFieldsOf(errorCode), entity })),
  }),
})

/** Kafka lists client-id before user. */
function sortedByType(entity: QuotaEntity): QuotaEntity {
  return entity.toSorted((left, right) => (left.entityType < right.entityType ? -1 : 1))
}

type Filter = MessageType<typeof apis.DescribeClientQuotas.request>

const exactMatch = 0
const anyMatch = 2

function matches({ components, strict }: Filter, entity: QuotaEntity): boolean {
  if (strict && entity.length !== components.length) return false
  return components.every(({ entityType, matchType, match }) =>
    entity.some((part) => part.entityType === entityType && (matchType === anyMatch || part.entityName === match)),
  )
}

function filterError({ components }: Filter) {
  const invalid = (errorMessage: string) => ({ errorCode: ErrorCode.INVALID_REQUEST, errorMessage })
  const seen = new Set<string>()
  for (const { entityType, matchType, match } of components) {
    if (!quotaEntityTypes.includes(entityType)) {
      const errorMessage = `Entity type '${entityType.slice(0, 100)}' is unknown: expected ${quotaEntityTypes.join(', ')}`
      return entityType === '' ? invalid(errorMessage) : { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage }
    }
    if (seen.has(entityType)) return invalid(`Duplicate entity type ${entityType}`)
    seen.add(entityType)
    if (matchType < exactMatch || matchType > anyMatch) {
      return invalid(`Match type ${matchType} is unknown: expected 0 (exact), 1 (default), 2 (any)`)
    }
    if ((matchType === exactMatch) !== (match !== null)) {
      return invalid(`Match type ${matchType} of ${entityType} ${match === null ? 'needs a' : 'takes no'} name`)
    }
  }
  return seen.has('ip') && seen.size > 1 ? invalid('Entity type ip cannot be combined with others') : undefined
}
