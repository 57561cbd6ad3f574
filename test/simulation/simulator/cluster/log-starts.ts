import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import { type Checker, getOrMake, PropertyViolation } from '../checkers/checker.ts'
import type { HistoryEvent } from '../node/history.ts'
import type { ClusterScenario } from './scenario.ts'

interface Account {
  /** Batches that were acknowledged with acks=all and are not known to have expired, by offset. */
  readonly batches: { readonly baseOffset: number; readonly endOffset: number; readonly sentMs: number }[]
  /** Records below this offset were given up on purpose. */
  releasedOffset: number
}

/**
 * The ledger of deletions. An acknowledged record may leave a replica that can lead only if a client asked for that, or if
 * its retention has passed by the true time. No node's clock counts.
 */
export class LogStarts implements Checker {
  readonly #accounts = new Map<string, Account>()
  readonly #sentMs = new WeakMap<object, number>()
  readonly #scenario: ClusterScenario
  readonly #nowMs: () => number

  constructor(scenario: ClusterScenario, nowMs: () => number) {
    this.#scenario = scenario
    this.#nowMs = nowMs
  }

  on(event: HistoryEvent): void {
    if (event.kind === 'batch-sent') this.#sentMs.set(event.batch, this.#nowMs())
    else if (event.kind === 'deletion-sent') this.release(event.topic.topicId, event.partition, event.offset)
    else if (event.kind === 'batch-acked' && event.batch.acks === -1 && !event.batch.topic.isCompacted) {
      const { batch, baseOffset } = event
      const { batches } = this.#accountOf(batch.topic.topicId, batch.partition)
      const entry = { baseOffset, endOffset: baseOffset + batch.values.length, sentMs: this.#sentMs.get(batch)! }
      batches.splice(batches.findLastIndex((each) => each.baseOffset < baseOffset) + 1, 0, entry)
    }
  }

  /** From now on the records below `offset` may go. */
  release(topicId: string, partition: number, offset: number): void {
    const account = this.#accountOf(topicId, partition)
    account.releasedOffset = Math.max(account.releasedOffset, offset)
  }

  /** The first acknowledged offset that must still be there; infinite if there is none. */
  firstKept({ topic, topicId, partition }: Pick<PartitionLog, 'topic' | 'topicId' | 'partition'>): number {
    const { batches, releasedOffset } = this.#accountOf(topicId, partition)
    const expiredMs = this.#nowMs() - this.#retentionMsOf(topic)
    while (batches[0] !== undefined && (batches[0].endOffset <= releasedOffset || batches[0].sentMs <= expiredMs)) {
      batches.shift()
    }
    return Math.max(releasedOffset, batches[0]?.baseOffset ?? Number.POSITIVE_INFINITY)
  }

  /** `log` is that of a member of the ISR or the ELR. Throws `PropertyViolation`. */
  check(node: string, log: PartitionLog): void {
    if (log.logStartOffset === 0 || log.logStartOffset <= this.firstKept(log)) return
    const message = `${log.topic}-${log.partition} starts at ${log.logStartOffset} on ${node}, which may lead`
    throw new PropertyViolation('records go only by a rule', `${message}. Offset ${this.firstKept(log)} must stay`)
  }

  #retentionMsOf(topic: string): number {
    const configs = this.#scenario.topics.find(({ name }) => name === topic)?.configs ?? {}
    // Clients don't know the size of a log. Clocks that drift apart for good leave no majority.
    if ('retention.bytes' in configs) return 0
    if (!('retention.ms' in configs)) return Number.POSITIVE_INFINITY
    return this.#scenario.faults.includes('clock-jump') ? 0 : Number(configs['retention.ms']) - 1
  }

  #accountOf(topicId: string, partition: number): Account {
    return getOrMake(this.#accounts, `${topicId}/${partition}`, () => ({ batches: [], releasedOffset: 0 }))
  }
}
