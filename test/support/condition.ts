/** Lets every promise that can go on do so, and the loop turn once. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/**
 * Waits until `isTrue` holds; throws with `what` when it doesn't within `timeoutMs`, which has to leave room for a machine that does
 * nothing for several seconds. Without `intervalMs` it looks less often the longer it waits: a look may be a login or a process.
 */
export async function until(
  isTrue: () => boolean | Promise<boolean>,
  what: string,
  timeoutMs = 60_000,
  intervalMs?: number,
): Promise<void> {
  const startMs = performance.now()
  while (!(await isTrue())) {
    const waitedMs = performance.now() - startMs
    if (waitedMs > timeoutMs) throw new Error(`Waited ${timeoutMs} ms in vain: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, intervalMs ?? Math.min(50, 5 + waitedMs / 20)))
  }
}
