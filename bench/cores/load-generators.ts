import { type ClockListener, type Counted, Load, type LoadJob, type LoadTotals } from '../load.ts'
import { LoadProcess } from '../processes.ts'
import type { RunnableLoad } from '../throughput/workloads.ts'

/** Divides the connections of a produce load among processes. A single generator runs in this process. */
export class LoadGenerators implements Disposable {
  readonly #processes: readonly LoadProcess[]

  constructor(count: number) {
    this.#processes = count === 1 ? [] : Array.from({ length: count }, () => new LoadProcess())
  }

  loadOf(job: LoadJob): RunnableLoad {
    return this.#processes.length === 0 ? new Load(job) : { run: (listener) => this.#run(job, listener) }
  }

  [Symbol.dispose](): void {
    for (const child of this.#processes) child[Symbol.dispose]()
  }

  async #run(job: LoadJob, listener: ClockListener | undefined): Promise<LoadTotals> {
    const produce = job.produce!
    const count = this.#processes.length
    // The first process gives the clock. All begin within the lead-in, and measure for equally long.
    const ignored = { onStart: () => undefined, onStop: () => undefined }
    const runs = this.#processes.map((child, i) => {
      const connections = Math.ceil((produce.connections - i) / count)
      return child.run({ ...job, produce: { ...produce, connections } }, (i === 0 && listener) || ignored)
    })
    return sumOfTotals(await Promise.all(runs))
  }
}

/** Adds up loads that ran at the same time. Counts are scaled to the duration of the first; latencies are the worst. */
export function sumOfTotals(parts: readonly LoadTotals[]): LoadTotals {
  const { seconds } = parts[0]!.measured
  const sum = (read: (part: LoadTotals) => number) => parts.reduce((total, part) => total + read(part), 0)
  const scaled = (read: (measured: LoadTotals['measured']) => number) =>
    sum(({ measured }) => (read(measured) * seconds) / measured.seconds)
  const counted = (name: 'produced' | 'fetched'): Counted => ({
    bytes: scaled((measured) => measured[name].bytes),
    records: scaled((measured) => measured[name].records),
  })
  const worst = (name: 'p50' | 'p99' | 'max') => Math.max(...parts.map(({ measured }) => measured.latencyMs[name]))
  return {
    measured: {
      seconds,
      produced: counted('produced'),
      fetched: counted('fetched'),
      requests: scaled(({ requests }) => requests),
      latencyMs: { p50: worst('p50'), p99: worst('p99'), max: worst('max') },
    },
    acknowledged: parts[0]!.acknowledged.map((_, partition) => sum(({ acknowledged }) => acknowledged[partition]!)),
    fetchedRecords: sum(({ fetchedRecords }) => fetchedRecords),
  }
}
