import type { Offload } from '../platform/index.ts'
import { framed } from './framing.ts'
import type { SchemaEngine, SchemaSource, SchemaTaskResult, SchemaTasks } from './types.ts'

/** The end of each pool's queue of schema tasks. The engines of one pool share it. */
const lastTasks = new WeakMap<Offload, Promise<unknown>>()

/**
 * Runs schema tasks in `offload`, one at a time. So they occupy one worker at most, and any number of them delays the
 * pool's other users, such as decompression, by one task at most.
 */
export function createSchemaEngine(offload: Offload): SchemaEngine {
  function run<T>(name: keyof SchemaTasks, input: unknown): Promise<SchemaTaskResult<T>> {
    const result = (lastTasks.get(offload) ?? Promise.resolve()).then(async () => {
      const { schemaTask } = await loadTasks()
      return (await offload.run(schemaTask, { name, input })) as SchemaTaskResult<T>
    })
    // The caller gets the failure. The queue only needs to know that the task has ended.
    const ignore = () => {}
    lastTasks.set(offload, result.then(ignore, ignore))
    return result
  }
  return {
    parse: (input) => run('parse', input),
    incompatibilities: (input) => run('incompatibilities', input),
    serialize: (input) => run('serialize', input),
    // An exact copy: a slice would be cloned with all of the memory it is part of.
    decode: ({ source, payload }) => run('decode', { source, payload: new Uint8Array(payload) }),
    decodeMany: ({ source, payloads }) =>
      run('decodeMany', { source, payloads: payloads.map((payload) => new Uint8Array(payload)) }),
    encode: (input) => run('encode', input),
    example: (input) => run('example', input.payload ? { ...input, payload: new Uint8Array(input.payload) } : input),
  }
}

/**
 * Returns a function that turns JSON text into a key or value with the schema's id. It runs on the caller's thread, so
 * it is for a command, not for a broker.
 */
export async function createEncoder(
  id: number,
  source: SchemaSource,
  messageName: string | undefined,
): Promise<(json: string) => SchemaTaskResult<Buffer>> {
  const { schemaTask } = await loadTasks()
  return (json) => {
    const result = schemaTask.run({ name: 'encode', input: { source, json, messageName } })
    return result.ok ? { ok: true, value: framed(id, result.value as Uint8Array) } : result
  }
}

let tasks: Promise<typeof import('./tasks.ts')> | undefined

function loadTasks(): Promise<typeof import('./tasks.ts')> {
  tasks ??= import('./tasks.ts')
  return tasks
}
