import type { X509Certificate } from 'node:crypto'
import type { LoopClient } from './scheduling/loop-client.ts'

/** Answers requests. The network carries bytes and knows no API. */
export interface RequestHandler {
  /** Called once for each accepted connection, after its TLS handshake. */
  open(connection: ConnectionFacts): Conversation
  /**
   * True: a request of this API may begin while others of which the same is true are unanswered. All other requests
   * of a connection begin when every earlier one was answered, as in Kafka: a client may count on it.
   */
  mayOverlap(apiKey: number): boolean
  /** True: answers of this API are small whatever is asked, so they may be given when there is no memory for others. */
  isBrief(apiKey: number): boolean
  /** True: a request of this API runs even if its client has closed the connection. False for reads and joins. */
  isChange(apiKey: number): boolean
}

/** The handler's side of one connection. */
export interface Conversation {
  /**
   * `frame` is one whole request without its length. It is valid until the response is given. Bad input is answered with
   * `close`; an exception also closes the connection.
   */
  handle(frame: Buffer): RequestResult | Promise<RequestResult>
  /** The frame limit until the connection has logged in; undefined afterwards. Called before each frame. */
  maxRequestBytes?(): number | undefined
  /** Called once, when the connection has closed. */
  close?(): void
}

/** The reason of `ConnectionFacts.signal` if the client has closed or reset the connection, and the broker had not begun to. */
export const closedByClient = 'The client has closed the connection'

/** A connection as its handler sees it. */
export interface ConnectionFacts {
  /** `127.0.0.1:53412`, for logs. */
  readonly peer: string
  readonly remoteAddress: string
  /** The address that the client dialled. */
  readonly localAddress: string
  readonly localPort: number
  /** Name of the listener that accepted it: 'PLAINTEXT'. */
  readonly listenerName: string
  /** The time (monotonic, on this thread's clock) at which it was accepted. */
  readonly openedMs: number
  /** The client's verified certificate, if it showed one. */
  readonly peerCertificate?: X509Certificate | undefined
  /** The client is this node's own console, connected in memory. It needs no login and no permissions. */
  readonly isInProcess?: boolean
  /** Aborted when the connection closes or the server stops. Any wait for this client must then end. */
  readonly signal: AbortSignal
  /** The connection's share of the event loop. A request begins in a turn, and long work takes further turns. */
  readonly loop: LoopClient
  /** True until the connection has logged in, if it has to. */
  readonly awaitsLogin?: boolean
  /**
   * Reserves up to `maxBytes` for a response of adjustable size, so that concurrent reads stay within the broker's
   * limit. Give the loan back if the data is dropped, or in the same turn as the response, whose real size then counts.
   */
  lendResponseBytes(maxBytes: number): ResponseLoan
  /**
   * A request that slept calls this before it borrows again, because thousands may wake at once. It waits for a turn,
   * then for room. Undefined: it has both now. The wait for room ends when `signal` aborts. Only for requests that do not overlap.
   */
  waitForResponseMemory(): Promise<void> | undefined
  /** Also reports the times of the latest request under `kind`, which must be one of a few fixed names. */
  classifyRequest?(kind: string): void
  /**
   * The requests under way are a follower's, and may wait long. Their memory stops counting, or the appends that wait
   * for the follower could keep its acknowledgements out.
   */
  noteFollowerRequest?(): void
  /**
   * Calls `listener` when a later request waits behind the one under way, and at once if one does already. It replaces the
   * previous listener. A connection whose requests come from another thread cannot tell.
   */
  onNextRequest?(listener: (() => void) | undefined): void
  /** Closes the connection at once. No further request begins. */
  destroy(): void
}

export interface ResponseLoan {
  /** The size limit of the response; 1 or more. */
  readonly bytes: number
  /** To be called once. */
  giveBack(): void
}

export type RequestResult =
  /** Goes out as it is, length and header included, when all earlier requests of the connection were answered. */
  | {
      readonly chunks: readonly Uint8Array[]
      /** Runs once the chunks are written or never will be. */
      readonly release?: () => void
      /** The response leaves at once, but no further request is read or begun for this long (KIP-219). */
      readonly muteMs?: number
    }
  /** The request has no response (Produce with acks=0). */
  | 'none'
  /** The connection closes after the responses to earlier requests, with one log line. */
  | CloseResult

export interface CloseResult {
  readonly close: string
  /** The client will reconnect and be refused again, so the line is logged only now and then. */
  readonly repeats?: boolean
  /** More for the log line: api key, version, client id. */
  readonly details?: Readonly<Record<string, unknown>>
  /** The exception, if the cause is a bug in the broker. */
  readonly error?: unknown
  /** Sent as it is before the connection closes. */
  readonly farewell?: Uint8Array
  /** The handler has logged the reason itself. */
  readonly isLogged?: boolean
}
