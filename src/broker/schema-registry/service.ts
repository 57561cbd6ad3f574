import { RepeatedLines } from '../../foundation/base/index.ts'
import type { Socket } from '../../foundation/platform/index.ts'
import type { KafkaRecord } from '../../foundation/protocol/index.ts'
import { createSchemaEngine, frameOf } from '../../foundation/schemas/index.ts'
import type { RegistryRequest, SchemaRegistry, SchemaRegistryHost } from '../node/index.ts'
import { RegistryError } from './errors.ts'
import type { RegistryMetrics } from './metrics.ts'
import { SchemaWork } from './schema-work.ts'
import { RegistryServer } from './server.ts'
import { SchemaStore } from './store.ts'

/** A batch that waits for the registry holds up the later batches of its partition. */
const validationWaitMs = 2000
/** Keeps one batch of tombstones well below the topic's limit. */
const maxClearedAtOnce = 2000

/** A broker's registry, once its code is loaded. */
export class RegistryService {
  readonly #host: SchemaRegistryHost
  readonly #store: SchemaStore
  readonly #server: RegistryServer
  readonly #lines: RepeatedLines
  #isClosed = false

  constructor(host: SchemaRegistryHost, metrics: RegistryMetrics) {
    this.#host = host
    this.#store = new SchemaStore(host, metrics)
    const work = new SchemaWork(
      createSchemaEngine(host.platform.offload),
      host.heap.open('schemas'),
      ({ subject, version }) => {
        if (!this.#lines.admits(subject)) return
        const advice = 'register the .proto text, or rules will miss the tagged fields'
        host.logger.warn(
          { subject, version, advice },
          "a schema version lacks the custom options of a client's descriptor",
        )
      },
    )
    this.#server = new RegistryServer(host, metrics, { store: this.#store, work, clusterId: host.clusterId })
    this.#lines = new RepeatedLines(host.platform.clock)
  }

  /** Returns false if the socket was not taken. */
  serve(socket: Socket, hasTls: boolean): boolean {
    if (!this.#isClosed) this.#server.serve(socket, hasTls)
    return !this.#isClosed
  }

  async request(request: RegistryRequest): ReturnType<SchemaRegistry['request']> {
    try {
      return { ok: true, value: await this.#server.callInProcess(request) }
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error
      return { ok: false, status: error.status, message: error.message }
    }
  }

  async follow(): Promise<void> {
    try {
      await this.#store.catchUp()
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error
      if (this.#isClosed || !this.#lines.admits(error.message)) return
      this.#host.logger.warn({ reason: error.message }, 'schema registry is not up to date')
    }
  }

  /** See `RecordValidator`. */
  errorOf(topic: string, parts: readonly ('key' | 'value')[], record: KafkaRecord): string | undefined {
    const { state } = this.#store
    for (const part of parts) {
      const bytes = record[part]
      if (bytes === null) continue
      const subject = `${topic}-${part}`
      const frame = frameOf(bytes, part, record.headers)
      if (frame === undefined) return `The ${part} has no schema id: serialize it with a schema of subject ${subject}`
      const entries = 'id' in frame ? state.versionsOfId(frame.id) : state.versionsOfGuid(frame.guid)
      if (entries.some((entry) => entry.subject === subject && !entry.isDeleted)) continue
      return `The ${part} has schema ${'id' in frame ? frame.id : frame.guid}, which is not a version of subject ${subject}`
    }
    return undefined
  }

  refresh(): Promise<boolean> {
    return this.#store.tryCatchUp(validationWaitMs)
  }

  async clear(): Promise<void> {
    for (let isEmpty = false; !isEmpty;) {
      isEmpty = await this.#store.change((state) => {
        const records = state.recordsToClear()
        return { records: records.slice(0, maxClearedAtOnce), result: records.length <= maxClearedAtOnce }
      })
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#server.close()
    this.#store.close()
  }
}
