import type { BrokerImage, MetadataDelta, MetadataImage } from '../../../control-plane/metadata/index.ts'
import type { BrokerId } from '../../../foundation/base/index.ts'
import { NetworkError, type Platform, type Timer } from '../../../foundation/platform/index.ts'

interface FenceNoticesOptions {
  readonly brokerId: BrokerId
  /** `inter.broker.listener.name`. */
  readonly listenerName: string
  readonly platform: Pick<Platform, 'network' | 'timers'>
  readonly image: () => MetadataImage
  /** Called in the turn of the fence. */
  readonly onFence: () => void
  /** `topics` had a leader among those brokers. */
  readonly onNotice: (fencedIds: readonly BrokerId[], topics: ReadonlySet<string>) => void
}

const minNoticeIntervalMs = 10_000
/** A refusal takes one round trip. A later one only causes a needless notice. */
const probeTimeoutMs = 100

/** Decides when clients get a notice: after a leader was fenced, unless its clients can tell by themselves. */
export class FenceNotices {
  readonly #options: FenceNoticesOptions
  /** Fenced brokers whose notice waits for the end of the interval, with the topics in which they led. */
  readonly #pending = new Map<BrokerId, readonly string[]>()
  /** Set during the interval after a notice. */
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: FenceNoticesOptions) {
    this.#options = options
  }

  applyDelta({ base, changedBrokers }: MetadataDelta, image: MetadataImage): void {
    for (const brokerId of changedBrokers) {
      const before = base.cluster.broker(brokerId)
      const after = image.cluster.broker(brokerId)
      if (brokerId === this.#options.brokerId || before?.fenced !== false || after?.fenced !== true) continue
      // A broker that shuts down or has restarted closes its connections.
      if (before.inControlledShutdown || after.inControlledShutdown || before.brokerEpoch !== after.brokerEpoch)
        continue
      const led = base.topics.ledBy(brokerId)
      if (led.length === 0) continue
      this.#options.onFence()
      void this.#noticeUnlessCrashed(
        after,
        led.map(({ topic }) => topic.name),
      )
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #noticeUnlessCrashed(broker: BrokerImage, topics: readonly string[]): Promise<void> {
    if ((await this.#refusesConnections(broker)) || this.#isStopped) return
    this.#pending.set(broker.brokerId, topics)
    if (this.#timer === undefined) this.#notice()
  }

  /** After a refusal, its process has ended, and its kernel has reset the connections of its clients. */
  async #refusesConnections({ endpoints }: BrokerImage): Promise<boolean> {
    const { listenerName, platform } = this.#options
    const endpoint = endpoints.find(({ name }) => name === listenerName)
    if (endpoint === undefined) return false
    try {
      const socket = await platform.network.connect({
        host: endpoint.host,
        port: endpoint.port,
        timeoutMs: probeTimeoutMs,
      })
      socket.start({ onData() {}, onClose() {} })
      socket.destroy()
      return false
    } catch (error) {
      return error instanceof NetworkError && error.systemCode === 'ECONNREFUSED'
    }
  }

  #notice(): void {
    const { image, platform, onNotice } = this.#options
    const fencedIds = [...this.#pending.keys()].filter((brokerId) => image().cluster.broker(brokerId)?.fenced !== false)
    const topics = new Set(fencedIds.flatMap((brokerId) => this.#pending.get(brokerId)!))
    this.#pending.clear()
    this.#timer = undefined
    if (fencedIds.length === 0) return
    this.#timer = platform.timers.set(minNoticeIntervalMs, () => this.#notice())
    onNotice(fencedIds, topics)
  }
}
