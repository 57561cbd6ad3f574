import { ClassicProtocol } from '../../../src/client/engine/consumer/classic-protocol.ts'
import { Coordinator } from '../../../src/client/engine/consumer/coordinator.ts'
import { commitPositions } from '../../../src/client/engine/consumer/group-offsets.ts'
import { Subscription } from '../../../src/client/engine/consumer/index.ts'
import type { Cluster } from '../../../src/client/engine/index.ts'
import type { TopicPartition } from '../../../src/foundation/base/index.ts'

/** The client's classic protocol, one step at a time. It sends nothing by itself. */
export class ClassicMember implements Disposable {
  readonly #cluster: Cluster
  readonly #coordinator: Coordinator
  readonly #subscription: Subscription
  readonly #protocol: ClassicProtocol

  constructor(cluster: Cluster, groupId: string, topics: readonly string[]) {
    const coordinator = new Coordinator(cluster, groupId)
    const subscription = new Subscription(cluster, topics)
    this.#cluster = cluster
    this.#coordinator = coordinator
    this.#subscription = subscription
    this.#protocol = new ClassicProtocol({
      coordinator,
      subscription,
      instanceId: null,
      sessionTimeoutMs: 10_000,
      onProblem: () => {},
    })
  }

  /** Waits for the other members, and returns this member's partitions. */
  async join(): Promise<readonly TopicPartition[]> {
    await this.#subscription.refresh()
    this.#protocol.rejoin()
    for (;;) {
      const { target } = await this.#cluster.retrying(() => this.#protocol.beat({ isEmpty: true }))
      if (target !== undefined) return target
    }
  }

  async heartbeat(): Promise<'ok' | 'rejoin'> {
    const { target, isFenced } = await this.#cluster.retrying(() => this.#protocol.beat({ isEmpty: false }))
    return target === undefined && isFenced !== true ? 'ok' : 'rejoin'
  }

  async commit(topicPartition: TopicPartition, offset: number): Promise<'ok' | 'rejoin'> {
    const commit = { ...topicPartition, topicId: undefined, offset, leaderEpoch: -1 }
    return (await commitPositions(this.#coordinator, this.#protocol.identity, [commit])) === 'stale' ? 'rejoin' : 'ok'
  }

  leave(): Promise<void> {
    return this.#protocol.leave()
  }

  [Symbol.dispose](): void {
    this.#coordinator.close()
  }
}
