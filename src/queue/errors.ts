import { RookeryError } from '../base/index.ts'
import { connectionFaultText, RequestRefusedError, SecurityError } from '../client/index.ts'
import { errorName } from '../protocol/index.ts'

/** A problem of a queue or a worker, as opposed to an exception of a handler. */
export class QueueError extends RookeryError {
  /** `CONFIG_INVALID`, `LOCK_LOST` and the like, or the name of the broker's error: `GROUP_AUTHORIZATION_FAILED`. */
  readonly code: string

  constructor(code: string, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

const securityAdvice: Readonly<Record<SecurityError['step'], string>> = {
  tls: 'Check the option tls: it must be set if the listener has TLS, and only then',
  certificate: "Check the option tls: ca must hold the broker's authority, and a client certificate needs cert and key",
  login: 'Check the option sasl',
}

/** The client's advice names options of the command line. This names those of `work`. A bug is returned as it is. */
export function queueErrorOf(error: unknown): unknown {
  if (error instanceof QueueError || !(error instanceof RookeryError)) return error
  const code = error instanceof RequestRefusedError ? errorName(error.errorCode) : error.code
  const message =
    error instanceof SecurityError && error.advice.includes('--command-config')
      ? `${error.reason}. ${securityAdvice[error.step]}`
      : connectionFaultText(error)
          .replaceAll('--bootstrap-server (-b)', 'bootstrapServers')
          .replaceAll('--command-config', 'the options tls and sasl')
  return new QueueError(code, message, { cause: error })
}
