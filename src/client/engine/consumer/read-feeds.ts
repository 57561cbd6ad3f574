import { maxTimerMs, partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import { nextTurn } from '../../../foundation/platform/index.ts'
import { Alarm } from '../alarm.ts'
import type { Cluster } from '../cluster.ts'
import { earliest } from '../offsets.ts'
import { Feed, type Start } from './feed.ts'
import type { LazyRecord } from './lazy-record.ts'
import { Prefetcher } from './prefetcher.ts'
import type { Subscription } from './subscription.ts'

export interface ReadFeedsOptions {
  readonly cluster: Cluster
  readonly ranges: readonly (TopicPartition & { readonly start: Start; readonly endOffset?: number | undefined })[]
  /** Its further partitions are read from their beginning. It is closed at the end. */
  readonly growing: Subscription | undefined
  readonly signal: AbortSignal
  readonly rack?: string | undefined
}

/** A partition gives this many records in a row before the next one has its turn. */
const turnRecords = 100
/** A loop over buffered records never leaves the microtask queue, so the event loop gets a turn after this time. */
const turnMs = 10

/** The records of the ranges, each partition in order. Throws `LostPositionError`, and any error that outlasts the timeout. */
export async function* readFeeds({
  cluster,
  ranges,
  growing,
  signal,
  rack,
}: ReadFeedsOptions): AsyncGenerator<LazyRecord> {
  const { clock, timers } = cluster.platform
  const alarm = new Alarm(timers)
  let turnEndMs = clock.monotonic() + turnMs
  const feeds = new Map<string, Feed>()
  const wake = () => alarm.wake()
  let failure: { readonly error: unknown } | undefined
  const fail = (error: unknown) => {
    failure ??= { error }
    wake()
  }
  const newRetries = () => cluster.retryState({ topicsWereThere: true })
  const prefetcher = new Prefetcher({
    cluster,
    sharesConnections: false,
    rack,
    retries: newRetries(),
    onChange: wake,
    onFailure: fail,
  })
  const add = (feed: Feed) => {
    feeds.set(partitionName(feed), feed)
    prefetcher.add(feed)
  }
  // The generator may be waiting for its caller, and would then never reach `finally`.
  const close = () => {
    prefetcher.close()
    growing?.close()
    wake()
  }
  for (const range of ranges) add(new Feed(range, range.start, range.endOffset))
  const addNew = () => {
    for (const topicPartition of growing!.partitions)
      if (!feeds.has(partitionName(topicPartition))) add(new Feed(topicPartition, earliest))
  }
  growing?.watch(newRetries(), addNew).catch(fail)
  signal.addEventListener('abort', close)
  try {
    while (feeds.size > 0) {
      signal.throwIfAborted()
      let isIdle = true
      for (const [name, feed] of feeds) {
        for (let count = 0; count < turnRecords; count++) {
          const record = feed.nextRecord()
          if (record === undefined) break
          isIdle = false
          yield record
          if (clock.monotonic() >= turnEndMs) {
            await nextTurn(timers)
            turnEndMs = clock.monotonic() + turnMs
          }
          signal.throwIfAborted()
        }
        if (!feed.isExhausted) continue
        if (feed.error !== undefined) throw feed.error
        feeds.delete(name)
      }
      if (!isIdle || feeds.size === 0) continue
      if (failure !== undefined) throw failure.error
      await alarm.sleep(maxTimerMs)
    }
  } finally {
    signal.removeEventListener('abort', close)
    close()
  }
}
