import { ClientError, RookeryError } from '../../foundation/base/index.ts'
import { errorName } from '../../foundation/protocol/index.ts'
import { advisedErrorText, RequestRefusedError } from './errors.ts'
import { SecurityError } from './security-errors.ts'

export { ClientError }

/** `cause`: the reason of the signal that has closed the client, or the error with which closing has ended a call. */
export function closedError(cause?: unknown): ClientError {
  return new ClientError('CLIENT_CLOSED', 'The client is closed', cause === undefined ? {} : { cause })
}

/** Converts an error for the users of `rookery/client`. Any other exception is returned as it is. */
export function clientErrorOf(error: unknown, mayBeStored?: boolean): unknown {
  if (!(error instanceof RookeryError)) return error
  const isConverted = error instanceof ClientError
  if (isConverted && (mayBeStored === undefined || mayBeStored === error.mayBeStored)) return error
  const { code, message } = describeForPrograms(error)
  return new ClientError(code, message, { cause: isConverted ? error.cause : error, mayBeStored })
}

/** The broker's refusal, also if it was converted. */
export function refusalOf(error: unknown): RequestRefusedError | undefined {
  const thrown = error instanceof ClientError ? error.cause : error
  return thrown instanceof RequestRefusedError ? thrown : undefined
}

const securityAdvice: Readonly<Record<SecurityError['step'], string>> = {
  tls: 'Check the option tls: it must be set if the listener has TLS, and only then',
  certificate: "Check the option tls: ca must hold the broker's authority, and a client certificate needs cert and key",
  login: 'Check the option sasl',
}

/** The code and message of an error, with advice that names a program's options. */
export function describeForPrograms(error: RookeryError): { readonly code: string; readonly message: string } {
  const code = error instanceof RequestRefusedError ? errorName(error.errorCode) : error.code
  const message =
    error instanceof SecurityError && error.advice.includes('--command-config')
      ? `${error.reason}. ${securityAdvice[error.step]}`
      : advisedErrorText(error, { address: 'bootstrapServers', security: 'the options tls and sasl' })
  return { code, message }
}
