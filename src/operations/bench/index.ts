/**
 * bench: measures the throughput and latency of any Kafka cluster. It has its own face so that other commands do not load it.
 *
 *     bench.ts        the run: its steps, and the number of processes
 *     search.ts       whether a step was steady, and the next rate to try; pure
 *     load.ts         the producer and the consumer of one process
 *     workload.ts     the partition, key and value of each record
 *     ledger.ts       finds lost and duplicated records; pure
 *     bench-topic.ts  creates and deletes the topic, and notices its leader changes
 *     disk-guard.ts   bounds what is written
 *     latencies.ts    percentiles
 *     result.ts       the JSON of `rookery bench`
 *
 * Invariants:
 * - A record's latency counts from its scheduled moment, however late it is sent. So a stall shows in every record that was
 *   due meanwhile, and not only in those that were in flight.
 * - A process reads the partitions that it writes, so both ends of a latency are read from one clock.
 * - Before the run blames the cluster for a limit, it tries twice the processes, and so twice the connections.
 * - A step ends only when its records are read. No step inherits a backlog.
 */
export { type BenchProgress, runBench } from './bench.ts'
export { Latencies } from './latencies.ts'
export { Load, type LoadHandle, type LoadSpec } from './load.ts'
export { BenchError, type BenchResult, type BenchStep, isBenchResult, type TimelinePoint } from './result.ts'
export { minRecordBytes, randomLetters, usedPartitionCount } from './workload.ts'
