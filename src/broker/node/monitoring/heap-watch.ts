import { type BrokerCondition, conditionText, RepeatedLines } from '../../../foundation/base/index.ts'
import {
  HeapBudget,
  type HeapBudgetOptions,
  type HeapKind,
  heapKinds,
  type Platform,
  type Timer,
  type Timers,
  type TopClient,
} from '../../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'

/** The warning begins at this `usedRatio`. */
const warningRatio = 0.8
/** The budget is checked this long after a client has asked for memory. */
const checkDelayMs = 1000
/** A client is named if it has lately asked for this share of the limit. */
const floodShare = 0.01
/** A data thread's top client is forgotten after this time without a report. */
const reportLifeMs = 3_600_000
/** V8 collects halfway between the live heap and the limit at the latest. So at this use, four fifths are live. */
const fullHeapRatio = 0.9
const heapCheckMs = 10_000

interface HeapWatchOptions extends Omit<HeapBudgetOptions, 'onAsked'>, Pick<Platform, 'heapUse'> {
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
  /** Sends a data thread's top client to the first thread. */
  readonly report?: (client: TopClient) => void
}

/** A thread's `HeapBudget`, with its log lines, counters and the broker's condition. */
export class HeapWatch {
  readonly budget: HeapBudget
  readonly #options: HeapWatchOptions
  readonly #lines: RepeatedLines
  #reported: { readonly client: TopClient; readonly atMs: number } | undefined
  #checkTimer: Timer | undefined
  #heapTimer: Timer | undefined

  constructor(options: HeapWatchOptions) {
    this.#options = options
    this.#lines = new RepeatedLines(options.clock)
    // An alert sees the first refusal only if the counter was there before.
    for (const kind of heapKinds) options.metrics.counter(`StateRefusals,kind=${kind}`)
    this.budget = new HeapBudget({ ...options, onAsked: (kind, refusal) => this.#onAsked(kind, refusal) })
    if (options.heapUse !== undefined) this.#watchHeap()
  }

  /** The client behind a flood, on any thread. */
  get floodingClient(): TopClient | undefined {
    const [own, other] = [this.budget.topClient, this.#reportedClient]
    const top = (own?.bytes ?? 0) >= (other?.bytes ?? 0) ? own : other
    return top !== undefined && top.bytes >= floodShare * this.budget.limitBytes ? top : undefined
  }

  /** Takes the report of a data thread. */
  onReport(client: TopClient): void {
    const known = this.#reportedClient
    if (known !== undefined && known.name !== client.name && known.bytes > client.bytes) return
    this.#reported = { client, atMs: this.#options.clock.monotonic() }
  }

  conditions(): BrokerCondition[] {
    return [...this.#budgetConditions(), ...this.#heapConditions()]
  }

  /** The budget counts only the state that it knows. This also shows a leak. */
  #heapConditions(): BrokerCondition[] {
    const ratio = this.#options.heapUse?.() ?? 0
    if (ratio < fullHeapRatio) return []
    return [{ kind: 'full-heap', message: `The heap is ${Math.round(100 * ratio)} % full`, isCritical: false }]
  }

  #watchHeap(): void {
    const { timers, logger } = this.#options
    this.#heapTimer = timers.set(heapCheckMs, () => {
      for (const { kind, message } of this.#heapConditions())
        if (this.#lines.admits(kind)) logger.warn({ reason: message }, 'heap is nearly full')
      this.#watchHeap()
    })
  }

  #budgetConditions(): BrokerCondition[] {
    const { usedRatio, largestKind } = this.budget
    if (usedRatio < warningRatio) return []
    const client = this.floodingClient
    const message =
      `State takes ${Math.round(100 * usedRatio)} % of the memory budget. ` +
      `The largest part is ${largestKind}, with ${Math.ceil(this.budget.bytesOf(largestKind) / 2 ** 20)} MB`
    const detail = client && `The client that has lately added the most is ${client.name} (${client.kind})`
    return [{ kind: 'low-memory', message, detail, isCritical: false }]
  }

  stop(): void {
    this.#checkTimer?.cancel()
    this.#heapTimer?.cancel()
  }

  get #reportedClient(): TopClient | undefined {
    const reported = this.#reported
    return reported && this.#options.clock.monotonic() - reported.atMs < reportLifeMs ? reported.client : undefined
  }

  #onAsked(kind: HeapKind, refusal: string | undefined): void {
    const { timers, logger, metrics } = this.#options
    if (refusal !== undefined) {
      metrics.counter(`StateRefusals,kind=${kind}`).value++
      if (this.#lines.admits(kind)) logger.warn({ kind, reason: refusal }, 'new state refused')
    }
    this.#checkTimer ??= timers.set(checkDelayMs, () => this.#check())
  }

  #check(): void {
    const { logger, report } = this.#options
    this.#checkTimer = undefined
    const { topClient } = this.budget
    if (topClient !== undefined) report?.(topClient)
    const [condition] = this.#budgetConditions()
    if (condition === undefined || !this.#lines.admits(condition.kind)) return
    logger.warn({ reason: conditionText(condition, true) }, 'memory budget is nearly used up')
  }
}
