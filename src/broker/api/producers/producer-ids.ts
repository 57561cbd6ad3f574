import { skippedProducerIds } from '../../../control-plane/controller/index.ts'
import type { Coordination } from '../../../control-plane/coordination/index.ts'
import type { ProducerId } from '../../../foundation/base/index.ts'
import type { Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { unlessOutage } from '../routing/outage.ts'

/** Hands out producer ids from blocks that the controller gives to this broker. An id never repeats in a cluster; gaps are normal. */
export class ProducerIds {
  readonly #coordination: Coordination
  readonly #timers: Timers
  readonly #log: Logger
  #next = 0
  /** Exclusive. */
  #end = 0
  #refill: Promise<void> | undefined

  constructor(coordination: Coordination, timers: Timers, log: Logger) {
    this.#coordination = coordination
    this.#timers = timers
    this.#log = log
  }

  /** Undefined if no controller gives a new block in time. */
  async next(): Promise<ProducerId | undefined> {
    try {
      return await unlessOutage(this.#take(), this.#coordination, this.#timers)
    } catch (error) {
      this.#log.warn({ error }, 'cannot allocate a producer id')
      return undefined
    }
  }

  async #take(): Promise<ProducerId> {
    // After a refill the ids have skipped ahead. Producers of the former cluster may still use those of this block.
    if (this.#coordination.image.nextProducerId - this.#end >= skippedProducerIds) this.#next = this.#end
    while (this.#next === this.#end) {
      this.#refill ??= this.#allocate().finally(() => {
        this.#refill = undefined
      })
      await this.#refill
    }
    return this.#next++ as ProducerId
  }

  async #allocate(): Promise<void> {
    const { firstProducerId, count } = await this.#coordination.allocateProducerIds()
    this.#next = firstProducerId
    this.#end = firstProducerId + count
  }
}
