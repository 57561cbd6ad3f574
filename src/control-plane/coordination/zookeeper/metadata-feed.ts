import { type Clock, pauseUnlessAborted, type Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { encodeRecords, type MetadataImage, type MetadataRecord, snapshotRecords } from '../../metadata/index.ts'
import { type MetadataUpdate, type NodeMessages, RpcError, type RpcNetwork, type RpcTarget } from '../../rpc/index.ts'
import { CoordinationError } from '../coordination-error.ts'
import { Gate } from '../gate.ts'

/** The controller holds a call for this long if it has no news. */
const maxWaitMs = 2000
/** Leaves time for a large snapshot. */
const callTimeoutMs = 10_000
const retryMs = 50
/** A broker that is further behind gets a snapshot. */
const maxKeptSteps = 64

/** One controller's stored changes, for brokers to fetch. It does the work of Kafka's LeaderAndIsr and UpdateMetadata. */
export class MetadataFeed {
  readonly #clock: Clock
  readonly #gate: Gate
  readonly #steps: { readonly afterIndex: number; readonly payload: Buffer }[] = []
  #image: MetadataImage | undefined

  constructor(platform: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = platform.clock
    this.#gate = new Gate(platform)
  }

  /** `records` lead from the last published image to `image`. The first image needs none. */
  publish(image: MetadataImage, records: readonly MetadataRecord[] = []): void {
    if (this.#image !== undefined) this.#steps.push({ afterIndex: this.#image.index, payload: encodeRecords(records) })
    if (this.#steps.length > maxKeptSteps) this.#steps.shift()
    this.#image = image
    this.#gate.notify()
  }

  /** Everything after `afterIndex`. Has no payloads if there is nothing. */
  since(afterIndex: number): MetadataUpdate {
    const image = this.#image
    if (image === undefined || image.index <= afterIndex)
      return { index: 0, controllerEpoch: 0, isSnapshot: false, payloads: [] }
    const first = this.#steps.findIndex((step) => step.afterIndex === afterIndex)
    const isSnapshot = first === -1
    const payloads = isSnapshot
      ? [encodeRecords([...snapshotRecords(image)])]
      : this.#steps.slice(first).map(({ payload }) => payload)
    return { index: image.index, controllerEpoch: image.term, isSnapshot, payloads }
  }

  /** Like `since`, but waits for news. Throws `RpcError` once closed. */
  async next(afterIndex: number): Promise<MetadataUpdate> {
    try {
      await this.#gate.until(() => (this.#image?.index ?? 0) > afterIndex, this.#clock.monotonic() + maxWaitMs, 'news')
    } catch (error) {
      if (!(error instanceof CoordinationError)) throw error
    }
    return this.since(afterIndex)
  }

  close(): void {
    this.#gate.close(new RpcError('not-controller', 'This broker is no longer the controller'))
  }
}

interface FollowOptions {
  readonly network: RpcNetwork
  readonly messages: NodeMessages
  readonly platform: { readonly timers: Timers }
  readonly logger: Logger
  readonly clusterId: string
  readonly appliedIndex: () => number
  readonly onUpdate: (update: MetadataUpdate) => void
  readonly onError: (error: RpcError) => void
}

/** Fetches the feed at `target` until `signal` aborts. Rejects if `onUpdate` throws. */
export async function followFeed(target: RpcTarget, signal: AbortSignal, options: FollowOptions): Promise<void> {
  const { network, messages, platform, logger, clusterId, appliedIndex, onUpdate } = options
  let isReported = false
  while (!signal.aborted) {
    const channel = network.connect(target)
    const close = () => channel.close()
    signal.addEventListener('abort', close)
    try {
      for (;;) {
        const request = messages.followRequest.encode({ clusterId, afterIndex: appliedIndex() })
        const response = await channel.call('Follow', request, callTimeoutMs)
        if (signal.aborted) return
        isReported = false
        onUpdate(messages.metadataUpdate.decode(response))
      }
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      if (!signal.aborted) options.onError(error)
      if (!isReported && !signal.aborted && error.reason !== 'not-controller') {
        logger.warn({ reason: error.message }, 'controller unreachable')
        isReported = true
      }
    } finally {
      signal.removeEventListener('abort', close)
      close()
    }
    await pauseUnlessAborted(platform.timers, retryMs, signal)
  }
}
