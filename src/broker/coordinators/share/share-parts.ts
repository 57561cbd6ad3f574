import { DeadLetters } from './dead-letters.ts'
import { ShareMetrics } from './metrics.ts'
import type { ShareOptions } from './options.ts'
import { PartitionLeaders } from './partition-leaders.ts'
import { ShareConsumers } from './share-consumers.ts'
import { ShareCoordinator } from './share-coordinator.ts'
import { ShareSessions } from './share-sessions.ts'
import { StateClient } from './state-client.ts'

/** All that a broker runs for share groups. `ShareService` loads this file at the first use. */
export class ShareParts {
  readonly shareMetrics: ShareMetrics
  readonly coordinator: ShareCoordinator
  readonly states: StateClient
  readonly leaders: PartitionLeaders
  readonly sessions: ShareSessions
  readonly consumers: ShareConsumers

  constructor(options: ShareOptions) {
    const shareMetrics = new ShareMetrics(options.metrics)
    this.shareMetrics = shareMetrics
    this.coordinator = new ShareCoordinator(options)
    this.states = new StateClient(options, this.coordinator)
    this.leaders = new PartitionLeaders({
      ...options,
      states: this.states,
      deadLetters: new DeadLetters(options),
      shareMetrics,
    })
    this.sessions = new ShareSessions(options.maxSessions, shareMetrics)
    this.consumers = new ShareConsumers(options, this.sessions, this.leaders)
  }

  /** Drops all that is in memory, and writes nothing. */
  forget(): void {
    this.sessions.closeAll()
    this.consumers.stopExpiry()
    this.leaders.closeAll()
    this.states.abandon()
    this.coordinator.forget()
  }
}
