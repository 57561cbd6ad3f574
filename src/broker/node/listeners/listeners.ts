import { type Endpoint, emptyImage, type MetadataImage } from '../../../control-plane/metadata/index.ts'
import { addressText, isEveryAddress } from '../../../foundation/base/index.ts'
import type { ParsedConfig } from '../../../foundation/config/index.ts'
import {
  type Entrance,
  KafkaServer,
  type LoopScheduler,
  type RequestHandler,
  type ServerThreads,
} from '../../../foundation/network/index.ts'
import type { Platform, Socket } from '../../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import type { BrokerAccess } from '../inter-broker/broker-access.ts'
import { LoadWatch } from '../load/load-watch.ts'
import { connectionLimitsOf } from './connection-limits.ts'
import type { ListenerCertificates } from './listener-certificates.ts'
import { interBrokerSecurity } from './listener-certificates.ts'
import { PausableHandler } from './pausable-handler.ts'

/** Time for requests in flight to be answered when the node stops. */
const shutdownGraceMs = 5_000

export interface ListenersOptions {
  readonly config: ParsedConfig
  readonly platform: Platform
  readonly logger: Logger
  readonly metrics: Metrics
  readonly handler: RequestHandler
  readonly scheduler: LoopScheduler
  readonly certificates: ListenerCertificates
  /** The connections' share of the open-file limit. */
  readonly maxConnections: number
  /** Wraps the handler outside of its pause. */
  readonly guard?: (handler: RequestHandler) => RequestHandler
  readonly threads?: ListenerThreads | undefined
}

/** The servers of the other threads. Only the first thread has the methods. */
export interface ListenerThreads extends ServerThreads {
  setPaused?(isPaused: boolean): void
  close?(drain: boolean): Promise<void>
}

/** A broker's Kafka listeners. They start paused, because the broker must know its ports before it can register. */
export class Listeners {
  readonly load: LoadWatch
  readonly #options: ListenersOptions
  readonly #handler: PausableHandler
  readonly #server: KafkaServer
  #endpoints: readonly Endpoint[] = []

  constructor(options: ListenersOptions) {
    const { platform, logger, metrics } = options
    const { values, requestMemoryBytes } = options.config
    this.#options = options
    this.#handler = new PausableHandler(options.handler)
    this.#server = new KafkaServer({
      platform,
      handler: options.guard?.(this.#handler) ?? this.#handler,
      scheduler: options.scheduler,
      log: logger.child({ part: 'network' }),
      metrics,
      maxRequestBytes: values.socketRequestMaxBytes,
      maxQueuedBytes: requestMemoryBytes,
      threads: options.threads,
      maxIdleMs: values.connectionsMaxIdleMs,
      connectionLimits: connectionLimitsOf(options.config, emptyImage, options.maxConnections),
    })
    this.load = new LoadWatch(platform, logger, () => options.scheduler.usage())
  }

  /** Binds every listener and returns the advertised endpoints. */
  async listen(): Promise<Endpoint[]> {
    const endpoints: Endpoint[] = []
    const backlog = this.#options.config.values.socketListenBacklogSize
    for (const { name, host, port, advertisedHost, advertisedPort, securityProtocol } of this.#options.config
      .listeners) {
      const tls = this.#options.certificates.identityOf(name)
      const bound = await this.#server.listen({ name, host, port, backlog, securityProtocol, tls })
      endpoints.push({ name, host: advertisedHost ?? host, port: advertisedPort ?? bound.port, securityProtocol })
    }
    this.#endpoints = endpoints
    return endpoints
  }

  /** Needs `listen` to have finished. */
  get access(): BrokerAccess {
    const { config, certificates } = this.#options
    const { name, host, port } = this.#endpoints.find((each) => each.name === config.interBrokerListenerName)!
    const address = { host: isEveryAddress(host) ? '127.0.0.1' : host, port }
    return {
      address,
      connect: () => this.#server.connectInProcess(name, address),
      scheduler: this.#options.scheduler,
      security: interBrokerSecurity(config, certificates),
    }
  }

  /** Holds new requests until `resume`. Connections are still accepted. */
  pause(): void {
    this.#handler.pause()
    this.#options.threads?.setPaused?.(true)
  }

  resume(): void {
    this.#handler.resume()
    this.#options.threads?.setPaused?.(false)
  }

  /** Serves a socket that the first thread accepted. */
  adopt(socket: Socket, entrance: Entrance, onClosed: () => void): void {
    this.#server.adopt(socket, entrance, onClosed)
  }

  applyConfig(config: ParsedConfig, image: MetadataImage): void {
    this.#server.connectionLimits = connectionLimitsOf(config, image, this.#options.maxConnections)
  }

  /** With `drain`, requests in flight get some time to finish. */
  async close({ drain }: { readonly drain: boolean }): Promise<void> {
    this.load.stop()
    await Promise.all([this.#server.close(drain ? shutdownGraceMs : 0), this.#options.threads?.close?.(drain)])
  }
}

/** The first endpoint as a `host:port` that this machine can connect to. */
export function bootstrapServersOf([first]: readonly Endpoint[]): string {
  if (first === undefined) return ''
  return addressText({ host: isEveryAddress(first.host) ? 'localhost' : first.host, port: first.port })
}
