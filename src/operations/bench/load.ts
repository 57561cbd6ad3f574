import { type Cluster, type FetchedRecord, Fetcher, latest, listOffsets } from '../../client/engine/index.ts'
import { type OutgoingRecord, Producer, Transactor } from '../../client/engine/producer/index.ts'
import { partitionName } from '../../foundation/base/index.ts'
import { nextTurn, pause } from '../../foundation/platform/index.ts'
import { Ledger } from './ledger.ts'
import { BenchError, type BenchSettings, type RecordCounts } from './result.ts'
import { maxSteadyLatencyMs } from './search.ts'
import { Workload } from './workload.ts'

export interface LoadSpec {
  readonly topic: string
  /** The topic that the consumer reads, if another program copies the values there. It has as many partitions. */
  readonly replyTopic?: string
  readonly settings: BenchSettings
  /** No other process writes or reads them. */
  readonly partitions: readonly number[]
  /** Differs from that of the earlier processes of the run. */
  readonly generation: number
}

/** A `Load`, which may be in another process. */
export type LoadHandle = Pick<Load, 'run' | 'sample' | 'stop' | 'close'>

interface LoadStep {
  readonly rate: number
  readonly durationMs: number
  /** The rate may be far too high, so the backlog is kept short. */
  readonly isTrial: boolean
}

interface LoadOutcome {
  /** Of this step alone. */
  readonly records: RecordCounts
  readonly unsentCount: number
  readonly receivedCount: number
  /** Shorter than planned after `stop`. */
  readonly durationMs: number
  /** From the start until the last record arrived. */
  readonly elapsedMs: number
}

export interface LoadSample {
  /** Since the load was opened, like `acknowledgedCount`. */
  readonly sentCount: number
  readonly acknowledgedCount: number
  /** Since the previous sample, like the latencies and `busyShare`. */
  readonly receivedCount: number
  readonly ackMs: readonly number[]
  readonly endToEndMs: readonly number[]
  /** The consumer's position in each partition. */
  readonly positions: Fetcher['positions']
  /** The share of the time in which the event loop was busy. */
  readonly busyShare: number
}

/** The state of the running step. */
interface Schedule {
  readonly firstNumber: number
  readonly startMs: number
  readonly intervalMs: number
  /** Every nth record is timed. */
  readonly stride: number
  readonly maxBacklog: number
  /** By `slotOf`: the part of a timed record's wait for its send that does not count. */
  readonly excusedMs: Float32Array
  durationMs: number
  /** Records that are still unsent at this time stay so. */
  deadlineMs: number
  sentCount: number
  failedCount: number
  receivedCount: number
  lastReceivedMs: number
  firstError?: unknown
}

/** Bounds of the records that are sent and not yet received. */
const maxBacklogBytes = 64 * 1024 * 1024
const maxBacklogRecords = 250_000
/** A late producer catches up in parts, so that responses are handled in between. */
const maxBurstRecords = 2000
const maxTimedPerSecond = 20_000
/** The default of Kafka Streams. */
const commitIntervalMs = 100
const transactionTimeoutMs = 60_000
const maxPauseMs = 20
/** Node's timers tick in milliseconds. A record that waits for the next tick is not delayed by the cluster. */
const timerTickMs = 1

/** Writes records on a schedule, and reads them back. For transactions, the cluster must have `read_committed`. */
export class Load {
  readonly #cluster: Cluster
  readonly #spec: LoadSpec
  readonly #takeBusyShare: () => number
  readonly #ledger = new Ledger()
  readonly #workload: Workload
  readonly #writer: Producer | Transactor
  /** The consumer's long polls would delay other requests on the same connections. */
  readonly #readerCluster: Cluster
  readonly #fetcher: Fetcher
  #schedule: Schedule | undefined
  #maxSentCount = 0
  #recent = { receivedCount: 0, ackMs: [] as number[], endToEndMs: [] as number[] }
  /** Records that were read, and then cut from the log. */
  #truncatedCount = 0
  #failure: { readonly error: unknown } | undefined

  /** `takeBusyShare` returns the event loop's utilization since its previous call. */
  static async open(cluster: Cluster, spec: LoadSpec, takeBusyShare: () => number): Promise<Load> {
    return new Load(cluster, spec, takeBusyShare, await endOffsets(cluster, spec))
  }

  private constructor(cluster: Cluster, spec: LoadSpec, takeBusyShare: () => number, offsets: readonly number[]) {
    const { topic, replyTopic = topic, settings, partitions, generation } = spec
    this.#cluster = cluster
    this.#spec = spec
    this.#takeBusyShare = takeBusyShare
    this.#workload = new Workload(cluster.platform.random, settings, partitions, generation)
    const options = { codec: settings.compression, findTopic: (name: string) => cluster.topic(name) }
    this.#writer = settings.transactions
      ? new Transactor(cluster, options, `${topic}-${partitions[0]}`)
      : new Producer(cluster, options)
    this.#readerCluster = cluster.sibling()
    const endOffset = Number.POSITIVE_INFINITY
    const starts = partitions.map((partition, i) => ({
      topic: replyTopic,
      partition,
      nextOffset: offsets[i]!,
      endOffset,
    }))
    this.#fetcher = new Fetcher(this.#readerCluster, starts, {
      onRecords: async (records) => this.#receive(records),
      onOutOfRange: (_, fetchOffset, resumeOffset) => {
        this.#truncatedCount += Math.max(0, fetchOffset - resumeOffset)
      },
    })
    this.#fetcher.run().catch((error: unknown) => {
      this.#failure = { error }
    })
  }

  /** Resolves when the step's records are read. Throws if all of them fail, or the cluster is away for its timeout. */
  async run({ rate, durationMs, isTrial }: LoadStep): Promise<LoadOutcome> {
    const ledger = this.#ledger
    const before = this.#totals()
    const startMs = this.#nowMs()
    const trialBacklog = isTrial ? (rate * maxSteadyLatencyMs) / 1000 : maxBacklogRecords
    const schedule: Schedule = {
      firstNumber: ledger.issuedCount,
      startMs,
      intervalMs: 1000 / rate,
      stride: Math.ceil(rate / maxTimedPerSecond),
      maxBacklog: Math.ceil(
        Math.min(trialBacklog, maxBacklogRecords, maxBacklogBytes / this.#spec.settings.recordBytes),
      ),
      excusedMs: new Float32Array(maxBacklogRecords),
      durationMs,
      deadlineMs: startMs + durationMs + (isTrial ? maxSteadyLatencyMs : this.#cluster.timeoutMs),
      sentCount: 0,
      failedCount: 0,
      receivedCount: 0,
      lastReceivedMs: startMs,
    }
    this.#schedule = schedule
    if (this.#writer instanceof Producer) await this.#produce(schedule, this.#writer)
    else while (this.#isSending(schedule)) await this.#transact(schedule, this.#writer)
    if (schedule.failedCount > 0 && schedule.failedCount === schedule.sentCount) throw schedule.firstError
    await this.#readToEnd()
    const after = this.#totals()
    return {
      records: {
        acknowledged: after.acknowledged - before.acknowledged,
        failed: schedule.failedCount,
        lost: after.lost - before.lost,
        duplicated: after.duplicated - before.duplicated,
      },
      unsentCount: Math.max(0, plannedCount(schedule) - schedule.sentCount),
      receivedCount: schedule.receivedCount,
      durationMs: schedule.durationMs,
      elapsedMs: schedule.lastReceivedMs - startMs,
    }
  }

  /** Also sets the most records that this load may ever send. It is 0 before the first call. */
  async sample(maxSentCount: number): Promise<LoadSample> {
    const { issuedCount, acknowledgedCount } = this.#ledger
    const recent = this.#recent
    this.#recent = { receivedCount: 0, ackMs: [], endToEndMs: [] }
    this.#maxSentCount = maxSentCount
    const { positions } = this.#fetcher
    return { ...recent, sentCount: issuedCount, acknowledgedCount, positions, busyShare: this.#takeBusyShare() }
  }

  /** Ends the schedule of the running step now. */
  async stop(): Promise<void> {
    const schedule = this.#schedule
    if (schedule === undefined) return
    schedule.durationMs = Math.min(schedule.durationMs, this.#nowMs() - schedule.startMs)
    schedule.deadlineMs = Math.min(schedule.deadlineMs, this.#nowMs() + maxSteadyLatencyMs)
  }

  async close(): Promise<void> {
    const error = new BenchError('The run has ended')
    this.#failure ??= { error }
    if (this.#writer instanceof Producer) this.#writer.abandon(error)
    this.#fetcher.stop()
    this.#readerCluster.close()
  }

  async #produce(schedule: Schedule, producer: Producer): Promise<void> {
    const onFailure = (error: unknown) => {
      schedule.failedCount++
      schedule.firstError ??= error
    }
    await this.#sendUntil(schedule, Number.POSITIVE_INFINITY, (record, number) => {
      producer.send(this.#spec.topic, record).then(() => this.#acknowledge(schedule, number), onFailure)
    })
    await producer.idle()
  }

  async #transact(schedule: Schedule, transactor: Transactor): Promise<void> {
    const ledger = this.#ledger
    const firstNumber = ledger.issuedCount
    try {
      await transactor.run(transactionTimeoutMs, (transaction) =>
        this.#sendUntil(schedule, this.#nowMs() + commitIntervalMs, (record) => {
          void transaction.send(this.#spec.topic, record)
        }),
      )
      for (let number = firstNumber; number < ledger.issuedCount; number++) this.#acknowledge(schedule, number)
    } catch (error) {
      if (ledger.issuedCount === firstNumber) throw error // the transaction could not begin
      schedule.failedCount += ledger.issuedCount - firstNumber
      schedule.firstError ??= error
    }
  }

  async #sendUntil(
    schedule: Schedule,
    endMs: number,
    send: (record: OutgoingRecord, number: number) => void,
  ): Promise<void> {
    const { clock, timers } = this.#cluster.platform
    const { startMs, intervalMs } = schedule
    while (this.#isSending(schedule) && this.#nowMs() < endMs) {
      const elapsedMs = this.#nowMs() - startMs
      const dueCount = Math.min(plannedCount(schedule), Math.floor(elapsedMs / intervalMs) + 1)
      const backlog = schedule.sentCount - schedule.receivedCount - schedule.failedCount
      const room = Math.min(schedule.maxBacklog - backlog, this.#maxSentCount - this.#ledger.issuedCount)
      const count = Math.min(dueCount - schedule.sentCount, room, maxBurstRecords)
      const timestamp = clock.now()
      for (let i = 0; i < count; i++, schedule.sentCount++) {
        const index = schedule.sentCount
        if (index % schedule.stride === 0)
          schedule.excusedMs[slotOf(schedule, index)] = Math.min(timerTickMs, elapsedMs - index * intervalMs)
        const number = this.#ledger.issue()
        send(this.#workload.record(number, timestamp), number)
      }
      this.#workload.endBatch()
      const untilNextMs = startMs + schedule.sentCount * intervalMs - this.#nowMs()
      if (count === maxBurstRecords) await nextTurn(timers)
      else await pause(timers, Math.min(maxPauseMs, Math.max(1, untilNextMs)), { keepsAlive: true })
    }
  }

  #isSending(schedule: Schedule): boolean {
    if (this.#failure !== undefined) throw this.#failure.error
    return schedule.sentCount < plannedCount(schedule) && this.#nowMs() < schedule.deadlineMs
  }

  #acknowledge(schedule: Schedule, number: number): void {
    this.#ledger.acknowledge(number)
    const index = number - schedule.firstNumber
    if (index % schedule.stride === 0) this.#recent.ackMs.push(this.#nowMs() - scheduledMs(schedule, index))
  }

  #receive(records: readonly FetchedRecord[]): number {
    const schedule = this.#schedule
    const nowMs = this.#nowMs()
    for (const { value } of records) {
      const number = this.#workload.numberOf(value)
      if (number === undefined || !this.#ledger.receive(number)) continue
      if (schedule === undefined || number < schedule.firstNumber) continue
      const index = number - schedule.firstNumber
      schedule.receivedCount++
      schedule.lastReceivedMs = nowMs
      this.#recent.receivedCount++
      if (index % schedule.stride === 0) this.#recent.endToEndMs.push(nowMs - scheduledMs(schedule, index))
    }
    return records.length
  }

  /** A missing record is lost only if the consumer is at the end of the log. A duplicate may also be the last record. */
  async #readToEnd(): Promise<void> {
    // The end offsets alone would not do: a committed transaction becomes visible a little later.
    await this.#whileReading(() => this.#ledger.missingCount > 0)
    const ends = await endOffsets(this.#cluster, this.#spec)
    const isBehind = () => this.#fetcher.positions.some(({ nextOffset }, i) => nextOffset < ends[i]!)
    await this.#whileReading(isBehind)
    if (isBehind()) throw new BenchError(`The consumer has got no record for ${this.#cluster.timeoutMs} ms`)
  }

  /** Waits while `condition` holds, unless no record arrives for the cluster's timeout. */
  async #whileReading(condition: () => boolean): Promise<void> {
    const sinceMs = this.#nowMs()
    const idleMs = () => this.#nowMs() - Math.max(sinceMs, this.#schedule!.lastReceivedMs)
    while (condition() && idleMs() < this.#cluster.timeoutMs) {
      if (this.#failure !== undefined) throw this.#failure.error
      await pause(this.#cluster.platform.timers, maxPauseMs, { keepsAlive: true })
    }
  }

  #totals(): Omit<RecordCounts, 'failed'> {
    const { acknowledgedCount, missingCount, duplicatedCount } = this.#ledger
    return { acknowledged: acknowledgedCount, lost: missingCount + this.#truncatedCount, duplicated: duplicatedCount }
  }

  #nowMs(): number {
    return this.#cluster.platform.clock.monotonic()
  }
}

function plannedCount({ durationMs, intervalMs }: Schedule): number {
  return Math.max(1, Math.round(durationMs / intervalMs))
}

/** The moment from which the latency of a timed record counts. */
function scheduledMs(schedule: Schedule, index: number): number {
  return schedule.startMs + index * schedule.intervalMs + schedule.excusedMs[slotOf(schedule, index)]!
}

/** A record whose slot was used again is seconds late, so another record's fraction of a millisecond does no harm. */
function slotOf({ stride, excusedMs }: Schedule, index: number): number {
  return (index / stride) % excusedMs.length
}

/** In the order of `partitions`. */
async function endOffsets(cluster: Cluster, { topic, replyTopic = topic, partitions }: LoadSpec): Promise<number[]> {
  const topicPartitions = partitions.map((partition) => ({ topic: replyTopic, partition }))
  const offsets = await listOffsets(cluster, topicPartitions, latest)
  return topicPartitions.map((topicPartition) => offsets.get(partitionName(topicPartition))!)
}
