/**
 * replication/sharded: one `ReplicaService` over the replica managers of several threads. Only a broker with more than one
 * data thread loads it.
 *
 * `PartitionThreads` says which thread has a partition. `ShardedReplicas` splits a request, and `replicaCalls` serves the parts
 * on their threads. `sent-appends.ts` and `sent-fetch.ts` have the messages. `sharded-fetch.ts` joins the parts of a fetch.
 * `remote-watches.ts` tells a fetch session when its idle partitions on other threads change.
 * `sent-push.ts` relays a follower's connection to the thread of its partitions.
 * `ShardedLeaders` lets share groups follow the partitions of other threads, which serve it with `leaderCalls`.
 * `replica-stats.ts` has the replicas of all threads for metrics and the console.
 *
 * Invariants:
 * - A request costs one call for each other thread that it touches. Calls keep their order, and so do a connection's appends.
 * - Record bytes lie in the sender's `SharedArena`, and a message has their positions. If the arena is full, they are cloned.
 * - Only the owner of an arena frees its memory: a frame after its response, a read after the other thread's next call.
 */
export { type LeaderCalls, type LeaderEvents, leaderCalls } from './leader-calls.ts'
export { PartitionThreads } from './partition-threads.ts'
export { type ReplicaCalls, replicaCalls } from './replica-calls.ts'
export { ReplicaStats, replicaStats, type SentStats, shardedView } from './replica-stats.ts'
export { ShardedLeaders } from './sharded-leaders.ts'
export { ShardedReplicas } from './sharded-replicas.ts'
