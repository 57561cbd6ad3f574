/**
 * Makes this thread `factor` times slower until it is disposed of. After each piece of work the event loop is blocked for the
 * rest of the time that a slow processor would have needed. The block takes no processor time from other tests.
 */
export function slowProcessor(factor: number): Disposable {
  const cell = new Int32Array(new SharedArrayBuffer(4))
  let since = performance.eventLoopUtilization()
  const timer = setInterval(() => {
    Atomics.wait(cell, 0, 0, (factor - 1) * performance.eventLoopUtilization(since).active)
    since = performance.eventLoopUtilization()
  }, 1)
  return { [Symbol.dispose]: () => clearInterval(timer) }
}
