import { isObject } from '../../foundation/base/index.ts'
import { guidOf, type SchemaState, type SchemaVersion } from '../../foundation/schemas/topic/index.ts'
import { type Call, type Handler, subjectNamed, subjectOf, TextBody, versionOf } from './call.ts'
import { quoted, RegistryError } from './errors.ts'

/** The size at which a part of a streamed list is sent. */
const chunkLength = 64 * 1024

export const getSchema: Handler = async (call) => {
  const entries = await versionsOfSchema(call)
  const wanted = call.query.text('subject')
  const entry = entries.find(({ subject }) => subject === wanted) ?? entries.find(isLive) ?? entries[0]!
  const maxId = call.query.flag('fetchMaxId') ? (await call.store.catchUp()).lastId : undefined
  return { ...(await versionJson(call, entry)), maxId }
}

export const getSchemaText: Handler = async (call) =>
  new TextBody(await textOf(call, (await versionsOfSchema(call))[0]!))

export const listSubjectsOfSchema: Handler = async (call) => {
  await call.store.catchUp()
  const subjects = (await versionsOfSchema(call)).filter(filterOf(call)).map(({ subject }) => subject)
  return call.query.page([...new Set(subjects)].sort())
}

export const listVersionsOfSchema: Handler = async (call) => {
  await call.store.catchUp()
  const entries = (await versionsOfSchema(call)).filter(filterOf(call))
  return call.query.page(entries).map(({ subject, version }) => ({ subject, version }))
}

export const listIdsOfSchema: Handler = async (call) =>
  [...new Set((await versionsOfSchema(call)).map(({ id }) => id))].map((id) => ({ context: '.', id }))

export const listSubjects: Handler = async (call) => {
  const state = await call.store.catchUp()
  const isListed = filterOf(call)
  const matches = call.query.flag('deletedOnly')
    ? (versions: readonly SchemaVersion[]) => versions.every(isListed)
    : (versions: readonly SchemaVersion[]) => versions.some(isListed)
  return call.query.page(readableSubjects(call, state).filter((subject) => matches(state.versions(subject))))
}

/** Streamed, because all schemas may take many megabytes. */
export const listSchemas: Handler = async (call) => {
  const state = await call.store.catchUp()
  const isListed = filterOf(call)
  const start = call.query.flag('latestOnly') ? -1 : 0
  const all = readableSubjects(call, state).flatMap((subject) => state.versions(subject).filter(isListed).slice(start))
  return new TextBody(jsonChunks(call.query.page(all)))
}

export const listVersions: Handler = async (call) => {
  const subject = subjectOf(call, 'describe')
  const versions = (await call.store.catchUp()).versions(subject).filter(filterOf(call))
  if (versions.length === 0) throw subjectNotFound(subject)
  return call.query.page(versions).map(({ version }) => version)
}

export const getVersion: Handler = async (call) => await versionJson(call, await requestedVersion(call))

/** The latest version whose metadata has all the pairs of `key` and `value`. */
export const getLatestWithMetadata: Handler = async (call) => {
  const subject = subjectOf(call, 'describe')
  const [keys, values] = [call.query.all('key'), call.query.all('value')]
  if (keys.length !== values.length) {
    throw new RegistryError(
      'bad-request',
      `Each key needs a value, got ${keys.length} keys and ${values.length} values`,
    )
  }
  const versions = (await call.store.catchUp()).versions(subject).filter(filterOf(call))
  if (versions.length === 0) throw subjectNotFound(subject)
  const entry = versions.findLast(({ metadata }) => {
    const properties = isObject(metadata) ? metadata.properties : undefined
    return isObject(properties) && keys.every((key, i) => properties[key] === values[i])
  })
  if (entry !== undefined) return await versionJson(call, entry)
  throw new RegistryError('schema-not-found', `No version of subject ${quoted(subject)} has this metadata`)
}

export const getVersionText: Handler = async (call) => new TextBody(await textOf(call, await requestedVersion(call)))

export const listReferrers: Handler = async (call) => {
  const target = await requestedVersion(call)
  const referrers = call.store.state
    .referrers(target)
    .filter((each) => isLive(each) && call.access.mayRead(each.subject))
  return call.query.page([...new Set(referrers.map(({ id }) => id))].sort((left, right) => left - right))
}

export function isLive({ isDeleted }: SchemaVersion): boolean {
  return !isDeleted
}

export function subjectNotFound(subject: string): RegistryError {
  return new RegistryError('subject-not-found', `Subject ${quoted(subject)} not found`)
}

/** Picks from `versions`, which are the visible ones of `subject`. Throws `RegistryError`. */
export function pickVersion(
  subject: string,
  versions: readonly SchemaVersion[],
  version: number | 'latest',
): SchemaVersion {
  if (versions.length === 0) throw subjectNotFound(subject)
  const entry = version === 'latest' ? versions.at(-1) : versions.find((each) => each.version === version)
  if (entry !== undefined) return entry
  throw new RegistryError('version-not-found', `Version ${version} of subject ${quoted(subject)} not found`)
}

export async function versionJson(call: Call, entry: SchemaVersion): Promise<object> {
  return jsonOf(entry, await textOf(call, entry))
}

function jsonOf(entry: SchemaVersion, schema: string): object {
  const { subject, version, id, type, references, metadata, ruleSet, isDeleted, otherFields } = entry
  return {
    subject,
    version,
    id,
    guid: otherFields?.guid ?? guidOf(entry),
    schemaType: type,
    references: references.length === 0 ? undefined : references,
    metadata,
    ruleSet,
    schema,
    deleted: isDeleted || undefined,
  }
}

function* jsonChunks(entries: readonly SchemaVersion[]): Generator<string> {
  let chunk = '['
  for (const [i, entry] of entries.entries()) {
    chunk += `${i === 0 ? '' : ','}${JSON.stringify(jsonOf(entry, entry.text))}`
    if (chunk.length < chunkLength) continue
    yield chunk
    chunk = ''
  }
  yield `${chunk}]`
}

async function textOf({ query, store, work }: Call, entry: SchemaVersion): Promise<string> {
  const format = query.text('format')?.toLowerCase()
  if (format === 'serialized' && entry.type === 'PROTOBUF') return await work.serialize(store.state.sourceOf(entry))
  if (format !== 'resolved' || entry.type !== 'AVRO' || entry.references.length === 0) return entry.text
  throw new RegistryError(
    'bad-request',
    'format=resolved is not supported: read each reference by its subject and version',
  )
}

/** The readable versions with the path's id or guid; at least one. A known schema needs no leader. */
async function versionsOfSchema({ params: { id, guid = '' }, store, access }: Call): Promise<readonly SchemaVersion[]> {
  const find = (state: SchemaState) => {
    if (id === undefined) return state.versionsOfGuid(guid.toLowerCase())
    return /^\d+$/.test(id) ? state.versionsOfId(Number(id)) : []
  }
  const readable = (state: SchemaState) => find(state).filter(({ subject }) => access.mayRead(subject))
  let entries = readable(store.state)
  if (entries.length === 0) entries = readable(await store.catchUp())
  if (entries.length > 0) return entries
  const name = quoted(id ?? guid)
  if (find(store.state).length === 0) throw new RegistryError('schema-not-found', `Schema ${name} not found`)
  throw new RegistryError('forbidden', `Reading schema ${name} needs Describe on the topic of one of its subjects`)
}

async function requestedVersion(call: Call): Promise<SchemaVersion> {
  const subject = subjectOf(call, 'describe')
  const version = versionOf(call)
  const state = await call.store.catchUp()
  return pickVersion(subject, state.versions(subject).filter(filterOf(call)), version)
}

function filterOf({ query }: Call): (entry: SchemaVersion) => boolean {
  if (query.flag('deletedOnly')) return ({ isDeleted }) => isDeleted
  return query.flag('deleted') ? () => true : isLive
}

/** Sorted. In `subjectPrefix`, `:*:` stands for all contexts. */
function readableSubjects({ query, access }: Call, state: SchemaState): string[] {
  const text = (query.text('subjectPrefix') ?? '').replace(/^:[*.]:/, '')
  const prefix = text && subjectNamed(text)
  return [...state.subjects()].filter((subject) => subject.startsWith(prefix) && access.mayRead(subject)).sort()
}
