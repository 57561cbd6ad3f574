import type { BrokerId } from '../base/index.ts'
import type { MetadataImage } from '../metadata/index.ts'
import type { Answer, CloseAnswer } from '../network/index.ts'
import type { Clock } from '../platform/index.ts'
import { apis, ErrorCode, type FetchRequest, type ProduceRequest } from '../protocol/index.ts'
import type { DataContext, ServedApi } from './api.ts'
import { hasRecords, replicaOf, staleMetadataResponse } from './handlers/fetch.ts'
import { JavaProducer } from './java-producer.ts'
import { isIdempotent, RefusedBatches } from './refused-batches.ts'
import type { Session } from './session.ts'

/**
 * 'closed' is the first phase of a cut-off, and 'read-only' the second. Both refuse writes. 'closed' also withholds records
 * and this broker's stale metadata, so that clients ask another broker. 'read-only' closes a connection after an empty fetch.
 */
export type ClientAccess = 'open' | 'closed' | 'read-only'

/** An order of the broker's first thread to the `ClientSteering` of every thread. */
export type SteeringOrder =
  /** Another broker was fenced. The connections that are open now may have stale metadata. */
  | { readonly kind: 'fence' }
  /** Those connections get a notice. */
  | ({ readonly kind: 'notice' } & Notice)
  /** These Java producers know the brokers by now, so their bootstrap connections are closed. */
  | { readonly kind: 'bootstrapped'; readonly clients: ReadonlySet<string> }
  | { readonly kind: 'access'; readonly access: ClientAccess }

interface Notice {
  /** From `BootstrapHistory`. */
  readonly bootstraps: ReadonlyMap<string, number>
  /** The topics in which a fenced broker led a partition, if its address no longer accepts connections. */
  readonly orphanedTopics: ReadonlySet<string>
}

/**
 * A Java client has opened a connection. That later carries a request that no bootstrap connection would ('used'), or closes
 * without any. 'producing' is the first Produce on a connection, if `JavaProducer` can steer it to another broker.
 */
export type BootstrapEvent = 'opened' | 'used' | 'closed' | 'producing'

export interface ClientSteeringOptions {
  readonly brokerId: BrokerId
  readonly clock: Clock
  readonly image: () => MetadataImage
  /** `client` is the client's address and id. */
  readonly onBootstrap: (client: string, event: BootstrapEvent) => void
}

/** By then a client's own timeouts have made it refresh its metadata. */
const noticeLifetimeMs = 60_000
/** The longest time for which an idempotent producer's batches are refused on an open connection. */
const maxRefusingMs = 2000
/** Characters of a client id that are kept. */
const maxClientIdLength = 200
/** A connection that is younger may be about to carry records. */
const minBootstrapAgeMs = 500
/** A Java producer sends these to any broker, and so to a bootstrap server. */
const bootstrapApiKeys: ReadonlySet<number> = new Set(
  [apis.ApiVersions, apis.Metadata, apis.InitProducerId, apis.FindCoordinator].map(({ key }) => key),
)
const brokerClientId = /^broker-\d+(-fetcher)?$/
/** They get metadata from a broker that is cut off: an operator needs it to find the cause. */
const toolClientIds: ReadonlySet<string> = new Set(['rookery-cli', 'rookery-console'])

type Handled = ReturnType<ServedApi['handle']>

/**
 * Moves the clients of one thread away from a failed broker. `node/` decides when; docs/internals/failover.md has the design.
 *
 * A client that waits on a dead connection learns nothing until its request times out. But it refreshes its metadata after
 * a retriable error from any broker. So a *notice* refuses one Produce or Fetch of each connection. Closing the connection
 * instead would leave the dead broker as the only one that looks ready to be asked.
 *
 * A refusal appends nothing, and no later batch of the connection is appended before the refused one.
 */
export class ClientSteering {
  readonly options: ClientSteeringOptions
  readonly #clients = new Set<SteeredClient>()
  #access: ClientAccess = 'open'

  constructor(options: ClientSteeringOptions) {
    this.options = options
  }

  get access(): ClientAccess {
    return this.#access
  }

  open(session: Session): SteeredClient {
    const client = new SteeredClient(this, session, () => this.#clients.delete(client))
    this.#clients.add(client)
    return client
  }

  apply(order: SteeringOrder): void {
    if (order.kind === 'fence') for (const client of this.#clients) client.onFence()
    else if (order.kind === 'notice') for (const client of this.#clients) client.onNotice(order)
    else if (order.kind === 'bootstrapped')
      for (const client of [...this.#clients]) client.onBootstrapped(order.clients)
    else {
      const wasOpen = this.#access === 'open'
      this.#access = order.access
      if (wasOpen && order.access !== 'open') for (const client of [...this.#clients]) client.onCutOff()
    }
  }
}

/** One connection's part of `ClientSteering`. */
export class SteeredClient {
  readonly #steering: ClientSteering
  readonly #session: Session
  readonly #onClose: () => void
  /** Wall time, because other threads compare it. */
  readonly #openedAtMs: number
  /** From the first request. */
  #clientId: string | undefined
  #isBroker: boolean = false
  #use: 'unknown' | 'maybe-bootstrap' | 'other' | 'records' = 'unknown'
  #javaProducer: JavaProducer | undefined
  /** The next Produce is the first of a Java client. */
  #inspectsProduce: boolean = false
  #mayBeStale: boolean = false
  /** Set while the next Produce or Fetch is to be refused: the monotonic time at which that expires. */
  #noticeUntilMs: number | undefined
  /** Monotonic time until which batches may be refused without closing the connection. */
  #refusesUntilMs = 0
  /** The last response was decided. Requests that are pipelined behind it must have no effect. */
  #isEnding: boolean = false
  #refused: RefusedBatches | undefined
  #waits: AbortController | undefined

  constructor(steering: ClientSteering, session: Session, onClose: () => void) {
    this.#steering = steering
    this.#session = session
    this.#onClose = onClose
    this.#openedAtMs = steering.options.clock.now()
  }

  /** While false, requests go straight to their handlers. */
  get isActive(): boolean {
    const hasNotice = this.#noticeUntilMs !== undefined || this.#refused !== undefined
    return hasNotice || this.#inspectsProduce || this.#steering.access !== 'open'
  }

  /** For a long poll. It aborts with the connection's signal, and at a notice. */
  get waitSignal(): AbortSignal {
    const { signal } = this.#session.connection
    if (signal.aborted) return signal
    if (this.#waits === undefined) signal.addEventListener('abort', () => this.#endWaits(), { once: true })
    if (this.#waits?.signal.aborted !== false) this.#waits = new AbortController()
    return this.#waits.signal
  }

  /** Call when ApiVersions has named the client's software. */
  onIdentified(): void {
    if (this.#use !== 'unknown' || !this.#session.isJava) return
    this.#use = 'maybe-bootstrap'
    this.#steering.options.onBootstrap(this.#name, 'opened')
  }

  onFence(): void {
    this.#mayBeStale = !this.#isBroker
  }

  onNotice({ bootstraps, orphanedTopics }: Notice): void {
    if (!this.#mayBeStale) return
    this.#mayBeStale = false
    const hasBootstrappedHere = (bootstraps.get(this.#name) ?? 0) > this.#openedAtMs
    this.#noticeUntilMs =
      this.#javaProducer === undefined
        ? this.#nowMs + noticeLifetimeMs
        : this.#javaProducer.onNotice(hasBootstrappedHere, orphanedTopics, this.#nowMs)
    this.#endWaits()
  }

  onBootstrapped(clients: ReadonlySet<string>): void {
    if (this.#use !== 'maybe-bootstrap' || !clients.has(this.#name)) return
    if (this.#steering.options.clock.now() - this.#openedAtMs >= minBootstrapAgeMs) this.#session.connection.destroy()
  }

  /** Requests that wait for followers or coordinators end with the connection, and the client sends them elsewhere. */
  onCutOff(): void {
    const isSpared = this.#clientId === undefined || this.#isBroker || (this.#isTool && this.#use !== 'records')
    if (!isSpared) this.#session.connection.destroy()
  }

  close(): void {
    if (this.#use === 'maybe-bootstrap') this.#steering.options.onBootstrap(this.#name, 'closed')
    this.#onClose()
  }

  /** Sees every request before it is decoded or forwarded. Undefined lets it pass. */
  screen(frame: Buffer): Answer | undefined {
    if (this.#isEnding) return turnedAway
    if (frame.length < 10) return undefined
    if (this.#clientId === undefined) {
      this.#clientId = frame.toString('utf8', 10, 10 + Math.min(frame.readInt16BE(8), maxClientIdLength))
      this.#isBroker = brokerClientId.test(this.#clientId)
    }
    const { access } = this.#steering
    const apiKey = frame.readInt16BE(0)
    if (this.#use === 'maybe-bootstrap' && !bootstrapApiKeys.has(apiKey)) {
      this.#use = 'other'
      this.#steering.options.onBootstrap(this.#name, 'used')
    }
    switch (apiKey) {
      case apis.Produce.key:
        this.#inspectsProduce = this.#session.isJava && this.#javaProducer === undefined
        return this.#noteRecords()
      case apis.Fetch.key:
        return this.#noteRecords()
      case apis.Metadata.key:
        return this.#screenMetadata(frame)
      case apis.FindCoordinator.key:
        return access === 'closed' && !this.#isTool ? turnedAway : undefined
      case apis.ShareFetch.key:
        return access === 'open' ? undefined : turnedAway
      default:
        return undefined
    }
  }

  /** Stands before the handler while `isActive`. */
  intercept(served: ServedApi, request: object, context: DataContext, handle: () => Handled): Handled {
    if ((this.#noticeUntilMs ?? 0) <= this.#nowMs) this.#noticeUntilMs = undefined
    if (served.api.key === apis.Fetch.key) return this.#interceptFetch(request as FetchRequest, context, handle)
    if (served.api.key !== apis.Produce.key) return handle()
    if (this.#inspectsProduce) {
      this.#inspectsProduce = false
      this.#javaProducer = new JavaProducer(request as ProduceRequest, context.apiVersion)
      this.#noticeUntilMs = undefined
      const { image, onBootstrap } = this.#steering.options
      if (this.#javaProducer.mayRebootstrap && image().cluster.size > 1) onBootstrap(this.#name, 'producing')
    }
    const verdict = this.#judge(request as ProduceRequest)
    if (verdict === 'append') return handle()
    this.#isEnding = verdict === 'refuse-and-close'
    // kafkajs would ask for metadata on the closing connection, and never try another broker.
    const handlesLastResponse = this.#session.isJava || this.#session.isLibrdkafka || this.#isTool
    if ((request as ProduceRequest).acks === 0 || (this.#isEnding && !handlesLastResponse)) return turnedAway
    // It names no leader (KIP-951): a client that gets one skips the refresh.
    const body = served.errorResponse(request as never, ErrorCode.NOT_LEADER_OR_FOLLOWER, context.apiVersion)
    return { body, isLast: this.#isEnding }
  }

  #judge(request: ProduceRequest): 'append' | 'refuse' | 'refuse-and-close' {
    if (this.#steering.access !== 'open') return 'refuse-and-close'
    if (request.acks === 0) return 'append'
    const hasSequences = isIdempotent(request)
    // Other producers don't put several refused batches back in order, or gain nothing from a refresh.
    const isNoticeDue = this.#noticeUntilMs !== undefined && (hasSequences || this.#session.isLibrdkafka)
    this.#noticeUntilMs = undefined
    if (isNoticeDue) this.#refusesUntilMs = this.#nowMs + maxRefusingMs
    if (this.#refused?.isOvertakenBy(request)) {
      // Without sequences, the retry of the first refused batch could overtake a second one. Closing stops them all.
      return hasSequences && this.#nowMs < this.#refusesUntilMs ? this.#refuse(request) : 'refuse-and-close'
    }
    if (isNoticeDue) return this.#refuse(request)
    this.#refused?.removeRetried(request)
    if (this.#refused?.isEmpty) this.#refused = undefined
    return 'append'
  }

  #refuse(request: ProduceRequest): 'refuse' {
    this.#refused ??= new RefusedBatches()
    this.#refused.add(request)
    return 'refuse'
  }

  #interceptFetch(request: FetchRequest, context: DataContext, handle: () => Handled): Handled {
    if (replicaOf(request, context.apiVersion) >= 0) return handle()
    if (this.#steering.access === 'closed' && !this.#isTool) return turnedAway
    if (this.#steering.access !== 'open') {
      return Promise.resolve(handle()).then((reply) =>
        reply === 'none' || 'close' in reply || hasRecords(reply.body) ? reply : { ...reply, isLast: true },
      )
    }
    if (this.#noticeUntilMs === undefined) return handle()
    const { body, causesRefresh } = staleMetadataResponse(request, context)
    if (causesRefresh) this.#noticeUntilMs = undefined
    return { body }
  }

  #screenMetadata(frame: Buffer): Answer | undefined {
    if (!this.#isTool && (this.#steering.access === 'closed' || this.#knowsNoLiveBroker)) return turnedAway
    this.#noticeUntilMs = undefined
    if (this.#javaProducer !== undefined) return this.#javaProducer.screenMetadata(frame, this.#nowMs)
    this.#mayBeStale = false
    return undefined
  }

  /** librdkafka forgets the brokers that a response leaves out, and may be left without any. */
  get #knowsNoLiveBroker(): boolean {
    const { brokerId, image } = this.#steering.options
    const { cluster } = image()
    if (cluster.size < 2 || cluster.broker(brokerId)?.fenced === false) return false
    return [...cluster.brokers()].every(({ fenced }) => fenced)
  }

  #noteRecords(): undefined {
    this.#use = 'records'
  }

  #endWaits(): void {
    this.#waits?.abort('The wait was ended')
  }

  get #isTool(): boolean {
    return toolClientIds.has(this.#clientId ?? '')
  }

  get #name(): string {
    return `${this.#session.connection.remoteAddress} ${this.#clientId}`
  }

  get #nowMs(): number {
    return this.#steering.options.clock.monotonic()
  }
}

const turnedAway: CloseAnswer = { close: 'The broker sends its clients to another broker', isLogged: true }
