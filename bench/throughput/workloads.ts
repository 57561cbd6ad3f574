import { type FetchLoad, Load, type LoadJob, type Measured, type ProduceLoad } from '../load/load.ts'
import { runLoad } from '../load/run-load.ts'
import { percentile } from '../report/numbers.ts'
import type { Figures } from '../report/rows.ts'
import { megabyte } from '../rig/machine.ts'
import type { Usage } from '../rig/meter.ts'
import { asGroupMember, commitOffsets } from './groups.ts'
import type { Side, Topic } from './side.ts'

/** One run on one side, as fast as the broker responds. */
export type Workload = (side: Side, seconds: number) => Promise<Figures>

/** Each run begins with this much unmeasured load, which fills the connections and the broker's queues. */
const leadInSeconds = 0.2

/** The defaults of the Java consumer. */
export const consumerLimits = { connections: 1, maxBytes: 50 * 2 ** 20, partitionMaxBytes: 2 ** 20 }

export function producing(partitions: number, produce: ProduceLoad, { overTls = false } = {}): Workload {
  return async (side, seconds) => {
    const topic = await side.topic(partitions)
    const load = new Load({ ...jobOf(topic, seconds), ...wayTo(side, topic, overTls), produce })
    const { measured, usage } = await runAndConfirm(side, topic, load, produce)
    return figuresOf(measured, measured.produced, usage)
  }
}

/**
 * The rate and latency of an application, while a careless client in another process writes to the same partitions.
 * Processor time is divided by the records of both.
 */
export function producingBeside(partitions: number, produce: ProduceLoad, careless: ProduceLoad): Workload {
  return async (side, seconds) => {
    const topic = await side.topic(partitions)
    const started = Promise.withResolvers<void>()
    const application = new Load({ ...topic.target, produce, warmUpMs: 0 })
    const [other, own] = await Promise.all([
      runLoad(
        { ...jobOf(topic, seconds), produce: careless },
        { onStart: started.resolve, onStop: () => application.stop() },
      ),
      started.promise.then(() => side.broker.under((clock) => application.run(clock))),
    ])
    const acknowledged = [...own.acknowledged, ...other.acknowledged].reduce((sum, count) => sum + count)
    await side.confirm(topic, acknowledged, careless.recordBytes)
    const { 'CPU s/GB': _, ...figures } = figuresOf(own.measured, own.measured.produced, own.usage)
    const carelessRate = other.measured.produced.records / other.measured.seconds
    const cores = own.usage.cpuSeconds / own.measured.seconds
    return {
      ...figures,
      'careless records/s': carelessRate,
      'CPU µs/record': (cores * 1e6) / (carelessRate + figures['records/s']!),
    }
  }
}

/** A record counts when it is both acknowledged and read. */
export function producingWithGroup(partitions: number, produce: ProduceLoad, { overTls = false } = {}): Workload {
  return async (side, seconds) => {
    const topic = await side.topic(partitions)
    const fetch = { ...consumerLimits, mode: 'follow', startOffsets: topic.endOffsets, endOffsets: [] } as const
    const load = new Load({ ...jobOf(topic, seconds), ...wayTo(side, topic, overTls), produce, fetch })
    const { measured, usage } = await asGroupMember(side, topic, load.positions, () =>
      runAndConfirm(side, topic, load, produce),
    )
    const { produced, fetched } = measured
    return figuresOf(measured, fetched.records < produced.records ? fetched : produced, usage)
  }
}

/** A consumer reads a backlog that is not in the page cache. The run lasts until it has read all, whatever `seconds` is. */
export function producingWithCatchUp(partitions: number, produce: ProduceLoad): Workload {
  return async (side) => {
    const backlog = await side.backlog(16, 1e9)
    const topic = await side.topic(partitions)
    await side.evict(backlog)
    const fetch = { ...consumerLimits, mode: 'sweep', endOffsets: backlog.endOffsets } as const
    const producer = new Load({ ...topic.target, produce, warmUpMs: 0 })
    const [{ measured, usage }, { measured: read }] = await Promise.all([
      runAndConfirm(side, topic, producer, produce),
      new Load({ ...backlog.target, fetch, warmUpMs: 0 }).run().finally(() => producer.stop()),
    ])
    return {
      ...figuresOf(measured, measured.produced, usage),
      'read MB/s': read.fetched.bytes / megabyte / read.seconds,
    }
  }
}

/** Reads the same records again and again. They are in the page cache, and more than a broker keeps in its own memory. */
export function fetching(
  partitions: number,
  sizeBytes: number,
  { overTls = false, shape = {} as Partial<ProduceLoad> } = {},
): Workload {
  return async (side, seconds) => {
    const backlog = await side.backlog(partitions, sizeBytes, shape)
    const fetch: FetchLoad = { ...consumerLimits, mode: 'loop', endOffsets: backlog.endOffsets }
    const load = new Load({ ...jobOf(backlog, seconds), ...wayTo(side, backlog, overTls), fetch })
    const { measured, usage } = await side.broker.under((clock) => load.run(clock))
    return figuresOf(measured, measured.fetched, usage)
  }
}

export function committing(groupCount: number, partitions: number): Workload {
  return async (side, runSeconds) => {
    const { seconds, latenciesMs, usage } = await commitOffsets(
      side,
      await side.topic(partitions),
      groupCount,
      runSeconds,
    )
    return {
      'commits/s': latenciesMs.length / seconds,
      'CPU µs/commit': (usage.cpuSeconds * 1e6) / latenciesMs.length,
      'ms p50': percentile(latenciesMs, 50),
      'ms p99': percentile(latenciesMs, 99),
      'peak MB': usage.peakRssBytes / megabyte,
    }
  }
}

function jobOf({ target }: Topic, seconds: number): LoadJob {
  return { ...target, warmUpMs: leadInSeconds * 1000, measureMs: seconds * 1000 }
}

function wayTo({ brokers }: Side, { target }: Topic, overTls: boolean): Pick<LoadJob, 'port' | 'tls'> {
  return overTls ? brokers.overTls(target.port) : { port: target.port }
}

async function runAndConfirm(side: Side, topic: Topic, load: Load, { recordBytes }: ProduceLoad) {
  const result = await side.broker.under((clock) => load.run(clock))
  const acknowledged = result.acknowledged.reduce((sum, count) => sum + count, 0)
  await side.confirm(topic, acknowledged, recordBytes)
  return result
}

function figuresOf({ seconds, latencyMs }: Measured, counted: Measured['produced'], usage: Usage): Figures {
  return {
    'records/s': counted.records / seconds,
    'MB/s': counted.bytes / megabyte / seconds,
    'ms p50': latencyMs.p50,
    'ms p99': latencyMs.p99,
    'CPU µs/record': (usage.cpuSeconds * 1e6) / counted.records,
    'CPU s/GB': usage.cpuSeconds / (counted.bytes / 1e9),
    'peak MB': usage.peakRssBytes / megabyte,
  }
}
