import { messageOf } from '../base/index.ts'
import type { Platform, Socket, Timer, Timers, TlsIdentity } from '../platform/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  decodeMessage,
  ErrorCode,
  encodeRequest,
  FrameCheck,
  type MessageInput,
  type MessageType,
  ownApis,
  Reader,
  readResponseHeader,
  type SaslCredentials,
  takesChecksum,
} from '../protocol/index.ts'
import { logIn } from './client-authentication.ts'
import { KafkaClientError } from './errors.ts'
import { FrameReader } from './frame-reader.ts'
import { ReusedFrame } from './reused-frame.ts'

/** Largest response that is taken. */
const maxResponseBytes = 256 * 1024 * 1024
/** The part of a session's lifetime after which the next request logs in again. */
const renewalShare = 0.75

/** The software that a connection with `expects` names. */
export const brokerSoftwareName = 'rookery-broker'

/** TLS and login of an outgoing connection. */
export interface ClientSecurity {
  /** Called at each connect, so that a replaced certificate applies (KAFKA-8336). */
  readonly tls?: (() => TlsIdentity) | undefined
  readonly login?: SaslCredentials | undefined
}

export interface KafkaClientOptions {
  readonly platform: Pick<Platform, 'network' | 'timers' | 'random'>
  readonly host: string
  /** The address of `host` to connect to. */
  readonly ipAddress?: string | undefined
  readonly port: number
  readonly clientId: string
  /** Timeout for connecting, and the default for requests. */
  readonly timeoutMs: number
  /** Replaces `timeoutMs` for connecting. */
  readonly connectTimeoutMs?: number
  /** Replaces `timeoutMs` for each request of the first login. */
  readonly loginTimeoutMs?: number
  /** Replaces the platform's timers for the timeouts of requests. */
  readonly requestTimers?: Pick<Timers, 'set'> | undefined
  readonly security?: ClientSecurity | undefined
  /** The broker that the address should lead to. A cached DNS response may lead to another. With it, frames have checksums. */
  readonly expects?: { readonly clusterId: string; readonly nodeId: number } | undefined
  /** The most elements in all lists of a response. Default: as many as a request may have. */
  readonly maxResponseElements?: number | undefined
  /** True if the caller will call `releaseFetched`. */
  readonly reusesMemory?: boolean
  /** Ends the attempt to connect, or closes the connection at once. Each connection needs its own signal. */
  readonly signal?: AbortSignal | undefined
}

interface Pending {
  readonly api: Api
  readonly version: number
  readonly correlationId: number
  readonly timer: Timer | undefined
  readonly timeoutMs: number
  readonly response: { resolve(response: unknown): void; reject(error: KafkaClientError): void }
}

/**
 * One outbound connection: requests by their declarations, answers in order. It knows no cluster and retries nothing.
 * After the first error every request on it fails with that error: connect again.
 */
export class KafkaClient {
  readonly #options: KafkaClientOptions
  readonly #socket: Socket
  readonly #memory: ReusedFrame | undefined
  readonly #reader: FrameReader
  readonly #check = new FrameCheck()
  /** With `reusesMemory`: the last Fetch response, or the Replicate responses in use, oldest first. */
  readonly #recordFrames: Buffer[] = []
  /** Sent and not answered, oldest first. */
  readonly #pending: Pending[] = []
  #correlationId = 0
  #receivedBytes = 0
  #error: KafkaClientError | undefined
  #renewalTimer: Timer | undefined
  #isRenewalDue = false
  /** Set while the login is renewed: the sends that wait for it, oldest first. */
  #held: (() => void)[] | undefined

  /** Connects and logs in. Throws `NetworkError`, `LoginError`, or `KafkaClientError` if it gets no response or reaches the wrong broker. */
  static async connect(options: KafkaClientOptions): Promise<KafkaClient> {
    const { platform, host, ipAddress, port, signal } = options
    const timeoutMs = options.connectTimeoutMs ?? options.timeoutMs
    const tls = options.security?.tls?.()
    const socket = await platform.network.connect({ host, ipAddress, port, timeoutMs, signal, ...(tls && { tls }) })
    const client = new KafkaClient(options, socket)
    const abandon = () => client.abandon('The connection was given up')
    if (signal?.aborted) abandon()
    else signal?.addEventListener('abort', abandon)
    if (options.security?.login !== undefined) await client.#logIn(options.loginTimeoutMs ?? options.timeoutMs)
    if (options.expects !== undefined) await client.#identify(options.expects, timeoutMs)
    return client
  }

  private constructor(options: KafkaClientOptions, socket: Socket) {
    this.#options = options
    this.#socket = socket
    this.#memory = options.reusesMemory === true ? new ReusedFrame() : undefined
    this.#reader = new FrameReader(maxResponseBytes, this.#memory)
    // Growing toward a large Fetch response would copy a third of it twice, and leave that much garbage.
    if (this.#memory === undefined) this.#reader.trustedBytes = 8 * 1024 * 1024
    socket.start({
      onData: (chunk) => this.#onData(chunk),
      onClose: (error) =>
        this.#fail(error === undefined ? 'The broker closed the connection' : messageOf(error), { cause: error }),
    })
  }

  /** False once a request can only fail. */
  get isOpen(): boolean {
    return this.#error === undefined
  }

  /** True if no request waits for its response. */
  get isIdle(): boolean {
    return this.#pending.length === 0 && this.#held === undefined
  }

  get receivedBytes(): number {
    return this.#receivedBytes
  }

  /** Fails the waiting requests with `reason`, and closes at once. */
  abandon(reason: string): void {
    this.#fail(reason)
  }

  /**
   * Resolves with the response, error codes and all. Throws `KafkaClientError`. Record data in it is a slice of the
   * response. Requests resolve in their order. An infinite `timeoutMs` sets no timer.
   */
  request<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
    options?: { readonly timeoutMs?: number },
  ): Promise<MessageType<Response>> {
    const timeoutMs = options?.timeoutMs ?? this.#options.timeoutMs
    const held = this.#renewIfDue()
    return held === undefined
      ? this.#request(api, version, body, timeoutMs)
      : this.#requestLater(held, api, version, body, timeoutMs)
  }

  get isRenewalDue(): boolean {
    return this.#isRenewalDue
  }

  /** Lets the requests of `send` go ahead of a due login, to end those that the broker holds. */
  renewAfter(send: () => void): void {
    this.#isRenewalDue = false
    send()
    this.#isRenewalDue = true
  }

  /** Sends a request that has no response (Produce with acks=0). */
  send<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
  ): void {
    if (this.#error !== undefined) throw this.#error
    const held = this.#renewIfDue()
    if (held === undefined) this.#send(api, version, body)
    else held.push(() => this.isOpen && this.#send(api, version, body))
  }

  /** With `reusesMemory`: the record data of the oldest response with records is no longer used, and may be overwritten. */
  releaseFetched(): void {
    const frame = this.#recordFrames.shift()
    if (frame !== undefined) this.#memory?.giveBack(frame)
  }

  /** Requests that wait for a response fail. */
  close(): void {
    // Requests without a response would be lost silently if the close overtook them.
    if (this.#held !== undefined) {
      this.#held.push(() => this.close())
      return
    }
    this.#error ??= new KafkaClientError('The connection was closed')
    this.#rejectAll(this.#error)
    this.#socket.end()
  }

  /** KIP-1242. A failure closes the connection. */
  async #identify(expected: NonNullable<KafkaClientOptions['expects']>, timeoutMs: number): Promise<void> {
    const body = { clientSoftwareName: brokerSoftwareName, clientSoftwareVersion: '1', ...expected }
    const { errorCode } = await this.#request(apis.ApiVersions, 5, body, timeoutMs)
    if (errorCode === ErrorCode.NONE) return
    this.#fail(`This address does not lead to node ${expected.nodeId} of cluster ${expected.clusterId}`)
    throw this.#error
  }

  /** A failure closes the connection. */
  async #logIn(timeoutMs: number): Promise<void> {
    const { platform, host, port, security } = this.#options
    const credentials = security!.login!
    const request: KafkaClient['request'] = (api, version, body) => this.#request(api, version, body, timeoutMs)
    try {
      const lifetimeMs = await logIn({ address: `${host}:${port}`, random: platform.random, request }, credentials)
      if (lifetimeMs <= 0 || !this.isOpen) return
      this.#renewalTimer = platform.timers.set(lifetimeMs * renewalShare, () => {
        this.#isRenewalDue = true
      })
    } catch (error) {
      this.#error ??= new KafkaClientError(messageOf(error), { cause: error })
      this.#rejectAll(this.#error)
      this.#socket.destroy()
      throw error
    }
  }

  /** Starts a due renewal (KIP-368). Returns the queue of held sends while one is under way. */
  #renewIfDue(): (() => void)[] | undefined {
    if (!this.#isRenewalDue) return this.#held
    this.#isRenewalDue = false
    const held: (() => void)[] = []
    this.#held = held
    const release = () => {
      this.#held = undefined
      for (const send of held) send()
    }
    // The broker answers in order, so a renewal may wait behind a long poll.
    const timeoutMs = this.#options.timeoutMs + Math.max(0, ...this.#pending.map((pending) => pending.timeoutMs))
    this.#logIn(timeoutMs).then(release, release)
    return held
  }

  #requestLater<Request extends ApiMessage, Response extends ApiMessage>(
    held: (() => void)[],
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
    timeoutMs: number,
  ): Promise<MessageType<Response>> {
    const response = Promise.withResolvers<MessageType<Response>>()
    held.push(() => {
      try {
        if (this.#error !== undefined) throw this.#error
        this.#await(api, version, this.#send(api, version, body), timeoutMs, response)
      } catch (error) {
        response.reject(error)
      }
    })
    return response.promise
  }

  #request<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
    timeoutMs: number,
  ): Promise<MessageType<Response>> {
    if (this.#error !== undefined) return Promise.reject(this.#error)
    const response = Promise.withResolvers<MessageType<Response>>()
    this.#await(api, version, this.#send(api, version, body), timeoutMs, response)
    return response.promise
  }

  #await(api: Api, version: number, correlationId: number, timeoutMs: number, response: Pending['response']): void {
    const timer = Number.isFinite(timeoutMs) ? this.#startTimeout(api, timeoutMs) : undefined
    this.#pending.push({ api, version, correlationId, timer, timeoutMs, response })
  }

  #startTimeout(api: Api, timeoutMs: number): Timer {
    const { platform, requestTimers = platform.timers } = this.#options
    const giveUp = () => this.#fail(`No response to ${api.name} within ${timeoutMs} ms`, { isTimeout: true })
    return requestTimers.set(timeoutMs, giveUp)
  }

  #send<Request extends ApiMessage>(api: Api<Request>, version: number, body: MessageInput<Request>): number {
    const correlationId = this.#correlationId
    this.#correlationId = (correlationId + 1) & 0x7fffffff
    const { clientId, expects } = this.#options
    this.#socket.write(
      encodeRequest(
        api.request as ApiMessage,
        version,
        { correlationId, clientId },
        body as MessageInput<ApiMessage>,
        expects !== undefined,
      ),
    )
    return correlationId
  }

  #onData(chunk: Buffer): void {
    if (this.#error !== undefined) return
    this.#receivedBytes += chunk.length
    try {
      this.#reader.push(chunk)
      for (let frame = this.#reader.next(); frame !== undefined; frame = this.#reader.next()) this.#onFrame(frame)
    } catch (error) {
      this.#fail(`The broker's response cannot be read: ${messageOf(error)}`, { cause: error })
    }
  }

  #onFrame(frame: Buffer): void {
    const pending = this.#pending[0]
    if (pending === undefined) throw new KafkaClientError('Received a response without a pending request')
    const { api, version, correlationId } = pending
    const reader = new Reader(frame)
    reader.maxElements = this.#options.maxResponseElements ?? reader.maxElements
    const responseHeader = readResponseHeader(api, version, reader)
    if (responseHeader !== correlationId) {
      throw new KafkaClientError(`Received a response to request ${responseHeader}; expected ${correlationId}`)
    }
    if (api !== apis.ApiVersions && takesChecksum(api.response, version))
      this.#check.verify(frame, frame.length - reader.remaining)
    // A broker that lacks the asked version of ApiVersions responds in version 0 (KIP-511).
    const isFallback = api === apis.ApiVersions && frame.readInt16BE(4) === ErrorCode.UNSUPPORTED_VERSION
    const response = decodeMessage(api.response, isFallback ? 0 : version, reader)
    if (this.#memory !== undefined && api === apis.Fetch) this.#recordFrames[0] = frame
    else if (this.#memory !== undefined && api === ownApis.Replicate) this.#recordFrames.push(frame)
    this.#pending.shift()
    pending.timer?.cancel()
    pending.response.resolve(response)
  }

  #fail(message: string, details?: { cause?: unknown; isTimeout?: boolean }): void {
    if (this.#error !== undefined) return
    const { host, port } = this.#options
    this.#error = new KafkaClientError(`${host}:${port}: ${message}`, details)
    // A commit has no sequence number. If it arrived after a later one on the next connection, it would undo that one.
    const hasCommit = this.#pending.some(({ api }) => api === apis.OffsetCommit)
    this.#rejectAll(this.#error)
    if (hasCommit && this.#socket.discard !== undefined) this.#socket.discard()
    else this.#socket.destroy()
  }

  #rejectAll(error: KafkaClientError): void {
    this.#renewalTimer?.cancel()
    for (const { timer, response } of this.#pending) {
      timer?.cancel()
      response.reject(error)
    }
    this.#pending.length = 0
  }
}
