import { type BrokerLoad, type LoopLoad, loopStateOf, percentText } from '../../../foundation/base/index.ts'
import type { ClientUsage } from '../../../foundation/network/index.ts'
import type { LoopTimes, Platform, Timer } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { clientLoadsOf } from './client-loads.ts'

const sampleMs = 2500
/** A shorter overload is not logged, and the next warning needs as long a time without one. */
const warnAfterMs = 30_000
const maxListedClients = 1000

/** The load of one event loop. It is plain data, so that it can cross threads. */
export interface LoopReport extends Omit<LoopLoad, 'thread'> {
  readonly rows: readonly ClientUsage[]
}

type WatchPlatform = Pick<Platform, 'clock' | 'timers' | 'loopTimes'>

/** Measures how busy one event loop is. Logs one warning for each lasting overload, with the client that costs most. */
export class LoadWatch {
  readonly #platform: WatchPlatform
  readonly #logger: Pick<Logger, 'warn'>
  readonly #usage: () => readonly ClientUsage[]
  /** The last two, oldest first. */
  #samples: (LoopTimes & { readonly atMs: number })[] = []
  #timer: Timer | undefined
  #hasWarned: boolean = false
  /** For how long the loop's state has contradicted `#hasWarned`. */
  #changedForMs = 0

  constructor(platform: WatchPlatform, logger: Pick<Logger, 'warn'>, usage: () => readonly ClientUsage[]) {
    this.#platform = platform
    this.#logger = logger
    this.#usage = usage
    this.#sample()
  }

  report(): LoopReport {
    const rows = this.#usage()
    return { ...this.#shares(), clientShare: rows.reduce((sum, { loopShare }) => sum + loopShare, 0), rows }
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Both are 0 just after the start, when every loop is busy. */
  #shares(): Pick<LoopLoad, 'busyShare' | 'throttledShare'> {
    const since = this.#samples.at(-2)
    const now = this.#platform.loopTimes?.()
    if (since === undefined || now === undefined) return { busyShare: 0, throttledShare: 0 }
    const elapsedMs = this.#platform.clock.monotonic() - since.atMs
    const busyShare = Math.min(1, (now.busyMs - since.busyMs) / elapsedMs)
    return { busyShare, throttledShare: Math.max(0, busyShare - (now.cpuMs - since.cpuMs) / elapsedMs) }
  }

  #sample(): void {
    const { clock, timers, loopTimes } = this.#platform
    if (loopTimes === undefined) return
    this.#samples = [...this.#samples.slice(-1), { ...loopTimes(), atMs: clock.monotonic() }]
    this.#timer = timers.set(sampleMs, () => {
      this.#maybeWarn()
      this.#sample()
    })
  }

  #maybeWarn(): void {
    const report = this.report()
    const state = loopStateOf(report)
    const isOverloaded = state !== 'ok'
    this.#changedForMs = isOverloaded === this.#hasWarned ? 0 : this.#changedForMs + sampleMs
    if (this.#changedForMs < warnAfterMs) return
    this.#changedForMs = 0
    this.#hasWarned = isOverloaded
    if (!isOverloaded) return
    const { user, clientId, address, costliestApi: api, loopShare } = clientLoadsOf(report.rows)[0]!
    const fields = { state, user, clientId, address, api, share: percentText(loopShare) }
    this.#logger.warn(fields, 'event loop is overloaded: `rookery clients` shows who uses it')
  }
}

/** `reports` is by thread, with undefined for a thread that did not respond. */
export function brokerLoadOf(reports: readonly (LoopReport | undefined)[]): BrokerLoad {
  const loops = reports.flatMap((report, thread) => {
    if (report === undefined) return []
    const { busyShare, throttledShare, clientShare } = report
    return { thread, busyShare, throttledShare, clientShare }
  })
  const clients = clientLoadsOf(reports.flatMap((report) => report?.rows ?? []))
  return {
    loops,
    lateThreadCount: reports.length - loops.length,
    clients: clients.slice(0, maxListedClients),
    omittedClientCount: Math.max(0, clients.length - maxListedClients),
  }
}
