/**
 * `rookery/queue`: jobs in a topic, and a worker that takes them as a member of a share group (KIP-932).
 *
 *     const queue = await openQueue({ bootstrapServers: 'localhost:9092', topic: 'emails' })
 *     await queue.add({ to: 'anna' })
 *
 *     const worker = await work({ bootstrapServers: 'localhost:9092', topic: 'emails', group: 'mailers' }, async (job) => {
 *       await send(job.json())
 *     })
 *
 * It speaks only Kafka's protocol, so it works with Kafka too, except for delayed, unique and tracked jobs, and the limits of a
 * group. It loads no broker code.
 */
export type {
  AddedJob,
  AddOptions,
  CancelOutcome,
  ClearOptions,
  ClearResult,
  ConsumerStatus,
  DiscardResult,
  FoundJobs,
  Job,
  JobCounts,
  JobHandler,
  JobName,
  JobPage,
  JobStatus,
  Limits,
  ListedJob,
  ListOptions,
  PartitionStatus,
  Queue,
  QueueOptions,
  RetryJobsOptions,
  RetryResult,
  TrackedQueue,
  TrackedQueueOptions,
  WaitOptions,
  Worker,
  WorkOptions,
} from './client/queue/index.ts'
export { openQueue, QueueError, work } from './client/queue/index.ts'
