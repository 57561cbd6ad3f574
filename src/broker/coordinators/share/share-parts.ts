import { DeadLetters } from './dead-letters.ts'
import type { ShareOptions } from './options.ts'
import { PartitionLeaders } from './partition-leaders.ts'
import { ShareProbe } from './probe.ts'
import { ShareConsumers } from './share-consumers.ts'
import { ShareCoordinator } from './share-coordinator.ts'
import { ShareSessions } from './share-sessions.ts'
import { StateClient } from './state-client.ts'

/** All that a broker runs for share groups. `ShareService` loads this file at the first use. */
export class ShareParts {
  readonly probe: ShareProbe
  readonly coordinator: ShareCoordinator
  readonly states: StateClient
  readonly leaders: PartitionLeaders
  readonly sessions: ShareSessions
  readonly consumers: ShareConsumers

  constructor(options: ShareOptions) {
    const probe = new ShareProbe(options.metrics)
    this.probe = probe
    this.coordinator = new ShareCoordinator(options)
    this.states = new StateClient(options, this.coordinator)
    this.leaders = new PartitionLeaders({
      ...options,
      states: this.states,
      deadLetters: new DeadLetters(options),
      probe,
    })
    this.sessions = new ShareSessions(options.maxSessions, probe)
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
