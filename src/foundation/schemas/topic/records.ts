import { hash } from 'node:crypto'
import { type SchemaReference, type SchemaType, schemaTypes } from '../types.ts'

/** A record to be written to `_schemas`. */
export interface SchemasRecord {
  readonly key: string
  readonly value: string | null
}

/** A subject, or null for the whole registry. */
export type Scope = string | null

export type StoredFields = Readonly<Record<string, unknown>>

/** The part of a version that its id stands for. */
export interface SchemaContent {
  readonly type: SchemaType
  readonly text: string
  readonly references: readonly SchemaReference[]
  /** Stored and returned, for clients that act on them. */
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

export interface SchemaVersion extends SchemaContent {
  readonly subject: string
  readonly version: number
  readonly id: number
  /** Soft-deleted: hidden in its subject, but still readable by id. */
  readonly isDeleted: boolean
  /** Fields that another registry stored, and `keepsOptions`. They are written back with each change. */
  readonly otherFields?: StoredFields | undefined
}

export type RecordKey =
  | { readonly keytype: 'SCHEMA'; readonly subject: string; readonly version: number }
  | { readonly keytype: 'DELETE_SUBJECT' | 'NOOP'; readonly subject: string }
  | { readonly keytype: 'CONFIG' | 'MODE' | 'CLEAR_SUBJECT'; readonly subject: Scope }

export const lastIdKey: RecordKey = { keytype: 'NOOP', subject: '__last_id' }

/** The key as Rookery spells it. */
export function keyText(key: RecordKey): string {
  const { keytype, subject } = key
  return JSON.stringify(
    key.keytype === 'SCHEMA' ? { keytype, subject, version: key.version, magic: 1 } : { keytype, subject, magic: 0 },
  )
}

/** Undefined for a key that has no effect on the state. */
export function parseKey(text: string): RecordKey | undefined {
  const { keytype, subject = null, version } = parseObject(text) ?? {}
  if (subject !== null && typeof subject !== 'string') return undefined
  // Each of Confluent's contexts counts its ids from 1, so they would collide with those of the default context.
  if (subject?.startsWith(':.')) return undefined
  switch (keytype) {
    case 'SCHEMA':
      return subject !== null && isCount(version) ? { keytype, subject, version } : undefined
    case 'DELETE_SUBJECT':
      return subject === null ? undefined : { keytype, subject }
    case 'NOOP':
      return subject === lastIdKey.subject ? lastIdKey : undefined
    case 'CONFIG':
    case 'MODE':
    case 'CLEAR_SUBJECT':
      return { keytype, subject }
    default:
      return undefined
  }
}

export function parseObject(text: string): StoredFields | undefined {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as StoredFields) : undefined
  } catch {
    return undefined
  }
}

const noReferences: readonly SchemaReference[] = []
const knownFields = new Set([
  'subject',
  'version',
  'id',
  'schemaType',
  'references',
  'metadata',
  'ruleSet',
  'schema',
  'deleted',
])

/** Undefined if the value is malformed, or has a schema type that Rookery lacks. */
export function versionOf(subject: string, version: number, value: StoredFields): SchemaVersion | undefined {
  const { id, schemaType, references, metadata, ruleSet, schema, deleted } = value
  const type = schemaTypes.find((each) => each === (schemaType ?? 'AVRO'))
  const listed = references ?? noReferences
  if (!isCount(id) || type === undefined || typeof schema !== 'string') return undefined
  if (!Array.isArray(listed) || !listed.every(isReference)) return undefined
  const others = Object.keys(value).filter((name) => !knownFields.has(name))
  return {
    subject,
    version,
    id,
    type,
    text: schema,
    references: listed.length === 0 ? noReferences : listed,
    metadata: metadata ?? undefined,
    ruleSet: ruleSet ?? undefined,
    isDeleted: deleted === true,
    otherFields: others.length === 0 ? undefined : Object.fromEntries(others.map((name) => [name, value[name]])),
  }
}

export function valueOfVersion(entry: SchemaVersion): StoredFields {
  const { subject, version, id, type, references, metadata, ruleSet } = entry
  return {
    subject,
    version,
    id,
    ...(type !== 'AVRO' && { schemaType: type }),
    ...(references.length > 0 && { references }),
    metadata,
    ruleSet,
    schema: entry.text,
    deleted: entry.isDeleted,
    ...entry.otherFields,
  }
}

/** The MD5 of the content, in the form of a UUID. It is the same in every registry of Rookery. */
export function guidOf({ text, references, metadata, ruleSet }: SchemaContent): string {
  let content = text
  for (const { name, subject, version } of references) content += JSON.stringify([name, subject, version])
  if (metadata !== undefined || ruleSet !== undefined) content += JSON.stringify([metadata, ruleSet])
  const hex = hash('md5', content)
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function isReference(value: Partial<SchemaReference> | null): boolean {
  return typeof value?.name === 'string' && typeof value.subject === 'string' && isCount(value.version)
}
