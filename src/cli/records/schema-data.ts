/** The format `schema` of `consume` and `produce`. Loaded only if a command uses it. */
import { isUtf8 } from 'node:buffer'
import {
  type Cluster,
  type FetchedRecord,
  Fetcher,
  RequestRefusedError,
  startingOffsets,
  UnknownTopicError,
} from '../../client/engine/index.ts'
import { nearestOf } from '../../foundation/base/index.ts'
import { schemasTopic } from '../../foundation/config/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { createEncoder, createSchemaEngine, RecordDecoder, type RecordPart } from '../../foundation/schemas/index.ts'
import { UsageError } from '../exit.ts'
import { note } from '../terminal/output.ts'
import { printable } from '../terminal/table.ts'
import type { PrintedRecord } from './record-text.ts'

/** Distinct problems that are reported. */
const maxNotes = 10

/** A command has no other work, so it runs schema tasks on its own thread. */
function createDecoder(): RecordDecoder {
  return new RecordDecoder(createSchemaEngine({ run: async (task, input) => task.run(input) }))
}

/** Decodes the records that `consume` prints. */
export class SchemaReading {
  readonly #decoder = createDecoder()
  readonly #cluster: Cluster
  readonly #parts: readonly RecordPart[]
  readonly #noted = new Set<string>()

  private constructor(cluster: Cluster, parts: readonly RecordPart[]) {
    this.#cluster = cluster
    this.#parts = parts
  }

  /** Reads the schemas at once, so that a missing permission shows before any record is taken. */
  static async open(cluster: Cluster, parts: readonly RecordPart[]): Promise<SchemaReading> {
    const reading = new SchemaReading(cluster, parts)
    await catchUp(cluster, reading.#decoder)
    return reading
  }

  async decode(records: readonly FetchedRecord[]): Promise<PrintedRecord[]> {
    const options = { parts: this.#parts, catchUp: () => catchUp(this.#cluster, this.#decoder) }
    const decoded = await this.#decoder.decode(records, options)
    return records.map((record, index) => ({ ...record, decoded: decoded[index]! }))
  }

  /** Says on standard error why a printed record is not decoded, once for each reason. */
  noteProblems(record: PrintedRecord): void {
    for (const part of this.#parts) {
      const [bytes, decoded] = [record[part], record.decoded?.[part]]
      if (bytes === null || decoded?.json !== undefined || this.#noted.size >= maxNotes) continue
      const problem = decoded?.problem ?? `It is ${isUtf8(bytes) ? 'text' : 'binary data'} without a schema id`
      if (this.#noted.size === this.#noted.add(part + problem).size) continue
      note(
        `rookery: The ${part} of ${record.topic}-${record.partition}@${record.offset} is not decoded. ${printable(problem)}`,
      )
    }
  }
}

interface SchemaChoice {
  /** A subject, for its latest version, or an id. Defaults to the topic's subject. */
  readonly schema: string | undefined
  readonly messageName: string | undefined
}

/** Turns JSON text into a key or value. `location` names the line in errors. Throws `UsageError`. */
type PartEncoder = (json: Buffer, location: string) => Buffer

/** Throws `UsageError` if a schema is missing. */
export async function openEncoders(
  cluster: Cluster,
  topic: string,
  choices: ReadonlyMap<RecordPart, SchemaChoice>,
): Promise<{ [Part in RecordPart]?: PartEncoder }> {
  const decoder = createDecoder()
  await catchUp(cluster, decoder)
  const { state } = decoder
  const encoders: { [Part in RecordPart]?: PartEncoder } = {}
  for (const [part, { schema = `${topic}-${part}`, messageName }] of choices) {
    const isId = /^\d+$/.test(schema)
    const id = isId ? Number(schema) : state.latestId(schema)
    const source = id === undefined ? undefined : state.sourceById(id)
    if (id === undefined || source === undefined) {
      const nearest = isId ? undefined : nearestOf(schema, state.subjects())
      const hint = nearest === undefined || nearest === schema ? '' : `. Did you mean ${nearest}?`
      throw new UsageError(
        `The topic ${schemasTopic} has no ${isId ? 'schema' : 'subject'} ${schema}: register a schema, or choose one with --${part}-schema${hint}`,
      )
    }
    if (messageName !== undefined && source.type !== 'PROTOBUF') {
      throw new UsageError(`--${part}-message is only for Protobuf, and schema ${id} is ${source.type}`)
    }
    const encode = await createEncoder(id, source, messageName)
    encoders[part] = (json, location) => {
      if (!isUtf8(json)) throw new UsageError(`The ${part} of ${location} is not UTF-8: save JSON as UTF-8`)
      const result = encode(json.toString())
      if (result.ok) return result.value
      throw new UsageError(
        `The ${part} of ${location} cannot be written with schema ${id}. ${printable(result.message)}`,
      )
    }
  }
  return encoders
}

async function catchUp(cluster: Cluster, decoder: RecordDecoder): Promise<void> {
  try {
    await cluster.topic(schemasTopic)
    const [range] = await startingOffsets(cluster, [{ topic: schemasTopic, partition: 0 }], { kind: 'beginning' })
    const start = { ...range!, nextOffset: Math.max(range!.nextOffset, decoder.nextOffset) }
    const onRecords = async (records: readonly FetchedRecord[]) => {
      decoder.apply(records)
      return records.length
    }
    await new Fetcher(cluster, [start], { onRecords, onOutOfRange: () => {} }).run()
  } catch (error) {
    // A registry creates the topic with its first request.
    if (error instanceof UnknownTopicError) return
    if (error instanceof RequestRefusedError && error.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) {
      note(`rookery: The format schema reads the topic ${schemasTopic}, so it needs the permission Read on it`)
    }
    throw error
  }
}
