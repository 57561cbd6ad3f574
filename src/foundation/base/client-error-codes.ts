/** The codes of `ClientError` and `QueueError`. `npm run docs` makes docs/reference/errors.md of these comments. */

interface ConnectionErrorCodes {
  /** An option or a record cannot be used. */
  readonly CONFIG_INVALID: true
  /** TLS or the login failed. */
  readonly SECURITY_FAILED: true
  /** No address of `bootstrapServers` responds. */
  readonly CLUSTER_UNREACHABLE: true
  /** The cluster responds, but advertises a broker at an address that cannot be reached from here. */
  readonly ADVERTISED_ADDRESS_UNREACHABLE: true
  /** A connection could not be made, or broke. */
  readonly NETWORK_FAILED: true
  /** A request got no usable response. */
  readonly KAFKA_CLIENT_FAILED: true
  /** The topic is missing, and the broker does not create it. */
  readonly TOPIC_UNKNOWN: true
  /** The broker that a call needs is not registered, or is down. */
  readonly BROKER_UNKNOWN: true
  /** The runtime lacks WebAssembly, which snappy and the writing of lz4 need. A worker hands such jobs back; on Kafka it stops. */
  readonly CODEC_MISSING: true
  /** The client was closed. */
  readonly CLIENT_CLOSED: true
}

interface SendErrorCodes {
  /** The buffer is full, and [too many calls wait](node-client.md#send) for room. */
  readonly BUFFER_FULL: true
  /** The serializer threw, or its result cannot be used. */
  readonly SERIALIZE_FAILED: true
  /** The partitioner threw, or its result cannot be used. */
  readonly PARTITIONER_FAILED: true
  /** The transaction outlasted its timeout. */
  readonly TRANSACTION_TIMED_OUT: true
  /** The transaction was aborted. */
  readonly TRANSACTION_ABORTED: true
  /** A transaction was used after its end. */
  readonly TRANSACTION_ENDED: true
}

interface ConsumerErrorCodes {
  /** `consume` has no `from`, and [would skip records](node-consumer.md#partitions-without-an-offset). */
  readonly NO_OFFSET_FOR_PARTITION: true
  /** For `onError`: the group has offsets in the topic, but begins at the end of a partition that has records. */
  readonly RECORDS_SKIPPED: true
  /** A lost position: its records were deleted, or it lies beyond the end. */
  readonly OFFSET_OUT_OF_RANGE: true
  /** A lost position: the log was truncated. */
  readonly LOG_TRUNCATED: true
  /** A lost position: the topic was deleted and created again. */
  readonly TOPIC_RECREATED: true
  /** The group has dropped the member. */
  readonly PARTITION_LOST: true
  /** The reason of a handler's signal: the handler has outlasted a rebalance or a stop. */
  readonly PARTITION_REVOKED: true
  /** For `onError`: the group's leader has assigned a topic to which this consumer has not subscribed. */
  readonly ASSIGNMENT_IGNORED: true
  /** A handler has failed for good, and `done` rejects. */
  readonly HANDLER_FAILED: true
  /** A handler's `send` was called after the handler's end, or without `exactlyOnce`. */
  readonly HANDLER_ENDED: true
  /** For `onError`: a record is too large for the dead-letter topic, so its dead letter has no copy. */
  readonly DEAD_LETTER_INCOMPLETE: true
  /** The last commit of a stop was not stored. */
  readonly COMMIT_FAILED: true
}

interface QueueErrorCodes {
  /** The brokers lack [the feature level](upgrades.md#feature-levels) that the call needs, or are Apache Kafka. */
  readonly SCHEDULE_VERSION_TOO_LOW: true
  /** The leader changed during a change of a job, which may or may not have happened. Read the job's state, or repeat the call. */
  readonly OUTCOME_UNKNOWN: true
  /** `runNow` would drop the job, because another job holds its id. */
  readonly ID_HELD: true
  /** `wait`: the job has failed. */
  readonly JOB_FAILED: true
  /** `wait`, and the reason of a job's signal: the job was cancelled. */
  readonly JOB_CANCELLED: true
  /** `wait`: the queue has no state of such a job. */
  readonly JOB_UNKNOWN: true
  /** `wait`, and `onError` of the worker: the result was too large to keep, or was not JSON. */
  readonly RESULT_OMITTED: true
  /** `wait`: the job has not ended within `timeoutMs`. It is not cancelled. */
  readonly WAIT_TIMEOUT: true
  /** The queue was closed. */
  readonly QUEUE_CLOSED: true
}

interface WorkerErrorCodes {
  /** `work()` rejects: the group is new to a topic that has finished jobs, so [pass `from`](jobs.md#where-a-group-begins). */
  readonly FROM_REQUIRED: true
  /** With `from: 'latest'`, some partitions have no start offset after `timeoutMs`. Their new jobs may be skipped until they do. */
  readonly START_DELAYED: true
  /** A group was lost, or starts at `latest` in a topic that was created again, and so [skips the jobs that wait](jobs.md#where-a-group-begins). */
  readonly JOBS_SKIPPED: true
  /** The group reads uncommitted records, and so could get a delayed job twice. The message has the command that corrects it. */
  readonly READ_UNCOMMITTED: true
  /** The worker's group has no limits, while [another has limits and no worker](jobs.md#the-name-of-the-group). */
  readonly LIMITS_UNUSED: true
  /** A job's lock is lost, so another worker may run the job. */
  readonly LOCK_LOST: true
  /** A job has outlasted `jobTimeoutMs`. */
  readonly JOB_TIMEOUT: true
  /** A method of a job was called after its handler had ended. */
  readonly JOB_ENDED: true
  /** A tracked job, or one that holds its id until it finishes, has failed by crashes. */
  readonly JOB_CRASHED: true
  /** A job's state cannot be kept or read. */
  readonly JOB_STATE_FAILED: true
  /** So many jobs wait for a retry that [new ones do not run](jobs.md#retries). */
  readonly QUEUE_STALLED: true
  /** The worker cannot write a dead letter. The broker then writes one. */
  readonly DEAD_LETTER_FAILED: true
  /** Reported once: a handler reports the progress of a job that is not tracked. */
  readonly PROGRESS_OMITTED: true
  /** A job has a malformed retry header. */
  readonly HEADER_INVALID: true
  /** A job cannot get as many `attempts` as it asks for. */
  readonly ATTEMPTS_LIMITED: true
  /** A warning of the process: `onError` itself has thrown. */
  readonly ON_ERROR_FAILED: true
}

/** Kafka's name of a broker's error, such as `TOPIC_AUTHORIZATION_FAILED`. A newer broker may send any. */
type BrokerErrorName = string & {}

export type ClientErrorCode = keyof (ConnectionErrorCodes & SendErrorCodes & ConsumerErrorCodes) | BrokerErrorName

export type QueueErrorCode =
  keyof (ConnectionErrorCodes & SendErrorCodes & QueueErrorCodes & WorkerErrorCodes) | BrokerErrorName
