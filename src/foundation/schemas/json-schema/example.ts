import { isJsonObject } from '../json-text.ts'

const emptyValues = new Map<unknown, unknown>([
  ['string', ''],
  ['number', 0],
  ['integer', 0],
  ['boolean', false],
  ['array', []],
  ['object', {}],
])

/** An outline of a document, from `properties` and `type`. It follows no `$ref`, and may break other constraints. */
export function jsonSchemaExample(schema: unknown): unknown {
  if (!isJsonObject(schema)) return null
  const { properties, type } = schema
  const given = [schema.const, schema.default, firstOf(schema.examples), firstOf(schema.enum)]
  const value = given.find((each) => each !== undefined)
  if (value !== undefined) return value
  if (!isJsonObject(properties)) return emptyValues.get(firstOf(type) ?? type) ?? null
  return Object.fromEntries(Object.entries(properties).map(([name, inner]) => [name, jsonSchemaExample(inner)]))
}

function firstOf(list: unknown): unknown {
  return Array.isArray(list) ? list[0] : undefined
}
