import type { BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, Uuid } from '../../../foundation/base/index.ts'
import type { Timer, Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { IsrResult } from './in-sync-replicas.ts'

/** One partition's ISR change, as sent to the controller. */
export interface IsrChangeRequest {
  readonly topicId: Uuid
  readonly partition: number
  readonly leaderEpoch: LeaderEpoch
  readonly partitionEpoch: PartitionEpoch
  /** Each member with the broker epoch in which it was in sync; null if that doesn't matter. */
  readonly isr: readonly { readonly brokerId: BrokerId; readonly brokerEpoch: BrokerEpoch | null }[]
}

/**
 * Sends all `changes` to the active controller in one request. Rejects if their outcome is unknown. 'retry' means that
 * nothing was decided.
 */
export type AskForIsrs = (changes: readonly IsrChangeRequest[]) => Promise<readonly (IsrResult | 'retry')[]>

/** Changes in one request. */
const maxChangesPerRequest = 10_000
/** Between a request that failed and the next. */
const retryMs = 50
const maxLoggedChanges = 10

interface PendingChange {
  readonly request: IsrChangeRequest
  readonly onResponse: (result: IsrResult) => void
  readonly name: string
  isLogged: boolean
}

/**
 * ISR changes on their way to the controller: one request at a time for the whole broker, with all that came up while the one
 * before was under way; at most one change for each partition. A request that fails is made again: the same change twice is
 * answered the same (KIP-497).
 */
export class IsrChanges {
  readonly #ask: AskForIsrs
  readonly #timers: Timers
  readonly #logger: Logger
  readonly #pending = new Map<string, PendingChange>()
  #isAsking = false
  #timer: Timer | undefined
  #isStopped = false

  constructor(ask: AskForIsrs, timers: Timers, logger: Logger) {
    this.#ask = ask
    this.#timers = timers
    this.#logger = logger
  }

  /** Replaces an earlier request for the same partition: only the latest change can still be made. `name` is for the log. */
  request(request: IsrChangeRequest, onResponse: (result: IsrResult) => void, name: string): void {
    this.#pending.set(`${request.topicId}-${request.partition}`, { request, onResponse, name, isLogged: false })
    this.#schedule(0)
  }

  /** Drops the request of a leadership that has ended. A request of a later epoch stays, because it may precede this call. */
  forget(topicId: Uuid, partition: number, leaderEpoch: LeaderEpoch): void {
    const key = `${topicId}-${partition}`
    const change = this.#pending.get(key)
    if (change !== undefined && change.request.leaderEpoch <= leaderEpoch) this.#pending.delete(key)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#pending.clear()
  }

  /** Changes from one turn of the event loop share a request. */
  #schedule(delayMs: number): void {
    if (this.#isAsking || this.#timer !== undefined || this.#pending.size === 0 || this.#isStopped) return
    this.#timer = this.#timers.set(delayMs, () => {
      this.#timer = undefined
      void this.#askForAll()
    })
  }

  async #askForAll(): Promise<void> {
    if (this.#pending.size === 0) return // all were forgotten meanwhile
    this.#isAsking = true
    const asked = [...this.#pending].slice(0, maxChangesPerRequest)
    this.#logRequest(asked.map(([, change]) => change))
    let delayMs = 0
    try {
      const results = await this.#ask(asked.map(([, { request }]) => request))
      for (const [i, [key, change]] of asked.entries()) {
        const result = results[i]!
        if (result === 'retry') delayMs = retryMs
        else this.#settle(key, change, result)
      }
    } catch (error) {
      this.#logger.warn({ error, partitions: asked.length }, 'AlterPartition failed, retrying')
      delayMs = retryMs
    } finally {
      this.#isAsking = false
    }
    this.#schedule(delayMs)
  }

  /** One line for a request: a line for each partition would delay heartbeats just when a broker comes or goes. */
  #logRequest(changes: readonly PendingChange[]): void {
    const fresh = changes.filter(({ isLogged }) => !isLogged)
    if (fresh.length === 0) return
    for (const change of fresh) change.isLogged = true
    const isrs = fresh
      .slice(0, maxLoggedChanges)
      .map(({ name, request }) => `${name}: ${request.isr.map(({ brokerId }) => brokerId).join()}`)
    this.#logger.info({ partitions: fresh.length, isrs }, 'isr changes requested')
  }

  #settle(key: string, change: PendingChange, result: IsrResult): void {
    if (this.#pending.get(key) === change) this.#pending.delete(key)
    if (!this.#isStopped) change.onResponse(result)
  }
}
