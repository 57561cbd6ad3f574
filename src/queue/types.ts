export interface ConnectOptions {
  /** `host:port` of one or more brokers, as a list or separated by commas. */
  readonly bootstrapServers: string | readonly string[]
  /** `true` trusts the system's certificate authorities. */
  readonly tls?: boolean | WorkerTls | undefined
  readonly sasl?: WorkerSasl | undefined
  /** Default: `rookery-queue`. */
  readonly clientId?: string | undefined
  /** The timeout of each request, and of the retries of `add` and of a worker's start. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

export interface QueueOptions extends ConnectOptions {
  /** It is created if it is missing and the broker creates topics automatically. */
  readonly topic: string
}

/** The producing side of a queue. `Value` is the type of a job's value. */
export interface Queue<Value = unknown> extends AsyncDisposable {
  /** Resolves when the job is stored. A `Buffer` is sent as it is, and any other value as JSON. */
  add(value: Value, options?: AddOptions): Promise<AddedJob>
  /** Checks all jobs before it sends any. It is no transaction: if it rejects later, some may have been added. */
  addMany(jobs: readonly (AddOptions & { readonly value: Value })[]): Promise<AddedJob[]>
  /** Removes the delayed job with this id, if it is still pending. */
  cancel(id: string): Promise<void>
  /** Waits for the calls that are under way, and closes the connections. */
  close(): Promise<void>
}

export interface AddOptions {
  /** Chooses the partition. It does not order the jobs. */
  readonly key?: string | Uint8Array | undefined
  readonly headers?: Readonly<Record<string, string | Uint8Array>> | undefined
  /** Becomes `job.id`. A delayed job replaces the pending one with the same id. Default: a unique id. */
  readonly id?: string | undefined
  /** Runs the job later: milliseconds, or a duration such as `'90s'` or `'1h30m'`. Needs Rookery. */
  readonly delay?: number | string | undefined
  /** Runs the job at a time: a date, milliseconds since 1970, or ISO 8601 with `Z` or an offset. Needs Rookery. */
  readonly at?: Date | number | string | undefined
}

export interface AddedJob {
  readonly id: string
}

export interface WorkOptions extends ConnectOptions {
  /** One topic or several. They must exist. */
  readonly topic: string | readonly string[]
  /** The share group. Its workers divide the jobs among them. */
  readonly group: string
  /** The most jobs that run at a time. Default: 1. */
  readonly concurrency?: number | undefined
  /**
   * The group's first job in a partition that it has not read before. This sets `share.auto.offset.reset` of the group.
   * Default: that setting as it is, which is `latest` unless it was changed.
   */
  readonly from?: 'earliest' | 'latest' | undefined
  /**
   * The wait before a failed job is delivered again. It doubles with each delivery, from `initialMs` (200) up to `maxMs`
   * (60,000). Default: four waits of 3 s in all. `false` retries at once, and never slows down.
   */
  readonly backoff?:
    | false
    | { readonly initialMs?: number | undefined; readonly maxMs?: number | undefined }
    | undefined
  /** A handler that takes longer has failed, and `job.signal` is aborted. Default: no limit. */
  readonly jobTimeoutMs?: number | undefined
  /** The most jobs that this worker begins in a second. Default: no limit. */
  readonly rate?: number | undefined
  /** Writes each job that is given up to the topic `dlq.GROUP`, with the error's text. Sets up topic and group for that. */
  readonly deadLetters?: boolean | undefined
  /**
   * Receives each exception of the handler, and a `QueueError` for each problem that the worker survives. Default: a
   * warning of the process.
   */
  readonly onError?: ((error: unknown, job: Job | undefined) => void) | undefined
}

/** Certificates and keys are PEM, not paths. */
interface WorkerTls {
  /** Replaces the system's certificate authorities. */
  readonly ca?: string | Buffer | readonly (string | Buffer)[] | undefined
  /** The client's certificate, followed by its chain. */
  readonly cert?: string | Buffer | undefined
  readonly key?: string | Buffer | undefined
  /** The password of `key`. */
  readonly passphrase?: string | undefined
}

type WorkerSasl =
  | {
      readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
      readonly username: string
      readonly password: string
    }
  | {
      readonly mechanism: 'OAUTHBEARER'
      /** Called for each login, because tokens expire. */
      readonly token: () => string | Promise<string>
    }

/** A return accepts the job. An exception releases it for another delivery, after the backoff. */
export type JobHandler<Value = AnyJson> = (job: Job<Value>) => unknown

// biome-ignore lint/suspicious/noExplicitAny: the type of JSON.parse, so that a handler can read fields without a cast
type AnyJson = any

/** One delivery of a record. `Value` is the result type of `json`. */
export interface Job<Value = AnyJson> {
  /** The id from `add`. Undefined for a record of another producer. */
  readonly id: string | undefined
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Milliseconds since 1970. */
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
  /** The key as UTF-8. */
  readonly keyText: string | null
  /** The value as UTF-8. */
  readonly valueText: string | null
  /** 1 for the first delivery. */
  readonly deliveryCount: number
  /** Aborted at `jobTimeoutMs`, and when the job's lock is lost. The handler's result is ignored then, and another worker may get the job. */
  readonly signal: AbortSignal
  /** Parses the value. Throws `SyntaxError` if it is not JSON. */
  json(): Value
  /** The last header of that name, as UTF-8. */
  header(name: string): string | undefined
  /** Marks the job as one that can never succeed. It is not delivered again, however the handler ends. */
  reject(reason?: unknown): void
  /** Asks for another delivery after this wait, however the handler ends. It counts toward the delivery limit. */
  retryAfter(waitMs: number): void
}

export interface Worker extends AsyncDisposable {
  /**
   * Stops fetching, releases the jobs that wait for a retry, waits for the running ones, and leaves the group. Jobs that
   * still run after `timeoutMs` (default: 30,000) are aborted and go back to the group. Settles as `done` does.
   */
  stop(options?: { readonly timeoutMs?: number | undefined }): Promise<void>
  /** Resolves after `stop`. Rejects with a `QueueError` if the worker cannot go on; unhandled, that ends the process. */
  readonly done: Promise<void>
}
