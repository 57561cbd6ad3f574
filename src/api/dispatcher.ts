import { messageOf } from '../base/index.ts'
import { CoordinationError } from '../control-plane/index.ts'
import {
  type Answer,
  type CloseAnswer,
  ConnectionClosedError,
  type ConnectionFacts,
  type Conversation,
  type RequestHandler,
} from '../network/index.ts'
import {
  type ApiMessage,
  apiName,
  apis,
  decodeMessage,
  encodeResponse,
  type FetchRequest,
  MalformedRequestError,
  type MessageInput,
  type MessageType,
  ownApis,
  Reader,
  type RequestHeader,
  readRequestHeader,
  takesChecksum,
} from '../protocol/index.ts'
import { certificatePrincipal, unrestricted } from '../security/index.ts'
import type { Fields } from './access/access.ts'
import { handshakeAfter } from './access/audience.ts'
import { withEnforcement } from './access/enforcement.ts'
import { LoginGate } from './access/login-gate.ts'
import type { Reply, RequestContext, ServedApi } from './api.ts'
import { withAudit } from './audit/rule.ts'
import { auditRules } from './audit/rules.ts'
import { ClientSoftware } from './client-software.ts'
import { errorCodeOfFault } from './errors.ts'
import { dataApiKeys, type Forward, type Forwarding } from './forwarding.ts'
import { apiVersionsFallback } from './handlers/api-versions.ts'
import { replicaOf } from './handlers/fetch.ts'
import { withMetadataBudget } from './limits/metadata-budget.ts'
import { ApiProbe } from './probe.ts'
import { requestQuotaOf } from './quotas/request-quota.ts'
import { charge } from './quotas/throttling.ts'
import type { ClientSteering, SteeredClient } from './routing/client-steering.ts'
import { withReason } from './routing/outage.ts'
import type { ApiServices, DataServices } from './services.ts'
import { Session } from './session.ts'

/** Stands between a decoded request and its handler. Tests inject faults with it. */
export interface Interceptor {
  /** While false, requests go straight to their handlers. */
  readonly isActive: boolean
  intercept(served: ServedApi, request: object, context: RequestContext): ReturnType<ServedApi['handle']>
}

/** A response may be encoded outside its client's turn. For a small one, a charge would cost as much as the encoding. */
const minChargedMs = 0.05

/**
 * These are of no use to a client that has closed its connection. All other brief APIs change something. That includes the
 * heartbeats of the newer groups, with which a member leaves. ShareFetch counts as a read, because it would acquire records.
 */
const briefReadsAndJoins: ReadonlySet<number> = new Set(
  [apis.ApiVersions, apis.FindCoordinator, apis.JoinGroup, apis.SyncGroup, apis.Heartbeat, ownApis.Replicate].map(
    ({ key }) => key,
  ),
)

interface Steering {
  /** Undefined with `client.steering.enable=false`. */
  readonly steering?: ClientSteering | undefined
}

/**
 * Routes a frame to its API and encodes the reply. As in Kafka, a malformed request or an unserved key or version closes
 * the connection. An exception in a handler becomes an error code.
 */
export class Dispatcher implements RequestHandler {
  readonly #interceptor: Interceptor | undefined
  readonly #services: DataServices & Steering
  readonly #forwarding: Forwarding | undefined
  readonly #served: ReadonlyMap<number, ServedApi>
  readonly #software: ClientSoftware
  readonly #probes: ReadonlyMap<number, ApiProbe>
  readonly #fetchProbes: Readonly<Record<'FetchConsumer' | 'FetchFollower', ApiProbe>>

  constructor(services: ApiServices & Steering, served: readonly ServedApi[], interceptor?: Interceptor)
  /** A data thread's dispatcher. It handles only the APIs of `dataApiKeys`. */
  constructor(
    services: DataServices & Steering,
    served: readonly ServedApi[],
    interceptor: Interceptor | undefined,
    forwarding: Forwarding,
  )
  constructor(
    services: DataServices & Steering,
    served: readonly ServedApi[],
    interceptor?: Interceptor,
    forwarding?: Forwarding,
  ) {
    this.#forwarding = forwarding
    this.#services = services
    this.#interceptor = interceptor
    const audited = served.map((each) => withAudit(withMetadataBudget(each), auditRules.get(each.api.key)))
    this.#served = new Map(audited.map((each) => [each.api.key, services.authorizer ? withEnforcement(each) : each]))
    this.#software = new ClientSoftware(services.metrics)
    this.#probes = new Map(served.map(({ api }) => [api.key, new ApiProbe(services.metrics, api.name, api.response)]))
    this.#fetchProbes = {
      FetchConsumer: new ApiProbe(services.metrics, 'FetchConsumer', apis.Fetch.response),
      FetchFollower: new ApiProbe(services.metrics, 'FetchFollower', apis.Fetch.response),
    }
  }

  mayOverlap(apiKey: number): boolean {
    return this.#served.get(apiKey)?.overlaps === true
  }

  isBrief(apiKey: number): boolean {
    return this.#served.get(apiKey)?.brief === true
  }

  /** An API that is not served counts too, so that its refusal stops the requests behind it. */
  isChange(apiKey: number): boolean {
    if (auditRules.has(apiKey) || !this.#served.has(apiKey)) return true
    return (this.isBrief(apiKey) || this.mayOverlap(apiKey)) && !briefReadsAndJoins.has(apiKey)
  }

  open(connection: ConnectionFacts): Conversation {
    const rules = this.#services.config.listenerTls.get(connection.listenerName)?.principalRules
    const principal = certificatePrincipal(connection.peerCertificate, rules)
    if ('close' in principal) return { handle: () => ({ ...principal, repeats: true }) }
    const session = new Session(connection)
    connection.loop.meter = session.requestMeter
    session.principal = principal
    this.#software.open(session)
    const steered = connection.isInProcess ? undefined : this.#services.steering?.open(session)
    session.steering = steered
    const forward = this.#forwarding?.(connection)
    const conversation: Conversation = {
      handle: (frame) =>
        steered?.screen(frame) ??
        (forward === undefined || frame.length < 8 || dataApiKeys.has(frame.readInt16BE(0))
          ? this.#handle(frame, session, steered)
          : forwardFrom(session, frame, forward)),
      close: () => {
        this.#software.close(session)
        steered?.close()
      },
    }
    const authenticator = this.#services.authenticators.get(connection.listenerName)
    return authenticator === undefined || connection.isInProcess
      ? conversation
      : new LoginGate(session, authenticator, conversation)
  }

  /** The other end of a data thread's `Forwarding`. That thread has done the login. */
  openForwarded(connection: ConnectionFacts): Forward {
    const session = new Session(connection)
    connection.loop.meter = session.requestMeter
    return (frame, { principal, isLibrdkafka, handshake, loginLeftMs }) => {
      // The authorizer knows a principal by its identity, and each request brings a clone.
      if (principal.name !== session.principal.name || principal.type !== session.principal.type)
        session.principal = principal
      session.isLibrdkafka = isLibrdkafka
      session.handshake = handshake
      const { clock } = this.#services.platform
      const endMs = loginLeftMs === undefined ? undefined : clock.monotonic() + loginLeftMs
      session.loginLeftMs = endMs === undefined ? undefined : () => Math.max(0, endMs - clock.monotonic())
      return this.#handle(frame, session)
    }
  }

  #handle(frame: Buffer, session: Session, steered?: SteeredClient): Answer | Promise<Answer> {
    if (frame.length < 8) return { close: `A request of ${frame.length} bytes has no header` }
    const reader = new Reader(frame)
    let header: RequestHeader = { ...headerStart(frame), clientId: null }
    const served = this.#served.get(header.apiKey)
    if (served === undefined) return refusal(withClientId(header, frame), 'This API is not supported')
    const { min, max } = served.versions
    if (header.apiVersion < min || header.apiVersion > max) {
      if (served.api.key !== apis.ApiVersions.key) {
        return refusal(withClientId(header, frame), `This API version is not supported; expected ${min} to ${max}`)
      }
      return { chunks: encodeResponse(apis.ApiVersions.response, 0, header.correlationId, apiVersionsFallback(served)) }
    }
    const { quotas, coordination, platform } = this.#services
    const startMs = quotas.request.isInUse(coordination.image) ? platform.clock.monotonic() : undefined
    let request: object
    try {
      header = readRequestHeader(reader)
      identify(session, header)
      if (takesChecksum(served.api.request, header.apiVersion))
        session.frames.verify(frame, frame.length - reader.remaining)
      if (session.frames.isInUse) header = { ...header, isChecked: true }
      request = decodeMessage(served.api.request, header.apiVersion, reader)
    } catch (error) {
      if (error instanceof MalformedRequestError) return refusal(header, messageOf(error))
      throw error
    }
    return this.#answer(served, header, request, frame.length, session, steered, startMs)
  }

  /** Counts the kinds of fetches and of clients, which only a request's body shows. */
  #classify({ key: apiKey, name }: ServedApi['api'], request: object, context: RequestContext): void {
    const { apiVersion, session, permissions } = context
    if (apiKey === apis.Fetch.key || apiKey === ownApis.Replicate.key) {
      const isConsumer = apiKey === apis.Fetch.key && replicaOf(request as FetchRequest, apiVersion) < 0
      const kind = isConsumer ? 'FetchConsumer' : 'FetchFollower'
      this.#fetchProbes[kind].countRequest(apiVersion)
      session.connection.classifyRequest?.(kind)
      const isFollower = !isConsumer && permissions.has('clusterAction', 'cluster')
      session.connection.loop.replicationApi = isFollower ? name : undefined
    } else if (apiKey === apis.ApiVersions.key) {
      const { clientSoftwareName, clientSoftwareVersion } = request as MessageType<typeof apis.ApiVersions.request>
      session.handshake = handshakeAfter(session.handshake, apiVersion, clientSoftwareName, clientSoftwareVersion)
      this.#software.identify(session, clientSoftwareName, clientSoftwareVersion)
    }
  }

  #answer(
    served: ServedApi,
    header: RequestHeader,
    request: object,
    requestBytes: number,
    session: Session,
    steered: SteeredClient | undefined,
    /** The time before decoding. Undefined if no client has a request quota. */
    startMs: number | undefined,
  ): Answer | Promise<Answer> {
    const { apiVersion, clientId } = header
    const { connection } = session
    const { clock } = this.#services.platform
    const probe = this.#probes.get(header.apiKey)!
    probe.countRequest(apiVersion)
    // A data thread gets here only for the handlers that take a `DataContext`.
    const services = this.#services as ApiServices
    const permissions = services.authorizer?.permissionsOf(session, services.coordination.image) ?? unrestricted
    const context: RequestContext = { apiVersion, clientId, connection, session, permissions, requestBytes, services }
    this.#classify(served.api, request, context)
    const { kind } = connection.loop
    const quota = startMs === undefined ? undefined : requestQuotaOf(served, request as Fields, context)
    session.requestMeter.quota = quota
    const done = (reply: Reply<MessageInput<ApiMessage>>): Answer => {
      if (reply !== 'none' && 'body' in reply) probe.countErrors(apiVersion, reply.body)
      if (reply !== 'none' && 'isLast' in reply && reply.isLast) return encodeLast(served, header, reply)
      const nowMs = clock.monotonic()
      const muteMs = Math.ceil(session.throttledUntilMs - nowMs)
      const response = muteMs > 0 ? encodeThrottled(served, header, reply, muteMs) : encode(served, header, reply)
      const encodingMs = clock.monotonic() - nowMs
      if (encodingMs >= minChargedMs || quota !== undefined) connection.loop.charge(encodingMs, kind)
      return response
    }
    const failed = (fault: unknown): Answer => {
      if (fault instanceof ConnectionClosedError) return { close: fault.message, isLogged: true }
      const fields = { peer: connection.peer, ...detailsOf(header), error: fault }
      if (fault instanceof CoordinationError) {
        // Not a bug: there is no controller, or the client's timeout was too short.
        this.#services.log.warn(fields, 'request failed: the controller is unavailable')
      } else {
        this.#services.log.error(fields, 'request failed')
      }
      const body = served.errorResponse(request as never, errorCodeOfFault(fault), apiVersion)
      const reason = fault instanceof CoordinationError ? this.#services.coordination.outage?.reason : undefined
      return done({ body: reason === undefined ? body : withReason(body, reason) })
    }
    let reply: ReturnType<ServedApi['handle']>
    try {
      reply = steered?.isActive
        ? steered.intercept(served, request, context, () => this.#callHandler(served, request, context))
        : this.#callHandler(served, request, context)
    } catch (fault) {
      return failed(fault)
    }
    // Charged at once, so that this response has the throttle time. The meter counts the rest of the request's work.
    if (quota !== undefined) charge(quota, session.requestMeter.prepay(clock.monotonic() - startMs!), context)
    return reply instanceof Promise ? reply.then(done, failed) : done(reply)
  }

  #callHandler(served: ServedApi, request: object, context: RequestContext): ReturnType<ServedApi['handle']> {
    return this.#interceptor?.isActive
      ? this.#interceptor.intercept(served, request, context)
      : served.handle(request as never, context)
  }
}

/** Names the account that the connection's work is charged to. */
function identify({ connection, principal }: Session, { clientId }: RequestHeader): void {
  connection.loop.identify(connection.awaitsLogin ? undefined : principal.name, clientId ?? '')
}

function forwardFrom(session: Session, frame: Buffer, forward: Forward): Answer | Promise<Answer> {
  try {
    identify(session, readRequestHeader(new Reader(frame)))
  } catch (error) {
    // The first thread refuses a malformed request.
    if (!(error instanceof MalformedRequestError)) throw error
  }
  const { principal, isLibrdkafka, handshake } = session
  return forward(frame, { principal, isLibrdkafka, handshake, loginLeftMs: session.loginLeftMs?.() })
}

function encode(served: ServedApi, header: RequestHeader, reply: Reply<MessageInput<ApiMessage>>): Answer {
  if (reply === 'none') return reply
  if ('close' in reply) return { ...reply, details: detailsOf(header) }
  return encodeBody(served, header, reply.body, reply.release)
}

function encodeBody(served: ServedApi, header: RequestHeader, body: MessageInput<ApiMessage>, release?: () => void) {
  try {
    const chunks = encodeResponse(served.api.response, header.apiVersion, header.correlationId, body, header.isChecked)
    return release === undefined ? { chunks } : { chunks, release }
  } catch (error) {
    release?.()
    throw error
  }
}

function encodeLast(
  served: ServedApi,
  header: RequestHeader,
  { body, release }: Extract<Reply<MessageInput<ApiMessage>>, { body: unknown }>,
): CloseAnswer {
  const farewell = Buffer.concat(encodeBody(served, header, body, release).chunks)
  release?.()
  return { close: 'The last response was sent', farewell, isLogged: true }
}

function encodeThrottled(
  served: ServedApi,
  header: RequestHeader,
  reply: Reply<MessageInput<ApiMessage>>,
  muteMs: number,
): Answer {
  if (reply === 'none') return { chunks: [], muteMs }
  if ('close' in reply) return { ...reply, details: detailsOf(header) }
  return { ...encodeBody(served, header, { ...reply.body, throttleTimeMs: muteMs }, reply.release), muteMs }
}

/** Characters of a client id that a log line has: a client could otherwise fill the disk with it. */
const maxLoggedLength = 200

/** The part of a header that all versions of all APIs share. */
function headerStart(frame: Buffer): Omit<RequestHeader, 'clientId'> {
  return { apiKey: frame.readInt16BE(0), apiVersion: frame.readInt16BE(2), correlationId: frame.readInt32BE(4) }
}

/** The client id has the same place in every version, so the log can name a client whose request is not understood. */
function withClientId(header: RequestHeader, frame: Buffer): RequestHeader {
  try {
    return { ...header, clientId: new Reader(frame.subarray(8)).nullableString() }
  } catch (error) {
    if (error instanceof MalformedRequestError) return header
    throw error
  }
}

function refusal(header: RequestHeader, reason: string): CloseAnswer {
  return { close: reason, details: detailsOf(header) }
}

function detailsOf({ apiKey, apiVersion, clientId }: RequestHeader): Readonly<Record<string, unknown>> {
  return { api: apiName(apiKey), apiKey, apiVersion, clientId: clientId?.slice(0, maxLoggedLength) ?? null }
}
