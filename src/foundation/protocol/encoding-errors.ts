import { RookeryError } from '../base/index.ts'

/** The bytes are not a valid message of the stated version. The connection they came over is closed. */
export class MalformedRequestError extends RookeryError {
  override readonly code = 'MALFORMED_REQUEST'
}

/** A value was set that this version of the message cannot carry, and that may not be dropped silently. */
export class UnsupportedFieldError extends RookeryError {
  override readonly code = 'FIELD_UNSUPPORTED'
  /** Message and field, `FetchRequest.topics.topicId`. */
  readonly field: string
  readonly version: number

  constructor(field: string, version: number) {
    super(`${field} has a value that version ${version} cannot carry`)
    this.field = field
    this.version = version
  }
}

/** A response would be larger than its limit. */
export class MessageTooLargeError extends RookeryError {
  override readonly code = 'MESSAGE_TOO_LARGE'

  /** `limit` says where the number comes from. */
  constructor(maxBytes: number, limit = 'queued.max.request.bytes') {
    super(`The response would take more than ${maxBytes} bytes (${limit}): ask for less at once`)
  }
}

/** A record batch whose contents don't match its header or codec. */
export class CorruptBatchError extends RookeryError {
  override readonly code = 'CORRUPT_BATCH'
}

/** A batch whose bytes its codec doesn't understand. */
export class UndecodableBatchError extends CorruptBatchError {}

/** A batch that unpacks to more than it may: refused before or while it is unpacked. */
export class BatchTooLargeError extends RookeryError {
  override readonly code = 'BATCH_TOO_LARGE'
  readonly maxBytes: number

  constructor(maxBytes: number) {
    super(`Record batch decompresses to more than ${maxBytes} bytes`)
    this.maxBytes = maxBytes
  }
}

/** This process cannot run a codec. The batch that needs it is not damaged. */
export class MissingCodecError extends RookeryError {
  override readonly code = 'CODEC_MISSING'
  readonly codec: string
  readonly reason: string

  constructor(codec: string, reason: string, cause?: unknown) {
    super(`The codec ${codec} is not available: ${reason}`, cause === undefined ? {} : { cause })
    this.codec = codec
    this.reason = reason
  }
}

/** True for each reason for which this process cannot read the records of a batch. */
export function isUnreadableBatch(error: unknown): boolean {
  return error instanceof CorruptBatchError || error instanceof BatchTooLargeError || error instanceof MissingCodecError
}
