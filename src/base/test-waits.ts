/**
 * Tells the workers of `rookery/queue` that a test in their thread waits for a result. A worker cannot tell a test's jobs
 * that always fail from an outage, and its default slowdown would stretch a test of 50 such jobs to a minute.
 */
let waitCount = 0

export function isTestWaiting(): boolean {
  return waitCount > 0
}

export async function asTestWait<T>(wait: () => Promise<T>): Promise<T> {
  waitCount++
  try {
    return await wait()
  } finally {
    waitCount--
  }
}
