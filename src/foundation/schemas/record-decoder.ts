import { type Frame, frameOf, type RecordHeaders, type RecordPart } from './framing.ts'
import { SchemaState } from './topic/index.ts'
import type { SchemaEngine, SchemaSource } from './types.ts'

interface FramedRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: RecordHeaders
}

/** A key or value as JSON text, or the reason why it cannot be decoded. `schema` is a title: `Avro schema 3`. */
export type Decoded =
  | { readonly schema: string; readonly json: string; readonly problem?: undefined }
  | { readonly problem: string; readonly json?: undefined }

/** A part that is null or names no schema is absent. */
export type DecodedParts = { readonly [Part in RecordPart]?: Decoded | undefined }

interface DecodeOptions {
  /** Defaults to both. */
  readonly parts?: readonly RecordPart[]
  /** Reads `_schemas` from `nextOffset` to its end into `apply`. Called once if a record names an unknown schema. */
  catchUp(): Promise<void>
  /** Gives up on the remaining records after this many tasks ended early, because of large or hard records. */
  readonly maxLongTasks?: number
}

/** A part of the record at `index`. */
type Entry = Frame & { readonly index: number; readonly part: RecordPart }

const typeTitles = { AVRO: 'Avro', JSON: 'JSON', PROTOBUF: 'Protobuf' }

/** A task gets at most this much, because the part that it leaves is copied to the worker again. */
const maxTaskBytes = 1024 * 1024
const maxTaskRecords = 500

/** Decodes records with its own copy of `_schemas`, so it needs no registry. */
export class RecordDecoder {
  readonly state = new SchemaState()
  readonly #engine: SchemaEngine
  #nextOffset = 0

  constructor(engine: SchemaEngine) {
    this.#engine = engine
  }

  /** The offset of the first record of `_schemas` that has not been applied. */
  get nextOffset(): number {
    return this.#nextOffset
  }

  /** Takes records of `_schemas`, in order. Skips those that it has, so that two reads may overlap. */
  apply(records: readonly (Omit<FramedRecord, 'headers'> & { readonly offset: number })[]): void {
    for (const record of records) {
      if (record.offset < this.#nextOffset) continue
      this.state.apply(record)
      this.#nextOffset = record.offset + 1
    }
  }

  /** One result for each record. */
  async decode(records: readonly FramedRecord[], options: DecodeOptions): Promise<DecodedParts[]> {
    const results = records.map((): { [Part in RecordPart]?: Decoded } => ({}))
    const bySchema = Map.groupBy(entriesOf(records, options.parts ?? ['key', 'value']), nameOf)
    if ([...bySchema.keys()].some((name) => this.#sourceOf(name) === undefined)) await options.catchUp()
    let longTasksLeft = options.maxLongTasks ?? Infinity
    for (const [name, entries] of bySchema) {
      const source = this.#sourceOf(name)
      let doneCount = 0
      const finish = (decoded: Decoded) => {
        const { index, part } = entries[doneCount++]!
        results[index]![part] = decoded
      }
      while (source !== undefined && doneCount < entries.length && longTasksLeft > 0) {
        const schema = `${typeTitles[source.type]} schema ${name}`
        const payloads = nextPayloads(entries, doneCount)
        const result = await this.#engine.decodeMany({ source, payloads })
        // A schema that cannot be read fails all its records.
        const outcomes = result.ok ? result.value : entries.slice(doneCount).map(() => result)
        if (outcomes.length < payloads.length) longTasksLeft--
        for (const each of outcomes)
          finish(each.ok ? { schema, json: each.value } : { problem: `${schema}: ${each.message}` })
      }
      const problem =
        source === undefined ? `Schema ${name} is not in the topic _schemas` : 'The records around it are too large'
      while (doneCount < entries.length) finish({ problem })
    }
    return results
  }

  #sourceOf(name: number | string): SchemaSource | undefined {
    return typeof name === 'number' ? this.state.sourceById(name) : this.state.sourceByGuid(name)
  }
}

function* entriesOf(records: readonly FramedRecord[], parts: readonly RecordPart[]): Generator<Entry> {
  for (const [index, record] of records.entries()) {
    for (const part of parts) {
      const bytes = record[part]
      const frame = bytes === null ? undefined : frameOf(bytes, part, record.headers)
      // Small 64-bit keys begin with five zeros, and no schema has the id 0.
      if (frame !== undefined && nameOf(frame) !== 0) yield { ...frame, index, part }
    }
  }
}

function nameOf(frame: Frame): number | string {
  return 'id' in frame ? frame.id : frame.guid
}

function nextPayloads(entries: readonly Entry[], start: number): Buffer[] {
  const payloads: Buffer[] = []
  let size = 0
  for (const { payload } of entries.slice(start, start + maxTaskRecords)) {
    if (size >= maxTaskBytes) break
    payloads.push(payload)
    size += payload.length
  }
  return payloads
}
