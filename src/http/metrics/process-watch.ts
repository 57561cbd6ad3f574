import { readdir, readFile } from 'node:fs/promises'
import { constants, PerformanceObserver, performance } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import type { Platform, Timer } from '../../foundation/platform/index.ts'
import { Metrics, type MetricValues, measureLoopDelay } from '../../foundation/telemetry/index.ts'

const collectionKinds: ReadonlyMap<number, string> = new Map([
  [constants.NODE_PERFORMANCE_GC_MINOR, 'minor'],
  [constants.NODE_PERFORMANCE_GC_MAJOR, 'major'],
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL, 'incremental'],
  [constants.NODE_PERFORMANCE_GC_WEAKCB, 'weakcb'],
])

/** Measures the process, and the heap and event loop of the broker's thread. */
export class ProcessWatch {
  readonly #platform: Platform
  readonly #metrics = new Metrics()
  readonly #collections: PerformanceObserver
  #maxOpenFiles: number | undefined
  readonly #delayTimer: Timer

  constructor(platform: Platform) {
    this.#platform = platform
    const pausesUs = new Map(
      [...collectionKinds].map(([id, kind]) => [id, this.#metrics.histogram(`gc-us,kind=${kind}`)]),
    )
    this.#collections = new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) {
        const { detail } = entry as unknown as { readonly detail: { readonly kind: number } }
        pausesUs.get(detail.kind)?.record(entry.duration * 1000)
      }
    })
    this.#collections.observe({ entryTypes: ['gc'] })
    this.#delayTimer = measureLoopDelay(platform, this.#metrics)
  }

  /** Values that come from Linux's /proc are missing on other systems. */
  async valuesInFiles(): Promise<MetricValues> {
    this.#maxOpenFiles ??= await this.#platform.files.maxOpen()
    const status = await readFile('/proc/self/status', 'utf8').catch(() => '')
    const io = await readFile('/proc/self/io', 'utf8').catch(() => '')
    const descriptors = await readdir('/proc/self/fd').catch(() => undefined)
    const values = new Map<string, number>([['max-fds', this.#maxOpenFiles]])
    // The listing includes the descriptor that reads it.
    if (descriptors !== undefined) values.set('open-fds', descriptors.length - 1)
    for (const [, name, value] of `${status}\n${io}`.matchAll(/^(Threads|read_bytes|write_bytes):\s+(\d+)$/gm)) {
      values.set(name!, Number(value))
    }
    return values
  }

  /** The values that need no file, so that a stuck disk cannot hold them up. */
  valuesInMemory(): MetricValues {
    const { user, system } = process.cpuUsage()
    const heap = getHeapStatistics()
    const values = {
      'cpu-us': user + system,
      'cpu-user-us': user,
      'cpu-system-us': system,
      'start-seconds': performance.timeOrigin / 1000,
      'resident-bytes': process.memoryUsage.rss(),
      'heap-used-bytes': heap.used_heap_size,
      'heap-total-bytes': heap.total_heap_size,
      'heap-limit-bytes': heap.heap_size_limit,
      'external-bytes': heap.external_memory,
      'loop-busy-ms': performance.eventLoopUtilization().active,
    }
    return new Map([...this.#metrics.values(), ...Object.entries(values)])
  }

  stop(): void {
    this.#delayTimer.cancel()
    this.#collections.disconnect()
  }
}
