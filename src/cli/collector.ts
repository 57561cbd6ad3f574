import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'

/** From this size of the old generation on, a full collection takes a large part of a second. */
const largeHeapBytes = 128 * 1024 * 1024
const checkIntervalMs = 1000

/**
 * Sets up V8's garbage collector for a process that runs only a node.
 *
 * By default V8 may use half of a large machine's memory and leaves garbage for minutes: a busy node grew past 1 GB with
 * 100 MB in use. Here a concurrent collection starts when the old generation has grown by a twentieth, or at first by a
 * tenth of V8's initial limit. A large heap may grow by a quarter, or a failover of many partitions would consist
 * mostly of collections. A V8 that lacks a flag warns on the standard error and continues.
 */
export function tuneCollector(): void {
  setFlagsFromString('--heap-growing-percent=50')
  setFlagsFromString('--incremental-marking-soft-trigger=10')
  const timer = setInterval(() => {
    const old = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')
    if ((old?.space_used_size ?? 0) < largeHeapBytes) return
    clearInterval(timer)
    setFlagsFromString('--incremental-marking-soft-trigger=50')
  }, checkIntervalMs).unref()
}
