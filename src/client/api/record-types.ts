import type { AnyJson, ReceivedRecord } from '../../foundation/base/index.ts'

export type HeaderList = readonly { readonly key: string; readonly value: string | Uint8Array | null }[]

export interface NewRecord {
  /** Chooses the partition. A string is sent as UTF-8. */
  readonly key?: string | Uint8Array | null | undefined
  /** Bytes are sent as they are, and any other value as JSON, also a string. `null` is a tombstone. */
  readonly value: unknown
  /** A list may repeat a name. The `headers` of a consumed record are such a list. */
  readonly headers?: Readonly<Record<string, string | Uint8Array | null>> | HeaderList | undefined
  readonly partition?: number | undefined
  /** A date, or milliseconds since 1970. Default: the time of the call. */
  readonly timestamp?: number | Date | undefined
}

/** Key, value and headers are getters, so `{ ...record }` leaves them out. They share the memory of their batch. */
export interface ConsumedRecord<Value = AnyJson> extends ReceivedRecord<Value> {
  /** The result of the client's `deserialize`, or null for a tombstone. Undefined without that option. */
  readonly valueDecoded: Value
}
