import type { FrameError } from './errors.ts'
import { foreignProtocol, httpRefusal } from './foreign-protocol.ts'
import type { CloseResult } from './request-handler.ts'

interface FrameContext {
  readonly isFirst: boolean
  /** Names the client setting that fits the listener. */
  readonly protocolAdvice: string
  /** Set while the smaller limit before the login applies. */
  readonly maxLoginBytes: number | undefined
}

/** Explains why a connection is closed after a frame with an invalid length. */
export function frameRefusal(error: FrameError, { isFirst, protocolAdvice, maxLoginBytes }: FrameContext): CloseResult {
  switch (isFirst ? foreignProtocol(error.length) : undefined) {
    case 'TLS':
      return { close: `A client speaks TLS on a plaintext port: ${protocolAdvice}`, repeats: true }
    case 'HTTP':
      return { close: 'HTTP on a Kafka listener', farewell: httpRefusal() }
    default:
      if (maxLoginBytes === undefined) return { close: error.message }
      return {
        close: `Frame length ${error.length} before the login is not between 0 and sasl.server.max.receive.size=${maxLoginBytes}`,
      }
  }
}
