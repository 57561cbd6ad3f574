import {
  type AclFilter,
  checkNewAcl,
  createAcls,
  listAcls,
  unknownUserText,
} from '../../client/engine/admin/acls/index.ts'
import { type Cluster, describeConfigs, listUsers, maxChangesPerRequest } from '../../client/engine/index.ts'
import {
  aclNameText,
  aclPatternOf,
  aclPrincipalOf,
  counted,
  dashed,
  newAclPatternOf,
  newAclPrincipalOf,
  RookeryError,
  withoutStrayBlanks,
} from '../../foundation/base/index.ts'
import { superUsersOf } from '../../foundation/config/index.ts'
import type { Acl } from '../../foundation/protocol/index.ts'
import { namedResources, optionOf, parseOperation, type ResourceOptions } from '../acls/acl-text.ts'
import { deleteOrNoteProgress } from '../acls/delete-or-note-progress.ts'
import { grantLines, noteSchedulesOfAcls } from '../acls/schedule-grants.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { confirmed, note, show, table } from '../terminal/output.ts'

export interface AclOptions extends ClusterCommandOptions, ResourceOptions {
  readonly user?: readonly string[]
  /** Operations between commas. */
  readonly allow?: readonly string[]
  readonly deny?: readonly string[]
  readonly host?: string
  readonly pattern?: 'literal' | 'prefixed'
  readonly yes?: boolean
}

/** Includes the ACLs that apply through a wildcard or a prefix. */
export async function list(options: AclOptions): Promise<void> {
  const filters = combinations({ ...options, ...(options.user && { user: [...options.user, '*'] }) }).map(
    (filter): AclFilter =>
      filter.patternType === 'literal' && options.pattern === undefined ? { ...filter, patternType: 'match' } : filter,
  )
  await withCluster(options, async (cluster) => {
    const acls = await listAcls(cluster, filters)
    const grants = await grantLines(cluster, options.topic ?? [])
    await show(
      options,
      acls,
      () => (acls.length === 0 ? 'No ACLs\n' : aclTable(acls)) + grants.map((line) => `${line}\n`).join(''),
    )
    if (options.json) for (const line of grants) note(line)
  })
}

export async function add(options: AclOptions): Promise<void> {
  const { user, allow, deny, host = '*' } = options
  if (user === undefined) throw new UsageError("No user given: use --user NAME, or --user '*' for everyone")
  if (namedResources(options).length === 0) throw new UsageError(`No resource given: use ${resourceFlags}`)
  if (allow === undefined && deny === undefined) throw new UsageError('No operations given: use --allow or --deny')
  const acls = combinations({ ...options, host: withoutStrayBlanks(host) }, true) as Acl[]
  for (const acl of acls) checkNewAcl(acl, optionOf)
  await withCluster(options, async (cluster) => {
    const superUsers = deny === undefined ? [] : await superUsersIn(cluster)
    const users = await usersIn(cluster)
    for (const acl of acls) checkNewAcl(acl, optionOf, superUsers, users)
    await createAcls(cluster, acls)
    await show(options, acls, () => `${aclTable(acls)}${counted(acls.length, 'ACL')} added\n`)
    const denials = acls.filter(({ permission }) => permission === 'deny')
    // An Allow for a wrong name shows at the first use, but nothing shows that a Deny blocks nobody.
    const warnings = users === undefined ? [] : denials.flatMap((acl) => unknownUserText(acl, users) ?? [])
    for (const warning of new Set(warnings)) note(`rookery: ${warning}`)
    await noteSchedulesOfAcls(cluster, denials)
  })
}

/** The users with a SCRAM password. Undefined if there are none, or this user may not ask. */
async function usersIn(cluster: Cluster): Promise<ReadonlySet<string> | undefined> {
  const users = await listUsers(cluster).catch((error: unknown) =>
    error instanceof RookeryError ? [] : Promise.reject(error),
  )
  return users.length === 0 ? undefined : new Set(users.map(({ name }) => name))
}

/** Empty if the broker does not tell them, or this user may not ask. */
async function superUsersIn(cluster: Cluster): Promise<string[]> {
  const name = String((await cluster.refresh([])).brokers[0]?.nodeId)
  const entries = await describeConfigs(cluster, { kind: 'broker', name }).catch((error: unknown) =>
    error instanceof RookeryError ? [] : Promise.reject(error),
  )
  return superUsersOf({ superUsers: entries.find(({ key }) => key === 'super.users')?.value ?? '' })
}

export async function remove(options: AclOptions): Promise<void> {
  if (options.user === undefined && namedResources(options).length === 0) {
    throw new UsageError(`No filter given: use --user, ${resourceFlags}`)
  }
  const filters = combinations(options)
  await withCluster(options, async (cluster) => {
    await cluster.tryConfirmView([])
    const found = await listAcls(cluster, filters)
    if (found.length === 0) {
      process.exitCode = exitCodes.error
      return note('rookery: No ACL matches. `rookery acls list` shows all ACLs')
    }
    if (!options.yes && !(await confirmed(`${aclTable(found)}Delete ${counted(found.length, 'ACL')}?`))) return
    // A broker refuses filters that match more ACLs than one request may change.
    const deleted = await deleteOrNoteProgress(cluster, found.length > maxChangesPerRequest ? found : filters)
    await show(options, deleted, () => `${aclTable(deleted)}${counted(deleted.length, 'ACL')} deleted\n`)
    await noteSchedulesOfAcls(
      cluster,
      deleted.filter(({ permission }) => permission === 'allow'),
    )
  })
}

const resourceFlags = '--topic, --group, --transactional-id or --cluster'

/** Each named user with each resource and each operation. A filter keeps stray blanks, so that it finds an ACL with them. */
function combinations(options: AclOptions, isNew = false): AclFilter[] {
  const { user = [], host, pattern } = options
  if (user.includes('')) throw new UsageError('--user is empty: expected a name')
  const principals = user.map((name) => ({ principal: (isNew ? newAclPrincipalOf : aclPrincipalOf)(name) }))
  const resources = namedResources(options).map((each) => ({
    ...each,
    ...(pattern === undefined ? (isNew ? newAclPatternOf : aclPatternOf)(each.resourceName) : {}),
  }))
  const operations = (['allow', 'deny'] as const).flatMap((permission) =>
    (options[permission]?.join(',').split(',') ?? []).map((text) => ({ permission, operation: parseOperation(text) })),
  )
  let filters: AclFilter[] = [{ host, patternType: pattern }]
  for (const choices of [principals, resources, operations]) {
    if (choices.length > 0) filters = filters.flatMap((filter) => choices.map((each) => ({ ...filter, ...each })))
  }
  return filters
}

function aclTable(acls: readonly Acl[]): string {
  return table<Acl>(
    [
      { title: 'USER', value: ({ principal }) => aclNameText(principal.replace(/^User:/, '')) },
      { title: 'PERMISSION', value: ({ permission }) => permission },
      { title: 'OPERATION', value: ({ operation }) => dashed(operation) },
      { title: 'RESOURCE', value: resourceText },
      { title: 'HOST', value: ({ host }) => host },
    ],
    acls,
  )
}

function resourceText({ resourceType, resourceName, patternType }: Acl): string {
  if (resourceType === 'cluster') return 'cluster'
  const text = `${dashed(resourceType)} ${aclNameText(resourceName)}`
  if (patternType === 'prefixed') return `${text}*`
  return aclPatternOf(resourceName).patternType === 'prefixed' ? `${text} (literal)` : text
}
