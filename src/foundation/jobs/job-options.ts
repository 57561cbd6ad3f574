/**
 * The format of jobs that are addressed by their id, shared by the broker, the queue and the command.
 *
 * Such a job has its options in a header, and goes through the schedule topic. Everything that is known about it later is in
 * state records of that topic. One id may be used for many jobs, so each job also has a token of its own.
 *
 * | State record    | Writer     | Says                                                                     |
 * |----------------|------------|--------------------------------------------------------------------------|
 * | `hold:ID`      | the leader | this unique job holds the id                                             |
 * | `free:TOKEN`   | a worker   | the job has given up its hold                                            |
 * | `job:ID`       | the leader | this tracked job was the last to reach the queue, or be cancelled before |
 * | `run:TOKEN`    | a worker   | an attempt has begun, or has ended without ending the job                |
 * | `done:TOKEN`   | a worker   | the result                                                               |
 * | `failed:TOKEN` | a worker   | the error of the last attempt                                            |
 * | `cancel:TOKEN` | the leader | no further attempt may begin                                             |
 * | `withdrawn:ID` | up to 0.14 | a later job was cancelled before it reached the queue                    |
 *
 * Each end has a key of its own, so a worker that has lost its lock cannot overwrite one. The records of a hold all expire at
 * the same instant, and so do those of a state. Otherwise a freed id could be held again, or a finished job read as running.
 *
 * Two kinds go sooner. A worker deletes `run` when it stores an end, and the scheduler deletes a freed hold together with its `free`.
 * The retry of a failed job writes `hold` and `job` again, and deletes `failed`.
 */

import { isObject, maxDelayMs } from '../base/index.ts'

/** The JSON in the header `jobHeaders.jobOptions`. */
export interface JobOptions {
  /** The queue. A copy of the job in another topic, such as a dead letter, is an ordinary record there. */
  readonly topic: string
  readonly token: string
  readonly unique?: { readonly forMs: number; readonly until?: 'started' | 'finished' | undefined } | undefined
  readonly track?: { readonly forMs: number; readonly group: string } | undefined
}

/** The value of `hold:ID` and of `job:ID`. */
export interface QueuedJob {
  readonly token: string
  /** The time at which the job reached the queue. Each `forMs` counts from it. */
  readonly queuedAtMs: number
  /** The group whose workers store its state, if it is tracked. */
  readonly group?: string | undefined
  /** If this job was cancelled before it reached the queue: the job before it, and the expiry of its state. */
  readonly earlier?: { readonly token: string; readonly untilMs: number } | undefined
}

export type StateKind = 'hold' | 'free' | 'job' | 'withdrawn' | 'run' | 'done' | 'failed' | 'cancel'

/** The longest id of a unique or tracked job, in UTF-8. */
export const maxJobIdBytes = 2000
/** The most that one request may look up. */
export const lookupLimits = { lookups: 1000, namesPerLookup: 16 } as const
const maxTokenLength = 100
/** The first byte of the queue's own keys. UTF-8 never contains it, so no job's id is such a key. */
export const ownKeyByte = 0xff

/** Undefined unless `text` has valid options. */
export function parseJobOptions(text: string): JobOptions | undefined {
  const { topic, token, unique, track } = parseStateValue(text)
  const hasDuration = (part: unknown): part is Record<string, unknown> =>
    isObject(part) && Number.isInteger(part.forMs) && Number(part.forMs) > 0 && Number(part.forMs) <= maxDelayMs
  const isValid =
    typeof topic === 'string' &&
    isToken(token) &&
    (unique === undefined ||
      (hasDuration(unique) && [undefined, 'started', 'finished'].includes(unique.until as string))) &&
    (track === undefined || (hasDuration(track) && typeof track.group === 'string'))
  return isValid ? ({ topic, token, unique, track } as JobOptions) : undefined
}

/** Undefined for a value that the scheduler has not written. */
export function parseQueuedJob(text: string): QueuedJob | undefined {
  const { token, queuedAtMs, group, earlier } = parseStateValue(text)
  if (!isToken(token) || typeof queuedAtMs !== 'number') return undefined
  const job = { token, queuedAtMs, group: typeof group === 'string' ? group : undefined }
  const isNamed = isObject(earlier) && isToken(earlier.token) && typeof earlier.untilMs === 'number'
  return isNamed ? { ...job, earlier: earlier as QueuedJob['earlier'] } : job
}

/** The fields of a JSON object. Any producer can write to a schedule topic, so other text is no fault, and has no fields. */
export function parseStateValue(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text)
    return isObject(value) ? value : {}
  } catch {
    return {}
  }
}

/** The records about one job have different keys, and only one partition keeps them in order. */
export function severalPartitionsProblem(scheduleTopic: string, partitionCount: number): string | undefined {
  if (partitionCount <= 1) return undefined
  return `Unique and tracked jobs and state records need a schedule topic with one partition, and ${scheduleTopic} has ${partitionCount}. Use another queue, or delete ${scheduleTopic} once it has no pending jobs`
}

/** `subject` is an id or a token. */
export function stateName(kind: StateKind, subject: string): string {
  return `${kind}:${subject}`
}

export function stateKey(name: string): Buffer {
  const key = Buffer.from(` ${name}`)
  key[0] = ownKeyByte
  return key
}

/**
 * The key of a unique job without a delay. Under its plain id it would replace a delayed job, and if it were then dropped as a
 * duplicate, both would be lost. So it waits beside that job, and replaces it only when it is delivered.
 */
export function immediateKey(id: string | Buffer): Buffer {
  return typeof id === 'string' ? stateKey(`now:${id}`) : Buffer.concat([immediatePrefix, id])
}

const immediatePrefix: Buffer = immediateKey('')

/** The id of the job that is pending under a key. It is the key itself, unless that is an `immediateKey`. */
export function jobIdOfKey(key: Buffer): Buffer {
  const isImmediate = key[0] === ownKeyByte && immediatePrefix.equals(key.subarray(0, immediatePrefix.length))
  return isImmediate ? key.subarray(immediatePrefix.length) : key
}

function isToken(token: unknown): token is string {
  return typeof token === 'string' && token !== '' && token.length <= maxTokenLength
}
