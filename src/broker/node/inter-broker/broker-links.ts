import type { BrokerImage } from '../../../control-plane/metadata/index.ts'
import { type BrokerEpoch, type BrokerId, messageOf } from '../../../foundation/base/index.ts'
import { type ClientSecurity, KafkaClient, KafkaClientError } from '../../../foundation/network/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import type { Api, ApiMessage, MessageInput, MessageType } from '../../../foundation/protocol/index.ts'

export interface BrokerLinksOptions {
  readonly platform: Pick<Platform, 'network' | 'timers' | 'random'>
  readonly localId: BrokerId
  /** If given, each new connection checks that it has reached the right broker. */
  readonly clusterId?: string
  /** `inter.broker.listener.name`. */
  readonly listenerName: string
  readonly security?: ClientSecurity | undefined
  /** Looks up a broker in the current metadata image. */
  readonly broker: (brokerId: BrokerId) => Pick<BrokerImage, 'brokerEpoch' | 'endpoints'> | undefined
  /** Applies to connecting, and again to each request. */
  readonly timeoutMs: number
}

/** The final target of a request that another broker relays, and its API. */
interface Relayed {
  readonly targetId: BrokerId
  readonly apiKey: number
}

interface Link {
  readonly brokerId: BrokerId
  /** Differs from `brokerId` if that one relays. */
  readonly targetId: BrokerId
  /** Fails the requests that wait for the connection. */
  readonly fail: (error: KafkaClientError) => void
  readonly brokerEpoch: BrokerEpoch
  readonly connecting: Promise<KafkaClient>
  /** Undefined while it connects. */
  client: KafkaClient | undefined
}

/**
 * Sends Kafka requests to other brokers. Connections open on first use, and again after a failure or a restart of the
 * broker.
 *
 * Each API has its own connection to each broker. A broker answers the requests of a connection in order, so on a
 * shared connection a request could block the request that it waits for.
 */
export class BrokerLinks {
  readonly #options: BrokerLinksOptions
  /** By broker, target and API key. */
  readonly #links = new Map<string, Link>()
  #isStopped = false

  constructor(options: BrokerLinksOptions) {
    this.#options = options
  }

  /**
   * Resolves with the response, error codes included. Rejects with `KafkaClientError` if there is none; the broker may
   * still have carried out the request. The caller retries, with a backoff.
   */
  async ask<Request extends ApiMessage, Response extends ApiMessage>(
    brokerId: BrokerId,
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
    { targetId, apiKey }: Relayed = { targetId: brokerId, apiKey: api.key },
  ): Promise<MessageType<Response>> {
    const client = await this.#linkTo(brokerId, targetId, apiKey).connecting
    return client.request(api, version, body)
  }

  /** Fails all waiting requests that go to the broker, or through it. */
  abandon(brokerId: BrokerId, reason: string): void {
    for (const [key, link] of this.#links) {
      if (link.brokerId !== brokerId && link.targetId !== brokerId) continue
      this.#links.delete(key)
      link.fail(new KafkaClientError(reason))
      link.client?.abandon(reason)
    }
  }

  /** Closes all connections. Pending and later requests fail. */
  stop(): void {
    this.#isStopped = true
    for (const { client } of this.#links.values()) client?.close()
    this.#links.clear()
  }

  #linkTo(brokerId: BrokerId, targetId: BrokerId, apiKey: number): Link {
    if (this.#isStopped) throw new KafkaClientError('The node is stopped')
    const { platform, localId, clusterId, listenerName, timeoutMs, security } = this.#options
    const key = `${brokerId}/${targetId}/${apiKey}`
    const broker = this.#options.broker(brokerId)
    const known = this.#links.get(key)
    if (known !== undefined && known.brokerEpoch === broker?.brokerEpoch && known.client?.isOpen !== false) return known
    known?.client?.close()
    this.#links.delete(key)

    if (broker === undefined) throw new KafkaClientError(`Broker ${brokerId} is not registered`)
    const endpoint = broker.endpoints.find(({ name }) => name === listenerName)
    if (endpoint === undefined) throw new KafkaClientError(`Broker ${brokerId} has no listener ${listenerName}`)
    const { host, port } = endpoint
    const clientId = `broker-${localId}`
    const expects = clusterId === undefined ? undefined : { clusterId, nodeId: brokerId }
    const { promise: connecting, resolve, reject: fail } = Promise.withResolvers<KafkaClient>()
    KafkaClient.connect({ platform, host, port, clientId, timeoutMs, security, expects }).then(
      (client) => {
        link.client = client
        // The link was stopped or replaced while it connected.
        if (this.#links.get(key) !== link) client.close()
        resolve(client)
      },
      (cause: unknown) => {
        if (this.#links.get(key) === link) this.#links.delete(key)
        fail(new KafkaClientError(`Broker ${brokerId} cannot be reached: ${messageOf(cause)}`, { cause }))
      },
    )
    const link: Link = { brokerId, targetId, brokerEpoch: broker.brokerEpoch, connecting, fail, client: undefined }
    this.#links.set(key, link)
    return link
  }
}
