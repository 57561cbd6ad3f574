import { PartitionLeader } from '../../../../../src/broker/coordinators/share/partition-leader.ts'
import type { ShareStateResult } from '../../../../../src/broker/coordinators/share/ports.ts'
import type { Acknowledgement, AcquiredRecords } from '../../../../../src/broker/coordinators/share/share-partition.ts'
import { acknowledgeTypes } from '../../../../../src/foundation/protocol/index.ts'
import { getOrMake, PropertyViolation } from '../../../simulator/checkers/checker.ts'
import { replacing } from '../../../simulator/cluster/replacing.ts'
import type { ClientWorld } from '../../../simulator/node/world.ts'

export const groupId = 'workers'
export const lockMs = 1500
export const deliveryLimit = 3

/** The history of one offset. */
export interface Entry {
  readonly name: string
  readonly partition: number
  readonly offset: number
  /** Set once the producer has its acknowledgement. */
  value?: string
  /** The leader epoch in which an acceptance or a rejection succeeded. */
  endedIn?: number
  /** The last release that succeeded. */
  released?: { readonly leaderEpoch: number; readonly deliveryCount: number }
  maxDeliveryCount: number
  /** The verdicts that members have sent, answered or not. */
  readonly sent: Set<string>
}

interface Lock {
  readonly memberId: string
  readonly deliveryCount: number
  untilMs: number
}

/**
 * Checks each delivery when a leader makes it. Only a broker knows its leader epoch, and the promises depend on it: a
 * leader that was deposed without knowing it still delivers, though it can store nothing.
 */
export class Ledger {
  readonly totals = { deliveries: 0, redeliveries: 0, acceptances: 0 }
  readonly #world: ClientWorld
  readonly #entries = new Map<string, Entry>()
  /** By offset. */
  readonly #locks = new Map<PartitionLeader, Map<number, Lock>>()

  constructor(world: ClientWorld) {
    this.#world = world
  }

  get entries(): Iterable<Entry> {
    return this.#entries.values()
  }

  /** The number of times that a leader has loaded a share partition and used it. */
  get loadCount(): number {
    return this.#locks.size
  }

  entry(partition: number, offset: number): Entry {
    const name = `offset ${offset} of partition ${partition}`
    return getOrMake(this.#entries, name, () => ({ name, partition, offset, maxDeliveryCount: 0, sent: new Set() }))
  }

  fail(property: string, message: string): void {
    this.#world.history.fail(new PropertyViolation(property, message))
  }

  /** Watches all leaders, until the result is called. */
  install(): () => void {
    const restores = [
      replacing(PartitionLeader, 'take', (take, [taker, { chunks, acquired }], leader) => {
        if (leader.key.groupId !== groupId) return take(taker, { chunks, acquired })
        const push = (records: AcquiredRecords) => {
          this.#onDelivery(leader, taker.memberId, records)
          return acquired.push(records)
        }
        const watched = new Proxy(acquired, {
          get: (list, name) => (name === 'push' ? push : Reflect.get(list, name)),
        })
        return take(taker, { chunks, acquired: watched })
      }),
      replacing(PartitionLeader, 'acknowledge', (acknowledge, [memberId, acknowledgements], leader) => {
        const result = acknowledge(memberId, acknowledgements)
        if (leader.key.groupId === groupId && (result instanceof Promise || result.ok))
          this.#onAcknowledged(leader, memberId, acknowledgements, result)
        return result
      }),
      replacing(PartitionLeader, 'release', (release, [memberId], leader) => {
        for (const lock of this.#locks.get(leader)?.values() ?? []) if (lock.memberId === memberId) lock.untilMs = 0
        return release(memberId)
      }),
    ]
    return () => {
      for (const restore of restores) restore()
    }
  }

  #onDelivery(
    leader: PartitionLeader,
    memberId: string,
    { firstOffset, lastOffset, deliveryCount }: AcquiredRecords,
  ): void {
    const { nowMs } = this.#world.simulation
    const { leaderEpoch } = leader
    const locks = getOrMake(this.#locks, leader, () => new Map<number, Lock>())
    for (let offset = firstOffset; offset <= lastOffset; offset++) {
      const entry = this.entry(leader.key.partition, offset)
      const { endedIn = Number.POSITIVE_INFINITY, released } = entry
      const lock = locks.get(offset)
      const delivery = `Delivery ${deliveryCount} of ${entry.name}, to ${memberId} in leader epoch ${leaderEpoch}`
      const countBefore =
        lock?.deliveryCount ?? (released && released.leaderEpoch <= leaderEpoch ? released.deliveryCount : 0)
      if (lock !== undefined && lock.untilMs > nowMs + 1)
        this.fail('one holder', `${delivery}; ${lock.memberId} holds it`)
      if (endedIn <= leaderEpoch) this.fail('no delivery after the end', `${delivery}; it ended in epoch ${endedIn}`)
      if (deliveryCount > deliveryLimit) this.fail('delivery limit', delivery)
      if (deliveryCount <= countBefore) this.fail('delivery counts rise', `${delivery}; the count was ${countBefore}`)
      locks.set(offset, { memberId, deliveryCount, untilMs: nowMs + lockMs })
      entry.maxDeliveryCount = Math.max(entry.maxDeliveryCount, deliveryCount)
      this.totals.deliveries++
      if (deliveryCount > 1) this.totals.redeliveries++
    }
  }

  #onAcknowledged(
    leader: PartitionLeader,
    memberId: string,
    acknowledgements: readonly Acknowledgement[],
    result: ShareStateResult | Promise<ShareStateResult>,
  ): void {
    const { leaderEpoch } = leader
    for (const { firstOffset, acknowledgeTypes: types } of acknowledgements) {
      for (const [i, type] of types.entries()) {
        const entry = this.entry(leader.key.partition, firstOffset + i)
        const held = this.#locks.get(leader)?.get(firstOffset + i)
        const lock = held?.memberId === memberId ? held : undefined
        const isRenewal = type === acknowledgeTypes.renew
        if (lock !== undefined) lock.untilMs = isRenewal ? this.#world.simulation.nowMs + lockMs : 0
        void Promise.resolve(result).then(({ ok }) => {
          if (!ok || isRenewal) return
          if (type !== acknowledgeTypes.release) entry.endedIn ??= leaderEpoch
          else if (lock !== undefined) entry.released = { leaderEpoch, deliveryCount: lock.deliveryCount }
          if (type === acknowledgeTypes.accept) this.totals.acceptances++
        })
      }
    }
  }
}
