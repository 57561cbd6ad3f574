import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'

const mebibyte = 1024 * 1024
/** From this size of the old generation on, a full collection takes a large part of a second. */
const largeHeapBytes = 128 * mebibyte
/** A semi-space doubles, so it ends at 16 MiB. V8 would go on to 64, which takes 100 MB more and is no faster. */
const grownSemiSpaceBytes = 12 * mebibyte

/**
 * Sets up V8's garbage collector for a process that runs only a node, or a command that reads much.
 *
 * By default V8 may use half of a large machine's memory and leaves garbage for minutes: a busy node grew past 1 GB with
 * 100 MB in use. Here a concurrent collection starts when the old generation has grown by a twentieth, or at first by a
 * tenth of V8's initial limit. A large heap may grow by a quarter, or a failover of many partitions would consist
 * mostly of collections. A V8 that lacks a flag warns on the standard error and continues.
 */
export function tuneCollector(dataThreadCount: number): void {
  setFlagsFromString('--heap-growing-percent=50')
  setFlagsFromString('--incremental-marking-soft-trigger=10')
  // After one stall V8 would take a request's objects for long-lived, and allocate them in the old generation for good.
  setFlagsFromString('--no-allocation-site-pretenuring')
  // Above 80 % of the heap, V8 would end the process after four collections in quick succession. A load that fills the
  // memory budget causes just that, and the budget stops it before the heap is full.
  setFlagsFromString('--no-detect-ineffective-gcs-near-heap-limit')
  // Flags apply to all threads, and the young generations of data threads must still grow.
  const mayLimit = dataThreadCount === 1 && mayLimitYoungGeneration()
  let isLimited = false
  const observer = new PerformanceObserver(() => {
    const { oldBytes, semiSpaceBytes } = heapSizes()
    const isLarge = oldBytes >= largeHeapBytes
    // V8 reads its maximum only at the start, so the growth is switched off instead. An idle semi-space shrinks again.
    if (isLimited !== (mayLimit && !isLarge && semiSpaceBytes >= grownSemiSpaceBytes)) {
      isLimited = !isLimited
      setFlagsFromString(`--semi-space-growth-factor=${isLimited ? 1 : 2}`)
    }
    if (!isLarge) return
    observer.disconnect()
    setFlagsFromString('--incremental-marking-soft-trigger=50')
  })
  observer.observe({ type: 'gc' })
}

/** A growth factor of 1 is tested only with the V8 of Node 26. A size that the user has chosen stays. */
function mayLimitYoungGeneration(): boolean {
  const options = [...process.execArgv, process.env.NODE_OPTIONS].join(' ')
  return process.versions.v8.startsWith('14.6.') && !/--[\w-]*semi[-_]space/.test(options)
}

function heapSizes(): { readonly oldBytes: number; readonly semiSpaceBytes: number } {
  const spaces = getHeapSpaceStatistics()
  const old = spaces.find(({ space_name }) => space_name === 'old_space')
  const young = spaces.find(({ space_name }) => space_name === 'new_space')
  return {
    oldBytes: old?.space_used_size ?? 0,
    semiSpaceBytes: young === undefined ? 0 : young.space_used_size + young.space_available_size,
  }
}
