import { TransactionHistory } from './history.ts'
import { TransactionalProducer } from './producer.ts'
import { fetchCommitted } from './reader.ts'
import type { Transport } from './transport.ts'
import { writerTimeoutMs } from './writer.ts'

/** A topic of one partition whose tombstones and markers are removed within a second. */
export const table = {
  topic: 'table',
  configs: {
    'cleanup.policy': 'compact',
    'delete.retention.ms': '100',
    'min.cleanable.dirty.ratio': '0',
    'segment.ms': '200',
  },
} as const

/** The keys that a read_committed consumer ends with, each with the offset of its record. */
export interface Table {
  readonly rows: ReadonlyMap<string, number>
  readonly lastStableOffset: number
}

/** A key is deleted once so many newer ones exist. */
const liveKeyCount = 6

/**
 * Commits and aborts transactions that add keys and delete older ones. No key is written twice, so a replica that
 * misses a tombstone or a marker differs for ever.
 */
export class TableWriter {
  readonly name = table.topic
  /** Counts ended transactions. */
  progress = 0
  readonly #transport: Transport
  readonly #history = new TransactionHistory()
  readonly #keys: string[] = []

  constructor(transport: Transport) {
    this.#transport = transport
  }

  async run(): Promise<void> {
    const options = { transactionalId: this.name, version: 2, timeoutMs: writerTimeoutMs, topic: table.topic } as const
    while (!this.#transport.isDraining()) {
      const producer = new TransactionalProducer(this.#transport, this.#history, options)
      let isUsable = await producer.init()
      while (isUsable && !this.#transport.isDraining()) isUsable = await this.#transact(producer)
    }
  }

  async #transact(producer: TransactionalProducer): Promise<boolean> {
    const transaction = producer.begin()
    const deleted = this.#keys.slice(0, -liveKeyCount)
    if (!(await producer.write(transaction, 0, deleted))) return false
    // Most faults begin while the transaction is open.
    await this.#transport.sleep(100)
    const result = this.#transport.random() < 0.4 ? 'abort' : 'commit'
    if (!(await producer.end(transaction, result))) return false
    this.progress++
    if (result === 'commit') {
      this.#keys.splice(0, deleted.length)
      this.#keys.push(...transaction.writes.map(({ value }) => value))
    }
    return true
  }
}

/** Reads the table from offset 0. Resolves with undefined after an error. */
export async function readTable(transport: Transport): Promise<Table | undefined> {
  const rows = new Map<string, number>()
  for (let position = 0; ;) {
    const read = await fetchCommitted(transport, 0, position, 0, table.topic)
    if (read === undefined) return undefined
    for (const { key, value, offset } of read.records) {
      if (value === key) rows.set(key, offset)
      else rows.delete(key)
    }
    if (read.endOffset === position) return { rows, lastStableOffset: read.lastStableOffset }
    position = read.endOffset
  }
}
