import { isObject } from '../../foundation/base/index.ts'
import { type SchemaReference, schemaLimits, schemaTypes } from '../../foundation/schemas/index.ts'
import type { SchemaContent } from '../../foundation/schemas/topic/index.ts'
import { type Call, maxNumber, subjectNamed } from './call.ts'
import { quoted, RegistryError } from './errors.ts'

const maxMetadataDepth = 20
/** These ask Confluent's registry to edit a schema's tags. Ignoring them would leave a field unmasked. */
const tagFields = ['schemaTagsToAdd', 'schemaTagsToRemove']

/** The body of a request that has a schema. A reference's version may be -1, for the latest. */
export interface SchemaInput extends SchemaContent {
  readonly id: number | undefined
  readonly version: number | undefined
}

/** True for a registration without a schema, which gives the latest schema other metadata or rules. */
export function changesOnlyRules({ body }: Call): boolean {
  return (body.schema ?? '') === '' && (body.metadata ?? body.ruleSet ?? null) !== null
}

/** Also checks that the client may read the references. Clients send null for a field that they don't use. */
export function schemaInputOf({ body, access }: Pick<Call, 'body' | 'access'>): SchemaInput {
  const { schema, schemaType, references, metadata, ruleSet } = body
  if (typeof schema !== 'string' || schema.trim() === '') {
    throw invalid('schema', "the schema's text, as a JSON string", schema)
  }
  const type = schemaTypes.find((each) => each === (schemaType || 'AVRO'))
  if (type === undefined) throw invalid('schemaType', `one of ${schemaTypes.join(', ')}`, schemaType)
  for (const field of tagFields) {
    if ([body[field] || []].flat().length > 0)
      throw invalid(field, 'left out, with the tags written in the schema', body[field])
  }
  const listed = references ?? []
  if (!Array.isArray(listed) || listed.length > schemaLimits.maxReferences) {
    throw invalid('references', `a list of at most ${schemaLimits.maxReferences} entries`, references)
  }
  const input = {
    type,
    text: schema,
    references: listed.map(referenceOf),
    metadata: objectOf('metadata', metadata),
    ruleSet: objectOf('ruleSet', ruleSet),
    id: numberOf('id', body.id),
    version: numberOf('version', body.version),
  }
  for (const { subject } of input.references) access.require('describe', subject)
  return input
}

function referenceOf(value: unknown, index: number): SchemaReference {
  const field = `references[${index}]`
  if (!isObject(value)) throw invalid(field, 'an object with name, subject and version', value)
  const { name, subject, version } = value
  if (typeof name !== 'string' || name === '') throw invalid(`${field}.name`, 'the name that the schema uses', name)
  if (typeof subject !== 'string' || subject === '') throw invalid(`${field}.subject`, 'a subject', subject)
  if (typeof version !== 'number' || !Number.isInteger(version) || (version < 1 && version !== -1)) {
    throw invalid(`${field}.version`, 'a version, or -1 for the latest', version)
  }
  return { name, subject: subjectNamed(subject), version }
}

/** Clients send 0 or -1 for "none". */
function numberOf(field: string, value: unknown): number | undefined {
  if (value === undefined || value === null || value === 0 || value === -1) return undefined
  if (typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= maxNumber) return value
  throw invalid(field, `a whole number from 1 to ${maxNumber}`, value)
}

function objectOf(field: string, value: unknown): unknown {
  if (value === undefined || value === null) return undefined
  if (isObject(value) && isShallow(value, maxMetadataDepth)) return value
  throw invalid(field, `an object of at most ${maxMetadataDepth} levels`, value)
}

function isShallow(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return true
  return levels > 0 && Object.values(value).every((inner) => isShallow(inner, levels - 1))
}

function invalid(field: string, allowed: string, value: unknown): RegistryError {
  return new RegistryError('invalid-schema', `${field} must be ${allowed}, got ${quoted(value)}`)
}
