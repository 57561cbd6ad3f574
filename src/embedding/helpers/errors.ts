import { RookeryError } from '../../foundation/base/index.ts'

/** A test helper failed: a wait timed out, or its subject is missing or unreadable. The message gives the actual state. */
export class ObservationError extends RookeryError {
  readonly code: 'WAIT_TIMED_OUT' | 'UNKNOWN_TOPIC' | 'UNREADABLE' | 'NOT_WRITTEN' | 'BROKER_ENDED' | 'INVALID_ARGUMENT'

  constructor(code: ObservationError['code'], message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

/** Items that a message lists. */
const maxListed = 20

export function listed(texts: readonly string[], separator = ', '): string {
  const left = texts.length - maxListed
  return texts.slice(0, maxListed).join(separator) + (left > 0 ? `${separator}and ${left} more` : '')
}
