import { RookeryError } from '../base/index.ts'

/** A frame's length is out of range: the peer doesn't speak this protocol, or asks for more than is allowed. */
export class FrameError extends RookeryError {
  readonly code = 'FRAME_INVALID'
  /** As received. */
  readonly length: number

  constructor(length: number, maxFrameBytes: number) {
    super(`Frame length ${length} is not between 0 and socket.request.max.bytes=${maxFrameBytes}`)
    this.length = length
  }
}

/** An outbound request got no response: the connection failed or closed, the time was up, or the response made no sense. */
export class KafkaClientError extends RookeryError {
  readonly code = 'KAFKA_CLIENT_FAILED'
  /** The connection was closed because a request's time was up. */
  readonly isTimeout: boolean

  constructor(message: string, options?: { cause?: unknown; isTimeout?: boolean }) {
    super(message, options)
    this.isTimeout = options?.isTimeout === true
  }
}

/** An outbound connection could not log in. */
export class LoginError extends RookeryError {
  readonly code = 'LOGIN_FAILED'
  /**
   * 'credentials': user, password or token was refused. 'mechanism': the listener offers other mechanisms. 'no-sasl': the
   * listener takes no logins. 'no-token': the token could not be obtained.
   */
  readonly reason: 'credentials' | 'mechanism' | 'no-sasl' | 'no-token'

  constructor(reason: LoginError['reason'], message: string) {
    super(message)
    this.reason = reason
  }
}

/** Ends a read whose client has gone. */
export class ConnectionClosedError extends RookeryError {
  override readonly code = 'CONNECTION_CLOSED'

  constructor() {
    super('The connection closed before the response was ready')
  }
}
