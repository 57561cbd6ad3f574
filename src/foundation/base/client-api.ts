/**
 * The parts of `client/engine/` that its users see. They lie here so that the declarations of the small package need not
 * include those of the whole engine.
 */
import type { ClientErrorCode } from './client-error-codes.ts'
import { RookeryError } from './errors.ts'

/** The connection options of `rookery/client` and `rookery/queue`. */
export interface ConnectOptions {
  /** `host:port` of one or more brokers, as a list or separated by commas. */
  readonly bootstrapServers: string | readonly string[]
  /** `true` trusts the system's certificate authorities. */
  readonly tls?: boolean | TlsOptions | undefined
  readonly sasl?: SaslOptions | undefined
  /** Default: `rookery-client`, or `rookery-queue` for a queue or a worker. */
  readonly clientId?: string | undefined
  /** The limit of a request, and of a call with its retries, without progress. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

/** Certificates and keys are PEM, not paths. */
export interface TlsOptions {
  /** Replaces the system's certificate authorities. */
  readonly ca?: string | Buffer | readonly (string | Buffer)[] | undefined
  /** The client's certificate, followed by its chain. */
  readonly cert?: string | Buffer | undefined
  readonly key?: string | Buffer | undefined
  /** The password of `key`. */
  readonly passphrase?: string | undefined
  /** The name that is sent to every broker (SNI), and that its certificate must have. Default: the broker's host. */
  readonly servername?: string | undefined
}

type SaslOptions =
  | {
      readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
      readonly username: string
      readonly password: string
    }
  | {
      readonly mechanism: 'OAUTHBEARER'
      /** Called for each login, because tokens expire. */
      readonly token: () => string | Promise<string>
      /** Sent with the token (KIP-342), such as Confluent Cloud's `logicalCluster` and `identityPoolId`. */
      readonly extensions?: Readonly<Record<string, string>> | undefined
    }

/** A problem of the client, as opposed to an exception of the application's code. */
export class ClientError extends RookeryError {
  /** `CONFIG_INVALID`, `CLIENT_CLOSED` and the like, or the name of the broker's error: `TOPIC_AUTHORIZATION_FAILED`. */
  readonly code: ClientErrorCode
  /** Set for a failed send or transaction. False only if its records are surely not stored, and never will be. */
  readonly mayBeStored: boolean | undefined

  constructor(
    code: ClientErrorCode,
    message: string,
    options?: { cause?: unknown; mayBeStored?: boolean | undefined },
  ) {
    super(message, options)
    this.code = code
    this.mayBeStored = options?.mayBeStored
  }
}

// biome-ignore lint/suspicious/noExplicitAny: the type of JSON.parse, so that a program can read fields without a cast
export type AnyJson = any

/** A record as a consumer or a worker gets it. `Value` is the result type of `json`. */
export interface ReceivedRecord<Value> {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Milliseconds since 1970. */
  readonly timestamp: number
  readonly key: Buffer | null
  /** Null is a tombstone. */
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
  /** The key as UTF-8. */
  readonly keyText: string | null
  /** The value as UTF-8. */
  readonly valueText: string | null
  /** Parses the value. Throws `SyntaxError` if it is not JSON. */
  json(): Value
  /** The last header of that name, as UTF-8. */
  header(name: string): string | undefined
}

/** The result of `status()` of a consumer or a worker. */
export interface ConsumerStatus {
  /**
   * `disconnected`: heartbeats, fetches or commits have failed for 3 s, a heartbeat has had no response for 10 s, or a topic of
   * a consumer has been missing for 3 s. The state returns to `running` when the cause is gone.
   * `stopped` also follows a failure. A worker is never `paused` or `rebalancing`.
   */
  readonly state: 'running' | 'paused' | 'rebalancing' | 'disconnected' | 'stopping' | 'stopped'
  /**
   * The sum of the partitions' known lags. A lag of 0 means that all work is done. So if the sum is 0, but a partition's
   * lag is unknown or the state is `disconnected`, this is null.
   */
  readonly lag: number | null
  /** The partitions of this consumer, or all partitions of a worker's topics. */
  readonly partitions: readonly PartitionStatus[]
}

export interface PartitionStatus {
  /** The topic's name. */
  readonly topic: string
  /** The partition's number. */
  readonly partition: number
  /** The first unfinished record. Null until it is known. */
  readonly offset: number | null
  /**
   * A consumer's offsets from `offset` to the partition's end, or the unfinished jobs of a worker's group.
   * Null until it is known. While the partition cannot be read, new records would go unseen, so a lag of 0 becomes null.
   */
  readonly lag: number | null
}
