import type { LogFields, Logger } from '../../../foundation/telemetry/index.ts'
import { receivedError, type SentError, sentError } from './sent-error.ts'

export interface SentLogLine {
  readonly level: 'debug' | 'info' | 'warn' | 'error'
  readonly fields: LogFields
  /** Those of the fields that are errors. */
  readonly errors: Readonly<Record<string, SentError>>
  readonly message: string
}

/** Forwards log lines to the node's logger, which filters them by level. */
export class PostedLogger implements Logger {
  readonly #post: (line: SentLogLine) => void
  readonly #bindings: LogFields

  constructor(post: (line: SentLogLine) => void, bindings: LogFields) {
    this.#post = post
    this.#bindings = bindings
  }

  child(fields: LogFields): Logger {
    return new PostedLogger(this.#post, { ...this.#bindings, ...fields })
  }

  debug(fields: LogFields, message: string): void {
    this.#write('debug', fields, message)
  }

  info(fields: LogFields, message: string): void {
    this.#write('info', fields, message)
  }

  warn(fields: LogFields, message: string): void {
    this.#write('warn', fields, message)
  }

  error(fields: LogFields, message: string): void {
    this.#write('error', fields, message)
  }

  #write(level: SentLogLine['level'], fields: LogFields, message: string): void {
    const all = Object.entries({ ...this.#bindings, ...fields })
    const errors = all.flatMap(([key, value]) => (value instanceof Error ? [[key, sentError(value)] as const] : []))
    const others = all.filter(([, value]) => !(value instanceof Error))
    this.#post({ level, fields: Object.fromEntries(others), errors: Object.fromEntries(errors), message })
  }
}

/** Writes a line of a `PostedLogger`. */
export function writeSentLine(logger: Logger, { level, fields, errors, message }: SentLogLine): void {
  const received = Object.entries(errors).map(([key, error]) => [key, receivedError(error)] as const)
  logger[level]({ ...fields, ...Object.fromEntries(received) }, message)
}
