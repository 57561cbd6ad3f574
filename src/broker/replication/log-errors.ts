/** The meaning of a log's exceptions, for clients and for the leader. */
import { DamagedSegmentError, RemoteStorageError, StorageError } from '../../storage/log/index.ts'
import type { ReplicaRefused } from './service.ts'

/** Undefined for a bug. Clients retry a storage error silently, so damage gets another error. */
export function refusalOfLogError(error: unknown): ReplicaRefused | undefined {
  if (!(error instanceof StorageError || error instanceof RemoteStorageError)) return undefined
  const isDamage = error instanceof RemoteStorageError ? error.isDamage : error instanceof DamagedSegmentError
  return { ok: false, reason: isDamage ? 'corrupt-message' : 'storage-error', message: error.message }
}

/** A damaged range is no fault of the leader, however long its patch takes. */
export function isDiskFault(error: unknown): error is StorageError {
  return error instanceof StorageError && ![error, error.cause].some((each) => each instanceof DamagedSegmentError)
}
