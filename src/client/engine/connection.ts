import { addressText } from '../../foundation/base/index.ts'
import { type ClientSecurity, KafkaClient, type KafkaClientOptions } from '../../foundation/network/index.ts'
import type { Platform, Time, Timer } from '../../foundation/platform/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  ErrorCode,
  type MessageInput,
  type MessageType,
  maxFrameBytes,
  type VersionRange,
} from '../../foundation/protocol/index.ts'
import { ClusterUnreachableError, expectNoError } from './errors.ts'
import { explainConnectError, explainMissingLogin } from './security-errors.ts'
import { Silence } from './silence.ts'

/** Brokers show this in their metrics (KIP-511), and Rookery in `rookery clients`. */
export const clientSoftware = { clientSoftwareName: 'rookery-client', clientSoftwareVersion: '1' }

export interface ConnectionOptions {
  readonly platform: Pick<Platform, 'network' | 'clock' | 'timers' | 'random'>
  /** The time in which requests time out. Default: the platform's. */
  readonly awake?: Time | undefined
  /** Called when a request has had no response for `silenceMs`. */
  readonly onSilent?: ((silenceMs: number) => void) | undefined
  readonly clientId?: string | undefined
  readonly host: string
  /** The address of `host` to connect to. */
  readonly ipAddress?: string | undefined
  readonly port: number
  readonly timeoutMs: number
  /** Replaces `timeoutMs` for connecting, for the login, and for asking which versions the broker serves. */
  readonly connectTimeoutMs?: number
  readonly security?: ClientSecurity | undefined
  /** The most elements in all lists of a response. By default only its size bounds them, because a listing grows with the cluster. */
  readonly maxResponseElements?: number
  /** Ends the attempt to connect, or closes the connection at once. */
  readonly signal?: AbortSignal | undefined
}

interface CallOptions {
  readonly timeoutMs?: number
  /** Replaces the cap of `newestVersions`. */
  readonly newestVersion?: number
}

export const defaultClientId = 'rookery-cli'

/** Default version caps. Later versions only add topic ids or batching, which would need a second code path. */
const newestVersions: Readonly<Record<number, number>> = {
  [apis.Produce.key]: 11,
  [apis.Fetch.key]: 12,
  [apis.OffsetCommit.key]: 9,
  [apis.OffsetFetch.key]: 7,
  [apis.FindCoordinator.key]: 3,
  [apis.LeaveGroup.key]: 2,
  [apis.DeleteTopics.key]: 5,
}

/** The part of a connection that makes requests. */
export type BrokerCalls = Pick<BrokerConnection, 'call' | 'callVersion' | 'serves' | 'served'>

/** A connection to one broker that asks in the newest version that both sides know. */
export class BrokerConnection {
  readonly #client: KafkaClient
  readonly #served: ReadonlyMap<number, VersionRange>
  readonly #options: KafkaClientOptions
  readonly #silence: Silence
  #closesWhenIdle = false
  /** The broker has answered a request that it would refuse before a login. */
  #isAdmitted = false

  /** Throws `NetworkError`, `KafkaClientError`, `SecurityError`. */
  static async connect(given: ConnectionOptions): Promise<BrokerConnection> {
    const options = {
      maxResponseElements: maxFrameBytes, // Infinity would make V8 store that field of every Reader as a boxed number
      ...given,
      clientId: given.clientId ?? defaultClientId,
    }
    let client: KafkaClient | undefined
    const { platform, awake: time = platform, onSilent } = given
    const receivedBytes = () => client?.receivedBytes ?? 0
    const silence = new Silence({ clock: platform.clock, time, receivedBytes, onSilent })
    const timeoutMs = given.connectTimeoutMs ?? given.timeoutMs
    try {
      client = await KafkaClient.connect({ ...options, loginTimeoutMs: timeoutMs, requestTimers: silence })
      const named = await client.request(apis.ApiVersions, 3, clientSoftware, { timeoutMs })
      // Only version 0 is understood by every broker.
      const { errorCode, apiKeys } =
        named.errorCode === ErrorCode.UNSUPPORTED_VERSION
          ? await client.request(apis.ApiVersions, 0, {}, { timeoutMs })
          : named
      expectNoError(`${addressText(options)} did not report its API versions`, errorCode)
      const served = new Map(apiKeys.map((each) => [each.apiKey, { min: each.minVersion, max: each.maxVersion }]))
      silence.onResponse({})
      return new BrokerConnection(client, served, options, silence)
    } catch (error) {
      client?.close()
      if (options.signal?.aborted) throw error
      throw (await explainConnectError(error, options)) ?? error
    }
  }

  private constructor(
    client: KafkaClient,
    served: ReadonlyMap<number, VersionRange>,
    options: KafkaClientOptions,
    silence: Silence,
  ) {
    this.#client = client
    this.#silence = silence
    this.#served = served
    this.#options = options
  }

  get address(): { readonly host: string; readonly port: number } {
    return { host: this.#options.host, port: this.#options.port }
  }

  get isOpen(): boolean {
    return this.#client.isOpen
  }

  /** The monotonic time until which the broker reads nothing from this connection, because of a quota. */
  get throttledUntilMs(): number {
    return this.#silence.throttledUntilMs
  }

  /** True if no request is pending, and none was answered for `durationMs`. */
  isIdleFor(durationMs: number): boolean {
    return this.#client.isIdle && this.#silence.durationMs >= durationMs
  }

  /** True if a request is pending, and nothing has been answered for this long. */
  isOverdue(durationMs: number): boolean {
    return !this.#client.isIdle && this.#silence.durationMs >= durationMs
  }

  /** A timeout for a request that is pending. See `Silence`. */
  whenSilent(silenceMs: number, callback: () => void): Timer {
    return this.#silence.set(silenceMs, callback)
  }

  /** By API key. */
  get served(): ReadonlyMap<number, VersionRange> {
    return this.#served
  }

  /** Whether a request of this API can be understood, and `call` would send at least `minVersion`. */
  serves(api: Api, minVersion = 0): boolean {
    return (this.#newestShared(api) ?? -1) >= minVersion
  }

  /** Throws `KafkaClientError`; `ClusterUnreachableError` when broker and client share no version. */
  async call<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    body: MessageInput<Request>,
    options?: CallOptions,
  ): Promise<MessageType<Response>> {
    try {
      const version = this.#version(api as Api, options?.newestVersion)
      const response = await this.#client.request(api, version, body, options)
      this.#onResponse(response)
      this.#isAdmitted ||= api.key !== apis.ApiVersions.key
      return response
    } catch (error) {
      if (this.#isAdmitted || !this.serves(apis.SaslHandshake)) throw error
      throw (await explainMissingLogin(error, this.#options)) ?? error
    }
  }

  /** Like `call`, for a body that fits only one version. */
  async callVersion<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
  ): Promise<MessageType<Response>> {
    const response = await this.#client.request(api, version, body)
    this.#onResponse(response)
    return response
  }

  /** A request without a response. */
  send<Request extends ApiMessage>(api: Api<Request>, body: MessageInput<Request>): void {
    this.#client.send(api, this.#version(api as Api), body)
  }

  close(): void {
    this.#client.close()
  }

  /** Closes when the pending calls have their responses. */
  closeWhenIdle(): void {
    this.#closesWhenIdle = true
    if (this.#client.isIdle) this.close()
  }

  /** Closes at once, without writing what is queued. Pending calls fail with `reason`. */
  abandon(reason: string): void {
    this.#client.abandon(reason)
  }

  #onResponse(response: unknown): void {
    this.#silence.onResponse(response as object)
    if (this.#closesWhenIdle) this.closeWhenIdle()
  }

  #version(api: Api, cap?: number): number {
    const version = this.#newestShared(api, cap)
    if (version !== undefined) return version
    throw new ClusterUnreachableError(
      `The broker at ${addressText(this.#options)} supports no version of ${api.name} that this client knows`,
      { retriable: false, lacksApi: !this.#served.has(api.key) },
    )
  }

  #newestShared(api: Api, cap = newestVersions[api.key]): number | undefined {
    const theirs = this.#served.get(api.key)
    if (theirs === undefined) return undefined
    const ours = api.request.versions
    const newest = Math.min(ours.max, cap ?? ours.max, theirs.max)
    return newest >= Math.max(ours.min, theirs.min) ? newest : undefined
  }
}
