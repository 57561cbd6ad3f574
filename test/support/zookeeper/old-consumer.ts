import { assignRanges } from '../../../src/client/engine/assignors.ts'
import {
  ZooKeeperError,
  type ZooKeeperSession,
} from '../../../src/control-plane/coordination/zookeeper/client/session.ts'
import { pause, type Timers } from '../../../src/foundation/platform/index.ts'

const topic = 'orders'
/** The defaults of `rebalance.max.retries` and `rebalance.backoff.ms`. */
const maxAttempts = 4
const backoffMs = 2000

/**
 * A model of how Kafka 0.8's consumer shared partitions. There is no coordinator. Each consumer watches the list of
 * members, computes the range assignment from its own view, and claims its share with ephemeral znodes.
 */
export class OldConsumer {
  /** Its share by its own computation. */
  claimed: readonly number[] = []
  /** The partitions whose owner znode it holds, and which it may read. */
  readonly owned: number[] = []
  wakeUpCount = 0
  /** Owner znodes that it has deleted. */
  releaseCount = 0
  /** The real consumer threw ConsumerRebalanceFailedException here, and read nothing until the members changed. */
  hasGivenUp = false
  readonly session: ZooKeeperSession
  readonly #group: string
  readonly #id: string
  readonly #partitionCount: number
  readonly #timers: Timers
  #rebalancing = Promise.resolve()

  constructor(session: ZooKeeperSession, timers: Timers, id: string, partitionCount: number, groupId = 'billing') {
    this.session = session
    this.#timers = timers
    this.#group = `/consumers/${groupId}`
    this.#id = id
    this.#partitionCount = partitionCount
  }

  async start(): Promise<void> {
    for (const path of [
      '/consumers',
      this.#group,
      `${this.#group}/ids`,
      `${this.#group}/owners`,
      `${this.#group}/owners/${topic}`,
    ])
      await this.#tryCreate(path, 'persistent')
    await this.session.create(`${this.#group}/ids/${this.#id}`, null, 'ephemeral')
    this.#queueRebalance()
  }

  readonly #onMembersChanged = (): void => {
    this.wakeUpCount++
    this.#queueRebalance()
  }

  #queueRebalance(): void {
    this.#rebalancing = this.#rebalancing
      .then(() => this.#rebalance())
      .catch((error: unknown) => {
        if (this.session.state === 'connected') throw error
      })
  }

  async #rebalance(): Promise<void> {
    this.hasGivenUp = false
    await this.#release()
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const ids = (await this.session.getChildren(`${this.#group}/ids`, this.#onMembersChanged)) ?? []
      const members = ids.map((memberId) => ({ memberId, topics: [topic] }))
      const shares = assignRanges(members, new Map([[topic, this.#partitionCount]]))
      this.claimed = shares.get(this.#id)!.map(({ partition }) => partition)
      for (const partition of this.claimed) {
        if (await this.#tryCreate(`${this.#group}/owners/${topic}/${partition}`, 'ephemeral'))
          this.owned.push(partition)
      }
      if (this.owned.length === this.claimed.length) return
      await this.#release()
      await pause(this.#timers, backoffMs)
    }
    this.hasGivenUp = true
  }

  async #release(): Promise<void> {
    this.releaseCount += this.owned.length
    for (const partition of this.owned.splice(0))
      await this.session.delete(`${this.#group}/owners/${topic}/${partition}`)
  }

  async #tryCreate(path: string, mode: 'persistent' | 'ephemeral'): Promise<boolean> {
    try {
      await this.session.create(path, Buffer.from(this.#id), mode)
      return true
    } catch (error) {
      if (error instanceof ZooKeeperError && error.reason === 'node-exists') return false
      throw error
    }
  }
}
