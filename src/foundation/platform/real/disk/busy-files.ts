/**
 * On Windows a virus scanner or an indexer opens each new file for a moment. Meanwhile it can't be renamed, replaced or
 * removed, and neither can a directory above it be renamed. Such a call has changed nothing, so it is repeated.
 */
import { FileError, systemCodeOf } from '../../errors.ts'
import { nativeTimers, sleep } from '../native-timers.ts'

const busyTimeoutMs = 5000
/** Below the time after which a node counts as silent, because the event loop stands still. */
const blockingBusyTimeoutMs = 500
const againMs = 20

/** Other systems give these codes for lasting causes, such as a mount point or an immutable file. */
export function isBusy(error: unknown): boolean {
  const code = error instanceof FileError ? error.systemCode : systemCodeOf(error)
  return process.platform === 'win32' && (code === 'EBUSY' || code === 'EPERM' || code === 'EACCES')
}

/** Repeats `call` while its error passes `isTransient`, for a few seconds. */
export async function retryingWhileBusy<T>(call: () => Promise<T>, isTransient = isBusy): Promise<T> {
  const deadlineMs = nativeTimers.monotonicMs() + busyTimeoutMs
  for (;;) {
    try {
      return await call()
    } catch (error) {
      if (!isTransient(error) || nativeTimers.monotonicMs() >= deadlineMs) throw error
      await sleep(againMs)
    }
  }
}

export function retryingWhileBusySync<T>(call: () => T): T {
  for (let waitedMs = 0; ; waitedMs += againMs) {
    try {
      return call()
    } catch (error) {
      if (!isBusy(error) || waitedMs >= blockingBusyTimeoutMs) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, againMs)
    }
  }
}
