/**
 * Guards a connection of a SASL listener. Only ApiVersions reaches a handler before the login.
 *
 *   new        takes ApiVersions; SaslHandshake leads to `exchange`
 *   exchange   takes one message of the mechanism: in SaslAuthenticate, or as a bare frame after SaslHandshake 0
 *   checking   that message is being checked; leads to `exchange`, `open` or `closed`
 *   open       passes requests on until the session expires; SaslHandshake renews an expiring session (KIP-368)
 *   closed     final; any frame that a state does not take leads here
 *
 * An expiry closes nothing by itself, because a client renews its login only between requests. A request that is under way
 * finishes: a join as usual, and a fetch without records (see `loginLeftMs` in `enforcement.ts`).
 */

import type {
  Authenticator,
  LoginOutcome,
  LoginRefusal,
  LoginStep,
  OfferedMechanism,
} from '../../../control-plane/security/index.ts'
import type { CloseResult, Conversation, RequestResult } from '../../../foundation/network/index.ts'
import { pauseUnlessAborted, type Timer } from '../../../foundation/platform/index.ts'
import {
  type Api,
  type ApiMessage,
  apiName,
  apis,
  decodeMessage,
  ErrorCode,
  encodeResponse,
  MalformedRequestError,
  type MessageInput,
  type MessageType,
  Reader,
  readRequestHeader,
  SaslError,
} from '../../../foundation/protocol/index.ts'
import type { ServedApi } from '../api.ts'
import { saslAuthenticate, saslHandshake } from '../handlers/sasl.ts'
import type { Session } from '../session.ts'

/** Time from connecting, or from the handshake of a renewal, to the end of the login. */
const loginTimeoutMs = 30_000
/** Time from a refusal to the close. kafka-python drops a response that it reads together with the close. */
const lingerMs = 1000
/** A client asks again if its first version of ApiVersions was too new. */
const maxVersionRequests = 4

interface Exchange {
  readonly name: 'exchange'
  readonly step: LoginStep
  readonly hasBareFrames: boolean
}
type State = Exchange | { readonly name: 'new' | 'checking' | 'open' | 'closed' }

type AuthenticateBody = MessageInput<typeof apis.SaslAuthenticate.response>
type Respond = (body: AuthenticateBody) => readonly Uint8Array[]

const closed: CloseResult = { close: 'The login failed', isLogged: true }
const noError = { errorCode: ErrorCode.NONE, errorMessage: '' }

export class LoginGate implements Conversation {
  readonly #session: Session
  readonly #authenticator: Authenticator
  readonly #inner: Conversation
  #state: State = { name: 'new' }
  #mechanism: OfferedMechanism | undefined
  /** Set by the first login. A renewal cannot change it. */
  #user: string | undefined
  /** Monotonic time; undefined if the session does not expire. */
  #expiresMs: number | undefined
  #deadline: Timer
  #stopWatchingUser: (() => void) | undefined
  #versionRequests = 0
  #isFailureNoted = false

  constructor(session: Session, authenticator: Authenticator, inner: Conversation) {
    this.#session = session
    this.#authenticator = authenticator
    this.#inner = inner
    this.#deadline = this.#startDeadline()
    session.loginLeftMs = () => this.#leftMs()
  }

  /** The login of a deleted user ends at once, although its connection stays for a moment. */
  #leftMs(): number {
    if (this.#state.name === 'closed') return 0
    if (this.#expiresMs === undefined) return Number.POSITIVE_INFINITY
    return Math.max(0, this.#expiresMs - this.#authenticator.time.clock.monotonic())
  }

  maxRequestBytes(): number | undefined {
    return this.#user === undefined ? this.#authenticator.config.maxMessageBytes : undefined
  }

  close(): void {
    this.#state = { name: 'closed' }
    this.#deadline.cancel()
    this.#stopWatchingUser?.()
    this.#inner.close?.()
  }

  handle(frame: Buffer): RequestResult | Promise<RequestResult> {
    const state = this.#state
    const apiKey = frame.length < 8 ? -1 : frame.readInt16BE(0)
    switch (state.name) {
      case 'open':
        if (this.#expiresMs === undefined) return this.#inner.handle(frame)
        if (apiKey === apis.SaslHandshake.key) return this.#handshake(frame)
        if (this.#authenticator.time.clock.monotonic() < this.#expiresMs) return this.#inner.handle(frame)
        return this.#refuse('The session expired, and the client did not log in again')
      case 'new':
        if (apiKey === apis.SaslHandshake.key) return this.#handshake(frame)
        if (apiKey === apis.ApiVersions.key && ++this.#versionRequests <= maxVersionRequests) {
          return this.#inner.handle(frame)
        }
        return this.#refuse(
          `${apiName(apiKey)} was sent before authentication: the client needs security.protocol=SASL_PLAINTEXT or SASL_SSL`,
        )
      case 'exchange':
        return this.#authenticate(frame, state)
      case 'checking':
        return this.#refuse('A request was sent in the middle of authentication')
      case 'closed':
        return closed
    }
  }

  #handshake(frame: Buffer): RequestResult | Promise<RequestResult> {
    const request = decode(apis.SaslHandshake, saslHandshake.versions, frame)
    if (request === undefined) return this.#refuse('SaslHandshake is malformed')
    const asked = request.body.mechanism
    const offered = this.#authenticator.mechanisms
    const mechanisms = offered.map(({ name }) => name)
    const mechanism = offered.find(({ name }) => name === asked)
    if (mechanism === undefined) {
      const farewell = request.respond({ errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms })
      this.#refuse(`The client requested mechanism ${asked.slice(0, 20)}; the listener offers ${mechanisms.join(', ')}`)
      return this.#closeAfterDelay(farewell)
    }
    if (this.#user !== undefined) this.#deadline = this.#startDeadline()
    this.#mechanism ??= mechanism
    const message = `SASL mechanism '${asked}' requested by client is not supported for re-authentication of mechanism '${this.#mechanism.name}'`
    const step = mechanism === this.#mechanism ? mechanism.firstStep : () => refusalWith(message)
    this.#state = { name: 'exchange', step, hasBareFrames: request.version === 0 }
    return { chunks: request.respond({ errorCode: ErrorCode.NONE, mechanisms }) }
  }

  #authenticate(frame: Buffer, exchange: Exchange): RequestResult | Promise<RequestResult> {
    if (exchange.hasBareFrames) return this.#check(frame, exchange, bareFrame)
    const request = decode(apis.SaslAuthenticate, saslAuthenticate.versions, frame)
    if (request === undefined) return this.#refuse('A valid SaslAuthenticate must follow SaslHandshake')
    return this.#check(request.body.authBytes, exchange, request.respond)
  }

  async #check(message: Buffer, exchange: Exchange, respond: Respond): Promise<RequestResult> {
    const checking: State = { name: 'checking' }
    this.#state = checking
    const outcome = await this.#outcomeOf(exchange.step, message)
    if (this.#state !== checking) return closed
    switch (outcome.kind) {
      case 'challenge':
        this.#state = { ...exchange, step: outcome.next }
        return { chunks: respond({ ...noError, authBytes: outcome.reply }) }
      case 'accepted':
        return { chunks: respond({ ...noError, authBytes: outcome.reply, sessionLifetimeMs: this.#open(outcome) }) }
      case 'refused':
        return await this.#respondWithRefusal(outcome, respond)
    }
  }

  async #outcomeOf(step: LoginStep, message: Buffer): Promise<LoginOutcome> {
    try {
      const outcome = await step(message)
      if (outcome.kind !== 'accepted' || outcome.user === (this.#user ?? outcome.user)) return outcome
      const change = `User.${this.#user}: User.${outcome.user}`
      return refusalWith(`Cannot change principals during re-authentication from ${change}`)
    } catch (error) {
      if (!(error instanceof SaslError)) throw error
      // Kafka explains a malformed message to the client only for PLAIN.
      return this.#mechanism?.name === 'PLAIN' ? refusalWith(error.message) : { kind: 'refused', reason: error.message }
    }
  }

  /** Returns the session's lifetime as clients get it: 0 is unlimited. */
  #open({ user, lifetimeMs = Number.POSITIVE_INFINITY }: { user: string; lifetimeMs?: number }): number {
    const { name: mechanism, maxSessionMs } = this.#mechanism!
    const sessionMs = Math.ceil(Math.min(lifetimeMs, maxSessionMs))
    const expires = Number.isSafeInteger(sessionMs)
    this.#deadline.cancel()
    this.#state = { name: 'open' }
    this.#user = user
    this.#expiresMs = expires ? this.#authenticator.time.clock.monotonic() + sessionMs : undefined
    this.#session.principal = { type: 'User', name: user }
    this.#authenticator.noteSuccess({ peer: this.#session.connection.peer, mechanism, user })
    this.#stopWatchingUser ??= this.#authenticator.sessions?.watch(user, mechanism, () => {
      this.#refuse('The user was deleted')
      // No request begins any more. A user who has deleted itself still gets that response.
      this.#deadline.cancel()
      this.#deadline = this.#authenticator.time.timers.set(lingerMs, () => this.#session.connection.destroy())
    })
    return expires ? sessionMs : 0
  }

  #respondWithRefusal(refusal: LoginRefusal, respond: Respond): Promise<RequestResult> {
    const phase = this.#user === undefined ? 'authentication' : 're-authentication'
    const errorMessage =
      refusal.message ??
      `Authentication failed during ${phase} due to invalid credentials with SASL mechanism ${this.#mechanism?.name}`
    this.#noteFailure(refusal.reason, refusal.user)
    this.#state = { name: 'closed' }
    const errorCode = ErrorCode.SASL_AUTHENTICATION_FAILED
    return this.#closeAfterDelay(respond({ errorCode, errorMessage, authBytes: Buffer.alloc(0) }))
  }

  /** The delay slows down clients that retry at once (KIP-306). */
  async #closeAfterDelay(farewell: readonly Uint8Array[]): Promise<RequestResult> {
    const { time, config } = this.#authenticator
    const { connection } = this.#session
    await pauseUnlessAborted(time.timers, config.failureDelayMs, connection.signal)
    if (farewell.length === 0 || connection.signal.aborted) return closed
    this.#deadline.cancel()
    this.#deadline = time.timers.set(lingerMs, () => connection.destroy())
    return { chunks: farewell }
  }

  #refuse(reason: string): CloseResult {
    this.#state = { name: 'closed' }
    this.#noteFailure(reason)
    return closed
  }

  #noteFailure(reason: string, user = this.#user): void {
    if (this.#isFailureNoted) return
    this.#isFailureNoted = true
    const address = this.#session.connection.remoteAddress
    this.#authenticator.noteFailure({ address, mechanism: this.#mechanism?.name, user, reason })
  }

  #startDeadline(): Timer {
    return this.#authenticator.time.timers.set(loginTimeoutMs, () => {
      this.#refuse(`The client did not log in within ${loginTimeoutMs} ms`)
      this.#session.connection.destroy()
    })
  }
}

function refusalWith(message: string): LoginRefusal {
  return { kind: 'refused', reason: message, message }
}

/** A bare frame cannot carry an error. The client only sees the connection close. */
function bareFrame({ errorCode, authBytes }: AuthenticateBody): Uint8Array[] {
  if (errorCode !== ErrorCode.NONE) return []
  const length = Buffer.alloc(4)
  length.writeInt32BE(authBytes.length)
  return [Buffer.concat([length, authBytes])]
}

/** Returns undefined unless the frame is a valid request of `api`. */
function decode<Request extends ApiMessage, Response extends ApiMessage>(
  api: Api<Request, Response>,
  { min, max }: ServedApi['versions'],
  frame: Buffer,
) {
  if (frame.length < 8 || frame.readInt16BE(0) !== api.key) return undefined
  const version = frame.readInt16BE(2)
  if (version < min || version > max) return undefined
  try {
    const reader = new Reader(frame)
    const { correlationId } = readRequestHeader(reader)
    const respond = (body: MessageInput<Response>) => encodeResponse(api.response, version, correlationId, body)
    return { version, body: decodeMessage(api.request, version, reader) as MessageType<Request>, respond }
  } catch (error) {
    if (error instanceof MalformedRequestError) return undefined
    throw error
  }
}
