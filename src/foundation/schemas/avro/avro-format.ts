import type { SchemaFormat } from '../format.ts'
import { parseDataJson } from '../json-text.ts'
import { refuseFlaw } from '../refusal.ts'
import { avroIncompatibilities } from './compatibility.ts'
import { decodeAvro } from './decode.ts'
import { encodeAvro } from './encode.ts'
import { avroExample } from './example.ts'
import type { AvroSchema } from './model.ts'
import { avroFlaws, parseAvro } from './parse.ts'
import { printAvro } from './print.ts'

export const avroFormat: SchemaFormat<AvroSchema> = {
  read: parseAvro,
  check(schema, onFlaw = refuseFlaw) {
    for (const flaw of avroFlaws(schema)) onFlaw(flaw)
  },
  store: (schema, normalize) => ({
    storedText: printAvro(schema, { normalize, respellsNumbers: false }),
    canonicalText: printAvro(schema, { normalize, respellsNumbers: true }),
  }),
  incompatibilities: (reader, writer) => avroIncompatibilities(reader.root, writer.root),
  decode: (schema, payload) => decodeAvro(schema.root, payload),
  encode: (schema, json) => encodeAvro(schema.root, parseDataJson(json)),
  example: (schema) => ({ json: avroExample(schema.root) }),
}
