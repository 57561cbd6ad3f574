import {
  createSchemaEngine,
  type SchemaSource,
  type SchemaTaskResult,
  type SchemaType,
} from '../../../src/foundation/schemas/index.ts'

/** Runs its tasks on the test's own thread. */
export const engine = createSchemaEngine({ run: async (task, input) => task.run(input) })

/** A schema that is not a string is written as JSON. `references` are by name, dependencies first. */
export function sourceOf(type: SchemaType, schema: unknown, references: Record<string, unknown> = {}): SchemaSource {
  const textOf = (each: unknown) => (typeof each === 'string' ? each : JSON.stringify(each))
  const dependencies = Object.entries(references).map(([name, each]) => ({ name, text: textOf(each) }))
  return { type, text: textOf(schema), dependencies }
}

/** The value of a task that must succeed. */
export async function resultOf<T>(task: Promise<SchemaTaskResult<T>>): Promise<T> {
  const result = await task
  if (!result.ok) throw new Error(`${result.reason}: ${result.message}`)
  return result.value
}

/** The reason and the message of a task that must be refused. */
export async function refusalOf(task: Promise<SchemaTaskResult<unknown>>): Promise<string> {
  const result = await task
  return result.ok ? 'not refused' : `${result.reason}: ${result.message}`
}

export const parsed = (source: SchemaSource, normalize = false) => resultOf(engine.parse({ source, normalize }))

export const reasonsOf = (reader: SchemaSource, writer: SchemaSource) =>
  resultOf(engine.incompatibilities({ reader, writer }))
