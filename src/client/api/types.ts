import type { ConnectOptions } from '../../foundation/base/index.ts'
import type { Administering } from './admin-types.ts'
import type { Consuming } from './consume-types.ts'
import type { NewRecord } from './record-types.ts'

export interface ClientOptions extends ConnectOptions {
  /** The codec of the batches that this client sends. Default: `none`. */
  readonly compression?: 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd' | undefined
  /**
   * Chooses the partition of a record that names none. Default: as Java's producer, the murmur2 hash of the key.
   * Records without a key fill a batch for one partition, and then go to the next.
   */
  readonly partitioner?:
    | ((record: { readonly topic: string; readonly key: Buffer | null }, partitionCount: number) => number)
    | undefined
  /**
   * Limit for the records that are not yet acknowledged. At the limit, a `send` waits for room. It is rejected if
   * no record is acknowledged for `timeoutMs`. Default: 64 MiB.
   */
  readonly maxBufferBytes?: number | undefined
  /** Replaces the default encoding of values, except of null. It may be asynchronous: the order of the calls still holds. */
  readonly serialize?: ((value: unknown, topic: string) => Uint8Array | null | Promise<Uint8Array | null>) | undefined
  /** Its result is `record.valueDecoded`. An exception counts as one of the handler. */
  readonly deserialize?: ((value: Buffer, topic: string) => unknown) | undefined
  /** Reads from an in-sync replica with this `broker.rack`, if the brokers have a `replica.selector.class`. Default: from the leaders. */
  readonly rack?: string | undefined
  /** Closes the client at once. Pending calls are rejected. */
  readonly signal?: AbortSignal | undefined
}

export interface Client extends Consuming, Administering, AsyncDisposable {
  /**
   * Resolves when all in-sync replicas have the record. It is stored once, and a partition's records are in the order of
   * the calls. Concurrent calls share batches. Rejects with a `ClientError`, whose `mayBeStored` tells the record's fate.
   */
  send(topic: string, record: NewRecord): Promise<SentRecord>
  /** Commits when `work` returns, and aborts when it throws or one of its sends fails. Resolves with its result. */
  transaction<Result>(
    work: (transaction: Transaction) => Result | Promise<Result>,
    options?: TransactionOptions,
  ): Promise<Result>
  /**
   * Stops the consumers, waits for the sends and transactions, and closes the connections. After `timeoutMs`, handlers are
   * aborted, and sends and transactions are rejected. The consumers then get up to 2 s to commit and to leave their groups.
   */
  close(options?: { readonly timeoutMs?: number | undefined }): Promise<void>
}

/** Where a record was stored. */
export interface SentRecord {
  readonly partition: number
  readonly offset: number
}

export interface Transaction {
  /** Sends a record in the transaction. The commit waits for it, so the call need not be awaited. */
  readonly send: Client['send']
}

export interface TransactionOptions {
  /** The transactional id. Calls with one id take turns, and fence other processes. Default: an id of this client. */
  readonly id?: string | undefined
  /** The transaction is aborted after this time. Default: 60,000. */
  readonly timeoutMs?: number | undefined
}
