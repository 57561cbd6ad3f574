/** `kafka-configs` for users, client ids and addresses: quotas and SCRAM credentials. */
import {
  alterQuotas,
  type Cluster,
  type ConfigChange,
  deleteCredential,
  listQuotas,
  listUsers,
  type QuotaEntity,
  type ScramName,
  setPassword,
} from '../../client/engine/index.ts'
import { UsageError } from '../exit.ts'
import { printLines } from './tool.ts'

/** By the value of --entity-type, in the order of Kafka's output. */
export const clientEntities = new Map([
  ['users', { entityType: 'user', title: 'user-principal' }],
  ['clients', { entityType: 'client-id', title: 'client-id' }],
  ['ips', { entityType: 'ip', title: 'ip' }],
])

export interface NamedEntity {
  /** A value of --entity-type. */
  readonly type: string
  /** Null is the default entity. Undefined is every entity. */
  readonly name: string | null | undefined
}

export async function describeClients(cluster: Cluster, named: readonly NamedEntity[]): Promise<void> {
  for (const { entity, quotas } of await listQuotas(cluster, entityOf(named), { strict: true })) {
    const parts = [...clientEntities.values()]
      .filter(({ entityType }) => entityType in entity)
      .map(({ entityType: type, title }) =>
        entity[type] === null ? `the default ${title}` : `${title} '${entity[type]}'`,
      )
    const values = Object.entries(quotas).map(([key, value]) => `${key}=${javaDouble(value)}`)
    await printLines([`Quota configs for ${parts.join(', ')} are ${values.sort().join(', ')}`])
  }
  const { type, name: wanted } = named[0]!
  if (named.length > 1 || type !== 'users' || wanted === null) return
  for (const { name, credentials } of await listUsers(cluster, wanted === undefined ? undefined : [wanted])) {
    const values = credentials.map(({ mechanism, iterations }) => `${mechanism}=iterations=${iterations}`)
    await printLines([`SCRAM credential configs for user-principal '${name}' are ${values.join(', ')}`])
  }
}

export async function alterClients(
  cluster: Cluster,
  named: readonly NamedEntity[],
  changes: readonly ConfigChange[],
): Promise<void> {
  if (named.some((each) => each.name === undefined))
    throw new UsageError('--alter needs --entity-name or --entity-default')
  const { type, name } = named[0]!
  const scram = changes.flatMap(({ key, value }) => (isScram(key) ? { mechanism: key, value } : []))
  if (scram.length === 0) {
    await alterQuotas(
      cluster,
      entityOf(named) as QuotaEntity,
      new Map(changes.map((each) => [each.key, quotaOf(each)])),
    )
  } else {
    if (scram.length < changes.length) throw new UsageError('Change SCRAM credentials and quotas in separate commands')
    if (named.length > 1 || type !== 'users' || !name) throw new UsageError('SCRAM credentials need one named user')
    const secrets = scram.map(({ mechanism, value }) => ({
      mechanism,
      secret: value === null ? null : secretOf(value),
    }))
    for (const { mechanism, secret } of secrets) {
      if (secret === null) await deleteCredential(cluster, name, mechanism)
      else await setPassword(cluster, { name, mechanism, ...secret })
    }
  }
  const subject =
    name === null ? `default config for ${type} in the cluster` : `config for ${type.slice(0, -1)} ${name}`
  await printLines([`Completed updating ${subject}.`])
}

function entityOf(named: readonly NamedEntity[]): Partial<QuotaEntity> {
  return Object.fromEntries(named.map(({ type, name }) => [clientEntities.get(type)!.entityType, name]))
}

function isScram(key: string): key is ScramName {
  return key === 'SCRAM-SHA-256' || key === 'SCRAM-SHA-512'
}

function secretOf(text: string): { readonly password: string; readonly iterations: number } {
  const [, iterations = '4096', password] = /^(?:iterations=(?:-1|([1-9]\d{0,4})),)?password=(.+)$/.exec(text) ?? []
  if (password !== undefined) return { password, iterations: Number(iterations) }
  throw new UsageError('A SCRAM credential is [password=TEXT] or [iterations=COUNT,password=TEXT]')
}

function quotaOf({ key, value }: ConfigChange): number | null {
  if (value === null) return null
  if (value !== '' && Number.isFinite(Number(value))) return Number(value)
  // The value is not shown: after a misspelt mechanism it is a password.
  throw new UsageError(`${key}: expected a quota with a number, SCRAM-SHA-256 or SCRAM-SHA-512`)
}

/** As Java prints it: `1024.0`, `1.048576E7`. */
function javaDouble(value: number): string {
  const [digits = '', exponent] = (value < 1e7 ? String(value) : value.toExponential()).split('e+')
  return `${digits}${digits.includes('.') ? '' : '.0'}${exponent === undefined ? '' : `E${exponent}`}`
}
