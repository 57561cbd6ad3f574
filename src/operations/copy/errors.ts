import {
  ClusterUnreachableError,
  isConnectionError,
  RequestRefusedError,
  UnknownTopicError,
} from '../../client/engine/index.ts'
import { RookeryError } from '../../foundation/base/index.ts'
import { ObjectStoreError } from '../../foundation/platform/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'

/** A mirror cannot do what was asked. The message names the cause and the way out. */
export class MirrorError extends RookeryError {
  override readonly code = 'MIRROR_FAILED'
}

/** True for a failure that a long-running copy waits out. A missing topic is one: the next look at the topics decides. */
export function isTransient(error: unknown): boolean {
  if (error instanceof ObjectStoreError) return error.retriable
  if (error instanceof RequestRefusedError) return error.retriable || error.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE
  return isConnectionError(error) || error instanceof ClusterUnreachableError || error instanceof UnknownTopicError
}
