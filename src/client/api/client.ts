import { unlessAborted } from '../../foundation/base/index.ts'
import type { ClientPlatform, Timer } from '../../foundation/platform/index.ts'
import { compress } from '../../foundation/protocol/index.ts'
import { ClientError, type Cluster, clientErrorOf, closedError, connectCluster } from '../engine/index.ts'
import { Consumers } from './consume.ts'
import type { Tuning } from './consume-handling.ts'
import { checkStopTimeout } from './consume-options.ts'
import { groupOffsets, listGroups, resetOffsets } from './groups.ts'
import { checkClientOptions } from './options.ts'
import { Sending } from './sending.ts'
import { createTopic, deleteTopic, listTopics } from './topics.ts'
import type { Client, ClientOptions } from './types.ts'

/** After the timeout of `close`, the consumers have this long to commit and to leave their groups. */
const leaveMs = 2000

/** `connect` on any platform. */
export async function connectOn(
  platform: ClientPlatform,
  options: ClientOptions,
  tuning: Tuning = {},
): Promise<Client> {
  checkClientOptions(options)
  const { signal, compression = 'none' } = options
  signal?.throwIfAborted()
  let cluster: Cluster | undefined
  try {
    // A codec that the runtime lacks is reported now, not by the first send.
    if (compression !== 'none') compress(compression, Buffer.alloc(1))
    cluster = await connectCluster(platform, options, 'rookery-client', signal)
    const admitted = admit(cluster)
    await (signal === undefined ? admitted : unlessAborted(admitted, signal))
    return clientOf(cluster, options, tuning)
  } catch (error) {
    cluster?.close()
    throw clientErrorOf(error)
  }
}

/** A listener that needs a login refuses only the first real request. */
function admit(cluster: Cluster): Promise<unknown> {
  return cluster.retrying(() => cluster.refresh([]))
}

function clientOf(cluster: Cluster, options: ClientOptions, tuning: Tuning): Client {
  const sending = new Sending(cluster, options)
  const consumers = new Consumers({ cluster, options, sending, tuning })
  let closing: Promise<void> | undefined
  /** The timers of `close`. Undefined once the client is closed. */
  let deadlines: Timer[] | undefined = []
  /** The connections are closed, which fails the calls that are under way. */
  let isCutOff = false

  /** Runs a call of the application, unless the client is closed. */
  const call = async <T>(work: () => Promise<T>): Promise<T> => {
    if (closing !== undefined) throw closedError()
    return await work().catch((error: unknown) => Promise.reject(isCutOff ? closedError(error) : clientErrorOf(error)))
  }
  const cutOff = () => {
    isCutOff = true
    cluster.close()
  }
  const shutDown = async () => {
    // Their handlers may still send.
    await consumers.stop()
    await sending.close()
    options.signal?.removeEventListener('abort', abort)
    for (const timer of deadlines!) timer.cancel()
    deadlines = undefined
    cutOff()
  }
  const close: Client['close'] = async (closeOptions) => {
    // `process.on('SIGTERM', kafka.close)` passes a string, which has no timeout either.
    const timeoutMs = closeOptions?.timeoutMs
    checkStopTimeout(timeoutMs)
    if (timeoutMs !== undefined) consumers.limitStop(timeoutMs)
    closing ??= shutDown()
    if (timeoutMs !== undefined && Number.isFinite(timeoutMs)) {
      const { timers } = cluster.platform
      const error = new ClientError('CLIENT_CLOSED', `The client was closed, and has waited for timeoutMs=${timeoutMs}`)
      deadlines?.push(
        timers.set(timeoutMs, () => sending.abandon(error)),
        timers.set(timeoutMs + leaveMs, abort),
      )
    }
    await closing
  }
  const abort = () => {
    void close()
    consumers.abandon()
    sending.abandon(closedError(options.signal?.reason))
    cutOff()
  }
  options.signal?.addEventListener('abort', abort)
  return {
    ...consumers.calls,
    send: sending.send,
    transaction: (work, transactionOptions) => sending.transaction(work, transactionOptions),
    createTopic: (topic, topicOptions) => call(() => createTopic(cluster, topic, topicOptions)),
    listTopics: () => call(() => listTopics(cluster)),
    deleteTopic: (topic) => call(() => deleteTopic(cluster, topic)),
    listGroups: () => call(() => listGroups(cluster)),
    groupOffsets: (group) => call(() => groupOffsets(cluster, group)),
    resetOffsets: (group, resetOptions) => call(() => resetOffsets(cluster, group, resetOptions)),
    close,
    [Symbol.asyncDispose]: () => close(),
  }
}
