import { DamagedSegmentError, RemoteStorageError, StorageError } from '../log/index.ts'
import type { ReplicaRefused } from './service.ts'

/** Maps an exception of a log to a client's error. Undefined for a bug, which must not pass as a disk fault. */
export function logRefusalOf(error: unknown): ReplicaRefused | undefined {
  if (!(error instanceof StorageError || error instanceof RemoteStorageError)) return undefined
  // Clients retry a storage error silently.
  const isDamage = error instanceof RemoteStorageError ? error.isDamage : error instanceof DamagedSegmentError
  return { ok: false, reason: isDamage ? 'corrupt-message' : 'storage-error', message: error.message }
}
