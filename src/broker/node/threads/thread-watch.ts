import type { Timers } from '../../../foundation/platform/index.ts'
import type { RecoveryProgress } from '../../../storage/log/index.ts'
import type { ReplicaView } from '../../replication/index.ts'
import { ReplicaStats, shardedView } from '../../replication/sharded/index.ts'
import type { LoopReport } from '../load/load-watch.ts'
import type { Loop } from './loop.ts'
import type { ThreadReport } from './node-threads.ts'
import { Polled } from './polled.ts'
import type { DataThreadCalls, LoopCalls } from './thread-calls.ts'

/** A scrape waits this long for a data thread, as it does for the control thread. */
const maxScrapeWaitMs = 1500

/** The first thread's view of the others, for metrics, the console and health checks. It is idle until it is asked. */
export class ThreadWatch {
  readonly #loop: Loop
  readonly #timers: Timers
  /** The threads from 1 on. */
  readonly #pings: readonly Polled<number>[]
  readonly #measurements: readonly Polled<ThreadReport['values']>[]
  readonly #loads: readonly Polled<LoopReport | undefined>[]
  /** By thread. */
  readonly #recoveries = new Map<number, RecoveryProgress>()

  constructor(loop: Loop, timers: Timers) {
    const others = loop.others<LoopCalls & DataThreadCalls>()
    this.#loop = loop
    this.#timers = timers
    this.#pings = others.map((other) => new Polled(timers, () => other.call('takeLongestSyncMs')))
    this.#measurements = others.map((other) => new Polled(timers, () => other.call('measure')))
    this.#loads = others.map((other) => new Polled(timers, () => other.call('reportLoad')))
  }

  /** Resolves with the threads that have not responded for `limitMs`. */
  async unresponsive(limitMs: number): Promise<number[]> {
    const responses = await Promise.all(this.#pings.map((ping) => ping.poll(limitMs)))
    return responses.flatMap((hasResponded, i) => (hasResponded ? [] : i + 1))
  }

  get longestSyncMs(): number {
    return Math.max(0, ...this.#pings.map(({ value }) => value ?? 0))
  }

  measure(): Promise<ThreadReport[]> {
    return Promise.all(
      this.#measurements.map(async (measurement, i) => {
        const isLate = !(await measurement.poll(maxScrapeWaitMs))
        return { thread: i + 1, isLate, values: measurement.value ?? new Map() }
      }),
    )
  }

  reportLoads(): Promise<(LoopReport | undefined)[]> {
    return Promise.all(this.#loads.map(async (load) => ((await load.poll(maxScrapeWaitMs)) ? load.value : undefined)))
  }

  /** The replicas of all threads. */
  viewWith(own: ReplicaView): ReplicaView {
    const others = this.#loop.channels.map((channel) => {
      if (channel === undefined) return undefined
      const polled = new Polled(this.#timers, async () => {
        const sent = await channel.as<DataThreadCalls>().call('replicaStats')
        return sent && new ReplicaStats(sent)
      })
      return {
        get value() {
          return polled.value
        },
        refresh: async () => void (await polled.poll(maxScrapeWaitMs)),
      }
    })
    return shardedView(own, this.#loop.threads, others)
  }

  onRecovery(thread: number, progress: RecoveryProgress): void {
    this.#recoveries.set(thread, progress)
  }

  /** The progress of all threads. */
  recoveryWith(own: RecoveryProgress): RecoveryProgress {
    return [...this.#recoveries.values()].reduce(
      (sum, each) => ({
        partitionsLeft: sum.partitionsLeft + each.partitionsLeft,
        segmentsLeft: sum.segmentsLeft + each.segmentsLeft,
      }),
      own,
    )
  }
}
