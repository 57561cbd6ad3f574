import { type QueueErrorCode, RookeryError } from '../../foundation/base/index.ts'
import { describeForPrograms } from '../engine/index.ts'

/** A problem of a queue or a worker, as opposed to an exception of a handler. */
export class QueueError extends RookeryError {
  /** `CONFIG_INVALID`, `LOCK_LOST` and the like, or the name of the broker's error: `GROUP_AUTHORIZATION_FAILED`. */
  readonly code: QueueErrorCode

  constructor(code: QueueErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

/** Converts an error of the client. A bug is returned as it is. */
export function queueErrorOf(error: unknown): unknown {
  if (error instanceof QueueError || !(error instanceof RookeryError)) return error
  const { code, message } = describeForPrograms(error)
  return new QueueError(code, message, { cause: error })
}
