import type { Command } from 'commander'
import { counted, parseExactJson, suggested } from '../../foundation/base/index.ts'
import type { SchemaReference } from '../../foundation/schemas/index.ts'
import { applyProfile } from '../connection/profiles.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { RegistryClient, type RegistryOptions, RegistryRequestError } from '../schemas/registry-client.ts'
import { readSchemaFile } from '../schemas/schema-file.ts'
import { confirmed, endWithReader, isTerminal, note, type OutputOptions, show, table } from '../terminal/output.ts'
import { printable, printableLines } from '../terminal/table.ts'

type Options = RegistryOptions & OutputOptions

/** A version as a registry returns it. A look-up by id may lack the first three fields. */
interface Version {
  readonly subject: string
  readonly version: number
  readonly id: number
  /** Absent means Avro. */
  readonly schemaType?: string
  readonly references?: readonly SchemaReference[]
  readonly schema: string
}

const codes = {
  noSubject: 40_401,
  noVersion: 40_402,
  noSchema: 40_403,
  subjectDeleted: 40_404,
  versionDeleted: 40_406,
  invalidSchema: 42_201,
}
const parallelRequests = 8

/** Runs before each command. */
export function chooseRegistry(command: Command): void {
  if (command.getOptionValueSource('url') === 'cli' && String(command.opts().url).includes('@')) {
    throw new UsageError(
      '--url must not hold a login, which other processes can see: set basic.auth.user.info in a file',
    )
  }
  if (command.getOptionValueSource('url') === 'env' && command.opts().url === '')
    command.setOptionValue('url', undefined)
  applyProfile(command, 'url')
  endWithReader()
}

export interface ListOptions extends Options {
  readonly deleted?: boolean
}

export async function list(subject: string | undefined, options: ListOptions): Promise<void> {
  const registry = await RegistryClient.open(options)
  if (subject !== undefined) return await listVersions(registry, subject, options)
  const subjects = (await registry.call<string[]>('GET', `/subjects${deletedQuery(options)}`)).sort()
  await show(options, subjects, () => subjects.map((each) => `${printable(each)}\n`).join('') || 'No subjects\n')
}

async function listVersions(registry: RegistryClient, subject: string, options: ListOptions): Promise<void> {
  const path = `${pathOf(subject)}/versions`
  const numbers = await registry.call<number[]>('GET', path + deletedQuery(options)).catch(withRemedy(subject))
  const live = new Set(
    options.deleted ? await registry.call<number[]>('GET', path).catch(tolerating(codes.noSubject)) : numbers,
  )
  const rowOf = async (version: number) => {
    const found = await registry.call<Version>('GET', `${path}/${version}${deletedQuery(options)}`)
    const { id, schemaType = 'AVRO', references = [] } = found
    return { subject, version, id, schemaType, references, deleted: !live.has(version) }
  }
  const rows: Awaited<ReturnType<typeof rowOf>>[] = []
  for (let start = 0; start < numbers.length; start += parallelRequests) {
    rows.push(...(await Promise.all(numbers.slice(start, start + parallelRequests).map(rowOf))))
  }
  await show(options, rows, () =>
    table(
      [
        { title: 'VERSION', value: ({ version, deleted }) => `${version}${deleted ? ' (deleted)' : ''}` },
        { title: 'ID', value: ({ id }) => id },
        { title: 'TYPE', value: ({ schemaType }) => schemaType },
        { title: 'REFERENCES', value: ({ references }) => references.map(referenceText).join(', ') || null },
      ],
      rows,
    ),
  )
}

export interface GetOptions extends ListOptions {
  readonly id?: number
}

/** The text output is the schema alone, so that it can be saved as a file. */
export async function get(
  subject: string | undefined,
  version: string | undefined,
  options: GetOptions,
): Promise<void> {
  if ((subject === undefined) === (options.id === undefined)) throw new UsageError('Name one subject, or use --id')
  const registry = await RegistryClient.open(options)
  const found = await (subject === undefined
    ? registry.call<Version>('GET', `/schemas/ids/${options.id}`)
    : registry
        .call<Version>('GET', `${pathOf(subject)}/versions/${version ?? 'latest'}${deletedQuery(options)}`)
        .catch(withRemedy(subject)))
  const { id = options.id, schemaType = 'AVRO', references = [], schema } = found
  const origin = { subject: found.subject ?? null, version: found.version ?? null }
  await show(options, { ...origin, id, schemaType, references, schema }, () => {
    if (references.length > 0) note(`References: ${references.map(referenceText).join(', ')}`)
    const text = schemaType === 'PROTOBUF' ? schema.trimEnd() : indented(schema)
    return `${isTerminal() ? printableLines(text) : text}\n`
  })
}

function indented(json: string): string {
  try {
    return JSON.stringify(parseExactJson(json), null, 2)
  } catch {
    return json // another registry may have types of its own
  }
}

export interface FileOptions extends Options {
  readonly type?: string
  /** `name=subject` or `name=subject:version` texts. */
  readonly reference?: readonly string[]
  readonly normalize?: boolean
}

export async function add(subject: string, file: string, options: FileOptions): Promise<void> {
  const path = pathOf(subject)
  const { post } = await prepare(file, options)
  const known = await post<Version>(path).catch(tolerating(codes.noSubject, codes.noSchema))
  const added = known ?? (await post<Pick<Version, 'id'> & Partial<Version>>(`${path}/versions`))
  // Older registries return only the id.
  const version = added.version ?? (await post<Version>(path)).version
  await show(options, { subject, version, id: added.id, created: known === undefined }, () => {
    const origin = `version ${version} of subject ${printable(subject)}, with id ${added.id}`
    return known === undefined ? `Added ${origin}\n` : `The schema is already ${origin}\n`
  })
}

export async function check(subject: string, file: string, options: FileOptions): Promise<void> {
  const path = pathOf(subject)
  const { registry, post } = await prepare(file, options)
  const versions = await registry.call<number[]>('GET', `${path}/versions`).catch(tolerating(codes.noSubject))
  // `add` accepts a schema that the subject has, even if later versions have moved away from it.
  const known = versions && (await post<Version>(path).catch(tolerating(codes.noSchema)))
  const verdict = known
    ? undefined
    : await post<{ is_compatible: boolean; messages?: string[] }>(`/compatibility${path}/versions`, {
        verbose: 'true',
      }).catch(tolerating(codes.noSubject))
  const compatible = verdict === undefined || verdict.is_compatible === true
  const messages = verdict?.messages ?? []
  await show(options, { subject, compatible, isNewSubject: versions === undefined, messages }, () => {
    const name = `subject ${printable(subject)}`
    if (known) return `Compatible: the schema is already version ${known.version} of ${name}\n`
    if (compatible) return versions ? `Compatible with ${name}\n` : `Compatible: ${name} has no versions yet\n`
    return `Incompatible with ${name}\n${messages.map((each) => `  ${printable(each)}\n`).join('')}`
  })
  if (!compatible) process.exitCode = exitCodes.error
}

/** Reads the file and resolves its references. `post` sends it to a path. */
async function prepare(file: string, options: FileOptions) {
  const content = await readSchemaFile(file, options.type)
  const wanted = (options.reference ?? []).map(parseReference)
  const registry = await RegistryClient.open(options)
  const references: SchemaReference[] = []
  for (const { name, subject, version } of wanted) {
    const path = `${pathOf(subject)}/versions/${version}`
    const target = await registry.call<Version>('GET', path).catch(withRemedy(subject))
    references.push({ name, subject, version: target.version })
  }
  const post = async <T>(path: string, query: Record<string, string> = {}): Promise<T> => {
    const search = String(new URLSearchParams({ ...query, ...(options.normalize && { normalize: 'true' }) }))
    try {
      return await registry.call<T>('POST', path + (search && `?${search}`), { ...content, references })
    } catch (error) {
      if (!hasCode(error, codes.invalidSchema)) throw error
      const hint = `The file was read as ${content.schemaType}. --type chooses another type, and --reference adds a schema that it refers to`
      throw new RegistryRequestError(`${file}: ${error.message}\n${hint}`, error.errorCode)
    }
  }
  return { registry, post }
}

function parseReference(text: string): { name: string; subject: string; version: string } {
  const [, name, subject, version = 'latest'] = /^([^=]+)=(.+?)(?::(\d+|latest))?$/s.exec(text) ?? []
  if (name !== undefined && subject !== undefined) return { name, subject, version }
  throw new UsageError(`--reference ${text}: expected NAME=SUBJECT or NAME=SUBJECT:VERSION`)
}

function referenceText({ name, subject, version }: SchemaReference): string {
  return `${name}=${subject}:${version}`
}

export interface DeleteOptions extends Options {
  readonly permanent?: boolean
  readonly yes?: boolean
}

export async function remove(subject: string, version: number | undefined, options: DeleteOptions): Promise<void> {
  const path = pathOf(subject) + (version === undefined ? '' : `/versions/${version}`)
  const permanent = options.permanent === true
  const registry = await RegistryClient.open(options)
  const name = `subject ${printable(subject)}`
  const target = version === undefined ? `all versions of ${name}` : `version ${version} of ${name}`
  const question = permanent
    ? `Delete ${target} permanently? Their records may become unreadable.`
    : `Delete ${target}?`
  if (options.yes !== true && !(await confirmed(question))) return
  const send = async (query = '') =>
    [await registry.call<number | number[]>('DELETE', path + query).catch(withRemedy(subject))].flat()
  // A permanent delete needs the soft one first.
  if (permanent) await send().catch(tolerating(codes.subjectDeleted, codes.versionDeleted))
  const versions = await send(permanent ? '?permanent=true' : '').catch((error: unknown) => {
    if (!permanent || !(error instanceof RegistryRequestError)) throw error
    throw new RegistryRequestError(`The delete is only soft so far. ${error.message}`, error.errorCode)
  })
  await show(options, { subject, versions, permanent }, () => {
    const deleted = version === undefined ? `${counted(versions.length, 'version')} of ${name}` : target
    return `Deleted ${deleted}${permanent ? ' permanently' : '. Existing records can still be decoded'}\n`
  })
}

function pathOf(subject: string): string {
  if (subject === '') throw new UsageError('The name of the subject is empty')
  return `/subjects/${encodeURIComponent(subject)}`
}

function deletedQuery({ deleted }: ListOptions): string {
  return deleted === true ? '?deleted=true' : ''
}

function hasCode(error: unknown, ...errorCodes: number[]): error is RegistryRequestError {
  return error instanceof RegistryRequestError && errorCodes.includes(error.errorCode ?? 0)
}

/** A rejection handler that turns these errors into undefined. */
function tolerating(...errorCodes: number[]): (error: unknown) => undefined {
  return (error) => {
    if (!hasCode(error, ...errorCodes)) throw error
    return undefined
  }
}

/** A rejection handler that adds the next step to an error about a missing subject or version. */
function withRemedy(subject: string): (error: unknown) => never {
  const deleted = 'is soft-deleted already: --permanent removes it'
  const messages: Readonly<Record<number, string>> = {
    [codes.noSubject]: `There is no subject ${subject}. \`rookery schemas list\` shows the subjects`,
    [codes.noVersion]: `Subject ${subject} has no such version. \`${suggested`rookery schemas list ${subject} --deleted`}\` shows its versions`,
    [codes.subjectDeleted]: `Subject ${subject} ${deleted}`,
    [codes.versionDeleted]: `This version of subject ${subject} ${deleted}`,
  }
  return (error) => {
    const errorCode = error instanceof RegistryRequestError ? error.errorCode : undefined
    const message = messages[errorCode ?? 0]
    throw message === undefined ? error : new RegistryRequestError(message, errorCode)
  }
}
