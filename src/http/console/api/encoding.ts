/** Keys and values that are written as JSON and sent with a schema. */

import { ClusterUnreachableError, recordContentOf } from '../../../client/engine/index.ts'
import { UsageError } from '../../../foundation/base/index.ts'
import type { RecordPart, SchemaExample, SchemaSource, SchemaType } from '../../../foundation/schemas/index.ts'
import type { CallContext } from './call.ts'
import { currentSchemas } from './decoding.ts'
import type { Input } from './input.ts'

type Content = ReturnType<typeof recordContentOf>

interface Draft extends SchemaExample {
  readonly id: number
  readonly type: SchemaType
}

/**
 * An example for `schema`: a subject, an id or a guid. `found` is null if there is no such schema. If the input also has
 * a record's fields, the example is of the Protobuf message in its `part`.
 */
export async function schemaExample(input: Input, context: CallContext): Promise<{ readonly found: Draft | null }> {
  const part = input.oneOf('part', ['key', 'value'])
  const schema = await findSchema(input.text('schema'), context)
  if (schema === undefined) return { found: null }
  const { createSchemaEngine, frameOf } = await import('../../../foundation/schemas/index.ts')
  const { [part]: bytes, headers } = recordContentOf(input.fields, 'The message')
  const buffers = headers.map(({ key, value }) => ({ key, value: value && Buffer.from(value) }))
  const payload = bytes === null ? undefined : frameOf(bytes, part, buffers)?.payload
  const result = await createSchemaEngine(context.platform.offload).example({
    source: schema.source,
    ...(input.has('messageName') && { messageName: input.text('messageName') }),
    ...(payload && { payload }),
  })
  if (!result.ok) throw new UsageError(`Schema ${schema.id} cannot be used. ${result.message}`)
  return { found: { ...result.value, id: schema.id, type: schema.source.type } }
}

/** The message of a call. A key or value is encoded if `keySchema` or `valueSchema` names a schema. */
export async function encodedContent(input: Input, context: CallContext): Promise<Content> {
  let content = recordContentOf(input.fields, 'The message')
  for (const part of ['key', 'value'] as const) {
    if (!input.has(`${part}Schema`)) continue
    // Readers prefer this header to the id in front of the data, which they would then take for data.
    const headers = content.headers.filter(({ key }) => key !== `__${part}_schema_id`)
    content = { ...content, headers, [part]: await encode(part, content[part]?.toString() ?? '', input, context) }
  }
  return content
}

async function encode(part: RecordPart, json: string, input: Input, context: CallContext): Promise<Buffer> {
  const name = input.text(`${part}Schema`)
  const schema = await findSchema(name, context)
  if (schema === undefined)
    throw new UsageError(`The ${part}'s schema ${name} does not exist: expected a subject or an id`)
  const { createSchemaEngine, framed } = await import('../../../foundation/schemas/index.ts')
  const result = await createSchemaEngine(context.platform.offload).encode({
    source: schema.source,
    json,
    ...(input.has(`${part}Message`) && { messageName: input.text(`${part}Message`) }),
  })
  if (!result.ok) throw new UsageError(`The ${part} cannot be written with schema ${schema.id}. ${result.message}`)
  return framed(schema.id, result.value)
}

async function findSchema(
  name: string,
  context: CallContext,
): Promise<{ id: number; source: SchemaSource } | undefined> {
  const { state, isLoading, problems } = await currentSchemas(context)
  // An old copy may have another latest version.
  if (isLoading || problems.length > 0) {
    throw new ClusterUnreachableError(problems[0] ?? 'The schemas are still being read: try again', { retriable: true })
  }
  const isGuid = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/.test(name)
  const id = /^\d+$/.test(name) ? Number(name) : isGuid ? state.versionsOfGuid(name)[0]?.id : state.latestId(name)
  const source = id === undefined ? undefined : state.sourceById(id)
  return source && { id: id!, source }
}
