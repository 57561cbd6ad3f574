import { tracingChannel } from 'node:diagnostics_channel'
import { partitionName } from '../../foundation/base/index.ts'
import {
  type Attempt,
  endlessRetries,
  type GroupConsumerOptions,
  type LazyRecord,
  type Output,
} from '../engine/consumer/index.ts'
import {
  backoffMs,
  ClientError,
  type Cluster,
  deadLetterOf,
  deadLetterTopicOf,
  failureOf,
  handlerChannel,
  inPresentContext,
  withoutCopy,
} from '../engine/index.ts'
import { fitsItsTopic } from './consume-dead-letters.ts'
import type { AnyConsumeOptions } from './consume-options.ts'
import type { ExactlyOnceContext } from './consume-types.ts'
import { copiedRecordOf } from './new-record.ts'
import type { NewRecord } from './record-types.ts'
import type { Sending } from './sending.ts'
import type { ClientOptions } from './types.ts'

/** The parts of a client that its consumers use. */
export interface ConsumerHost {
  readonly cluster: Cluster
  readonly options: ClientOptions
  readonly sending: Pick<Sending, 'producer' | 'producerOptions'>
  readonly tuning: Tuning
}

/** Settings that only tests and simulations change. */
export interface Tuning {
  /** Never tries the consumer protocol. */
  readonly isClassic?: boolean
  readonly sessionTimeoutMs?: number
}

export type AnyHandler = (input: never, context: ExactlyOnceContext) => unknown

const defaultAttempts = 5
const sendChannel = tracingChannel('rookery.client.send')

/** Calls the application's handler, and decides what follows its failures. */
export function handlingOf(
  host: ConsumerHost,
  options: AnyConsumeOptions,
  handler: AnyHandler,
  report: (error: unknown, record: LazyRecord) => void,
): GroupConsumerOptions['handling'] {
  const { group, concurrency = 1, maxRecords, maxWaitMs, atMostOnce, exactlyOnce, deadLetters } = options
  const { attempts = atMostOnce === true ? 1 : defaultAttempts, backoff = {} } = options
  const { serialize, deserialize } = host.options
  const { random } = host.cluster.platform

  const invoke = (attempt: Attempt, context: Context) => {
    const input = attempt.input as never
    if (!handlerChannel.hasSubscribers) return handler(input, context)
    const message = { group, records: recordsOf(attempt), attempt: attempt.number }
    return handlerChannel.tracePromise(async () => await handler(input, context), message)
  }
  const run = (attempt: Attempt) => {
    const context = new Context(attempt, exactlyOnce === true, serialize)
    if (exactlyOnce !== true) return invoke(attempt, context)
    return Context.collect(context, () => invoke(attempt, context))
  }
  const decodeAndRun = (attempt: Attempt) => {
    const pending: Promise<void>[] = []
    try {
      for (const record of recordsOf(attempt)) {
        const decoding = decode(record, deserialize!)
        if (decoding !== undefined) pending.push(decoding)
      }
    } catch (error) {
      // Earlier records may still be rejected, which must not go unhandled.
      pending.push(Promise.reject(error))
    }
    return pending.length === 0 ? run(attempt) : Promise.all(pending).then(() => attempt.isAborted || run(attempt))
  }
  /** Waits out an outage, as the rest of the consumer does. */
  const sendLetter = async (attempt: Attempt, { topic, record }: Output) => {
    const retries = endlessRetries(host.cluster.platform, (error) => report(error, recordsOf(attempt)[0]!))
    while (!attempt.isAborted) {
      try {
        await host.sending.producer.send(topic, record)
        return
      } catch (error) {
        if (!attempt.isAborted) await retries.wait(error)
      }
    }
  }

  return {
    concurrency,
    maxRecords,
    maxWaitMs,
    handle: inPresentContext(deserialize === undefined ? run : decodeAndRun),
    onFailure(attempt, error) {
      report(error, recordsOf(attempt)[0]!)
      return attempt.number < attempts ? backoffMs(backoff, attempt.number, random.float()) : undefined
    },
    async giveUp(attempt, error) {
      const record = recordsOf(attempt)[0]!
      const failure = failureOf(error, 'The handler has thrown')
      if (deadLetters !== true) {
        const times = attempts === 1 ? '' : ` ${attempts} times`
        const message = `The handler of ${recordName(record)} has failed${times}: ${failure.message}`
        throw new ClientError('HANDLER_FAILED', message, { cause: error })
      }
      const letter = { topic: deadLetterTopicOf(group), record: deadLetterOf(record, group, attempt.number, failure) }
      if (!(await fitsItsTopic(host.cluster, host.options, letter))) {
        letter.record = withoutCopy(letter.record)
        const message = `${recordName(record)} is larger than max.message.bytes of ${letter.topic}, so its dead letter has no copy. It can be retried until its own topic deletes it`
        report(new ClientError('DEAD_LETTER_INCOMPLETE', message), record)
      }
      if (exactlyOnce === true) attempt.outputs = [letter]
      else await sendLetter(attempt, letter)
    },
  }
}

/** Sets `valueDecoded`. Returns a promise only if the deserializer does. */
export function decode(
  record: LazyRecord,
  deserialize: NonNullable<ClientOptions['deserialize']>,
): Promise<void> | undefined {
  const keep = (decoded: unknown) => {
    record.valueDecoded = decoded
  }
  const result = record.value === null ? null : deserialize(record.value, record.topic)
  return isThenable(result) ? Promise.resolve(result).then(keep) : void keep(result)
}

/** `orders-0@17` */
export function recordName(record: LazyRecord): string {
  return `${partitionName(record)}@${record.offset}`
}

class Context implements ExactlyOnceContext {
  readonly attempt: number
  readonly #attempt: Attempt
  readonly #serialize: ClientOptions['serialize']
  /** The records given to `send`. Undefined unless the consumer is exactly-once and the handler still runs. */
  #sent: (Output | Promise<Output>)[] | undefined

  constructor(attempt: Attempt, isExactlyOnce: boolean, serialize: ClientOptions['serialize']) {
    this.attempt = attempt.number
    this.#attempt = attempt
    this.#serialize = serialize
    this.#sent = isExactlyOnce ? [] : undefined
  }

  /** Runs a handler, and makes its sends the attempt's outputs. Returns a promise only if something is asynchronous. */
  static collect(context: Context, run: () => unknown): unknown {
    const sent = context.#sent!
    const close = () => {
      context.#sent = undefined
    }
    const keep = (outputs: readonly (Output | Promise<Output>)[]): unknown => {
      if (outputs.some(isThenable)) return Promise.all(outputs).then(keep)
      context.#attempt.outputs = outputs as Output[]
      return undefined
    }
    let result: unknown
    try {
      result = run()
    } finally {
      if (!isThenable(result)) close()
    }
    if (!isThenable(result)) return keep(sent)
    return Promise.resolve(result)
      .finally(close)
      .then(() => keep(sent))
  }

  get signal(): AbortSignal {
    return this.#attempt.signal
  }

  /** A closure, so that a handler can destructure its context. */
  get send(): ExactlyOnceContext['send'] {
    return (topic, given) => {
      if (this.#sent === undefined) {
        const message = 'context.send() needs exactlyOnce, and a handler that has not ended. Is an await missing?'
        throw new ClientError('HANDLER_ENDED', message)
      }
      const output = sendChannel.hasSubscribers ? this.#tracedOutputOf(topic, given) : this.#outputOf(topic, given)
      if (isThenable(output)) output.catch(() => undefined) // fails the attempt once the handler has returned
      this.#sent.push(output)
    }
  }

  #outputOf(topic: string, given: NewRecord): Output | Promise<Output> {
    const kept = copiedRecordOf(topic, given, this.#serialize)
    return isThenable(kept) ? kept.then((record) => ({ topic, record })) : { topic, record: kept }
  }

  /** The trace has the events of any other send. It ends without a result, once the record is buffered. */
  #tracedOutputOf(topic: string, record: NewRecord): Output | Promise<Output> {
    const message = { topic, record }
    let outcome!: { readonly output: Output | Promise<Output> } | { readonly error: unknown }
    const buffer = async () => {
      try {
        outcome = { output: this.#outputOf(topic, message.record) }
      } catch (error) {
        outcome = { error }
        throw error
      }
      await outcome.output
    }
    sendChannel.tracePromise(buffer, message).catch(() => undefined) // the caller gets the failure
    if ('error' in outcome) throw outcome.error
    return outcome.output
  }
}

function recordsOf({ input }: Attempt): LazyRecord[] {
  return Array.isArray(input) ? input : [input]
}

function isThenable<T>(value: T): value is Extract<T, PromiseLike<unknown>> & PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'
}
