import { exposedHeadersOf } from '../../foundation/protocol/index.ts'
import { createEncoder, createSchemaEngine, RecordDecoder, type RecordPart } from '../../foundation/schemas/index.ts'
import { invalid } from './arguments.ts'
import { type BrokerRecord, setDecoded } from './broker-record.ts'
import { listed, ObservationError } from './errors.ts'
import type { Observation } from './observation.ts'
import { TopicReader } from './topic-reader.ts'
import type { SchemaChoice } from './types.ts'

/** Decodes and encodes records with their schemas. It lasts for one call of a helper, so its schemas are never stale. */
export class RecordSchemas {
  readonly #observation: Observation
  readonly #decoder: RecordDecoder
  readonly #reader: TopicReader
  readonly #seen = new WeakSet<BrokerRecord>()
  #timeoutMs: number

  /** `timeoutMs` limits the wait for a leader of `schemasTopic`. */
  constructor(observation: Observation, schemasTopic: string, timeoutMs: number) {
    this.#observation = observation
    this.#decoder = new RecordDecoder(createSchemaEngine(observation.platform.offload))
    this.#reader = new TopicReader(observation, schemasTopic, { partition: 0 })
    this.#timeoutMs = timeoutMs
  }

  /** Gives records their `keyDecoded` and `valueDecoded`. */
  async decode(records: readonly BrokerRecord[]): Promise<void> {
    const unseen = records.filter((record) => !this.#seen.has(record))
    const framed = unseen.map((record) => ({ key: record.key, value: record.value, headers: exposedHeadersOf(record) }))
    const results = await this.#decoder.decode(framed, { catchUp: () => this.#catchUp() })
    for (const [index, record] of unseen.entries()) {
      const { key, value } = results[index]!
      if (key?.json ?? value?.json) setDecoded(record, { key: key?.json, value: value?.json })
      this.#seen.add(record)
    }
  }

  /** Returns a function that turns JSON into a key or value. Both throw `ObservationError`. */
  async encoderOf(
    topic: string,
    part: RecordPart,
    choice: SchemaChoice | undefined,
    messageName: string | undefined,
  ): Promise<(json: Buffer) => Buffer> {
    if (choice === undefined && messageName === undefined) return (bytes) => bytes
    if (choice !== true && typeof choice !== 'string' && typeof choice !== 'number') {
      throw invalid(`${part}Schema`, 'true, a subject or an id', choice)
    }
    await this.#catchUp()
    const { state } = this.#decoder
    const name = choice === true ? `${topic}-${part}` : choice
    const id = typeof name === 'number' ? name : state.latestId(name)
    const source = id === undefined ? undefined : state.sourceById(id)
    if (id === undefined || source === undefined) {
      const subjects = listed([...state.subjects()])
      const help = subjects === '' ? 'register one, with the option schemaRegistry' : `subjects are ${subjects}`
      throw new ObservationError('INVALID_ARGUMENT', `${part}Schema: there is no schema ${name}; ${help}`)
    }
    if (messageName !== undefined && source.type !== 'PROTOBUF') {
      throw new ObservationError(
        'INVALID_ARGUMENT',
        `${part}Message is only for Protobuf, and schema ${id} is ${source.type}`,
      )
    }
    const encode = await createEncoder(id, source, messageName)
    return (json) => {
      const result = encode(json.toString())
      if (result.ok) return result.value
      throw new ObservationError('NOT_WRITTEN', `A ${part} cannot be written with schema ${id}. ${result.message}`)
    }
  }

  async #catchUp(): Promise<void> {
    const reader = this.#reader
    const check = async (wake: () => void) => {
      await reader.read(wake)
      return reader.errors.length === 0 || undefined
    }
    try {
      await this.#observation.until(this.#timeoutMs, check, () => '')
    } catch (error) {
      if (!(error instanceof ObservationError) || error.code !== 'WAIT_TIMED_OUT') throw error
      // The records themselves can be read, so they are returned undecoded.
      this.#timeoutMs = 0
    } finally {
      reader.close()
    }
    this.#decoder.apply(reader.records)
  }
}
