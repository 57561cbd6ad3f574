import { ipAddressOf } from '../../../foundation/base/index.ts'
import { stringSizeProblem } from '../../../foundation/protocol/index.ts'
import {
  type MetadataImage,
  type MetadataRecord,
  type QuotaEntity,
  quotaEntityKey,
  quotaEntityTypes,
  quotaKeys,
} from '../../metadata/index.ts'
import { type Decision, maxRecordsPerRequest } from '../decision.ts'
import { repeatedOf } from '../repeated.ts'
import { type AccessRefusal, invalidRequest, levelRefusal, tooManyChanges } from './access-refusals.ts'

export interface AlterQuotaRequest {
  readonly entity: QuotaEntity
  /** A null value removes the quota. */
  readonly changes: readonly { readonly key: string; readonly value: number | null }[]
}

export type AlterQuotaResult = { readonly ok: true } | AccessRefusal

/** The changes of one entity happen together or not at all. */
export function alterClientQuotas(
  image: MetadataImage,
  requests: readonly AlterQuotaRequest[],
  validateOnly: boolean,
): Decision<AlterQuotaResult[]> {
  const changeCount = requests.reduce((sum, { changes }) => sum + Math.max(1, changes.length), 0)
  const refusal = changeCount > maxRecordsPerRequest ? tooManyChanges('quotas') : levelRefusal(image)
  if (refusal !== undefined) return { records: [], response: requests.map(() => refusal) }
  const repeated = repeatedOf(requests, ({ entity }) => quotaEntityKey(entity))
  const records: MetadataRecord[] = []
  const response = requests.map((request): AlterQuotaResult => {
    const { entity, changes } = request
    if (repeated.has(request)) return invalidRequest('Duplicate entity in the request')
    const problem = entityProblem(entity) ?? changesProblem(request) ?? nameSizeProblem(request)
    if (problem !== undefined) return invalidRequest(problem)
    if (!validateOnly) for (const { key, value } of changes) records.push({ type: 'ClientQuota', entity, key, value })
    return { ok: true }
  })
  return { records, response }
}

function entityProblem(entity: QuotaEntity): string | undefined {
  if (entity.length === 0) return 'The entity is empty'
  if (new Set(entity.map(({ entityType }) => entityType)).size < entity.length) return 'Duplicate entity type'
  for (const { entityType, entityName } of entity) {
    if (!quotaEntityTypes.includes(entityType)) {
      return `Entity type '${entityType.slice(0, 100)}' is unknown: expected ${quotaEntityTypes.join(', ')}`
    }
    if (entityName === '') return `The name of the ${entityType} is empty`
    if (entityType !== 'ip') continue
    if (entity.length > 1) return 'Entity type ip cannot be combined with others'
    if (entityName !== null && ipAddressOf(entityName) === undefined)
      return `'${entityName.slice(0, 100)}' is not an IP address`
  }
  return undefined
}

/** A quota that an earlier release stored under such a name can still be removed. */
function nameSizeProblem({ entity, changes }: AlterQuotaRequest): string | undefined {
  if (changes.every(({ value }) => value === null)) return undefined
  return entity
    .map(({ entityType, entityName }) => stringSizeProblem(`The name of the ${entityType}`, entityName))
    .find(Boolean)
}

const fractionalKeys: readonly string[] = [quotaKeys.request, quotaKeys.mutation]

function changesProblem({ entity, changes }: AlterQuotaRequest): string | undefined {
  const isAddress = entity[0]?.entityType === 'ip'
  const keys: readonly string[] = isAddress
    ? [quotaKeys.connect]
    : [quotaKeys.produce, quotaKeys.fetch, ...fractionalKeys]
  const max = isAddress ? 2n ** 31n - 1n : 2n ** 63n - 1n
  if (new Set(changes.map(({ key }) => key)).size < changes.length) return 'Duplicate quota key'
  for (const { key, value } of changes) {
    if (value === null) continue
    if (!isAddress && fractionalKeys.includes(key)) {
      if (value > 0 && Number.isFinite(value)) continue
      return `${key}=${value}: expected a number above 0`
    }
    if (!keys.includes(key))
      return `Quota ${key.slice(0, 100)} is unknown for this entity: expected ${keys.join(' or ')}`
    if (!Number.isInteger(value) || value < 1 || value > Number(max))
      return `${key}=${value}: expected a whole number from 1 to ${max}`
  }
  return undefined
}
