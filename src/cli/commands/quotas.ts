import {
  alterQuotas,
  type Cluster,
  type EntityQuotas,
  listQuotas,
  type QuotaEntity,
} from '../../client/engine/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { note, show, sizeText, table } from '../terminal/output.ts'
import { printable } from '../terminal/table.ts'

export interface QuotaOptions<Value = true> extends ClusterCommandOptions {
  readonly user?: string
  readonly defaultUser?: boolean
  readonly clientId?: string
  readonly defaultClientId?: boolean
  readonly produce?: Value
  readonly fetch?: Value
  readonly requestPercentage?: Value
}

const keys = { produce: 'producer_byte_rate', fetch: 'consumer_byte_rate' }

export async function list(options: QuotaOptions): Promise<void> {
  const found = await withCluster(options, (cluster) => listQuotas(cluster, entityOf(options), { strict: false }))
  const rateText = (rate: number | undefined) => (rate === undefined ? null : `${sizeText(rate)}/s`)
  const othersText = ({ quotas }: EntityQuotas) =>
    Object.entries(quotas)
      .flatMap(([key, value]) => (Object.values(keys).includes(key) ? [] : `${key}=${value}`))
      .join(', ')
  const columns = [
    { title: 'FOR', value: ({ entity }: EntityQuotas) => entityText(entity) },
    { title: 'PRODUCE', value: ({ quotas }: EntityQuotas) => rateText(quotas[keys.produce]) },
    { title: 'FETCH', value: ({ quotas }: EntityQuotas) => rateText(quotas[keys.fetch]) },
    ...(found.some(othersText) ? [{ title: 'OTHER', value: othersText }] : []),
  ]
  await show(options, found, () => (found.length === 0 ? 'No quotas\n' : table(columns, found)))
}

export async function set(options: QuotaOptions<number>): Promise<void> {
  const entity = requiredEntity(options)
  const changes = namedQuotas(options)
  if (changes.size === 0)
    throw new UsageError('Nothing to set: use --produce or --fetch for bytes, or --request-percentage for time')
  await withCluster(options, (cluster) => alterQuotas(cluster, entity, changes))
  await show(options, { entity, quotas: Object.fromEntries(changes) }, () => `Quota of ${entityText(entity)} set\n`)
}

export async function remove(options: QuotaOptions): Promise<void> {
  const entity = requiredEntity(options)
  const named = namedQuotas(options)
  await withCluster(options, async (cluster: Cluster) => {
    await cluster.tryConfirmView([])
    const [found] = await listQuotas(cluster, entity, { strict: true })
    const deleted = Object.keys(found?.quotas ?? {}).filter((key) => named.size === 0 || named.has(key))
    if (deleted.length === 0) {
      process.exitCode = exitCodes.error
      return note(`rookery: No such quota is set for ${entityText(entity)}. \`rookery quotas list\` shows all quotas`)
    }
    await alterQuotas(cluster, entity, new Map(deleted.map((key) => [key, null])))
    await show(options, { entity, deleted }, () => `Quota of ${entityText(entity)} deleted\n`)
  })
}

function namedQuotas<Value>({ produce, fetch, requestPercentage }: QuotaOptions<Value>): ReadonlyMap<string, Value> {
  const named = new Map<string, Value>()
  if (produce !== undefined) named.set(keys.produce, produce)
  if (fetch !== undefined) named.set(keys.fetch, fetch)
  if (requestPercentage !== undefined) named.set('request_percentage', requestPercentage)
  return named
}

function entityOf({ user, defaultUser, clientId, defaultClientId }: QuotaOptions<unknown>): QuotaEntity {
  // A star would be stored as a name that no client has.
  if (user === '*' || clientId === '*')
    throw new UsageError("'*' is not a wildcard for quotas: use --default-user or --default-client-id")
  return {
    ...(user !== undefined || defaultUser ? { user: user ?? null } : {}),
    ...(clientId !== undefined || defaultClientId ? { 'client-id': clientId ?? null } : {}),
  }
}

function requiredEntity(options: QuotaOptions<unknown>): QuotaEntity {
  const entity = entityOf(options)
  if (Object.keys(entity).length > 0) return entity
  throw new UsageError('No user or client id given: use --user, --client-id, --default-user or --default-client-id')
}

/** `user app, default client-id` */
function entityText(entity: QuotaEntity): string {
  const types = Object.keys(entity).sort().reverse()
  return printable(
    types.map((type) => (entity[type] === null ? `default ${type}` : `${type} ${entity[type]}`)).join(', '),
  )
}
