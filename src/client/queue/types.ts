import type { AnyJson, ConnectOptions, ConsumerStatus, ReceivedRecord } from '../../foundation/base/index.ts'
import type { CancelOutcome, DiscardResult, JobStatus, RetryResult } from '../../foundation/jobs/index.ts'

export type { DiscardResult, RetryResult }

export interface QueueOptions extends ConnectOptions {
  /** It is created if it is missing and the broker creates topics automatically. */
  readonly topic: string
  /** A missing topic is created with so many partitions, and another count is an error. Default: any count. */
  readonly partitions?: number | undefined
}

export interface TrackedQueueOptions extends QueueOptions {
  /** Keeps the state and the result of each job, as the workers report them. Needs Rookery. */
  readonly track: {
    /** The `group` of those workers. Default: the topic's name. */
    readonly group?: string | undefined
    /** Milliseconds or a duration such as `'24h'`, from the time at which a job reaches the queue. */
    readonly for: number | string
  }
}

/** The producing side of a queue. `Value` is the type of a job's value. */
export interface Queue<Value = unknown> extends AsyncDisposable {
  /** Resolves when the job is stored. A `Buffer` is sent as it is, and any other value as JSON. */
  add(value: Value, options?: AddOptions): Promise<AddedJob>
  /** Checks all jobs before it sends any. It is no transaction: if it rejects later, some may have been added. */
  addMany(jobs: readonly (AddOptions & { readonly value: Value })[]): Promise<AddedJob[]>
  /**
   * Removes the delayed or repeated job with this id, if it is still pending. Resolves with `'cancelled'` only if the job will
   * not run. A job that is due already can be stopped only if it is tracked.
   */
  cancel(id: string): Promise<CancelOutcome>
  /** Counts the topic's jobs as a group sees them. Among several share groups, the default is the tracked one, and then the one with the topic's name. */
  counts(group?: string): Promise<JobCounts>
  /** A page of the jobs in one state. Failed jobs come newest first, and the others by their due time. */
  list(state: ListedJob['state'], options?: ListOptions): Promise<JobPage<Value>>
  /** Finds the jobs with an id, and says why they wait. A job that is done or cancelled is found only if it is tracked. */
  find(id: string, group?: string): Promise<FoundJobs>
  /** Adds failed jobs to the queue again, for their group. A job that is not retried stays on the list. */
  retry(jobs: readonly JobName[], options?: RetryJobsOptions): Promise<RetryResult>
  /** Takes failed jobs off the list without running them. */
  discard(jobs: readonly JobName[]): Promise<DiscardResult>
  /**
   * Ends all jobs that are in this state at the call, and frees their ids. Running and repeated jobs stay. It rejects for
   * `'waiting'` and `'scheduled'` if a second group reads the topic. An interrupted call can be repeated. Needs Rookery.
   */
  clear(state: 'waiting' | 'scheduled' | 'failed', options?: ClearOptions): Promise<ClearResult>
  /**
   * Ends the wait of a delayed job or of a retry, or runs a repeated job once more. Resolves with false if no such job has the id.
   * Rejects with the code `ID_HELD` if the job is unique and another one holds its id.
   */
  runNow(id: string, group?: string): Promise<boolean>
  /** Frees the id of a unique job, so that the next job with this id runs. */
  forget(id: string): Promise<void>
  /**
   * Hands no further job to the workers of a group, from any topic. They finish the jobs that they have. The default group has
   * the topic's name. It rejects a group that does not read the topic while another does. Needs Rookery.
   */
  pause(group?: string): Promise<void>
  resume(group?: string): Promise<void>
  /** Limits all workers of the group with the topic's name together. A limit that is left out stays as it is. Needs Rookery. */
  setLimits(limits: Limits): Promise<void>
  /** The same for another group. Its name is checked as by `pause`. */
  setLimits(group: string, limits: Limits): Promise<void>
  /** Waits for the calls that are under way, and closes the connections. */
  close(): Promise<void>
}

/** A queue that was opened with `track`. Its calls refer to the latest job with an id. Repeated jobs are not tracked. */
export interface TrackedQueue<Value = unknown, Result = unknown> extends Queue<Value> {
  /** Undefined if the job was never added, or reached the queue longer ago than `track.for`. */
  get(id: string): Promise<JobStatus<Result> | undefined>
  /** Resolves with the job's result. Rejects with the code `JOB_FAILED`, `JOB_CANCELLED`, `JOB_UNKNOWN`, `RESULT_OMITTED` or `WAIT_TIMEOUT`. */
  wait(id: string, options?: WaitOptions): Promise<Result>
  /** Cancels the job, whether it is delayed, waits, or waits for a retry, and aborts it if it runs. That frees a unique id. */
  cancel(id: string): Promise<CancelOutcome>
}

export interface ListOptions {
  /** As for `counts`. */
  readonly group?: string | undefined
  /** The most jobs of a page, up to 1,000. Default: 100. */
  readonly limit?: number | undefined
  /** The `next` of the page before. */
  readonly after?: string | undefined
}

export interface RetryJobsOptions {
  /** The group that is to run the jobs. It is needed if their own has no worker while another group has, as after a rename. */
  readonly forGroup?: string | undefined
}

export interface ClearOptions {
  /** As for `counts`. */
  readonly group?: string | undefined
}

export interface ClearResult {
  /** The number of jobs that this call has ended. */
  readonly cleared: number
  /** Set if failed jobs were only discarded and keep their ids, because another group reads the topic, or may do so. */
  readonly keepsIds?: true
}

export interface JobPage<Value = AnyJson> {
  readonly jobs: readonly ListedJob<Value>[]
  /** Pass it as `after` for the next page. Undefined on the last one. */
  readonly next: string | undefined
  /** True on a last page if there may be further jobs. The broker lists only the first 1,000 that wait, run or are scheduled. */
  readonly isCutOff: boolean
}

/** Identifies a job for `retry` and `discard`. It can pass through JSON. */
export interface JobName {
  /** The position of its record, such as `emails-0@17`. */
  readonly name: string
  /** Empty if no group has read the topic yet, and the call has named none. */
  readonly group: string
}

export interface ListedJob<Value = AnyJson> extends JobName {
  readonly state: 'failed' | 'waiting' | 'running' | 'scheduled'
  readonly id: string | undefined
  readonly value: Buffer | null
  /** Parses the value. */
  json(): Value
  /** As UTF-8, without those whose names begin with `__`. */
  readonly headers: Readonly<Record<string, string>>
  /** The last attempt that has begun; 0 before the first. */
  readonly attempt: number
  readonly dueAt: Date | undefined
  /** The last error of a failed job, or of a tracked one that waits for a retry. */
  readonly error?: string | undefined
  /** Only a failed job has these two. */
  readonly stack?: string | undefined
  readonly failedAt?: Date | undefined
}

export interface FoundJobs {
  /** A field that is not known is undefined. */
  readonly jobs: readonly {
    readonly name: string | undefined
    readonly group: string
    readonly state: JobStatus['state']
    readonly attempt: number | undefined
    readonly dueAt: Date | undefined
    readonly error: string | undefined
  }[]
  /** Set while a unique job holds the id. */
  readonly heldUntil: Date | undefined
  /** The reasons why these jobs have not begun, such as a pause. */
  readonly causes: readonly string[]
  /** The reasons why a job with this id may be missing. */
  readonly problems: readonly string[]
}

export interface WaitOptions {
  /** Default: until the job has ended, or its state has expired. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

/** Null removes a limit. */
export interface Limits {
  /** The most jobs that are handed out in a second. */
  readonly rate?: number | null | undefined
  /** The most jobs that run at a time. */
  readonly running?: number | null | undefined
  /** The limits apply to each partition. A group that has several needs this, to show that you have allowed for it. */
  readonly perPartition?: boolean | undefined
  /** Accepts a group that has had no worker yet, although another group reads the topic. */
  readonly newGroup?: boolean | undefined
}

/** A count is null if the cluster does not tell it, or the user may not see it. */
export interface JobCounts {
  readonly waiting: number | null
  readonly running: number | null
  /** Delayed, repeated, or waiting for a retry. */
  readonly scheduled: number | null
  /** Dead letters that were not retried or discarded. Null with `deadLetters: false`. */
  readonly failed: number | null
  /** The counts that may be too high, as in a very large backlog or during a failover. Missing if all are exact. */
  readonly upperBounds?: readonly ('waiting' | 'scheduled')[]
}

/** A job's own options replace the worker's. */
export interface RetryOptions {
  /** The job has failed after this many attempts. Default: the group's `share.delivery.count.limit`, which is 5. */
  readonly attempts?: number | undefined
  /**
   * The wait after a failed attempt. It doubles each time, from `initialMs` (200) up to `maxMs` (300 times `initialMs`,
   * and at least 60,000). `false` retries at once.
   */
  readonly backoff?:
    | false
    | { readonly initialMs?: number | undefined; readonly maxMs?: number | undefined }
    | undefined
}

export interface AddOptions extends RetryOptions {
  /** Chooses the partition. It does not order the jobs. */
  readonly key?: string | Uint8Array | undefined
  readonly headers?: Readonly<Record<string, string | Uint8Array>> | undefined
  /** Becomes `job.id`. With `delay` (even 0), `at` or `repeat`, the job replaces the pending one with this id. Without them both run. Default: a unique id. */
  readonly id?: string | undefined
  /** Drops the job if another unique job holds its `id`. Otherwise this job holds the id from its due time on. Needs Rookery. */
  readonly unique?:
    | {
        /** The longest time of the hold: milliseconds, or a duration such as `'24h'`. */
        readonly for: number | string
        /** Frees the id sooner: just before the first attempt, or when the job is done or has failed. */
        readonly until?: 'started' | 'finished' | undefined
      }
    | undefined
  /** Runs the job later: milliseconds, or a duration such as `'90s'` or `'1h30m'`. A negative number means now. Needs Rookery. */
  readonly delay?: number | string | undefined
  /** Runs the job at a time: a date, milliseconds since 1970, or ISO 8601 with `Z` or an offset. Needs Rookery. */
  readonly at?: Date | number | string | undefined
  /** Runs the job at each occurrence of a cron expression. It needs an `id`, and can be declared at every start. */
  readonly repeat?: string | undefined
  /** The IANA time zone of `repeat`. Default: UTC. */
  readonly zone?: string | undefined
  /** For occurrences that still wait when the next is due: `skip` (the default) runs only the newest, and `run` runs all. */
  readonly missed?: 'skip' | 'run' | undefined
}

export interface AddedJob {
  readonly id: string
}

export interface WorkOptions extends ConnectOptions, RetryOptions {
  /** One topic or several. They must exist, unless `createTopic` is set. */
  readonly topic: string | readonly string[]
  /** Creates a missing topic as `openQueue` does, for a worker that may start before its producers. Default: false. */
  readonly createTopic?: boolean | undefined
  /** The partitions of each topic, as for `openQueue`: another count is an error. Default: any count. */
  readonly partitions?: number | undefined
  /** The share group, whose workers divide the jobs among them. Several topics need one. Default: the topic's name. */
  readonly group?: string | undefined
  /** The most jobs that run at a time. Default: 1. */
  readonly concurrency?: number | undefined
  /**
   * The group's first job in a partition that it has not read before. It counts for this start only.
   * Default: `'earliest'`, unless an operator has chosen `share.auto.offset.reset`. If another group, or a deleted one,
   * has finished jobs that the topic still has, a new group must pass this option.
   */
  readonly from?: 'earliest' | 'latest' | undefined
  /**
   * Takes 20 new jobs that fail in a row for an outage. Until a job succeeds, the worker then begins at most 50 jobs a
   * second, and for up to an hour their failures use no attempts. Default: false.
   */
  readonly slowdown?: boolean | undefined
  /** A handler that takes longer has failed, and `job.signal` is aborted. Default: no limit. */
  readonly jobTimeoutMs?: number | undefined
  /** The most jobs that this worker begins in a second. Default: no limit. */
  readonly rate?: number | undefined
  /** Keeps each failed job in the topic `dlq.GROUP`, with the error's text and stack, so that it can be retried. Default: true. */
  readonly deadLetters?: boolean | undefined
  /**
   * Receives each exception of the handler, and a `QueueError` for each problem that the worker survives. Default: a
   * warning of the process.
   */
  readonly onError?: ((error: unknown, job: Job | undefined) => void) | undefined
}

/** After a return the job is done, and a tracked job has that value as its result. After an exception it gets another attempt, if it has one left. */
export type JobHandler<Value = AnyJson> = (job: Job<Value>) => unknown

/** One delivery of a record. `Value` is the result type of `json`. */
export interface Job<Value = AnyJson> extends ReceivedRecord<Value> {
  /** The id from `add`. Undefined for a record of another producer. */
  readonly id: string | undefined
  /** The time for which a delayed job, or this occurrence of a repeated one, was set. Otherwise `timestamp`. */
  readonly dueAt: Date
  /** 1 at first. It rises when the handler throws or times out. */
  readonly attempt: number
  /** 1 at first. It also rises after `retryAfter`, a stop and a crash. */
  readonly deliveryCount: number
  /** Aborted at `jobTimeoutMs`, when a tracked job is cancelled, and when the job's lock is lost. The handler's result is ignored then, and another worker may get the job. */
  readonly signal: AbortSignal
  /** Marks the job as one that can never succeed. It is not delivered again, however the handler ends. */
  reject(reason?: unknown): void
  /** Asks for another delivery after this wait, however the handler ends. It uses no attempt. */
  retryAfter(waitMs: number): void
  /** Tells the readers of a tracked job how far it is: `get` returns the last value. That is JSON of up to 4 KiB, and is stored at most once a second. */
  progress(value: unknown): Promise<void>
}

export interface Worker extends AsyncDisposable {
  /**
   * The state, and the lag of the whole group. It makes no request: from the first call on, the worker reads the lag every
   * 5 s, so that call has a lag of null.
   */
  status(): ConsumerStatus
  /**
   * Stops fetching, waits for the running jobs, and leaves the group. Jobs that
   * still run after `timeoutMs` (default: 30,000) are aborted and go back to the group. Settles as `done` does.
   */
  stop(options?: { readonly timeoutMs?: number | undefined }): Promise<void>
  /** Resolves after `stop`. Rejects with a `QueueError` if the worker cannot go on; unhandled, that ends the process. */
  readonly done: Promise<void>
}
