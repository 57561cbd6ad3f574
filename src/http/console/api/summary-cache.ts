import { LRUCache } from 'lru-cache'
import type { NodeView } from '../../../broker/node/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import type { Input } from './input.ts'

/** A summary of up to 300 items expires before the page asks again. */
const keepMsPerItem = 10
const maxKeepMs = 60_000
const maxSummaries = 24

interface Kept {
  readonly result: unknown
  readonly expiryMs: number
  readonly brokers: unknown
}

/**
 * Keeps the results of walks over all groups or partitions. Each large walk leaves enough long-lived garbage to start a
 * full collection, which costs several times the walk itself.
 */
export class SummaryCache {
  readonly #node: Pick<NodeView, 'image' | 'health'>
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #kept = new LRUCache<string, Kept>({ max: maxSummaries })

  constructor(node: Pick<NodeView, 'image' | 'health'>, clock: Pick<Clock, 'monotonic'>) {
    this.#node = node
    this.#clock = clock
  }

  /**
   * Only the page's automatic repeat of a call gets a kept result, and only while the node is ready and no broker has
   * come or gone. `itemCountOf` returns 0 for a result that must not be kept.
   */
  async take<T>(key: string, input: Input, walk: () => Promise<T>, itemCountOf: (result: T) => number): Promise<T> {
    const brokers = this.#node.image?.cluster
    const kept = input.flag('isRepeat') ? this.#kept.get(key) : undefined
    const isCurrent = kept !== undefined && kept.brokers === brokers && this.#clock.monotonic() < kept.expiryMs
    if (isCurrent && (await this.#node.health('ready')).ok) return kept.result as T
    const result = await walk()
    const expiryMs = this.#clock.monotonic() + Math.min(maxKeepMs, itemCountOf(result) * keepMsPerItem)
    this.#kept.set(key, { result, expiryMs, brokers })
    return result
  }
}
