import { isUtf8 } from 'node:buffer'
import type { SchemaFormat } from '../format.ts'
import { parseDataJson, respelledJson, withSortedKeys } from '../json-text.ts'
import { invalidData, refuseFlaw, shown } from '../refusal.ts'
import { jsonSchemaIncompatibilities } from './compatibility.ts'
import { compileJsonSchema, type JsonSchema } from './compile.ts'
import { documentProblem } from './document.ts'
import { jsonSchemaExample } from './example.ts'
import { metaSchemaFlaws } from './meta-schema.ts'

export const jsonSchemaFormat: SchemaFormat<JsonSchema> = {
  read: compileJsonSchema,
  check({ json, unresolved: refs }, onFlaw = refuseFlaw) {
    for (const flaw of metaSchemaFlaws(json)) onFlaw(flaw)
    for (const unresolved of refs) {
      const wayOut = unresolved.startsWith('#')
        ? 'correct the path'
        : 'add a reference with that name, since no URL is opened'
      onFlaw(`The $ref ${shown(unresolved)} has no target: ${wayOut}`)
    }
  },
  store({ json }, normalize) {
    const stored = normalize ? withSortedKeys(json) : json
    return { storedText: JSON.stringify(stored), canonicalText: respelledJson(stored) }
  },
  incompatibilities: (reader, writer) => jsonSchemaIncompatibilities(reader.root, writer.root),
  /** Does not validate: serializers often don't either, and a reader wants to see such a record. */
  decode(_schema, payload) {
    if (!isUtf8(payload)) throw invalidData('The data is not JSON: it is not UTF-8')
    return JSON.stringify(parseDataJson(payload.toString()))
  },
  encode({ root }, json) {
    const value = parseDataJson(json)
    const problem = documentProblem(root, value)
    if (problem !== undefined) throw invalidData(problem)
    return Buffer.from(JSON.stringify(value))
  },
  example: ({ json }) => ({ json: JSON.stringify(jsonSchemaExample(json)) }),
}
