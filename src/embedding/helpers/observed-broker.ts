import type { BrokerParts } from '../../broker/node/index.ts'
import type { ReplicaManager } from '../../broker/replication/index.ts'

/** One run of a broker, as the test helpers use it. */
export class ObservedBroker {
  readonly id: number
  readonly parts: BrokerParts
  /** By data thread. Only Rookery's own tests have more than one. */
  readonly managers: ReadonlyMap<number, ReplicaManager>
  readonly #rejections = new Set<(error: Error) => void>()
  #isHalted = false

  constructor(id: number, parts: BrokerParts, otherManagers: ReadonlyMap<number, ReplicaManager>) {
    this.id = id
    this.parts = parts
    this.managers = new Map([[0, parts.replicas], ...otherManagers])
  }

  managerOf(topic: string, partition: number): ReplicaManager {
    return this.managers.get(this.parts.threads.threadOf(topic, partition))!
  }

  /** Resolves when all managers have the metadata that the broker has now. Undefined with one thread, which has it. */
  whenCurrent(): Promise<void> | undefined {
    const delivered = this.parts.threads.whenDelivered()
    return delivered && this.unlessHalted(delivered)
  }

  /** A paused or killed node settles no promise. The result of this call rejects with `HaltedError` instead. */
  unlessHalted<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#rejections.add(reject)
      work.then(resolve, reject).finally(() => this.#rejections.delete(reject))
      if (this.#isHalted) this.halt()
    })
  }

  halt(): void {
    this.#isHalted = true
    for (const reject of this.#rejections) reject(new HaltedError(`node ${this.id} was stopped or paused`))
    this.#rejections.clear()
  }

  resume(): void {
    this.#isHalted = false
  }
}

export class HaltedError extends Error {}
