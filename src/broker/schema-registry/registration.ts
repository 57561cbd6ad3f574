/** The requests that carry a schema: registering it, looking it up, and checking its compatibility. */
import { isDeepStrictEqual } from 'node:util'
import { dataBytes } from '../../foundation/base/index.ts'
import {
  type ParsedSchema,
  type SchemaReference,
  type SchemaSource,
  schemaLimits,
} from '../../foundation/schemas/index.ts'
import {
  configOf,
  guidOf,
  type Level,
  modeOf,
  type SchemaContent,
  type SchemaState,
  type SchemaVersion,
} from '../../foundation/schemas/topic/index.ts'
import { type Call, type Handler, maxNumber, subjectOf, versionOf } from './call.ts'
import { quoted, RegistryError } from './errors.ts'
import { requireNoTags, withInherited, withoutVersion } from './inheritance.ts'
import { isLive, pickVersion, subjectNotFound, versionJson } from './reads.ts'
import { changesOnlyRules, type SchemaInput, schemaInputOf } from './schema-input.ts'
import { requireWritable } from './settings.ts'
import type { Decision } from './store.ts'

/** After this wait for the leader, a schema that the subject is known to have is answered from memory. */
const knownSchemaWaitMs = 1000
/** A version's entries in the indexes. */
const newVersionBytes = 400

/** A schema of a request, parsed against one state. */
interface Candidate {
  readonly content: SchemaContent
  /** With the request's text. */
  readonly given: SchemaSource
  /** With the stored text. */
  readonly source: SchemaSource
  /** With a `refusal`, the schema counts only if it is stored already or imported: other registries check less. */
  readonly parsed: ParsedSchema & { readonly refusal?: RegistryError }
  readonly normalize: boolean
}

interface Search {
  /** The request can store a descriptor's custom options in a new version. */
  readonly mayAddOptions?: boolean
}

export const register: Handler = async (call) => {
  const subject = subjectOf(call, 'write')
  if (changesOnlyRules(call))
    return await versionJson(call, await call.change((state) => decideRules(call, state, subject)))
  const input = schemaInputOf(call)
  const known =
    input.id === undefined && input.version === undefined
      ? await findKnown(call, subject, input, { mayAddOptions: true })
      : undefined
  return await versionJson(call, known ?? (await call.change((state) => decide(call, state, subject, input))))
}

export const lookUp: Handler = async (call) => {
  const subject = subjectOf(call, 'describe')
  const input = schemaInputOf(call)
  const known = await findKnown(call, subject, input)
  if (known !== undefined) return await versionJson(call, known)
  const state = await call.store.catchUp()
  const versions = call.query.flag('deleted') ? state.versions(subject) : state.versions(subject).filter(isLive)
  if (versions.length === 0) throw subjectNotFound(subject)
  const candidate = await candidateOf(call, state, subject, input)
  const entry = await findIn(call, state, versions, candidate)
  if (entry !== undefined) return await versionJson(call, entry)
  await requireValid(call, state, subject, candidate)
  throw new RegistryError('schema-not-found', `Schema not found in subject ${quoted(subject)}`)
}

/** Without a version in the path, the subject's level chooses the versions, as it does for a registration. */
export const checkCompatibility: Handler = async (call) => {
  const subject = subjectOf(call, 'describe')
  const version = call.params.version === undefined ? undefined : versionOf(call)
  const input = schemaInputOf(call)
  const state = await call.store.catchUp()
  const live = state.versions(subject).filter(isLive)
  const isOfAll = version === undefined || (version === 'latest' && live.length === 0)
  const previous = isOfAll ? live : [pickVersion(subject, live, version)]
  const candidate = await candidateOf(call, state, subject, input)
  await requireValid(call, state, subject, candidate)
  const messages = await violations(call, state, configOf(state, subject).level, candidate, previous)
  return { is_compatible: messages.length === 0, messages: call.query.flag('verbose') ? messages : undefined }
}

/** Lets applications with registered schemas start while `_schemas` has no leader. */
async function findKnown(
  call: Call,
  subject: string,
  input: SchemaInput,
  search?: Search,
): Promise<SchemaVersion | undefined> {
  const { store } = call
  const find = async (state: SchemaState) => {
    const live = state.versions(subject).filter(isLive)
    if (live.length === 0 || input.references.some((reference) => !targetOf(state, reference))) return undefined
    return await findIn(call, state, live, await candidateOf(call, state, subject, input), search)
  }
  // A reference to the latest version needs the current state.
  if (input.references.some(({ version }) => version === -1) || !(await find(store.state))) return undefined
  await store.tryCatchUp(knownSchemaWaitMs)
  return await find(store.state)
}

/** Only the latest version can have the rules already. An older one with them would leave the latest unchanged. */
async function decideRules(call: Call, state: SchemaState, subject: string): Promise<Decision<SchemaVersion>> {
  const latest = state.versions(subject).findLast(isLive)
  const body = { ...call.body, schema: latest?.text, schemaType: latest?.type, references: latest?.references }
  return await decide(call, state, subject, schemaInputOf({ body, access: call.access }), latest?.version)
}

/** Versions below `firstMatch` don't count as having the schema. */
async function decide(
  call: Call,
  state: SchemaState,
  subject: string,
  input: SchemaInput,
  firstMatch = 0,
): Promise<Decision<SchemaVersion>> {
  const candidate = await candidateOf(call, state, subject, input)
  const all = state.versions(subject)
  const live = all.filter(isLive)
  const fitting = live.filter(
    ({ id, version }) => version >= firstMatch && id === (input.id ?? id) && version === (input.version ?? version),
  )
  const existing = await findIn(call, state, fitting, candidate, { mayAddOptions: true })
  if (existing !== undefined) return { records: [], result: existing }
  requireWritable(state, subject)
  const deleted = candidate.content.references.find((reference) => !isLive(targetOf(state, reference)!))
  if (deleted !== undefined) throw missingReference(deleted)
  const nextVersion = (all.at(-1)?.version ?? 0) + 1
  const version = input.version ?? nextVersion
  let { content } = candidate
  let id: number
  const isImport = modeOf(state, subject) === 'IMPORT'
  if (isImport) {
    id = await importedId(call, state, subject, version, input, candidate)
  } else {
    if (input.id !== undefined || version !== nextVersion) {
      const message = `Subject ${quoted(subject)} takes an id or a version only in mode IMPORT: leave them out, or use PUT /mode`
      throw new RegistryError('not-permitted', message)
    }
    await requireValid(call, state, subject, candidate)
    await requireCompatible(call, state, subject, candidate, live)
    if (call.body.propagateSchemaTags) requireNoTags(live.at(-1))
    content = withInherited(state, subject, version, content)
    // With configured defaults, a repeated request differs from the version that it has made.
    const guid = guidOf(content)
    const repeated = state.versionsOfGuid(guid).find((each) => each.type === input.type && fitting.includes(each))
    if (repeated !== undefined) return { records: [], result: repeated }
    const sameContent = state.versionsOfGuid(guid).find(({ type }) => type === input.type)
    id = sameContent?.id ?? state.lastId + 1
  }
  if (id > maxNumber || version > maxNumber) {
    throw new RegistryError('not-permitted', `An import has used the highest id or version, ${maxNumber}`)
  }
  // An imported schema may have lost its custom options in the registry that it comes from.
  const otherFields = input.type === 'PROTOBUF' && !isImport ? { keepsOptions: true } : undefined
  const entry = { ...content, subject, version, id, isDeleted: false, otherFields }
  call.admit(newVersionBytes + dataBytes(state.versionsOfId(id).length > 0 ? subject : entry))
  return { records: state.recordsToPut(entry), result: entry }
}

/** An import must not change the meaning of an id or of a version. */
async function importedId(
  call: Call,
  state: SchemaState,
  subject: string,
  version: number,
  { id }: SchemaInput,
  candidate: Candidate,
): Promise<number> {
  const refusal = (message: string) => new RegistryError('not-permitted', message)
  if (id === undefined) throw refusal(`Subject ${quoted(subject)} is in mode IMPORT, so a new schema needs an id`)
  const holders = state.versionsOfId(id).slice(0, 1)
  if (holders.length > 0 && (await findIn(call, state, holders, candidate)) === undefined) {
    throw refusal(`Id ${id} belongs to another schema`)
  }
  const replaced = state.version(subject, version)
  if (replaced === undefined || replaced.id === id) return id
  throw refusal(`Version ${version} of subject ${quoted(subject)} has id ${replaced.id}: delete it permanently first`)
}

/**
 * A schema that some subject has needs no checks: its producers may write to one more topic. A next version may keep the
 * flaws of the latest one.
 */
async function requireValid(call: Call, state: SchemaState, subject: string, candidate: Candidate): Promise<void> {
  const { refusal } = candidate.parsed
  if (refusal === undefined || state.versionsOfGuid(guidOf(candidate.content)).length > 0) return
  if ((await findIn(call, state, state.versions(subject), candidate)) !== undefined) return
  const latest = state.versions(subject).findLast(isLive)
  if (latest === undefined) throw refusal
  await call.work.requireNoNewFlaw(candidate.given, state.sourceOf(latest))
}

async function requireCompatible(
  call: Call,
  state: SchemaState,
  subject: string,
  candidate: Candidate,
  previous: readonly SchemaVersion[],
): Promise<void> {
  const { level } = configOf(state, subject)
  const messages = await violations(call, state, level, candidate, previous)
  if (messages.length === 0) return
  const title = `The schema is incompatible with subject ${quoted(subject)}, whose compatibility level is ${level}`
  throw new RegistryError('incompatible', [title, ...messages].join('. '))
}

/** The reasons of the newest version that `candidate` is incompatible with. `previous` is sorted by version. */
async function violations(
  { work }: Call,
  state: SchemaState,
  level: Level,
  { source }: Candidate,
  previous: readonly SchemaVersion[],
): Promise<string[]> {
  if (level === 'NONE') return []
  for (const entry of level.endsWith('_TRANSITIVE') ? previous.toReversed() : previous.slice(-1)) {
    const { version, type } = entry
    if (type !== source.type) {
      return [`Version ${version} has type ${type}, not ${source.type}: use another subject, or the level NONE`]
    }
    const old = state.sourceOf(entry)
    const problem = `The schema cannot be compared with version ${version}`
    const backward = level.startsWith('FORWARD') ? [] : await work.incompatibilities(source, old, problem)
    const forward = level.startsWith('BACKWARD') ? [] : await work.incompatibilities(old, source, problem)
    const messages = [
      ...backward.map((reason) => `The new schema cannot read data of version ${version}: ${reason}`),
      ...forward.map((reason) => `Version ${version} cannot read data of the new schema: ${reason}`),
    ]
    if (messages.length > 0) return messages
  }
  return []
}

async function candidateOf(call: Call, state: SchemaState, subject: string, input: SchemaInput): Promise<Candidate> {
  const normalize = call.query.flag('normalize') || configOf(state, subject).normalize
  const resolved = input.references.map((reference) => {
    const target = targetOf(state, reference)
    if (target === undefined) throw missingReference(reference)
    return { ...reference, version: target.version }
  })
  const references = normalize ? sortedByName(resolved) : resolved
  const { type, metadata, ruleSet } = input
  const given = state.sourceOf({ ...input, references })
  // The engine has this limit too, but only after the texts were hashed and copied on the event loop.
  if (given.dependencies.reduce((sum, { text }) => sum + text.length, 0) > schemaLimits.maxTotalBytes) {
    throw new RegistryError('invalid-schema', `The references have more than ${schemaLimits.maxTotalBytes} bytes`)
  }
  const parsed = await call.work.parse(given, normalize)
  const text = parsed.storedText
  return {
    content: { type, text, references, metadata, ruleSet },
    given,
    source: { ...given, text },
    parsed,
    normalize,
  }
}

/** A request without metadata or rules matches a version that has some. */
function findIn(
  { work }: Call,
  state: SchemaState,
  versions: readonly SchemaVersion[],
  { content, parsed, normalize }: Candidate,
  { mayAddOptions = false }: Search = {},
): Promise<SchemaVersion | undefined> {
  const references = referencesText(content)
  const fits = (stored: unknown, given: unknown) => given === undefined || isDeepStrictEqual(stored, given)
  const similar = versions.filter(
    (entry) =>
      entry.type === content.type &&
      referencesText(entry) === references &&
      (fits(entry.metadata, content.metadata) || fits(withoutVersion(entry.metadata), content.metadata)) &&
      fits(entry.ruleSet, content.ruleSet),
  )
  return work.findSame(state, similar, parsed, normalize, mayAddOptions)
}

function referencesText({ references }: SchemaContent): string {
  return JSON.stringify(sortedByName(references).map(({ name, subject, version }) => [name, subject, version]))
}

function sortedByName(references: readonly SchemaReference[]): SchemaReference[] {
  return references.toSorted((left, right) => (left.name < right.name ? -1 : 1))
}

function targetOf(state: SchemaState, { subject, version }: SchemaReference): SchemaVersion | undefined {
  return version === -1 ? state.versions(subject).findLast(isLive) : state.version(subject, version)
}

function missingReference({ name, subject, version }: SchemaReference): RegistryError {
  const target = `${version === -1 ? 'any version' : `version ${version}`} of subject ${quoted(subject)}`
  return new RegistryError('invalid-schema', `The reference ${quoted(name)} needs ${target}: register it first`)
}
