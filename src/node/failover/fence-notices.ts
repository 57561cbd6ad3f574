import type { BrokerId } from '../../base/index.ts'
import type { BrokerImage, MetadataDelta, MetadataImage } from '../../metadata/index.ts'
import { NetworkError, type Platform, type Timer } from '../../platform/index.ts'

interface FenceNoticesOptions {
  readonly brokerId: BrokerId
  /** `inter.broker.listener.name`. */
  readonly listenerName: string
  readonly platform: Pick<Platform, 'network' | 'timers'>
  readonly image: () => MetadataImage
  /** Called in the turn of the fence. */
  readonly onFence: () => void
  readonly onNotice: (fencedIds: readonly BrokerId[]) => void
}

const minNoticeIntervalMs = 10_000
/** A refusal takes one round trip. A later one only causes a needless notice. */
const probeTimeoutMs = 100

/** Decides when clients get a notice: after a leader was fenced, unless its clients can tell by themselves. */
export class FenceNotices {
  readonly #options: FenceNoticesOptions
  /** Fenced brokers whose notice waits for the end of the interval. */
  readonly #pending = new Set<BrokerId>()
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
      if (base.topics.ledBy(brokerId).length === 0) continue
      this.#options.onFence()
      void this.#noticeUnlessCrashed(after)
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #noticeUnlessCrashed(broker: BrokerImage): Promise<void> {
    if ((await this.#refusesConnections(broker)) || this.#isStopped) return
    this.#pending.add(broker.brokerId)
    if (this.#timer === undefined) this.#notice()
  }

  /** If so, its process has ended, and its kernel has reset the connections of its clients. */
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
    const fencedIds = [...this.#pending].filter((brokerId) => image().cluster.broker(brokerId)?.fenced !== false)
    this.#pending.clear()
    this.#timer = undefined
    if (fencedIds.length === 0) return
    this.#timer = platform.timers.set(minNoticeIntervalMs, () => this.#notice())
    onNotice(fencedIds)
  }
}
