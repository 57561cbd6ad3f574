import { type Cluster, connectionErrorText, describeLoad } from '../../client/engine/index.ts'
import { addressText, allFinished, RookeryError } from '../../foundation/base/index.ts'
import { pauseUnlessAborted, within } from '../../foundation/platform/index.ts'
import { BenchTopic } from './bench-topic.ts'
import { DiskGuard } from './disk-guard.ts'
import { Latencies } from './latencies.ts'
import type { LoadHandle, LoadSample, LoadSpec } from './load.ts'
import {
  BenchError,
  type BenchResult,
  type BenchSettings,
  type BenchStep,
  type LeaderChange,
  type TimelinePoint,
} from './result.ts'
import { greatestSteadyRate, isSteady, median, nextRate, rateAfterFailure, roundRate } from './search.ts'
import { usedPartitionCount } from './workload.ts'

interface BenchOptions {
  /** Without `replicationFactor`, the topic has three replicas, or one on each broker if there are fewer. */
  readonly settings: Omit<BenchSettings, 'replicationFactor'> & { readonly replicationFactor?: number | undefined }
  /** Without it, the run searches for the greatest steady rate. */
  readonly rate?: number | undefined
  /** Of each measured step. */
  readonly durationMs: number
  readonly maxWriteBytes?: number | undefined
  /**
   * The run begins with `min` processes, and adds more up to `max` while they are saturated. Each process has its own
   * connections, so the run also tries up to `maxForConnections`, in case the network limits a single connection.
   */
  readonly processes: { readonly min: number; readonly max: number; readonly maxForConnections?: number }
  /** Only for the result. */
  readonly bootstrapServers?: string
  /** Ends the run early. Its result has the steps so far. */
  readonly signal: AbortSignal
  openLoad(spec: LoadSpec): Promise<LoadHandle>
  /** Called at the start of a step. The result gives its `stolenShare`. */
  meterStolenTime?(): () => number
  onTopic(name: string): void
  onProgress(progress: BenchProgress): void
  onStep(step: BenchStep): void
}

export interface BenchProgress extends Pick<BenchStep, 'name' | 'targetRate'> {
  /** The part of the step that is over. */
  readonly share: number
  readonly point: TimelinePoint
}

interface RunningLoad {
  readonly handle: LoadHandle
  /** Its part of the rate. */
  readonly share: number
  maxSentCount: number
  last?: LoadSample
}

const sampleIntervalMs = 500
/** Brokers report their load as an average of some seconds. */
const loadIntervalMs = 2000
const maxTrialMs = 5000
/** A process whose event loop is busier than this is saturated. */
const saturatedShare = 0.9
/** With twice the connections, the busiest one has at most two thirds of its load. So it has room for this factor. */
const connectionGain = 1.25
const maxConfirmations = 5
/** After an interruption, a step has this long to read its last records. */
const graceMs = 3000

/** Measures the cluster with a topic of its own. A fault after the first step ends the run, and becomes the result's `error`. */
export async function runBench(cluster: Cluster, options: BenchOptions): Promise<BenchResult> {
  const metadata = await cluster.refresh([])
  const brokers = metadata.brokers.length
  const settings = {
    ...options.settings,
    replicationFactor: options.settings.replicationFactor ?? Math.min(3, brokers),
  }
  const topic = new BenchTopic(cluster)
  const run = new Run(cluster, options, settings, topic)
  const startedAt = new Date(cluster.platform.clock.now()).toISOString()
  const errors: unknown[] = []
  try {
    await topic.create(settings)
    options.onTopic(topic.name)
    await run.measure()
  } catch (error) {
    errors.push(error)
  }
  await topic.delete().catch((error: unknown) => errors.push(error))
  const findings = run.findings()
  const bug = errors.find((thrown) => !(thrown instanceof RookeryError))
  if (bug !== undefined) throw bug
  const error = errors.length === 0 ? null : errors.map(connectionErrorText).join('. ')
  if (error !== null && findings.steps.length === 0 && !options.signal.aborted) throw new BenchError(error)
  const bootstrapServers = options.bootstrapServers ?? metadata.brokers.map(addressText).join()
  return { startedAt, bootstrapServers, clusterId: metadata.clusterId, brokers, settings, ...findings, error }
}

/**
 * One run of `rookery bench` on its topic. It holds a given rate, or searches for the greatest rate that the cluster keeps
 * up with. A search climbs in short trials, and then confirms its best rate for the whole duration.
 *
 * The load comes from `Load`s in other processes. If those are the limit, the run doubles them, or it would measure its own
 * clients. `DiskGuard` ends the run before the brokers' disks are full.
 */
class Run {
  readonly #cluster: Cluster
  readonly #options: BenchOptions
  readonly #settings: BenchSettings
  readonly #topic: BenchTopic
  readonly #guard: DiskGuard
  readonly #startMs: number
  readonly #trialMs: number
  readonly #steps: BenchStep[] = []
  readonly #timeline: TimelinePoint[] = []
  readonly #leaderChanges: LeaderChange[] = []
  readonly #records = { acknowledged: 0, failed: 0, lost: 0, duplicated: 0 }
  /** The brokers that have lacked processor time in the current step. */
  readonly #throttledBrokers = new Set<number>()
  #loads: RunningLoad[] = []
  #generation = 0
  /** Of all generations, as of the last samples. */
  #sentCount = 0
  #storedCount = 0
  #maxSteadyRate: number | null = null
  /** The steady trials of the search that ran to their end, and that no longer step has contradicted. */
  #steadyTrials: BenchStep[] = []
  #isSaturated = false
  #mayBeConnectionLimited = false
  #endReason: string | undefined

  constructor(cluster: Cluster, options: BenchOptions, settings: BenchSettings, topic: BenchTopic) {
    this.#cluster = cluster
    this.#options = options
    this.#settings = settings
    this.#topic = topic
    this.#guard = new DiskGuard(cluster, settings, options.maxWriteBytes)
    this.#startMs = cluster.platform.clock.monotonic()
    this.#trialMs = Math.min(maxTrialMs, options.durationMs)
  }

  async measure(): Promise<void> {
    const { rate, processes } = this.#options
    const ended = new AbortController()
    await this.#guard.check(0, [])
    void this.#repeat(ended.signal, () => this.#noteLeaderChanges())
    void this.#repeat(ended.signal, () => this.#noteThrottledBrokers(), loadIntervalMs)
    void this.#repeat(ended.signal, () => {
      const positions = this.#loads.flatMap(({ last }) => last?.positions ?? [])
      return this.#guard.check(this.#storedCount, positions)
    })
    try {
      await this.#openLoads(processes.min)
      await (rate === undefined ? this.#search() : this.#hold(rate))
    } finally {
      ended.abort()
      await this.#closeLoads()
    }
  }

  findings(): Omit<BenchResult, 'startedAt' | 'bootstrapServers' | 'clusterId' | 'brokers' | 'settings' | 'error'> {
    return {
      processes: this.#loads.length,
      maxSteadyRate: this.#maxSteadyRate,
      steadyTrialRate: greatestSteadyRate(this.#steadyTrials) || null,
      isClientLimited: this.#isSaturated || this.#mayBeConnectionLimited,
      mayBeConnectionLimited: this.#mayBeConnectionLimited && !this.#isSaturated,
      records: this.#records,
      steps: this.#steps,
      timeline: this.#timeline,
      leaderChanges: this.#leaderChanges,
    }
  }

  async #hold(rate: number): Promise<void> {
    const warmUp = () => this.#step('warm-up', rate, this.#trialMs)
    let step = await warmUp()
    // A cold cluster can fail the first step, and more connections would then get the credit for the second.
    if (!step.isSteady && this.#canAddConnections) step = await warmUp()
    while (!step.isSteady) {
      const arrivedRate = step.rate
      const isBetter = (next: BenchStep) => next.isSteady || next.rate >= arrivedRate * connectionGain
      const next = (await this.#maybeAddProcesses()) ? await warmUp() : await this.#tryMoreConnections(warmUp, isBetter)
      if (next === undefined) break
      step = next
    }
    this.#isSaturated = false
    const { isSteady } = await this.#step('fixed', rate, this.#options.durationMs)
    if (isSteady) this.#mayBeConnectionLimited = false
  }

  async #search(): Promise<void> {
    const { durationMs } = this.#options
    const rate = await this.#confirm(await this.#findCandidate())
    this.#maxSteadyRate = rate
    await this.#step('half', roundRate(rate / 2), durationMs)
    await this.#step('tenth', roundRate(rate / 10), durationMs)
  }

  /** The greatest rate that is steady in a short trial. */
  async #findCandidate(): Promise<number> {
    const firstRate = roundRate(Math.min(1000, 1_024_000 / this.#settings.recordBytes))
    await this.#step('warm-up', firstRate, this.#trialMs)
    for (;;) {
      await this.#climb(firstRate)
      const rate = greatestSteadyRate(this.#steadyTrials)
      if (rate === 0) throw new BenchError('No rate was steady. `rookery doctor` checks the cluster')
      const tryHigher = async () => {
        await this.#step('warm-up', roundRate(rate / 2), this.#trialMs)
        return await this.#trial(roundRate(Math.ceil(rate * connectionGain)))
      }
      if ((await this.#tryMoreConnections(tryHigher, ({ isSteady }) => isSteady)) === undefined) return rate
    }
  }

  /** Runs trials, from the greatest steady rate so far, until the search has closed in on the limit. */
  async #climb(firstRate: number): Promise<void> {
    let trials = [...this.#steadyTrials]
    for (let rate = nextRate(trials, firstRate); rate !== undefined; rate = nextRate(trials, firstRate)) {
      trials.push(await this.#trial(rate))
      if (!(await this.#maybeAddProcesses())) continue
      // The failures so far may be those of too few processes.
      trials = [...this.#steadyTrials]
      await this.#step('warm-up', greatestSteadyRate(trials) || firstRate, this.#trialMs)
    }
  }

  async #trial(rate: number): Promise<BenchStep> {
    const trial = await this.#step('search', rate, this.#trialMs)
    if (trial.isSteady) this.#steadyTrials.push(trial)
    return trial
  }

  /** The greatest rate up to `candidate` that is steady for the whole duration. */
  async #confirm(candidate: number): Promise<number> {
    for (let [rate, attempt] = [candidate, 1]; ; attempt++) {
      // The previous step has overloaded the cluster, which may still throttle the client or flush its disks.
      await this.#step('rest', roundRate(rate / 2), this.#trialMs)
      const step = await this.#step('max', rate, this.#options.durationMs)
      if (step.isSteady) return rate
      this.#steadyTrials = this.#steadyTrials.filter(({ targetRate }) => targetRate < rate)
      if (attempt === maxConfirmations)
        throw new BenchError(`No rate was steady for the whole duration, down to ${rate} records/s`)
      rate = rateAfterFailure(step)
    }
  }

  /** Doubles the processes if they were the limit of the last step. */
  async #maybeAddProcesses(): Promise<boolean> {
    const count = this.#doubledCount(this.#options.processes.max)
    if (this.#steps.at(-1)!.isSteady || !this.#isSaturated || count <= this.#loads.length) return false
    await this.#openLoads(count)
    return true
  }

  /** Runs a step with twice the processes, and keeps them if the step is better. Otherwise it returns undefined. */
  async #tryMoreConnections(
    runStep: () => Promise<BenchStep>,
    isBetter: (step: BenchStep) => boolean,
  ): Promise<BenchStep | undefined> {
    if (!this.#canAddConnections) return undefined
    const count = this.#loads.length
    await this.#openLoads(this.#doubledCount(this.#options.processes.maxForConnections ?? 0))
    const step = await runStep()
    this.#mayBeConnectionLimited = isBetter(step)
    if (this.#mayBeConnectionLimited) return step
    await this.#openLoads(count)
    return undefined
  }

  /** Saturated processes have used up the cores, so further ones would not help. */
  get #canAddConnections(): boolean {
    const count = this.#doubledCount(this.#options.processes.maxForConnections ?? 0)
    return !this.#isSaturated && count > this.#loads.length
  }

  /** A process needs a partition of its own. */
  #doubledCount(maxCount: number): number {
    return Math.min(this.#loads.length * 2, maxCount, usedPartitionCount(this.#settings))
  }

  /** Replaces the running loads. */
  async #openLoads(count: number): Promise<void> {
    await this.#closeLoads()
    this.#isSaturated = false
    const used = Array.from({ length: usedPartitionCount(this.#settings) }, (_, partition) => partition)
    const spec = { topic: this.#topic.name, settings: this.#settings, generation: this.#generation++ }
    this.#loads = []
    await allFinished(
      [...Map.groupBy(used, (partition) => partition % count).values()].map(async (partitions) => {
        const handle = await this.#options.openLoad({ ...spec, partitions })
        this.#loads.push({ handle, share: partitions.length / used.length, maxSentCount: Number.POSITIVE_INFINITY })
      }),
    )
  }

  async #closeLoads(): Promise<void> {
    await Promise.all(this.#loads.map(({ handle }) => handle.close()))
  }

  /** Throws `BenchError` if the run must end. A step that was cut short is still recorded. */
  async #step(name: BenchStep['name'], targetRate: number, plannedMs: number): Promise<BenchStep> {
    await this.#sample()
    if (this.#endReason !== undefined) throw new BenchError(this.#endReason)
    const atMs = this.#elapsedMs()
    this.#throttledBrokers.clear()
    const stolen = this.#options.meterStolenTime?.()
    const isTrial = name !== 'half' && name !== 'tenth' && name !== 'fixed'
    const running = Promise.all(
      this.#loads.map(({ handle, share }) => handle.run({ rate: targetRate * share, durationMs: plannedMs, isTrial })),
    )
    const { timeline, ackMs, endToEndMs, busyShare } = await this.#watch(running, (point) =>
      this.#options.onProgress({ name, targetRate, share: (point.atMs - atMs) / plannedMs, point }),
    )
    const outcomes = await running
    for (const key of ['acknowledged', 'failed', 'lost', 'duplicated'] as const) {
      this.#records[key] += sum(outcomes.map(({ records }) => records[key]))
    }
    const durationMs = Math.round(Math.max(...outcomes.map((outcome) => outcome.durationMs)))
    const rate = receivedRate(outcomes, Math.max(durationMs, ...outcomes.map(({ elapsedMs }) => elapsedMs)))
    const missedCount = sum(outcomes.map(({ records, unsentCount }) => records.failed + records.lost + unsentCount))
    const wasSteady = isSteady({ missedCount, endToEndMs, timeline })
    const step = {
      name,
      atMs,
      durationMs,
      targetRate,
      rate,
      isSteady: wasSteady,
      stolenShare: stolen?.() ?? 0,
      throttledBrokers: [...this.#throttledBrokers],
      ackMs,
      endToEndMs,
    }
    this.#steps.push(step)
    const isBelowLimit = name === 'rest' || name === 'half' || name === 'tenth'
    if (!step.isSteady && !isBelowLimit) this.#isSaturated = busyShare > saturatedShare
    this.#options.onStep(step)
    if (this.#records.lost + this.#records.duplicated > 0) {
      this.#steadyTrials = []
      throw new BenchError('Records were lost or duplicated')
    }
    if (this.#endReason !== undefined) throw new BenchError(this.#endReason)
    return step
  }

  /** Samples the loads until `running` settles. `busyShare` is that of the busiest process, in the median interval. */
  async #watch(running: Promise<unknown>, onPoint: (point: TimelinePoint) => void) {
    const [acks, endToEnd, recent] = [new Latencies(), new Latencies(), new Latencies()]
    const firstPoint = this.#timeline.length
    const busyShares: number[] = []
    let previousMs = this.#elapsedMs()
    let giveUpMs = Number.POSITIVE_INFINITY
    for (let isRunning = true; isRunning;) {
      isRunning = (await within(this.#cluster.platform.timers, sampleIntervalMs, running)) === 'overdue'
      const samples = await this.#sample()
      if (this.#endReason !== undefined) await Promise.all(this.#loads.map(({ handle }) => handle.stop()))
      if (this.#options.signal.aborted) giveUpMs = Math.min(giveUpMs, this.#elapsedMs() + graceMs)
      if (isRunning && this.#elapsedMs() > giveUpMs) throw new BenchError(this.#endReason!)
      recent.reset()
      for (const sample of samples) {
        for (const latencyMs of sample.ackMs) acks.add(latencyMs)
        for (const latencyMs of sample.endToEndMs) {
          endToEnd.add(latencyMs)
          recent.add(latencyMs)
        }
      }
      busyShares.push(Math.max(...samples.map(({ busyShare }) => busyShare)))
      const atMs = this.#elapsedMs()
      // The remainder of a step is too short for a rate, but it may hold the end of a stall.
      const isShort = atMs - previousMs < sampleIntervalMs / 2
      if (isShort && recent.percentileMs(100) < sampleIntervalMs) continue
      const rate = receivedRate(samples, isShort ? sampleIntervalMs : atMs - previousMs)
      const point = { atMs, rate, endToEndMs: recent.summary() }
      previousMs = atMs
      this.#timeline.push(point)
      onPoint(point)
    }
    const timeline = this.#timeline.slice(firstPoint)
    return { timeline, ackMs: acks.summary(), endToEndMs: endToEnd.summary(), busyShare: median(busyShares) }
  }

  /** Takes a sample of each load, gives it its part of the room on disk, and notes if the run must end. */
  async #sample(): Promise<LoadSample[]> {
    const roomCount = this.#guard.maxSentCount - this.#sentCount
    if (this.#options.signal.aborted) this.#endReason ??= 'The run was interrupted'
    return await Promise.all(
      this.#loads.map(async (load) => {
        const { sentCount = 0, acknowledgedCount = 0 } = load.last ?? {}
        const maxSentCount = sentCount + Math.floor(roomCount * load.share)
        const sample = await load.handle.sample(maxSentCount)
        // A load that had to wait for room no longer measures the cluster.
        if (sample.sentCount >= Math.min(load.maxSentCount, maxSentCount)) this.#endReason ??= this.#guard.reason
        this.#sentCount += sample.sentCount - sentCount
        this.#storedCount += sample.acknowledgedCount - acknowledgedCount
        load.maxSentCount = maxSentCount
        load.last = sample
        return sample
      }),
    )
  }

  async #noteLeaderChanges(): Promise<void> {
    const changes = await this.#topic.findLeaderChanges()
    this.#leaderChanges.push(...changes.map((change) => ({ atMs: this.#elapsedMs(), ...change })))
  }

  async #noteThrottledBrokers(): Promise<void> {
    const { loops } = await describeLoad(this.#cluster)
    for (const { nodeId, state } of loops) if (state === 'throttled') this.#throttledBrokers.add(nodeId)
  }

  /** Failures are expected during a failover. If they last, the loads report them. */
  async #repeat(signal: AbortSignal, work: () => Promise<void>, intervalMs = sampleIntervalMs): Promise<void> {
    while (!signal.aborted) {
      await work().catch(() => undefined)
      await pauseUnlessAborted(this.#cluster.platform.timers, intervalMs, signal)
    }
  }

  #elapsedMs(): number {
    return Math.round(this.#cluster.platform.clock.monotonic() - this.#startMs)
  }
}

function receivedRate(parts: readonly { readonly receivedCount: number }[], elapsedMs: number): number {
  return Math.round((sum(parts.map(({ receivedCount }) => receivedCount)) * 1000) / Math.max(1, elapsedMs))
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
