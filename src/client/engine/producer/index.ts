/**
 * client/producer: the one producer of the project, for `rookery/client`, the queue, the command and the console.
 *
 *   producer.ts            `Producer`: routes each record to its partition, bounds memory, retries and expires
 *   topic-queue.ts         one topic: its metadata, the choice of a partition, and the calls that must wait
 *   partition-queue.ts     one partition: the order of its batches, their sequence numbers, and each refusal
 *   pending-batch.ts       encoded records and their promises
 *   spare-memory.ts        buffers that are used again
 *   broker-link.ts         Produce requests to one broker
 *   watched-call.ts        ends a request whose broker is silent
 *   partitioner.ts         Java's hash of a key
 *   transactor.ts          `Transactor`: the transactions of one transactional id, in turn
 *   coordinator-session.ts its requests to the coordinator, for transaction versions 1 and 2 (KIP-890)
 *   transaction-writer.ts  outputs and offsets of a group member in one transaction
 *   topic-writer.ts        `add` and `flush` for tools that fill one topic and stop at a failure
 *
 * Nothing lingers. The records of one turn of the event loop leave together, and those that arrive while a partition's
 * window is full form its next batch.
 *
 * Invariants:
 * - A batch that may be stored keeps its producer id, epoch and sequence. Under other numbers it could be stored twice.
 * - A broker accepts any first sequence of a producer that it does not know. So a partition has one batch in flight
 *   until it has recently acknowledged one; otherwise the second batch could overtake a refused first one.
 * - A partition's window spans five batches from the oldest unfinished one, because a broker recognizes five repeats.
 * - A numbered batch that fails leaves a gap. The partition goes on with a new epoch, which also fences a late copy.
 * - A producer id is not used in another cluster, where it may be another producer's. Each new connection is checked.
 * - Only a refusal that precedes the append means "not stored". NOT_LEADER_OR_FOLLOWER can follow it.
 * - A transaction commits only if all its records are acknowledged. After a commit was requested, no abort is sent.
 */
export { partitionOfKey } from './partitioner.ts'
export type { OutgoingRecord } from './pending-batch.ts'
export { copyOf, Producer, type ProducerOptions } from './producer.ts'
export { knownOrCreated, wrappedPartition } from './topic-queue.ts'
export { TopicWriter } from './topic-writer.ts'
export { TransactionWriter } from './transaction-writer.ts'
export { Transactor } from './transactor.ts'
