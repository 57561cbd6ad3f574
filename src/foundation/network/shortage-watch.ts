import type { Platform, Timer } from '../platform/index.ts'
import type { Logger } from '../telemetry/index.ts'
import type { Connection } from './connection.ts'
import type { RequestMemory } from './request-memory.ts'
import type { ResponseMemory } from './response-memory.ts'

const checkIntervalMs = 1000
/**
 * A peer is stalled after this many checks without progress. Counting checks, not time, excuses a pause of this
 * process.
 */
const stallChecks = 10
/** The same for a peer that holds the last memory for new clients. */
const urgentStallChecks = 3
/** Each close lets a waiting request take its memory. Hundreds at once would hold up all other clients. */
const closingSteps = 100
/** Less than this is no progress. Otherwise one byte now and then would hold memory forever. */
const minProgressBytes = 1024
const reportIntervalMs = 60_000

interface ShortageWatchOptions {
  readonly platform: Pick<Platform, 'clock' | 'timers'>
  readonly log: Logger
  readonly limitBytes: number
  readonly connections: ReadonlySet<Connection>
  readonly requests: RequestMemory
  readonly responses: ResponseMemory
}

/**
 * Runs while memory for requests or responses is short. Logs the shortage, and closes peers that hold memory and make
 * no progress.
 */
export class ShortageWatch {
  readonly #options: ShortageWatchOptions
  #suspects = new Map<Connection, { readonly transferredBytes: number; checks: number }>()
  readonly #reportedMs = { requests: Number.NEGATIVE_INFINITY, responses: Number.NEGATIVE_INFINITY }
  #timer: Timer | undefined
  /** Found stalled, and not closed yet. */
  readonly #closing: Connection[] = []
  #closingTimer: Timer | undefined
  #isStopped = false

  constructor(options: ShortageWatchOptions) {
    this.#options = options
  }

  /** Does nothing if it is running. It ends by itself with the shortage. */
  start(): void {
    if (this.#isStopped) return
    this.#timer ??= this.#options.platform.timers.set(checkIntervalMs, () => {
      this.#timer = undefined
      this.#report('requests')
      this.#report('responses')
      this.#closeStalled()
      if (this.#options.requests.isShort || this.#options.responses.isShort) this.start()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#closingTimer?.cancel()
  }

  #report(pool: 'requests' | 'responses'): void {
    const { platform, log, limitBytes } = this.#options
    const { isShort, usedBytes, waitingCount } = this.#options[pool]
    const nowMs = platform.clock.monotonic()
    if (!isShort || nowMs - this.#reportedMs[pool] < reportIntervalMs) return
    this.#reportedMs[pool] = nowMs
    const fields = { pool, usedBytes, limitBytes, waitingConnections: waitingCount, key: 'queued.max.request.bytes' }
    log.warn(fields, 'memory limit reached')
  }

  #closeStalled(): void {
    const before = this.#suspects
    this.#suspects = new Map()
    const stalled = new Map<string, Connection[]>()
    for (const connection of this.#options.connections) {
      const reason = this.#suspicionOf(connection)
      if (reason === undefined) continue
      const { transferredBytes } = connection
      const known = before.get(connection)
      const isStill = known !== undefined && transferredBytes - known.transferredBytes < minProgressBytes
      const suspect = isStill ? known : { transferredBytes, checks: 0 }
      const maxChecks = connection.blocksNewClients ? urgentStallChecks : stallChecks
      if (++suspect.checks < maxChecks) this.#suspects.set(connection, suspect)
      else if (stalled.has(reason)) stalled.get(reason)!.push(connection)
      else stalled.set(reason, [connection])
    }
    for (const [reason, connections] of stalled) {
      const fields = { peer: connections[0]!.peer, connections: connections.length, reason }
      this.#options.log.warn(fields, 'connection closed: stalled')
      for (const connection of connections) this.#closing.push(connection)
    }
    this.#closeSome(Math.ceil(this.#closing.length / closingSteps))
  }

  #closeSome(count: number): void {
    this.#closingTimer?.cancel()
    for (const connection of this.#closing.splice(0, count)) connection.destroy()
    if (this.#closing.length === 0) return
    this.#closingTimer = this.#options.platform.timers.set(checkIntervalMs / closingSteps, () => this.#closeSome(count))
  }

  /** The reason to close it if it stalls. Undefined if it holds no memory that is short, or waits for the broker. */
  #suspicionOf(connection: Connection): string | undefined {
    const { requests, responses } = this.#options
    const holdsRequests = requests.isShort && connection.requestBytes >= requests.allowanceBytes
    if (connection.isWriting && (responses.isShort || holdsRequests)) {
      return 'Responses were not read while the broker was out of memory'
    }
    if (connection.isReceiving && holdsRequests) {
      return 'The rest of the request did not arrive while the broker was out of memory'
    }
    return undefined
  }
}
