import { hash } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import type { OffloadTask } from '../platform/index.ts'
import { avroFormat } from './avro/avro-format.ts'
import type { SchemaFormat } from './format.ts'
import { jsonSchemaFormat } from './json-schema/json-schema-format.ts'
import { Budget, checkDataSize, schemaLimits } from './limits.ts'
import type { ProtobufSchema } from './protobuf/load.ts'
import { protobufFormat, serializeProtobuf } from './protobuf/protobuf-format.ts'
import { invalidSchema, limitExceeded, RefusalError } from './refusal.ts'
import type { SchemaSource, SchemaTaskResult, SchemaTasks, SchemaType } from './types.ts'

interface TaskRequest {
  readonly name: keyof SchemaTasks
  readonly input: unknown
}

/** Runs in a worker, which loads this module by itself. */
export const schemaTask: OffloadTask<TaskRequest, SchemaTaskResult<unknown>> = {
  module: import.meta.url,
  name: 'schemaTask',
  run: ({ name, input }) => attempt(() => tasks[name](input as never)),
}

function attempt<T>(work: () => T): SchemaTaskResult<T> {
  try {
    return { ok: true, value: work() }
  } catch (error) {
    if (error instanceof RefusalError) return { ok: false, reason: error.reason, message: error.message }
    // A chain of named types or of `$ref` can be deeper than the text that holds it.
    if (!/call stack size/.test(String(error))) throw error
    return { ok: false, reason: 'limit-exceeded', message: 'The types of the schema refer to each other too deeply' }
  }
}

const formats: ReadonlyMap<string, SchemaFormat<unknown>> = new Map<SchemaType, SchemaFormat<unknown>>([
  ['AVRO', avroFormat],
  ['JSON', jsonSchemaFormat],
  ['PROTOBUF', protobufFormat],
])

/** The characters of JSON after which `decodeMany` stops. */
const maxBatchSize = 2 * 1024 * 1024

const tasks: SchemaTasks = {
  parse({ source, normalize, lenient = false, previous }) {
    if (!lenient) refuseNewFlaws(source, previous)
    const {
      storedText,
      canonicalText,
      bareText,
      isFromDescriptor = false,
    } = formatOf(source).store(read(source), normalize)
    checkSize({ ...source, text: storedText })
    const identityOf = (text: string) => hash('sha256', text, 'base64')
    return {
      storedText,
      identity: identityOf(canonicalText),
      ...(bareText && { bareIdentity: identityOf(bareText), isFromDescriptor }),
    }
  },
  incompatibilities({ reader, writer }) {
    if (reader.type === writer.type) return formatOf(reader).incompatibilities(read(reader), read(writer))
    return [
      `The reader's schema is ${reader.type} and the writer's is ${writer.type}: keep the type, or use a new subject`,
    ]
  },
  serialize({ source }) {
    if (source.type === 'PROTOBUF') return serializeProtobuf(read(source) as ProtobufSchema)
    throw invalidSchema(`Only Protobuf schemas have a descriptor, and this one is ${source.type}`)
  },
  decode({ source, payload }) {
    checkDataSize(payload.length)
    return formatOf(source).decode(read(source), Buffer.from(payload.buffer, payload.byteOffset, payload.length))
  },
  decodeMany({ source, payloads }) {
    read(source)
    const results: SchemaTaskResult<string>[] = []
    const lastStep = Budget.totalSteps + schemaLimits.maxSteps
    let size = 0
    for (const payload of payloads) {
      const result = attempt(() => tasks.decode({ source, payload }))
      results.push(result)
      size += result.ok ? result.value.length : 0
      if (size >= maxBatchSize || Budget.totalSteps >= lastStep || (!result.ok && result.reason === 'limit-exceeded'))
        break
    }
    return results
  },
  encode({ source, json, messageName }) {
    checkDataSize(json.length)
    // An exact copy: a slice would be cloned with all of the memory it is part of.
    return new Uint8Array(formatOf(source).encode(read(source), json, messageName))
  },
  example({ source, ...choice }) {
    const example = formatOf(source).example(read(source), choice)
    checkDataSize(example.json.length)
    return example
  },
}

function refuseNewFlaws(source: SchemaSource, previous: SchemaSource | undefined): void {
  const known = new Set<string>()
  if (previous !== undefined) attempt(() => formatOf(previous).check(read(previous), (flaw) => known.add(flaw)))
  formatOf(source).check(read(source), (flaw) => {
    if (!known.has(flaw)) throw invalidSchema(flaw)
  })
}

function formatOf({ type }: SchemaSource): SchemaFormat<unknown> {
  const format = formats.get(type)
  if (format === undefined) throw invalidSchema(`The schema type ${type} is not supported`)
  return format
}

/** Parsed schemas by their texts. The records of a topic mostly share a few. */
const parsed = new LRUCache<string, object>({
  max: 200,
  maxSize: schemaLimits.maxTotalBytes,
  sizeCalculation: (_schema, key) => key.length,
})

/** Saves building the key for each record of a batch or a file. */
const bySource = new WeakMap<SchemaSource, object>()

function read(source: SchemaSource): unknown {
  if (bySource.has(source)) return bySource.get(source)
  checkSize(source)
  const parts = [source.type, source.text, ...source.dependencies.flatMap(({ name, text }) => [name, text])]
  const key = parts.map((part) => `${part.length}:${part}`).join('')
  let schema = parsed.get(key)
  if (schema === undefined) {
    schema = formatOf(source).read(source) as object
    parsed.set(key, schema)
  }
  bySource.set(source, schema)
  return schema
}

function checkSize({ text, dependencies }: SchemaSource): void {
  const { maxSchemaBytes, maxTotalBytes, maxReferences } = schemaLimits
  const size = Buffer.byteLength(text)
  if (size > maxSchemaBytes) {
    throw limitExceeded(`The schema has ${size} bytes, and the limit is ${maxSchemaBytes}: move types into references`)
  }
  if (dependencies.length > maxReferences) {
    throw limitExceeded(
      `The schema has ${dependencies.length} direct and indirect references, and the limit is ${maxReferences}`,
    )
  }
  const total = dependencies.reduce((sum, dependency) => sum + Buffer.byteLength(dependency.text), size)
  if (total > maxTotalBytes) {
    throw limitExceeded(`The schema and its references have ${total} bytes, and the limit is ${maxTotalBytes}`)
  }
}
