import { createRequire } from 'node:module'
import { isIP } from 'node:net'
import { checkServerIdentity } from 'node:tls'
import type {
  ChannelCredentials,
  ChannelOptions,
  Client,
  ClientDuplexStream,
  ConnectionInjector,
  experimental,
  MethodDefinition,
  Server,
  ServerDuplexStream,
  ServiceDefinition,
  ServiceError,
  status,
} from '@grpc/grpc-js'
import { addressText, messageOf } from '../../foundation/base/index.ts'
import { nativeTimers, type TlsIdentity, tlsText } from '../../foundation/platform/index.ts'
import { connectWithLogin } from './caller-login.ts'
import { Connections } from './connections.ts'
import { RpcError, type RpcFailure } from './errors.ts'
import { registerResolver, resolvedTarget } from './grpc-resolver.ts'
import type { PeerGuard, PeerLogins } from './peer-guard.ts'
import type {
  CallMethod,
  RpcChannel,
  RpcListener,
  RpcListenOptions,
  RpcNetwork,
  RpcService,
  RpcStream,
  RpcStreamHandlers,
  RpcTarget,
  StreamMethod,
} from './ports.ts'

let library: typeof import('@grpc/grpc-js') | undefined

/** Loads gRPC with the first connection. A quorum of one listens, but may never be called. */
function grpc(): NonNullable<typeof library> {
  if (library === undefined) {
    library = createRequire(import.meta.url)('@grpc/grpc-js') as NonNullable<typeof library>
    registerResolver(library)
  }
  return library
}

/** The largest message taken; more than a Raft message or a chunk of a snapshot ever has. */
const maxMessageBytes = 64 * 1024 * 1024

/**
 * A process that is gone is noticed by its closed connection, one that hangs or is cut off within three seconds. Each
 * channel has its own connection, so that a new channel is a fresh start.
 */
const channelOptions: ChannelOptions = {
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.min_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 500,
  'grpc.keepalive_time_ms': 2000,
  'grpc.keepalive_timeout_ms': 1000,
  'grpc.keepalive_permit_without_calls': 1,
  'grpc.max_receive_message_length': maxMessageBytes,
  'grpc.max_send_message_length': -1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.use_local_subchannel_pool': 1,
  'grpc-node.flow_control_window': 1024 * 1024,
}

const serverOptions: ChannelOptions = {
  'grpc.keepalive_time_ms': 2000,
  'grpc.keepalive_timeout_ms': 1000,
  'grpc.max_receive_message_length': maxMessageBytes,
  'grpc.max_send_message_length': -1,
  'grpc.max_concurrent_streams': 1000,
}

const path = (method: CallMethod | StreamMethod) => `/rookery.v1.Node/${method}`

/** Messages of `proto/node.proto` over gRPC. `tls` is called for each accepted connection and each new channel. */
export function createGrpcNetwork(tls?: () => TlsIdentity, guard?: PeerGuard): RpcNetwork {
  const securityOf = (target: RpcTarget): ChannelSecurity => {
    if (guard?.logins !== undefined) return securityWithLogin(guard.logins, tls, target)
    return tls === undefined ? plain() : securityWith(tls(), target)
  }
  return {
    listen: (options, service) => listen(options, service, tls, guard),
    connect: (target) => new GrpcChannel(target, securityOf(target)),
  }
}

/** How a channel is secured. */
interface ChannelSecurity {
  readonly credentials: ChannelCredentials
  readonly options: ChannelOptions
}

function plain(): ChannelSecurity {
  return { credentials: grpc().credentials.createInsecure(), options: channelOptions }
}

/** Server name used for an IP address, which SNI does not allow (RFC 6066, 3). */
const namelessServer = 'node'

function securityWith({ secureContext, checksHostNames }: TlsIdentity, { host }: RpcTarget): ChannelSecurity {
  return {
    credentials: grpc().credentials.createFromSecureContext(secureContext, {
      checkServerIdentity: (_name, certificate) =>
        checksHostNames ? checkServerIdentity(host, certificate) : undefined,
    }),
    options: isIP(host) === 0 ? channelOptions : { ...channelOptions, 'grpc.ssl_target_name_override': namelessServer },
  }
}

/** gRPC hands each new TCP connection to its credentials' connector, so a reconnect logs in too. */
function securityWithLogin(
  logins: PeerLogins,
  tls: (() => TlsIdentity) | undefined,
  { host }: RpcTarget,
): ChannelSecurity {
  const secure = tls !== undefined
  class LoginCredentials extends grpc().ChannelCredentials {
    _isSecure(): boolean {
      return secure
    }

    _equals(other: ChannelCredentials): boolean {
      return other === this
    }

    _createSecureConnector(): experimental.SecureConnector {
      return {
        connect: async (tcp) => ({ socket: await connectWithLogin(tcp, host, tls?.(), logins), secure }),
        waitForReady: () => Promise.resolve(),
        getCallCredentials: () => grpc().CallCredentials.createEmpty(),
        destroy: () => undefined,
      }
    }
  }
  return { credentials: new LoginCredentials(), options: channelOptions }
}

// ---- client ----

class GrpcChannel implements RpcChannel {
  readonly #client: Client
  readonly #address: string
  /** Calls and streams that are under way: gRPC lets them go on when a client is closed. */
  readonly #open = new Set<{ cancel(): void }>()
  #isClosed = false

  constructor(target: RpcTarget, security: ChannelSecurity) {
    this.#address = addressText(target)
    this.#client = new (grpc().Client)(resolvedTarget(this.#address), security.credentials, security.options)
  }

  call(method: CallMethod, request: Uint8Array, timeoutMs: number): Promise<Buffer> {
    if (this.#isClosed) return Promise.reject(this.#closedError())
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + timeoutMs }
      const call = this.#client.makeUnaryRequest(
        path(method),
        toBuffer,
        toBuffer,
        request,
        options,
        (error, response) => {
          this.#open.delete(call)
          if (error !== null) reject(this.#errorFrom(error))
          else resolve(response ?? Buffer.alloc(0))
        },
      )
      this.#open.add(call)
    })
  }

  openStream(method: StreamMethod, handlers: RpcStreamHandlers): RpcStream {
    if (this.#isClosed) {
      nativeTimers.queueMicrotask(() => handlers.onClose(this.#closedError()))
      return closedStream
    }
    // A stream waits for its connection only as long as one is being made: a refused one fails it at once.
    const call = this.#client.makeBidiStreamRequest(path(method), toBuffer, toBuffer)
    this.#open.add(call)
    call.on('status', () => this.#open.delete(call))
    return new GrpcStream(call, handlers, {
      errorFrom: (error) => this.#errorFrom(error),
      cancel: () => call.cancel(),
    })
  }

  close(): void {
    this.#isClosed = true
    for (const call of this.#open) call.cancel()
    // A call of this turn may have queued a connection attempt. gRPC makes it up to two turns later, even on a closed
    // client, and then reconnects for ever. So the client is closed after that attempt has begun.
    nativeTimers.setImmediate(() => nativeTimers.setImmediate(() => this.#client.close()))
  }

  #closedError(): RpcError {
    return new RpcError('cancelled', `${this.#address}: the channel is closed`)
  }

  #errorFrom(error: ServiceError): RpcError {
    return new RpcError(failureOf(error), `${this.#address}: ${readable(error.details)}`, { cause: error })
  }
}

/** Strips the boilerplate from gRPC's connection error. */
function readable(details: string): string {
  const text = details
    .replace(/\s*Resolution note:\s*$/, '')
    .replace(/Last error: \w*Error( \[\w+\])?: /, 'Last error: ')
  if (/wrong version number|packet length too long/.test(text)) return 'The peer does not use TLS'
  return tlsText(text)
}

const closedStream: RpcStream = { send: () => true, end() {}, cancel() {} }

/** gRPC uses one code for all connection failures. The system error code is only in the text. */
function failureOf({ code, details }: Pick<ServiceError, 'code' | 'details'>): RpcFailure {
  const name = grpc().status[code]
  if (name === 'UNAVAILABLE' && /\bECONNREFUSED\b/.test(details)) return 'connection-refused'
  const known = (Object.keys(statusCodes) as RpcFailure[]).find((reason) => statusCodes[reason] === name)
  return known ?? 'unavailable'
}

/** Codes in which a server tells its refusals. */
const statusCodes: Readonly<Partial<Record<RpcFailure, keyof typeof status>>> = {
  'refused-by-peer': 'FAILED_PRECONDITION',
  'not-controller': 'ABORTED',
  'invalid-message': 'INVALID_ARGUMENT',
  'deadline-exceeded': 'DEADLINE_EXCEEDED',
  cancelled: 'CANCELLED',
  internal: 'INTERNAL',
}

// ---- both ends ----

type DuplexCall = ClientDuplexStream<Uint8Array, Buffer> | ServerDuplexStream<Buffer, Uint8Array>

interface GrpcStreamSide {
  errorFrom(error: ServiceError): RpcError
  cancel(error: RpcError | undefined): void
}

class GrpcStream implements RpcStream {
  readonly #call: DuplexCall
  readonly #side: GrpcStreamSide
  #isClosed = false

  constructor(call: DuplexCall, handlers: RpcStreamHandlers, side: GrpcStreamSide) {
    this.#call = call
    this.#side = side
    const close = (error: RpcError | undefined): void => {
      if (this.#isClosed) return
      this.#isClosed = true
      handlers.onClose(error)
    }
    call.on('data', (message: Buffer) => {
      if (!this.#isClosed) handlers.onMessage(message)
    })
    call.on('drain', () => {
      if (!this.#isClosed) handlers.onDrain?.()
    })
    call.on('error', (error: ServiceError) => close(side.errorFrom(error)))
    call.on('cancelled', () => close(new RpcError('cancelled', 'The peer cancelled the stream')))
    call.on('end', () => {
      call.end() // each end answers the other's
      close(undefined)
    })
  }

  send(message: Uint8Array): boolean {
    return this.#isClosed || this.#call.write(message)
  }

  end(): void {
    if (!this.#isClosed) this.#call.end()
  }

  cancel(error?: RpcError): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#side.cancel(error)
  }
}

// ---- server ----

async function listen(
  options: RpcListenOptions,
  service: RpcService,
  tls: (() => TlsIdentity) | undefined,
  guard: PeerGuard | undefined,
): Promise<RpcListener> {
  let served: ReturnType<typeof serve> | undefined
  const connections = new Connections({
    at: options,
    tls,
    guard,
    onConnection: (socket) => {
      served ??= serve(service)
      served.injector.injectConnection(socket)
    },
    onRefused: (remote, reason) => service.onRefused?.(remote, reason),
  })
  const port = await connections.listen().catch((error: unknown) => {
    served?.server.forceShutdown()
    throw bindError(options, error)
  })
  return {
    port,
    async close() {
      // Deno 2.9 can crash on a GOAWAY (denoland/deno#36788), and the shutdown sends none on a closed socket.
      if (process.versions.deno !== undefined) connections.close()
      served?.server.forceShutdown()
      connections.close()
      await Promise.resolve()
    },
  }
}

function serve(service: RpcService): { readonly server: Server; readonly injector: ConnectionInjector } {
  const server = new (grpc().Server)(serverOptions)
  server.addService(serviceDefinition, {
    Describe: callHandler('Describe', service),
    Ask: callHandler('Ask', service),
    Follow: callHandler('Follow', service),
    Converse: streamHandler('Converse', service),
    SendSnapshot: streamHandler('SendSnapshot', service),
  })
  const injector = server.createConnectionInjector(grpc().ServerCredentials.createInsecure()) // TLS is below
  return { server, injector }
}

function bindError(options: RpcListenOptions, error: unknown): RpcError {
  const message = messageOf(error)
  const reason = /\bEADDRINUSE\b/.test(message) ? 'address-in-use' : 'unavailable'
  return new RpcError(reason, `${addressText(options)}: cannot listen: ${message}`, { cause: error })
}

interface UnaryCall {
  readonly request: Buffer
  getPeer(): string
}

type UnaryResponse = (error: { code: status; details: string } | null, response?: Uint8Array) => void

function callHandler(method: CallMethod, service: RpcService) {
  return (call: UnaryCall, respond: UnaryResponse): void => {
    void service.call(method, call.request, call.getPeer()).then(
      (response) => respond(null, response),
      (error: unknown) => respond(statusOf(error)),
    )
  }
}

function streamHandler(method: StreamMethod, service: RpcService) {
  return (call: ServerDuplexStream<Buffer, Uint8Array>): void => {
    let handlers: RpcStreamHandlers | undefined
    const stream = new GrpcStream(
      call,
      {
        onMessage: (message) => handlers?.onMessage(message),
        onDrain: () => handlers?.onDrain?.(),
        onClose: (error) => handlers?.onClose(error),
      },
      {
        errorFrom: (error) => new RpcError(failureOf(error), `${call.getPeer()}: ${error.message}`, { cause: error }),
        cancel: (error) => call.emit('error', statusOf(error ?? new RpcError('cancelled', 'The stream was cancelled'))),
      },
    )
    handlers = service.stream(method, stream, call.getPeer())
  }
}

function statusOf(error: unknown): { code: status; details: string } {
  const reason = error instanceof RpcError ? error.reason : 'internal'
  return { code: grpc().status[statusCodes[reason] ?? 'UNAVAILABLE'], details: messageOf(error) }
}

// ---- the service, with messages as bytes ----

function method(name: CallMethod | StreamMethod, isStream: boolean): MethodDefinition<Uint8Array, Buffer> {
  return {
    path: path(name),
    requestStream: isStream,
    responseStream: isStream,
    requestSerialize: toBuffer,
    requestDeserialize: toBuffer as (bytes: Buffer) => Uint8Array,
    responseSerialize: toBuffer,
    responseDeserialize: toBuffer,
  }
}

const serviceDefinition: ServiceDefinition = {
  Describe: method('Describe', false),
  Ask: method('Ask', false),
  Follow: method('Follow', false),
  Converse: method('Converse', true),
  SendSnapshot: method('SendSnapshot', true),
}

/** A view of the same memory. */
function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
