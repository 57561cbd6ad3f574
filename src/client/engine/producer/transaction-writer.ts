import type { Cluster } from '../cluster.ts'
import type { ConsumedOffset, GroupMemberIds } from './coordinator-session.ts'
import type { OutgoingRecord } from './pending-batch.ts'
import type { ProducerOptions } from './producer.ts'
import { Transactor } from './transactor.ts'

/** Writes the outputs of a group member together with its offsets. It has its own transactional id: the group fences it. */
export class TransactionWriter {
  readonly #transactor: Transactor

  constructor(cluster: Cluster, options: ProducerOptions = {}) {
    this.#transactor = new Transactor(cluster, options)
  }

  /**
   * One short transaction. Resolves only when the commit is certain. Rejects with a `ClientError`: the transaction is then
   * aborted, or `mayBeStored` is true, and the caller reads the group's stable offsets again. The writer stays usable.
   */
  async commit(
    records: readonly { readonly topic: string; readonly record: OutgoingRecord }[],
    offsets: readonly ConsumedOffset[],
    member: GroupMemberIds,
    timeoutMs: number,
  ): Promise<void> {
    await this.#transactor.run(timeoutMs, (transaction) => {
      for (const { topic, record } of records) void transaction.send(topic, record)
      if (offsets.length > 0) void transaction.commitOffsets(offsets, member)
    })
  }

  /** Waits for the commits that are under way. */
  async close(): Promise<void> {
    await this.#transactor.idle()
  }
}
