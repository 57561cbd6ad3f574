import { channel } from 'node:diagnostics_channel'
import { inspect, types } from 'node:util'
import { suggested } from '../../foundation/base/index.ts'
import {
  endlessRetries,
  GroupConsumer,
  type LazyRecord,
  type LostPositionError,
  positionAt,
  type Start,
  Subscription,
} from '../engine/consumer/index.ts'
import {
  ClientError,
  clientErrorOf,
  closedError,
  deadLetterTopicOf,
  earliest,
  latest,
  startsOf,
} from '../engine/index.ts'
import { TransactionWriter } from '../engine/producer/index.ts'
import { ensureDeadLetterTopic } from './consume-dead-letters.ts'
import { type AnyHandler, type ConsumerHost, handlingOf, recordName } from './consume-handling.ts'
import {
  type AnyConsumeOptions,
  type ConsumeCall,
  checkConsumeOptions,
  checkStopTimeout,
  startOptionsOf,
} from './consume-options.ts'
import type { Consumer, Consuming } from './consume-types.ts'
import { read } from './read.ts'
import type { ConsumedRecord } from './record-types.ts'

/** Kafka's default. In the consumer protocol the broker decides. */
const defaultSessionTimeoutMs = 45_000
const defaultMaxRecords = 500
/** A consumer that has got no partition within this time says why that may be. */
const partitionWaitWarningMs = 10_000
const assignmentChannel = channel('rookery.client.assignment')

/** The consumers and readers of one client. */
export class Consumers {
  readonly #host: ConsumerHost
  /** Each consumer's end, which never rejects. */
  readonly #running = new Map<GroupConsumer, Promise<unknown>>()
  readonly #closing = new AbortController()

  constructor(host: ConsumerHost) {
    this.#host = host
  }

  get calls(): Consuming {
    return {
      consume: (options: AnyConsumeOptions, handler: AnyHandler) => this.#consume('consume', options, handler),
      consumeBatches: (options: AnyConsumeOptions, handler: AnyHandler) =>
        this.#consume('consumeBatches', options, handler),
      read: (topic, options) => read(this.#host, topic, options, this.#closing.signal),
    }
  }

  /** Resolves when all have stopped. A consumer's failure goes only to its `done`. */
  async stop(): Promise<void> {
    this.#closing.abort(closedError())
    await Promise.all(this.#running.values())
  }

  /** Begins the stop. Handlers that still run after `timeoutMs` are aborted. */
  limitStop(timeoutMs: number): void {
    for (const engine of this.#running.keys()) engine.stop(timeoutMs)
  }

  /** Aborts the handlers, and commits nothing more. */
  abandon(): void {
    for (const engine of this.#running.keys()) engine.abandon()
  }

  async #consume(call: ConsumeCall, given: AnyConsumeOptions, handler: AnyHandler): Promise<Consumer> {
    checkConsumeOptions(call, given, handler)
    const options = call === 'consume' ? given : { ...given, maxRecords: given.maxRecords ?? defaultMaxRecords }
    const signals = [this.#closing.signal, options.signal ?? []].flat()
    const throwIfAborted = () => signals.find(({ aborted }) => aborted)?.throwIfAborted()
    try {
      throwIfAborted()
      const prepared = await prepare(this.#host, options, throwIfAborted)
      throwIfAborted()
      const { engine, writer, waitWarning } = engineOf(this.#host, options, handler, prepared)
      const stop = () => engine.stop()
      for (const signal of signals) signal.addEventListener('abort', stop)
      const done = engine
        .run()
        .finally(async () => {
          for (const signal of signals) signal.removeEventListener('abort', stop)
          waitWarning.cancel()
          await writer?.close()
          this.#running.delete(engine)
        })
        .catch((error: unknown) => Promise.reject(clientErrorOf(error)))
      this.#running.set(
        engine,
        done.catch(() => undefined),
      )
      await Promise.race([engine.joined, done])
      throwIfAborted()
      return consumerOf(this.#host, engine, done)
    } catch (error) {
      throwIfAborted()
      throw clientErrorOf(error)
    }
  }
}

async function prepare(host: ConsumerHost, options: AnyConsumeOptions, throwIfAborted: () => void) {
  const onProblem = (error: ClientError) => reportTo(options, error, undefined)
  const { cluster } = host
  const subscription = new Subscription(cluster, topicsOf(options))
  await cluster.retrying(() => subscription.refresh())
  if (options.deadLetters === true) await ensureDeadLetterTopic(cluster, deadLetterTopicOf(options.group))
  return {
    subscription,
    rangesOf: await startsOf(cluster, subscription, startOptionsOf(options), { throwIfAborted, onProblem }),
  }
}

/** The engine holds a timer from now on, so it must be run. */
function engineOf(
  host: ConsumerHost,
  options: AnyConsumeOptions,
  handler: AnyHandler,
  { subscription, rangesOf }: Awaited<ReturnType<typeof prepare>>,
) {
  const { cluster } = host
  const { group, exactlyOnce, atMostOnce, instanceId = null } = options
  const { isClassic = false, sessionTimeoutMs = defaultSessionTimeoutMs } = host.tuning
  const report = (error: unknown, record?: LazyRecord) => reportTo(options, error, record)
  const onProblem = (error: unknown) => report(clientErrorOf(error))
  const writer = exactlyOnce === true ? new TransactionWriter(cluster, host.sending.producerOptions) : undefined
  const waitWarning = cluster.platform.timers.set(partitionWaitWarningMs, () => {
    // A missing topic and an outage are reported by themselves.
    if (subscription.partitions.length > 0 && ['running', 'rebalancing'].includes(engine.status().state))
      warnOfWait(group)
  })
  const engine: GroupConsumer = new GroupConsumer({
    cluster,
    groupId: group,
    subscription,
    instanceId,
    rack: host.options.rack,
    isClassic,
    sessionTimeoutMs,
    commits: writer ?? (atMostOnce === true ? 'before' : 'after'),
    handling: handlingOf(host, options, handler, report),
    newRetries: (lasting) => endlessRetries(cluster.platform, onProblem, lasting),
    onProblem,
    rangesOf,
    onLostPosition: async (loss) => startAfter(loss, options, onProblem),
    onFenced: onProblem,
    onChange: (owned) => {
      if (owned.length > 0) waitWarning.cancel()
      const kept = owned.filter(({ drained }) => drained === undefined)
      const partitions = kept.map(({ topicPartition: { topic, partition } }) => ({ topic, partition }))
      assignmentChannel.publish({ group, partitions })
    },
  })
  return { engine, writer, waitWarning }
}

/** This is no error, since a spare consumer rightly has no partition. So it doesn't go to `onError`, which may end the program. */
function warnOfWait(group: string): void {
  process.emitWarning(
    `Group ${group} has given this consumer no partition in ${partitionWaitWarningMs / 1000} s. Other members may hold them all: one that ended without close() keeps its partitions until its session ends. \`${suggested`rookery groups describe ${group}`}\` lists the members`,
    'ConsumerWarning',
  )
}

function consumerOf({ cluster }: ConsumerHost, engine: GroupConsumer, ended: Promise<void>): Consumer {
  // A promise of its own, so that a failure which nobody awaits ends the process.
  const done = ended.then(() => undefined)
  let isPaused = false
  const setPaused = (value: boolean) => {
    isPaused = value
    engine.isPaused = value
  }
  // A handler may refer to the consumer, which the caller does not have yet.
  cluster.platform.timers.defer(() => setPaused(isPaused))
  const stop: Consumer['stop'] = async (options) => {
    // `process.on('SIGTERM', consumer.stop)` passes a string, which has no timeout either.
    checkStopTimeout(options?.timeoutMs)
    engine.stop(options?.timeoutMs)
    await done
  }
  return {
    done,
    stop,
    status() {
      const status = engine.status()
      return isPaused && status.state === 'running' ? { ...status, state: 'paused' } : status
    },
    pause: () => setPaused(true),
    resume: () => setPaused(false),
    [Symbol.asyncDispose]: () => stop(),
  }
}

function topicsOf({ topics, group, deadLetters }: AnyConsumeOptions) {
  if (!types.isRegExp(topics)) return [topics].flat()
  // `test` would keep state in a pattern with the flag g.
  return (name: string) => name.search(topics) >= 0 && !(deadLetters === true && name === deadLetterTopicOf(group))
}

function startAfter(loss: LostPositionError, options: AnyConsumeOptions, onProblem: (error: unknown) => void): Start {
  const { group, onLostPosition = 'stop' } = options
  if (onLostPosition === 'stop') {
    const { topic, partition } = loss.topicPartition
    const reset = suggested`rookery groups reset-offsets ${group} --topic ${topic} --partition ${partition} --to earliest`
    const advice = `Records that the group has not read may be lost. To go on, set the option onLostPosition, or run \`${reset}\``
    throw new ClientError(loss.code, `${loss.message}. ${advice}`, { cause: loss })
  }
  onProblem(loss)
  if (onLostPosition === 'latest') return latest
  return loss.divergesAt === undefined ? earliest : positionAt(loss.divergesAt)
}

function reportTo({ group, onError }: AnyConsumeOptions, error: unknown, record: LazyRecord | undefined): void {
  const warn = (problem: unknown) => {
    const text = problem instanceof ClientError ? problem.message : inspect(problem)
    const subject = `Group ${group}${record === undefined ? '' : `, record ${recordName(record)}`}`
    process.emitWarning(text.startsWith(`${subject} `) ? text : `${subject}: ${text}`, 'ConsumerWarning')
  }
  try {
    if (onError === undefined) warn(error)
    else Promise.resolve(onError(error, record as ConsumedRecord | undefined)).catch(warn)
  } catch (thrown) {
    warn(thrown)
  }
}
