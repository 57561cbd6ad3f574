import { RookeryError } from '../base/index.ts'

type Reason = 'invalid-schema' | 'invalid-data' | 'limit-exceeded'

/** Ends a task whose input is bad. It never leaves this directory: `tasks.ts` turns it into a result. */
export class RefusalError extends RookeryError {
  override readonly code = 'SCHEMA_REFUSED'
  readonly reason: Reason

  constructor(reason: Reason, message: string) {
    super(message)
    this.reason = reason
  }
}

export function invalidSchema(message: string): RefusalError {
  return new RefusalError('invalid-schema', message)
}

export function invalidData(message: string): RefusalError {
  return new RefusalError('invalid-data', message)
}

export function limitExceeded(message: string): RefusalError {
  return new RefusalError('limit-exceeded', message)
}

/** Runs `read`, and names the reference in the message of a refusal. */
export function inReference<T>(name: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof RefusalError)) throw error
    throw new RefusalError(error.reason, `In the reference ${shown(name)}: ${error.message}`)
  }
}

/** A JSON value for a message, cut if it is long. */
export function shown(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing'
  return text.length > 80 ? `${text.slice(0, 77)}...` : text
}

export function refuseFlaw(message: string): void {
  throw invalidSchema(message)
}
