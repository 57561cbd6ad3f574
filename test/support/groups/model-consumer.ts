import type { Uuid } from '../../../src/foundation/base/index.ts'

type Partitions = readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[]

export interface ModelSubscription {
  readonly subscribedTopicNames: readonly string[]
  readonly subscribedTopicRegex: string
}

/** Each partition as `topicId:partition`. */
export function keysOf(list: Partitions): string[] {
  return list.flatMap(({ topicId, partitions }) => partitions.map((partition) => `${topicId}:${partition}`))
}

/**
 * The client's side of the consumer protocol, as Java's consumer does it, without any I/O. It sends a field only when it has
 * changed or after an error, and it takes time to follow an assignment.
 */
export class ModelConsumer {
  readonly memberId: string
  readonly instanceId: string | null
  memberEpoch = 0
  /** The partitions that it reads. */
  owned: Partitions = []
  #subscription: ModelSubscription
  /** An assignment that it has not followed yet. */
  #told: Partitions | undefined
  #sendsAll = true
  #sendsOwned = true

  constructor(memberId: string, instanceId: string | null, subscription: ModelSubscription) {
    this.memberId = memberId
    this.instanceId = instanceId
    this.#subscription = subscription
  }

  get subscription(): ModelSubscription {
    return this.#subscription
  }

  subscribe(subscription: ModelSubscription): void {
    this.#subscription = subscription
    this.#sendsAll = true
  }

  heartbeat(rebalanceTimeoutMs: number) {
    const { memberId, memberEpoch, instanceId } = this
    const request = {
      memberId,
      memberEpoch,
      instanceId,
      rackId: null,
      serverAssignor: null,
      rebalanceTimeoutMs: this.#sendsAll ? rebalanceTimeoutMs : -1,
      ...(this.#sendsAll ? this.#subscription : { subscribedTopicNames: null, subscribedTopicRegex: null }),
      topicPartitions: this.#sendsAll || this.#sendsOwned ? this.owned : null,
    }
    // Until a response says otherwise, the request counts as lost.
    this.#sendsAll = true
    return request
  }

  /** Releases everything, and returns the last request. */
  leave() {
    this.onFenced()
    return { ...this.heartbeat(0), memberEpoch: this.instanceId === null ? -1 : -2 }
  }

  onResponse(memberEpoch: number, assignment: Partitions | null): void {
    this.memberEpoch = memberEpoch
    this.#sendsAll = false
    this.#sendsOwned = false
    this.#told = assignment ?? this.#told
  }

  onFenced(): void {
    this.memberEpoch = 0
    this.owned = []
    this.#told = undefined
    this.#sendsAll = true
  }

  /** Releases and takes partitions as its latest assignment says. */
  follow(): void {
    if (this.#told === undefined) return
    this.owned = this.#told
    this.#told = undefined
    this.#sendsOwned = true
  }
}
