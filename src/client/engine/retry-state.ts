import { KafkaClientError } from '../../foundation/network/index.ts'
import { NetworkError, type Platform, pause } from '../../foundation/platform/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import {
  AdvertisedAddressError,
  ClusterUnreachableError,
  connectionErrorText,
  RequestRefusedError,
  UnknownTopicError,
} from './errors.ts'
import { SecurityError } from './security-errors.ts'

/** Bounds of the time between two tries. */
const retryDelayMs = 100
const maxRetryDelayMs = 1000
/** A failed login costs the broker much, and may count toward a lockout. */
const securityDelayMs = 1000
/** Shorter waits, such as an election or a partition move, are not reported. */
const tellAfterMs = 1000
/**
 * Retry time for errors that are usually permanent. A deleted topic may be recreated, and a replica may take over from a
 * failed disk. Both happen soon or never.
 */
const shortLivedMs = 5000

export interface RetryStateOptions {
  readonly clock: Platform['clock']
  readonly timers: Pick<Platform['timers'], 'set'>
  /** Total timeout, retries included. */
  readonly timeoutMs: number
  /** Reported reasons that still apply. Shared, so that each is reported once. */
  readonly told: Set<string>
  /** Errors that have used up their time. An enclosing retry must not begin the same wait again. */
  readonly givenUp?: WeakSet<object>
  readonly onWaiting: ((reason: string) => void) | undefined
  /** False: brokers that can't be reached are a failure at once. */
  readonly waits: () => boolean
  /** A missing topic existed earlier and may be recreated. */
  readonly topicsWereThere: boolean
  /** A failed disk is waited for like any other error, as Java's client does. */
  readonly isService?: boolean
}

/** Retry state of one operation. Call `wait` after each failure and `reset` after a success. */
export class RetryState {
  readonly #options: RetryStateOptions
  /** Time of the first failure since the last success. */
  #sinceMs: number | undefined
  /** Start of the current run of failures to which `shortLivedMs` applies. */
  #shortSinceMs: number | undefined
  readonly #told = new Set<string>()

  constructor(options: RetryStateOptions) {
    this.#options = options
  }

  /**
   * Resolves when the next try is due. Throws `error` if there is no next try. With `topicExists`, a broker that
   * does not know the topic is only behind, and gets the whole timeout.
   */
  async wait(error: unknown, { topicExists = false } = {}): Promise<void> {
    const { clock, timers, timeoutMs, onWaiting, told } = this.#options
    const nowMs = clock.monotonic()
    const kind = this.#kindOf(error, topicExists)
    if (kind === 'final') throw error
    this.#sinceMs ??= nowMs - (error instanceof AdvertisedAddressError ? error.elapsedMs : 0)
    this.#shortSinceMs = kind === 'short' ? (this.#shortSinceMs ?? nowMs) : undefined
    const leftMs = Math.min(
      timeoutMs - (nowMs - this.#sinceMs),
      this.#shortSinceMs === undefined ? Number.POSITIVE_INFINITY : shortLivedMs - (nowMs - this.#shortSinceMs),
    )
    if (leftMs < retryDelayMs) {
      this.#options.givenUp?.add(error as object)
      throw error
    }
    const reason = connectionErrorText(error)
    // A short-lived failure is not reported here: it either clears or ends the command with the same message.
    if (kind === 'passing' && nowMs - this.#sinceMs >= tellAfterMs && !told.has(reason)) {
      told.add(reason)
      this.#told.add(reason)
      onWaiting?.(`${reason}. Retrying for ${Math.round(leftMs / 1000)} s`)
    }
    const delayMs = error instanceof SecurityError ? securityDelayMs : retryDelayAfter(nowMs - this.#sinceMs)
    await pause(timers, Math.min(leftMs, delayMs), { keepsAlive: true })
  }

  /** Call after a success. The next failure starts a new wait. */
  reset(): void {
    this.#sinceMs = undefined
    this.#shortSinceMs = undefined
    for (const reason of this.#told) this.#options.told.delete(reason)
    this.#told.clear()
  }

  #kindOf(error: unknown, topicExists: boolean): 'final' | 'passing' | 'short' {
    if (this.#options.givenUp?.has(error as object) === true) return 'final'
    if (error instanceof UnknownTopicError)
      return topicExists ? 'passing' : this.#options.topicsWereThere ? 'short' : 'final'
    if (error instanceof RequestRefusedError) {
      if (!error.retriable) return 'final'
      if (error.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return topicExists ? 'passing' : 'short'
      return error.errorCode === ErrorCode.KAFKA_STORAGE_ERROR && !this.#options.isService ? 'short' : 'passing'
    }
    const isUnreachable = error instanceof ClusterUnreachableError ? error.retriable : isConnectionError(error)
    return isUnreachable && this.#options.waits() ? 'passing' : 'final'
  }
}

/** A failover is noticed at once, and a long outage costs the application little. The wait is at most a twentieth longer. */
export function retryDelayAfter(failingMs: number): number {
  return Math.min(maxRetryDelayMs, Math.max(retryDelayMs, failingMs / 20))
}

export type ConnectionError = NetworkError | KafkaClientError | AdvertisedAddressError | SecurityError

export function isConnectionError(error: unknown): error is ConnectionError {
  if (error instanceof SecurityError) return error.mayPass
  return error instanceof NetworkError || error instanceof KafkaClientError || error instanceof AdvertisedAddressError
}
