import { ZooKeeperError, type ZooKeeperFailure } from './client/session.ts'

export function failedWith(error: unknown, ...reasons: readonly ZooKeeperFailure[]): error is ZooKeeperError {
  return error instanceof ZooKeeperError && reasons.includes(error.reason)
}

/** Repeats `work` after each lost connection. It needs no pause, because requests wait for the next connection. */
export async function acrossReconnects<T>(work: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await work()
    } catch (error) {
      if (!failedWith(error, 'connection-loss')) throw error
    }
  }
}

/**
 * Returns a trigger for `pass`, which reads znodes and acts on them. Passes never overlap, and any number of triggers
 * during one cause one more. The trigger is meant to be the watcher of those znodes.
 */
export function serialized(pass: () => Promise<void>, onError: (error: unknown) => void): () => void {
  let isRunning = false
  let isDue = false
  const run = async () => {
    isRunning = true
    while (isDue) {
      isDue = false
      await acrossReconnects(pass).catch(onError)
    }
    isRunning = false
  }
  return () => {
    isDue = true
    if (!isRunning) void run()
  }
}
