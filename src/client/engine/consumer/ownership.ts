/**
 * The partitions of one group member, under either protocol. Pure: each input returns what the consumer must do.
 *
 *     (none) --in the target--> owned --not in the target--> revoked --released--> (none)
 *                                 '-----------'--loseAll--> lost -----released--> (none)
 *
 * Invariants:
 * - A partition is `held`, and so reported to the coordinator, until its last commit is over. Only then can another member get it.
 * - A lost partition is not held: the group may have given it away, and the consumer commits nothing for it.
 * - A partition that returns to the target starts again only after its release, so two runs of it never overlap.
 * - A topic that was created again has a new id, and its partitions are other partitions.
 */
import { partitionName, type TopicPartition, type Uuid } from '../../../foundation/base/index.ts'

export interface Assigned extends TopicPartition {
  /** Undefined if the metadata does not tell it. */
  readonly topicId: Uuid | undefined
}

export interface OwnershipChange {
  readonly start: readonly Assigned[]
  /** Each must be answered with `released`. */
  readonly release: readonly Assigned[]
}

export class Ownership {
  readonly #partitions = new Map<string, { readonly topicPartition: Assigned; state: 'owned' | 'revoked' | 'lost' }>()
  #target: ReadonlyMap<string, Assigned> = new Map()

  get held(): Assigned[] {
    return [...this.#partitions.values()]
      .filter(({ state }) => state !== 'lost')
      .map(({ topicPartition }) => topicPartition)
  }

  /** Nothing is owned, and every release is over. */
  get isEmpty(): boolean {
    return this.#partitions.size === 0
  }

  retarget(target: readonly Assigned[]): OwnershipChange {
    this.#target = new Map(target.map((topicPartition) => [partitionName(topicPartition), topicPartition]))
    const release: Assigned[] = []
    for (const [name, each] of this.#partitions) {
      const wanted = this.#target.get(name)
      if (each.state !== 'owned' || (wanted !== undefined && wanted.topicId === each.topicPartition.topicId)) continue
      each.state = 'revoked'
      release.push(each.topicPartition)
    }
    return { start: [...this.#target.keys()].flatMap((name) => this.#maybeStart(name)), release }
  }

  released(topicPartition: Assigned): OwnershipChange {
    const name = partitionName(topicPartition)
    this.#partitions.delete(name)
    return { start: this.#maybeStart(name), release: [] }
  }

  loseAll(): OwnershipChange {
    const change = this.retarget([])
    for (const each of this.#partitions.values()) each.state = 'lost'
    return change
  }

  #maybeStart(name: string): Assigned[] {
    const topicPartition = this.#target.get(name)
    if (topicPartition === undefined || this.#partitions.has(name)) return []
    this.#partitions.set(name, { topicPartition, state: 'owned' })
    return [topicPartition]
  }
}
