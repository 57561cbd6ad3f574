/**
 * client/consumer: the consumer of `rookery/client` and of `rookery consume`. All effects go through `Platform`.
 *
 * Fetching, with or without a group:
 *   feed.ts             `Feed`: the fetched batches of one partition, and the position in them
 *   prefetcher.ts       routes feeds to their leaders; leader-link.ts fetches from one leader
 *   position-verdict.ts pure: whether a refusal means a lost position; nearest-replicas.ts has the followers of `rack`
 *   batches.ts          hides markers and aborted batches; lazy-record.ts is the record that a handler gets
 *   subscription.ts     the topics and their partitions, kept up to date
 *   read-feeds.ts       reads a topic without a group
 *
 * In a group:
 *   group-consumer.ts   `GroupConsumer`: starts and releases partitions, and stops in order
 *   ownership.ts        pure: the member's partitions; member.ts runs it with one of the two protocols
 *   window.ts           pure: a partition's unfinished records; dispatcher.ts runs their handlers
 *   committer.ts        commits the finished prefixes, in a transaction for exactly once
 *   backlog.ts          pure: the size and timeout of the next transaction
 *   pacing.ts           notices handlers that block the event loop; upkeep.ts repeats commits and learns ends
 *   coordinator.ts      the connection to the coordinator; group-offsets.ts has the offset requests
 *
 * Invariants, besides those of the two pure files:
 * - Each assignment of a partition has its own `OwnedPartition` and `Feed`. A late response or a late handler can reach
 *   only the objects of its own assignment, which nothing reads any more.
 * - A partition starts from the group's stable offset, read after this consumer's last commit has ended.
 *   It starts further on only if the member was dropped with finished records, and that offset has not moved since.
 * - A position moves without a handler only over markers, aborted records and compacted records. Every other jump is a
 *   `LostPositionError`.
 *
 * Sources: KIP-227 (fetch sessions), KIP-320 (truncation), KIP-392 (followers),
 * KIP-345 (static members), KIP-447 (exactly once in a group), KIP-848.
 */
export { LostPositionError, positionAt, type Start } from './feed.ts'
export { GroupConsumer, type GroupConsumerOptions } from './group-consumer.ts'
export type { LazyRecord } from './lazy-record.ts'
export { type Attempt, type Output, sizeOf } from './owned-partition.ts'
export { readFeeds } from './read-feeds.ts'
export { endlessRetries } from './retries.ts'
export { Subscription } from './subscription.ts'
